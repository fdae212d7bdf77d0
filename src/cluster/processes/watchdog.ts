// Turns a hang into a crash, after which the process is restarted.

import { killTimer } from "../../platform/linux/kill-timer.ts";
import { logger } from "../../platform/log.ts";
import { isLinux } from "../../platform/system.ts";

/**
 * Seconds. Well above the node monitor's grace period, so that a test can make a node NotReady with
 * SIGSTOP.
 */
const TIMEOUT = 120;
/** Milliseconds between resets of the timer. */
const INTERVAL = 5000;

/**
 * Makes the kernel kill this process if its event loop is blocked for two minutes. Logs a failure.
 */
export function armWatchdog(): void {
  if (!isLinux) return;
  try {
    const set = killTimer();
    set(TIMEOUT);
    setInterval(() => set(TIMEOUT), INTERVAL).unref();
  } catch (error) {
    logger("kubun").warn("Failed to arm the watchdog; this process is not restarted if it hangs", {
      err: error,
    });
  }
}
