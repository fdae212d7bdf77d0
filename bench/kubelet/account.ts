// Measures the CPU time of daemons and their children with a cgroup. Containers are excluded, as
// they have their own.
import { writeFileSync } from "node:fs";
import {
  cgroupDir,
  cgroupUsage,
  createCgroup,
  killCgroup,
  removeCgroup,
} from "../../src/platform/linux/cgroup.ts";

export class Account implements AsyncDisposable {
  readonly #path = `/kubun-bench-${crypto.getRandomValues(new Uint8Array(4)).toHex()}`;

  constructor() {
    createCgroup(this.#path);
  }

  /** Adds a process and its future children. */
  add(pid: number): void {
    writeFileSync(`${cgroupDir("cpuacct", this.#path)}/cgroup.procs`, String(pid));
  }

  /** Seconds so far. */
  get seconds(): number {
    return Number(cgroupUsage(this.#path)!.cpu) / 1e9;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await killCgroup(this.#path);
    await removeCgroup(this.#path);
  }
}
