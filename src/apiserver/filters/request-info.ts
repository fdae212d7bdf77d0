import { StatusError } from "../../api/status.ts";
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
    const { incoming, parsed, purpose } = c.env;
    if (parsed instanceof StatusError) throw parsed;
    c.set("requestInfo", parsed);
    const isConnect = parsed.target !== undefined && connect.handles(parsed.target);
    // The caller of the chain reads this as soon as the call returns, so no filter may wait before
    // this one.
    incoming.longRunning =
      purpose === "upgrade" || parsed.watch || isConnect || aggregation.isLongRunning(parsed);
    return next();
  };
