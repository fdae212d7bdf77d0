import type { FlowController } from "../fairness/fairness.ts";
import { estimateWork, oneSeat } from "../fairness/work-estimator.ts";
import { attributesOf } from "../http/request-info.ts";
import type { Resources } from "../registry/registry.ts";
import type { Filter } from "./context.ts";

/**
 * Waits for seats at the request's priority level, or answers 429. Long-running requests other than
 * watches are exempt.
 */
export const withPriorityAndFairness =
  (fairness: FlowController, resources: Pick<Resources, "find">): Filter =>
  async (c, next) => {
    const incoming = c.env;
    const { state } = incoming;
    const { requestInfo } = state;
    const { target, query, watch } = requestInfo;
    if (state.longRunning && !watch) return next();
    const attributes = attributesOf(requestInfo, incoming.method, state.user);
    const flow = fairness.classify(attributes);
    state.addResponseHeaders(flow.headers);
    const resource = target && resources.find(target.group, target.version, target.resource);
    const work = resource
      ? estimateWork(attributes.verb, query, resource.watchCache.size, resource.watchers.size)
      : oneSeat;
    const seats = fairness.acquire(flow, attributes, work.seats, work.additionalLatency);
    const release = seats instanceof Promise ? await state.waitTracker.track(seats) : seats;
    try {
      await next();
    } finally {
      // A watch holds its seats only during initialization.
      if (watch) release();
      else incoming.whenDone(() => release());
    }
  };
