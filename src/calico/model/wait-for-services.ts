import type { Clock } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";

/** In milliseconds. */
const MAX_SERVICE_WAIT = 3000;

/**
 * Waits briefly for the caches of Services. On etcd they come from the API server, whose outage must
 * not keep a node from its policies and pod routes.
 */
export async function waitForServices(synced: Promise<unknown>, clock: Clock): Promise<void> {
  await waitAtMost(synced, MAX_SERVICE_WAIT, clock);
}
