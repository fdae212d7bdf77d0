// The flags on a component's command line, as "name=value" arguments.

import { splitPair } from "../../api/options/option.ts";
import { UsageError } from "../../api/options/usage-error.ts";

/**
 * Accepts `--name=value`, `--name value` and `--name`, with one dash too.
 * @throws UsageError for a word that belongs to no flag
 */
export function parseCommandLine(words: readonly string[]): string[] {
  const args: string[] = [];
  let awaitsValue = false;
  for (const word of words) {
    const isFlag = /^--?[a-z]/i.test(word);
    if (isFlag) args.push(word.replace(/^--?/, ""));
    else if (awaitsValue) args.push(`${args.pop()}=${word}`);
    else throw new UsageError(`unexpected argument ${JSON.stringify(word)}`);
    awaitsValue = isFlag && !word.includes("=");
  }
  return args;
}

export const flagOf = (argument: string): string => splitPair(argument)[0];

/** Arguments, from which a component's host takes those that it honors itself. */
export class Arguments {
  #rest: readonly string[];

  constructor(args: readonly string[]) {
    this.#rest = args;
  }

  /** What has not been taken. */
  get rest(): readonly string[] {
    return this.#rest;
  }

  /** Removes a flag, and returns its values. */
  takeAll(flag: string): string[] {
    const taken = this.#rest.filter((argument) => flagOf(argument) === flag);
    this.drop((argument) => flagOf(argument) === flag);
    return taken.map((argument) => splitPair(argument)[1] ?? "true");
  }

  /** Removes a flag, and returns its last value unless that is empty. */
  take(flag: string): string | undefined {
    return this.takeAll(flag).at(-1) || undefined;
  }

  /** @throws UsageError unless the value is a whole number */
  takeInteger(flag: string): number | undefined {
    const text = this.take(flag);
    if (text !== undefined && !/^\d+$/.test(text))
      throw new UsageError(
        `invalid value ${JSON.stringify(text)} for flag --${flag}: must be an integer`,
      );
    return text === undefined ? undefined : Number(text);
  }

  drop(isDropped: (argument: string) => boolean): void {
    this.#rest = this.#rest.filter((argument) => !isDropped(argument));
  }
}
