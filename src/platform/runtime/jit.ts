// What the engine compiles, and when.

/** So many times as often as otherwise a function has to run during the start, before it is compiled. */
const RELUCTANCE = 30;
/** Milliseconds that count as the start of a command, and that follow a start which says when it is ready. */
const START = 1000;
const AFTER_READY = 500;

let timer: ReturnType<typeof setTimeout> | undefined;

// Not `isBun`: the entry would have to compile what that imports.
const setPolicy = (reluctance: number): void => void ("Bun" in globalThis && Bun.unsafe.setJITPolicy(reluctance));

/** Most of what a process runs at its start it never runs again, and compiling that would take a third of the start's processor time. */
export const interpretTheStart = (): void => setPolicy(RELUCTANCE);

/** Ends `interpretTheStart`. */
export function compileSoon(milliseconds: number = START): void {
  clearTimeout(timer);
  if ("Bun" in globalThis) timer = setTimeout(() => setPolicy(1), milliseconds).unref();
}

/** For a start that may take longer, as on a busy machine. Optimizing its code would cost a cluster up to 10 MiB for good. */
export const interpretUntilReady = (): void => clearTimeout(timer);
export const markReady = (): void => compileSoon(AFTER_READY);
