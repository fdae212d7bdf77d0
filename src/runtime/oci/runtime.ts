// Drives an OCI runtime by its command line (runc and crun share it).
import { closeSync, constants, existsSync, openSync, readSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { writeAtomic } from "../../platform/files.ts";
import { cgroups, unusableCgroupsPrefix } from "../../platform/linux/cgroup.ts";
import { isProcessAlive, mustRun, type ProcessId, run } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import type { OciResources, OciSpec } from "./types.ts";

/** Milliseconds that a command of the runtime may take. */
const TIMEOUT = 60_000;

/**
 * Finds an OCI runtime. runc comes first, because Ubuntu 24.04's AppArmor profile for crun denies
 * sockets to containers with no_new_privs. crun refuses the hybrid and v1 cgroup layouts.
 */
export function findOciRuntime(): string {
  const candidates = cgroups().version === 2 ? ["runc", "crun"] : ["runc"];
  for (const name of candidates) {
    const path = which(name, "/usr/sbin", "/usr/local/sbin");
    if (path !== undefined) return path;
  }
  throw new Error(`no OCI runtime found: install ${candidates.join(" or ")}`);
}

/** Extracts the last message from the runtime's log. */
export function lastMessage(output: string): string {
  const lines = output.trim().split("\n");
  for (const line of lines.reverse()) {
    const quoted = /msg="((?:[^"\\]|\\.)*)"/.exec(line)?.[1];
    if (quoted !== undefined) return JSON.parse(`"${quoted}"`) as string;
    if (line.trim() !== "") return line.trim();
  }
  return "";
}

export class OciRuntime {
  readonly path: string;
  readonly root: string;
  readonly #isRunc: boolean;
  readonly #flags: readonly string[];

  /** @param flags more global flags */
  constructor(path: string, root: string, flags: readonly string[] = []) {
    this.#flags = flags;
    this.path = path;
    this.root = root;
    this.#isRunc = path.endsWith("/runc");
  }

  /** The global flags, which precede the subcommand. */
  get globalFlags(): string[] {
    return ["--root", this.root, ...this.#flags];
  }

  /**
   * The global flags that send the runtime's log to a file. crun needs "file:", because it parses a
   * colon as the end of the log driver.
   */
  logFlags(file: string): string[] {
    return ["--log", this.path.endsWith("/crun") ? `file:${file}` : file];
  }

  /**
   * The words before `create`. Without a log file, runc would log to the container's stderr. Errors
   * go to both.
   */
  commandForCreate(bundle: string): string[] {
    return [
      ...unusableCgroupsPrefix(),
      this.path,
      ...this.globalFlags,
      ...(this.#isRunc ? this.logFlags(join(bundle, "runtime.log")) : []),
    ];
  }

  command(...args: string[]): string[] {
    const prefix = args[0] === "create" ? unusableCgroupsPrefix() : [];
    return [...prefix, this.path, ...this.globalFlags, ...args];
  }

  /** Lets a created container's process run. */
  async start(id: string, init: ProcessId, { hooks }: Pick<OciSpec, "hooks"> = {}): Promise<void> {
    const fifo = join(this.root, id, "exec.fifo");
    // Newer versions of runc run the poststart hooks in `start`, and older ones in `create`.
    if (!this.#isRunc || hooks?.poststart?.length || !existsSync(fifo)) {
      await mustRun(this.command("start", id), { timeout: TIMEOUT });
      return;
    }
    // Read exec.fifo directly instead of spawning `runc start`, which otherwise does nothing more.
    // The container's init process blocks in open(2) until the FIFO has a reader, and writes one
    // byte before it continues.
    const fd = openSync(fifo, constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      const byte = Buffer.alloc(1);
      for (;;) {
        // Check before the read: a process that exits immediately has written its byte by then.
        const ended = !isProcessAlive(init);
        let n = 0;
        try {
          n = readSync(fd, byte);
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
        }
        if (n > 0) break;
        if (ended) throw new Error("cannot start an already stopped container");
        await delay(1);
      }
      // runc distinguishes a running container from a created one by the absence of this pipe.
      rmSync(fifo, { force: true });
    } finally {
      closeSync(fd);
    }
  }

  isStarted(id: string): boolean {
    return existsSync(join(this.root, id)) && !existsSync(join(this.root, id, "exec.fifo"));
  }

  /** Kills a container and deletes its OCI state. Idempotent. */
  async delete(id: string): Promise<void> {
    if (!existsSync(join(this.root, id))) return;
    const { code, stdout, stderr } = await run(this.command("delete", "--force", id), {
      timeout: TIMEOUT,
    });
    if (code === 0 || !existsSync(join(this.root, id))) return;
    const message = lastMessage(stderr || stdout);
    // The container has ended, but its cgroup cannot be removed since the hierarchy is read-only.
    if (!/read-only file system/i.test(message)) throw new Error(message);
    rmSync(join(this.root, id), { recursive: true, force: true });
  }

  async update(id: string, bundle: string, resources: OciResources): Promise<void> {
    // The input is not passed on stdin: crun opens /dev/stdin, which fails for the socket that a
    // child process gets.
    const file = join(bundle, "resources.json");
    writeAtomic(file, JSON.stringify(resources));
    const { code, stdout, stderr } = await run(this.command("update", "--resources", file, id), {
      timeout: TIMEOUT,
    });
    if (code !== 0) throw new Error(lastMessage(stderr || stdout));
  }

  async version(): Promise<string> {
    const { stdout } = await run([this.path, "--version"], { timeout: TIMEOUT });
    return /version (\S+)/.exec(stdout)?.[1] ?? "unknown";
  }
}
