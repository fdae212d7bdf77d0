// `kubectl delete` of the manifests deletes the CRD, and at once the operator that must finalize
// and convert its objects. It sends one request after the other, so a webhook can make it wait.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { StatusError } from "../../api/status.ts";
import { wait } from "../../platform/time/clock.ts";
import type { Client } from "../client.ts";
import { qualifiedResource } from "../failed-requests.ts";
import { builtin, type Collection } from "../resources.ts";
import { kindOfHook } from "./callers.ts";
import { REMOVAL_TIMEOUT_SECONDS } from "./layout.ts";

/** In milliseconds. After its timeout, the API server would ignore the answer. */
const MAX_WAIT = (REMOVAL_TIMEOUT_SECONDS - 5) * 1000;
const POLL_PERIOD = 200;

/** Waits while the kind's CRD is being deleted. Resolves with why the operator is still needed. */
export async function removalProblemOf(
  client: Client,
  of: Collection,
): Promise<string | undefined> {
  const { clock, signal } = client.environment;
  const name = qualifiedResource(of);
  const deadline = clock.elapsed() + MAX_WAIT;
  while (clock.elapsed() < deadline && !signal.aborted) {
    const isNeeded = await client.transport
      .get<CustomResourceDefinition>({ ...builtin(kindOfHook.convert), name })
      .then(
        ({ metadata }) => metadata.deletionTimestamp !== undefined,
        // Without its ServiceAccount or its permissions, the operator can finalize nothing.
        (error) => ![401, 403, 404].includes((error as StatusError).status?.code ?? 0),
      );
    if (!isNeeded) return undefined;
    await wait(clock, POLL_PERIOD, signal);
  }
  return `the operator is needed until the last of ${name} is finalized: delete the manifests again once the CRD is gone`;
}
