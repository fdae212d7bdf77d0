// The timers of timers.ts on Web APIs.
import type * as native from "./timers.ts";

/** Most browsers have `scheduler.postTask`, and Node.js and Deno have `setImmediate`. */
const runtime = globalThis as {
  scheduler?: { postTask?(callback: () => void): Promise<void> };
  setImmediate?(callback: () => void): unknown;
};

/** Avoids timeouts where possible, because each takes 1 to 4 ms, or a second in a hidden tab. */
export const onNextTurn: typeof native.onNextTurn = (callback) => {
  if (runtime.scheduler?.postTask) void runtime.scheduler.postTask(callback);
  else if (runtime.setImmediate) runtime.setImmediate(callback);
  else setTimeout(callback, 0);
};

export const nextTurn: typeof native.nextTurn = () => new Promise((resolve) => onNextTurn(resolve));

export const sleep: typeof native.sleep = (milliseconds) =>
  new Promise((resolve) => setTimeout(resolve, milliseconds));
