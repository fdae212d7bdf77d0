// Processor time of daemons and all that they start, without the containers:
// those have cgroups of their own.
import { writeFileSync } from "node:fs";
import { cgroupDir, cgroupUsage, createCgroup, killCgroup, removeCgroup } from "../../src/platform/linux/cgroup.ts";

export class Account implements AsyncDisposable {
  readonly #path = `/kubun-bench-${crypto.getRandomValues(new Uint8Array(4)).toHex()}`;

  constructor() {
    createCgroup(this.#path);
  }

  /** From now on a process and its children count here. */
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
