// Applies injected faults to HTTP requests.
import type { FaultInjector } from "../faults/injector.ts";
import { needsHistory } from "../faults/rules.ts";
import type { UserInfo } from "../model/request.ts";
import type { Incoming } from "./incoming.ts";
import { type RequestInfo, resourceVerb } from "./request-info.ts";

/**
 * Waits out injected delays, and rejects with an injected error. Non-resource requests are never affected.
 * @returns a function to await once the request has succeeded, which rejects if a rule simulates a lost response
 */
export async function injectFaults(
  faults: FaultInjector,
  incoming: Incoming,
  { target, query, watch }: RequestInfo,
  user: UserInfo,
): Promise<(() => Promise<void>) | undefined> {
  const verb = target && resourceVerb(incoming.method, target, watch);
  if (!verb) return undefined;
  const request = { ...target, user: user.name, verb, needsHistory: needsHistory(verb, Object.fromEntries(query)) };
  if (watch) incoming.registerWatchForFaults = (next, end) => faults.registerWatch(request, next, end);
  await faults.admit(request);
  return incoming.longRunning ? undefined : () => faults.afterWrite(request);
}
