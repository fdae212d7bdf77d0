// Starts programs as root of a new user namespace, which has the user's subordinate IDs
// (subuid(5)).

// biome-ignore lint/style/noRestrictedImports: the process is long-lived
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { readText } from "../../../platform/files.ts";
import { mustRun, runSync } from "../../../platform/process.ts";
import { isRealRoot } from "../../model/user.ts";
import type { SpawnCommand } from "./groups.ts";

export type IdKind = "uid" | "gid";
export type IdRange = readonly [start: number, count: number];

/**
 * The ranges of a user in the text of /etc/subuid or /etc/subgid, where users go by name or by UID.
 */
export function parseRanges(text: string, owners: readonly string[]): IdRange[] {
  return text.split("\n").flatMap((line) => {
    const [, owner = "", start, count] = /^([^:]+):(\d+):([1-9]\d*)\s*$/.exec(line) ?? [];
    return owners.includes(owner) ? [[Number(start), Number(count)] as const] : [];
  });
}

/**
 * Looks up the user's name, because su and containers leave $USER wrong or unset. Empty for a UID
 * without an account.
 */
export function userName(): string {
  const { code, stdout } = runSync(["id", "-un"]);
  return code === 0 ? stdout.trim() : "";
}

export const subordinateIds = (kind: IdKind, name = userName()): IdRange[] =>
  parseRanges(readText(`/etc/sub${kind}`) ?? "", [name, String(process.getuid!())].filter(Boolean));

/**
 * Returns the arguments for newuidmap(1): the user becomes 0, and the ranges follow without gaps.
 */
export function mapArguments(own: number, ranges: readonly IdRange[]): number[] {
  const map = [0, own, 1];
  let next = 1;
  for (const [start, count] of ranges) {
    map.push(next, start, count);
    next += count;
  }
  return map;
}

/**
 * A process in a new user namespace that waits for `release` before it execs its command. Root
 * needs no such namespace.
 */
export class UserNamespaceProcess {
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  readonly #lines: AsyncIterator<string>;
  readonly #closed: Promise<number | null>;
  #errors = "";

  /**
   * @param launch wraps the command line. The wrapper must exec the command, so that the PID stays
   *   the same
   */
  constructor(
    command: readonly string[],
    launch = (argv: string[]): SpawnCommand => ({ argv, env: {} }),
  ) {
    const { argv, env } = launch([
      ...(isRealRoot() ? [] : ["unshare", "--user"]),
      "sh",
      "-c",
      'echo; read -r _ && exec "$@"',
      "sh",
      ...command,
    ]);
    this.#child = spawn(argv[0]!, argv.slice(1), {
      cwd: "/",
      env: { ...process.env, ...env },
      detached: true,
      stdio: ["pipe", "pipe", "pipe"],
    });
    this.#child.stderr.on("data", (chunk: Buffer) => (this.#errors += chunk));
    this.#child.on("error", (error) => (this.#errors += error.message));
    // A process that has exited is reported by `nextLine`.
    this.#child.stdin.on("error", () => {});
    this.#closed = new Promise((resolve) => this.#child.once("close", resolve));
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /**
   * Waits until the process prints a line. The first line means that the namespace exists. Throws
   * with its stderr if it exits.
   */
  async nextLine(): Promise<void> {
    if (!(await this.#lines.next()).done) return;
    await this.#closed;
    throw new Error(this.#errors.trim() || "the process exited");
  }

  /** Maps the IDs and lets the command run. */
  async release(): Promise<void> {
    const name = userName();
    const own = { uid: process.getuid!(), gid: process.getgid!() };
    const map = (kind: IdKind) =>
      mustRun([
        `new${kind}map`,
        ...[this.pid, ...mapArguments(own[kind], subordinateIds(kind, name))].map(String),
      ]);
    if (!isRealRoot()) await Promise.all([map("uid"), map("gid")]);
    this.#child.stdin.write("\n");
  }

  /**
   * Lets this process exit before the child. A child that was not released, or that reads its
   * input, then exits too.
   */
  detach(): void {
    for (const stream of this.#child.stdio) stream?.destroy();
    this.#child.unref();
  }
}

/** A user namespace that lasts until it is disposed, or this process ends. */
export async function openUserNamespace(): Promise<{ enter: string[] } & Disposable> {
  const holder = new UserNamespaceProcess(["cat"]);
  try {
    await holder.nextLine();
    await holder.release();
  } catch (error) {
    holder.detach();
    throw new Error(`failed to create a user namespace: ${(error as Error).message}`, {
      cause: error,
    });
  }
  return {
    enter: ["nsenter", `--target=${holder.pid}`, "--preserve-credentials", "--user"],
    [Symbol.dispose]: () => holder.detach(),
  };
}

/**
 * Deletes directories as root of a user namespace. The user cannot otherwise delete files that are
 * owned by subordinate IDs.
 */
export async function removeAsMappedRoot(paths: readonly string[]): Promise<void> {
  if (paths.length === 0) return;
  using namespace = await openUserNamespace();
  await mustRun([...namespace.enter, "rm", "-rf", "--", ...paths]);
}
