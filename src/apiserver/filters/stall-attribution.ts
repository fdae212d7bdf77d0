import { labelsOf } from "../http/request-info.ts";
import type { StallMonitor } from "../http/stalls.ts";
import type { Api } from "../verbs/api.ts";
import type { Filter } from "./context.ts";
import { infoIfServed } from "./request-metrics.ts";

/** Tells the stall monitor which request the thread works on. */
export const withStallAttribution =
  (stalls: StallMonitor, api: Pick<Api, "serves">): Filter =>
  async (c, next) => {
    const { incoming } = c.env;
    const describe = () => ({
      labels: labelsOf(incoming, infoIfServed(c, api)),
      path: c.get("requestInfo").path,
      user: c.get("user").name,
    });
    incoming.markActive = () => stalls.mark(describe);
    incoming.markActive();
    await next();
    stalls.mark(undefined);
  };
