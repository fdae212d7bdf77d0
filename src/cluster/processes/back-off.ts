// The backoff for restarting a process that exited.
import { backoffDelay } from "../../platform/time/backoff.ts";

/** The uptime in milliseconds after which a process's restart backoff is reset. */
export const BACKOFF_RESET_UPTIME = 30_000;
/** Restarts in a row that are reported as a crash loop. */
export const CRASH_LOOP_THRESHOLD = 3;

/** Milliseconds before the next restart, given the number of consecutive restarts. */
export const restartDelay = (restarts: number): number =>
  backoffDelay({ initial: 100, max: 30_000 }, restarts);
