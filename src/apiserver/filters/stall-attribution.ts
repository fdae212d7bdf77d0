import { labelsOf } from "../http/request-info.ts";
import type { StallMonitor } from "../http/stalls.ts";
import type { Api } from "../verbs/api.ts";
import type { Filter } from "./context.ts";
import { infoIfServed } from "./request-metrics.ts";

/** Tells the stall monitor which request the thread works on. */
export const withStallAttribution =
  (stalls: StallMonitor, api: Pick<Api, "serves">): Filter =>
  async (c, next) => {
    const incoming = c.env;
    const { state } = incoming;
    const describe = () => ({
      labels: labelsOf(incoming, infoIfServed(state, api)),
      path: state.requestInfo.path,
      user: state.user.name,
    });
    state.markActive = () => stalls.mark(describe);
    state.markActive();
    await next();
    stalls.mark(undefined);
  };
