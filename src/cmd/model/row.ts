import type { AnyCommand } from "./flags.ts";

/** "alone" waits for every other holder, and "shared" only for one that has it alone. */
export type LockMode = "alone" | "shared" | "none";

/** How a command takes its cluster's lock: see cluster-lock.ts. */
export interface LockRule {
  /** Defaults to "none", which is for commands that only read, or only call the API. */
  readonly lock?: LockMode;
  /** A stop ends a start, or another stop, that keeps the lock for too long. */
  readonly work?: "start" | "stop";
}

export interface NamedRule extends LockRule {
  readonly name: string;
}

/**
 * An entry of the command table: the metadata that is available without importing the command's
 * module.
 */
export interface CommandEntry extends NamedRule {
  readonly summary: string;
  /** Also accepted as the last word of `name`: "ls" for "image list". */
  readonly aliases?: readonly string[];
  /** The command loads most of kubun, so it has much code to release when idle. */
  readonly releasesMemoryWhenIdle?: true;
  load(): Promise<AnyCommand>;
}

/** Every way to write the command. */
export const namesOf = ({ name, aliases = [] }: CommandEntry): string[] => [
  name,
  ...aliases.map((alias) => name.replace(/\S+$/, alias)),
];

/** A command that runs until it is stopped. */
export interface Service extends CommandEntry {
  /** The description in service listings. */
  readonly service: string;
}
