// Runs iproute2's programs in batch mode, with one process for any number of commands.

import { run } from "../platform/process.ts";
import type { ListedRoute } from "./kernel/routes.ts";

export type Program = "ip" | "bridge" | "tc";

export interface CommandResult {
  command: string;
  /** The error message, if the command failed. */
  failed?: string;
}

export interface Listing<Row> extends CommandResult {
  rows: Row[];
}

const FAILURE = /^Command failed -:(\d+)$/;
/**
 * Guards against command injection: each line of a batch is a command, and `netns exec` runs any
 * program. Callers also validate their values.
 */
const NOT_ONE_LINE = /[\r\n\0]|\\$/;

/** Maps each failed command's index to its message, which precedes the "Command failed" line. */
function parseErrors(stderr: string): Map<number, string> {
  const found = new Map<number, string>();
  let messages: string[] = [];
  for (const line of stderr.split("\n")) {
    const number = FAILURE.exec(line)?.[1];
    if (number === undefined) {
      if (line !== "") messages.push(line.replace(/^(RTNETLINK answers|Error): /, ""));
      continue;
    }
    found.set(Number(number) - 1, messages.join(" "));
    messages = [];
  }
  return found;
}

export class IpRoute {
  readonly #prefix: readonly string[];
  readonly #options: readonly string[];
  /**
   * @param prefix a command prefix, such as `nsenter --net=FILE`
   * @param options global options for all commands, such as -6
   */
  constructor(prefix: readonly string[] = [], options: readonly string[] = []) {
    this.#prefix = prefix;
    this.#options = options;
  }

  /**
   * Runs dependent commands in order. Throws at the first failure, without undoing earlier
   * commands.
   */
  async applyOrThrow(program: Program, commands: readonly string[]): Promise<void> {
    if (commands.length === 0) return;
    const { failed } = await this.#batch(program, [], commands, false);
    for (const [i, reason] of failed) throw new Error(`${program} ${commands[i]}: ${reason}`);
  }

  /** Runs every command, even if some fail. */
  async apply(program: Program, commands: readonly string[]): Promise<CommandResult[]> {
    if (commands.length === 0) return [];
    const { failed } = await this.#batch(program, [], commands);
    return commands.map((command, i) => ({
      command,
      ...(failed.has(i) ? { failed: failed.get(i)! } : {}),
    }));
  }

  /**
   * Runs list commands. A missing device gives a failed outcome instead of an exception.
   * @param commands Such as "route show table all". Global options such as -6 are not allowed.
   */
  async list<Row>(program: Program, commands: readonly string[]): Promise<Listing<Row>[]> {
    const { stdout, failed } = await this.#batch(program, ["-json", "-details"], commands);
    // Each successful command prints one line.
    const lines = stdout.split("\n").filter((line) => line !== "");
    return commands.map((command, i) => {
      const reason = failed.get(i);
      return reason === undefined
        ? { command, rows: JSON.parse(lines.shift() ?? "[]") as Row[] }
        : { command, rows: [], failed: reason };
    });
  }

  /** Lists the routes of all tables and both IP families. */
  async routes(): Promise<ListedRoute[]> {
    const [listing] = await this.list<ListedRoute>("ip", ["route show table all"]);
    if (listing!.failed !== undefined) throw new Error(`failed to list routes: ${listing!.failed}`);
    return listing!.rows;
  }

  async #batch(
    program: Program,
    options: readonly string[],
    commands: readonly string[],
    force = true,
  ) {
    const unsafe = commands.find((command) => NOT_ONE_LINE.test(command));
    if (unsafe !== undefined)
      throw new Error(`${program}: ${JSON.stringify(unsafe)} is not one command`);
    const argv = [
      ...this.#prefix,
      program,
      ...this.#options,
      ...options,
      ...(force ? ["-force"] : []),
      "-batch",
      "-",
    ];
    const { code, stdout, stderr } = await run(argv, { input: `${commands.join("\n")}\n` }).catch(
      (cause: unknown) => {
        throw (cause as NodeJS.ErrnoException).code === "ENOENT"
          ? new Error(`${argv[0]} is missing: install the package iproute2`, { cause })
          : cause;
      },
    );
    const failed = parseErrors(stderr);
    if (code !== 0 && failed.size === 0)
      throw new Error(`${program}: ${stderr.trim() || `exit code ${code}`}`);
    return { stdout, failed };
  }
}
