// The timers of timers.ts on Web APIs.
import type * as native from "./timers.ts";

const { scheduler } = globalThis as { scheduler?: { postTask?(callback: () => void): Promise<void> } };

/** Prefers `scheduler.postTask`, because browsers delay nested timeouts by 4 ms, and those of a hidden tab by a second. */
export const onNextTurn: typeof native.onNextTurn = (callback) => {
  if (scheduler?.postTask) void scheduler.postTask(callback);
  else setTimeout(callback, 0);
};

export const nextTurn: typeof native.nextTurn = () => new Promise((resolve) => onNextTurn(resolve));

export const sleep: typeof native.sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));
