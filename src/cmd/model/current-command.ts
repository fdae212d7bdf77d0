// What the dispatcher knows about the running command, for code that cannot import the table.
import type { LockRule, NamedRule } from "./row.ts";

/** Tells a start or a stop that a later stop is ending it. SIGTERM would end it without a word. */
export const END_SIGNAL = "SIGUSR2";

export interface CurrentCommand {
  row?: LockRule | undefined;
  /** Finds the command that the words begin with. */
  find?(words: readonly string[]): NamedRule | undefined;
}

export const currentCommand: CurrentCommand = {};
