// Delays JIT compilation during startup.

/** Multiplies the JIT's thresholds during startup. */
const STARTUP_JIT_FACTOR = 30;
/** Milliseconds until the thresholds are restored: after a command starts, or after it reports readiness. */
const STARTUP_TIME = 1000;
const AFTER_READY = 500;

let timer: ReturnType<typeof setTimeout> | undefined;

// Avoids importing `isBun`, to keep the entry point small.
const setPolicy = (factor: number): void => void ("Bun" in globalThis && Bun.unsafe.setJITPolicy(factor));

/** Raises the JIT's thresholds. Most startup code never runs again, and compiling it would take a third of startup's CPU time. */
export const deferJit = (): void => setPolicy(STARTUP_JIT_FACTOR);

/** Restores the JIT's thresholds after a delay. */
export function restoreJitAfter(milliseconds: number = STARTUP_TIME): void {
  clearTimeout(timer);
  if ("Bun" in globalThis) timer = setTimeout(() => setPolicy(1), milliseconds).unref();
}

/** Keeps the raised thresholds until `markReady`. Optimizing startup code would permanently cost up to 10 MiB. */
export const deferJitUntilReady = (): void => clearTimeout(timer);
export const markReady = (): void => restoreJitAfter(AFTER_READY);
