import type { FlowController } from "../fairness/fairness.ts";
import { WatchTracker } from "../fairness/watch-tracker.ts";
import { estimateWork, oneSeat, type WorkEstimate } from "../fairness/work-estimator.ts";
import { attributesOf } from "../http/request-info.ts";
import type { Attributes } from "../model/request.ts";
import type { Resources } from "../registry/registry.ts";
import type { Filter } from "./context.ts";

/**
 * Waits for seats at the request's priority level, or answers 429. Long-running requests other than
 * watches are exempt.
 */
export function withPriorityAndFairness(
  fairness: FlowController,
  resources: Pick<Resources, "find">,
): Filter {
  const watches = new WatchTracker();

  function workOf({ verb, resource: target }: Attributes, query: URLSearchParams): WorkEstimate {
    // Neither a read of one object nor a new token costs more as the cluster grows.
    if (!target || verb === "get" || target.subresource === "token") return oneSeat;
    const resource = resources.find(target.group, target.version, target.resource);
    if (!resource) return oneSeat;
    const objects = target.name ? 1 : resource.watchCache.size;
    return estimateWork(verb, query, objects, watches.interestedIn(target));
  }

  return async (c, next) => {
    const incoming = c.env;
    const { state } = incoming;
    const { requestInfo } = state;
    const { query, watch } = requestInfo;
    if (state.longRunning && !watch) return next();
    const attributes = attributesOf(requestInfo, incoming.method, state.user);
    const flow = fairness.classify(attributes);
    state.addResponseHeaders(flow.headers);
    const work = workOf(attributes, query);
    const seats = fairness.acquire(flow, attributes, work.seats, work.additionalLatency, {
      timeout: state.requestedTimeout,
      signal: () => incoming.bodyReader.signal,
    });
    const release = seats instanceof Promise ? await state.waitTracker.track(seats) : seats;
    try {
      await next();
    } finally {
      // A watch holds its seats only during initialization.
      if (watch) release();
      else incoming.whenDone(() => release());
    }
    if (watch) incoming.whenDone(watches.register(attributes.resource!));
  };
}
