// Turns a hang into a crash, after which the process is restarted.
import { killTimer } from "../../platform/linux/kill-timer.ts";
import { logger } from "../../platform/log.ts";
import { isBun } from "../../platform/runtime/runtime.ts";

/** Seconds, about what upstream's liveness probes allow the API server and CoreDNS. */
const TIMEOUT = 60;
/** Milliseconds between resets of the timer. */
const INTERVAL = 5000;

/** Has the kernel kill this process if its event loop stands still for a minute. Logs a failure. */
export function armWatchdog(): void {
  if (!isBun) return;
  try {
    const set = killTimer();
    set(TIMEOUT);
    setInterval(() => set(TIMEOUT), INTERVAL).unref();
  } catch (error) {
    logger("kubun").warn("Failed to arm the watchdog; this process is not restarted if it hangs", { err: error });
  }
}
