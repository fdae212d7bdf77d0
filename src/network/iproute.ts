// iproute2's programs. A batch carries out, or lists, any number of things in one process.
import { run } from "../platform/process.ts";

/** `ip` has links, addresses, routes and neighbours; `bridge` where frames to a MAC address go; `tc` how a link queues what it sends. */
export type Program = "ip" | "bridge" | "tc";

export interface Outcome {
  command: string;
  /** The kernel's words, or the program's, where it failed. */
  failed?: string;
}

export interface Listing<Row> extends Outcome {
  rows: Row[];
}

const FAILURE = /^Command failed -:(\d+)$/;
/** A batch has a command on each line, and `netns exec` runs any program. Callers parse their values; this is the second guard. */
const NOT_ONE_LINE = /[\r\n\0]|\\$/;

/** What a batch said of each of its lines: the reasons stand before the line's number. */
function reasons(stderr: string): Map<number, string> {
  const found = new Map<number, string>();
  let said: string[] = [];
  for (const line of stderr.split("\n")) {
    const number = FAILURE.exec(line)?.[1];
    if (number === undefined) {
      if (line !== "") said.push(line.replace(/^(RTNETLINK answers|Error): /, ""));
      continue;
    }
    found.set(Number(number) - 1, said.join(" "));
    said = [];
  }
  return found;
}

export class IpRoute {
  readonly #prefix: readonly string[];
  /** @param prefix what comes before the program itself, such as `nsenter --net=FILE` */
  constructor(prefix: readonly string[] = []) {
    this.#prefix = prefix;
  }

  /** Carries out commands that need each other, in order. Throws at the first that fails; those before it stay done. */
  async must(program: Program, commands: readonly string[]): Promise<void> {
    if (commands.length === 0) return;
    const { failed } = await this.#batch(program, [], commands, false);
    for (const [i, why] of failed) throw new Error(`${program} ${commands[i]}: ${why}`);
  }

  /** Carries out each command, whatever becomes of the others. */
  async apply(program: Program, commands: readonly string[]): Promise<Outcome[]> {
    if (commands.length === 0) return [];
    const { failed } = await this.#batch(program, [], commands);
    return commands.map((command, i) => ({ command, ...(failed.has(i) ? { failed: failed.get(i)! } : {}) }));
  }

  /**
   * Lists with all details. What is not there, such as a device that is named, is an outcome like any other.
   * @param commands such as "route show table all"; options before the object, such as -6, can't stand here
   */
  async list<Row>(program: Program, commands: readonly string[]): Promise<Listing<Row>[]> {
    const { stdout, failed } = await this.#batch(program, ["-json", "-details"], commands);
    // Each that succeeds prints a line of its own.
    const lines = stdout.split("\n").filter((line) => line !== "");
    return commands.map((command, i) => {
      const why = failed.get(i);
      return why === undefined ? { command, rows: JSON.parse(lines.shift() ?? "[]") as Row[] } : { command, rows: [], failed: why };
    });
  }

  async #batch(program: Program, options: readonly string[], commands: readonly string[], force = true) {
    const unsafe = commands.find((command) => NOT_ONE_LINE.test(command));
    if (unsafe !== undefined) throw new Error(`${program}: ${JSON.stringify(unsafe)} is not one command`);
    const argv = [...this.#prefix, program, ...options, ...(force ? ["-force"] : []), "-batch", "-"];
    const { code, stdout, stderr } = await run(argv, { input: `${commands.join("\n")}\n` }).catch((cause: unknown) => {
      throw (cause as NodeJS.ErrnoException).code === "ENOENT"
        ? new Error(`${argv[0]} is missing: install the package iproute2`, { cause })
        : cause;
    });
    const failed = reasons(stderr);
    if (code !== 0 && failed.size === 0) throw new Error(`${program}: ${stderr.trim() || `exit code ${code}`}`);
    return { stdout, failed };
  }
}
