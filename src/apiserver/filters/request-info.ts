import type { AggregationProxy } from "../aggregation/proxy.ts";
import type { ConnectHandler } from "../kubelet/connect.ts";
import type { Filter } from "./context.ts";

/** Rejects a malformed URL, and decides whether the request is long-running. */
export const withRequestInfo =
  (
    connect: Pick<ConnectHandler, "handles">,
    aggregation: Pick<AggregationProxy, "isLongRunning">,
  ): Filter =>
  (c, next) => {
    const { state } = c.env;
    // This throws for a malformed URL.
    const { requestInfo } = state;
    const { target, watch } = requestInfo;
    const isConnect = target !== undefined && connect.handles(target);
    // The caller of the chain reads this as soon as the call returns, so no filter may wait before
    // this one.
    state.longRunning =
      state.purpose === "upgrade" || watch || isConnect || aggregation.isLongRunning(requestInfo);
    return next();
  };
