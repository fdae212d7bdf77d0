// Expands $(NAME) in a container's environment, command and subPathExpr, with a limit on the
// result's size.
import { ConfigError } from "./config-error.ts";

/**
 * The limit of execve(2) for arguments and environment together, with the usual stack limit of 8
 * MiB.
 */
const MAX_LENGTH = 2 << 20;

/** Counts the text that one container's variables and arguments expand to. */
export class TextBudget {
  #left = MAX_LENGTH;

  /** @throws ConfigError when the total is more than a process could be started with */
  spend(length: number): void {
    this.#left -= length;
    if (this.#left < 0)
      throw new ConfigError(
        `the environment and arguments of the container exceed the limit of ${MAX_LENGTH >> 20} MiB`,
      );
  }
}

/**
 * Replaces $(NAME) with the result of `lookup`; $$ stands for one dollar, and a name
 * without a value stays as written (Kubernetes API, Container.command).
 * @throws ConfigError if the expanded text would exceed the remaining budget
 */
export function expand(
  text: string,
  lookup: (name: string) => string | undefined,
  budget = new TextBudget(),
): string {
  // No reference can end after the last ")". Searching for a ")" at each "$(" would take quadratic
  // time.
  const end = text.lastIndexOf(")") + 1;
  budget.spend(text.length);
  const head = text.slice(0, end).replace(/\$(?:\$|\(([^)]*)\))/g, (whole, name?: string) => {
    if (name === undefined) return "$";
    const value = lookup(name) ?? whole;
    budget.spend(value.length - whole.length);
    return value;
  });
  return head + text.slice(end).replaceAll("$$", () => "$");
}
