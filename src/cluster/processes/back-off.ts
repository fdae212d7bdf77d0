// The backoff for restarting a process that exited.
import { backoffDelay } from "../../platform/time/backoff.ts";

/** Milliseconds after which a process counts as working, so that its next restart is immediate. */
export const STABLE_AFTER = 30_000;
/** Restarts in a row that are reported as a crash loop. */
export const CRASH_LOOP = 3;

/** Milliseconds before the next restart, given the number of consecutive restarts. */
export const restartDelay = (restarts: number): number => backoffDelay({ initial: 100, max: 30_000 }, restarts);
