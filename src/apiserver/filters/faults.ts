// The filters of a cluster that was started for testing. Upstream has none of them.
import type { AggregationProxy } from "../aggregation/proxy.ts";
import type { FaultInjector } from "../faults/injector.ts";
import type { KubectlDeletions } from "../faults/kubectl-deletions.ts";
import { nameInBody, needsHistory } from "../faults/rules.ts";
import { readBody } from "../http/body.ts";
import type { Incoming } from "../http/incoming.ts";
import type { Filter } from "./context.ts";

type Forwarding = Pick<AggregationProxy, "apiServiceForPath" | "peerOf">;

async function nameToCreate(
  incoming: Incoming,
  forwarding: Forwarding,
): Promise<string | undefined> {
  const { requestInfo, user } = incoming.state;
  // A forwarded body is streamed, so it can be read only once.
  if (forwarding.apiServiceForPath(requestInfo.path) || forwarding.peerOf(incoming, requestInfo))
    return undefined;
  // The handler reads the body again, and reports a bad one after authorization.
  const body = await readBody({ incoming, user }, "").catch(() => undefined);
  return nameInBody(body?.value);
}

/**
 * Waits out injected delays, and answers with injected errors. Non-resource requests are never
 * affected.
 */
export const withFaultInjection =
  (faults: FaultInjector, forwarding: Forwarding): Filter =>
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
    if (verb === "create" && !request.name && faults.needsName(request))
      request.name = await nameToCreate(c.env, forwarding);
    if (watch)
      state.registerWatchForFaults = (source, end) => faults.registerWatch(request, source, end);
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
