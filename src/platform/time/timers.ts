// The timers that Node has and the Web lacks, for code that runs on both.
import {
  setImmediate as immediatePromise,
  setTimeout as timeoutPromise,
} from "node:timers/promises";

/** Calls `callback` in the next turn of the event loop, after pending I/O. */
export const onNextTurn = (callback: () => void): void => void setImmediate(callback);

/** Resolves in the next turn of the event loop, after pending I/O. */
export const nextTurn = (): Promise<void> => immediatePromise();

/** Resolves after `milliseconds`. With `ref: false`, the timer does not keep the process alive. */
export const sleep = (milliseconds: number, options?: { ref: boolean }): Promise<void> =>
  timeoutPromise(milliseconds, undefined, options);
