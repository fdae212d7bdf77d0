// When a container that has only just started can be sent its stop signal.

import { constants } from "node:os";
import { isBusy, type ProcessId, reactsToSignal } from "../../platform/process.ts";
import { pollUntil } from "../../platform/time/wait.ts";

/** Milliseconds from its start that a container has to install a handler for its stop signal. */
const STARTUP = 1000;

/**
 * Waits until a new container handles `signal`, for at most `timeout` milliseconds. `age` is the
 * milliseconds since its start.
 *
 * The kernel drops a signal for which PID 1 has no handler yet, so the container would be killed
 * after its whole grace period. containerd rarely meets this, because `runc start` and `runc kill`
 * take longer than a small program needs to start.
 */
export async function waitForHandler(
  init: ProcessId,
  signal: number,
  { age, timeout }: { age: number; timeout: number },
): Promise<void> {
  if (age < 0 || age >= STARTUP || signal === constants.signals.SIGKILL) return;
  // A busy process may still be runc's init, which has handlers of its own until it calls exec.
  const isReady = (): boolean => !isBusy(init) && reactsToSignal(init.pid, signal);
  await pollUntil(isReady, { interval: 5, timeout: Math.min(STARTUP - age, timeout) });
}
