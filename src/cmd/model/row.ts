import type { AnyCommand } from "./flags.ts";

/** What is known of a command without loading it. */
export interface Row {
  readonly name: string;
  readonly summary: string;
  /** Also accepted as the last word of `name`: "ls" for "image list". */
  readonly aliases?: readonly string[];
  /** It works with containers and the kernel's networks, through what only Bun has. */
  readonly needsBun?: true;
  /** It loads most of kubun, and so has much code to let go of when idle. */
  readonly isLarge?: true;
  load(): Promise<AnyCommand>;
}

/** Every way to write the command. */
export const namesOf = ({ name, aliases = [] }: Row): string[] => [name, ...aliases.map((alias) => name.replace(/\S+$/, alias))];

/** One that runs until it is stopped. */
export interface Service extends Row {
  /** What it is called in lists of services. */
  readonly service: string;
}
