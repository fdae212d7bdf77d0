// What the engine compiles, and when.

/** So many times as often as otherwise a function has to run during the start, before it is compiled. */
const RELUCTANCE = 30;
/** Milliseconds that count as the start. */
const START = 1000;

/** Most of what a process runs at its start it never runs again, and compiling that would take a third of the start's processor time. */
export function interpretTheStart(): void {
  // Not `isBun`: the entry would have to compile what that imports.
  if (!("Bun" in globalThis)) return;
  Bun.unsafe.setJITPolicy(RELUCTANCE);
  setTimeout(() => Bun.unsafe.setJITPolicy(1), START).unref();
}
