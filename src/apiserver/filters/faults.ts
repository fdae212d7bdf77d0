// The filters of a cluster that was started for testing. Upstream has none of them.
import type { FaultInjector } from "../faults/injector.ts";
import type { KubectlDeletions } from "../faults/kubectl-deletions.ts";
import { needsHistory } from "../faults/rules.ts";
import type { Filter } from "./context.ts";

/**
 * Waits out injected delays, and answers with injected errors. Non-resource requests are never
 * affected.
 */
export const withFaultInjection =
  (faults: FaultInjector): Filter =>
  async (c, next) => {
    const { state } = c.env;
    const { target, query, watch, verb } = state.requestInfo;
    if (!target || !verb) return next();
    const request = {
      ...target,
      user: state.user.name,
      verb,
      needsHistory: needsHistory(verb, Object.fromEntries(query)),
    };
    if (watch)
      state.registerWatchForFaults = (nextEvent, end) =>
        faults.registerWatch(request, nextEvent, end);
    await faults.admit(request);
    await next();
    // This rejects if a rule simulates a lost response.
    if (!state.longRunning && c.res.ok) await faults.afterWrite(request);
  };

export const withKubectlDeletions =
  (deletions: KubectlDeletions): Filter =>
  (c, next) => {
    const incoming = c.env;
    const { state } = incoming;
    deletions.observe(incoming.method, state.requestInfo.target, incoming.header("user-agent"));
    return next();
  };
