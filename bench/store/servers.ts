// The stores that are compared, each a process of its own on given CPUs.

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Subprocess } from "bun";
import { connect, createClient } from "../../src/rpc/client.ts";
import { KV, Maintenance } from "../../src/rpc/gen/etcd/rpc_pb.ts";
import { freePort } from "../../src/testing/ports.ts";
import { until } from "../processes.ts";

/** A store that takes etcd's flags. */
export interface Program {
  title: string;
  command: readonly string[];
}

export interface Cpus {
  server: string;
  client: string;
}

interface MemberProcess {
  name: string;
  client: number;
  peer: number;
  dir: string;
  process?: Subprocess;
}

/** A cluster of one or more members of one program. */
export class Cluster implements AsyncDisposable {
  readonly program: Program;
  readonly #cpus: Cpus;
  readonly #dir = mkdtempSync(join(tmpdir(), "kubun-bench-store-"));
  readonly #members: MemberProcess[];
  #leader = 0;

  private constructor(program: Program, cpus: Cpus, members: MemberProcess[]) {
    this.program = program;
    this.#cpus = cpus;
    this.#members = members;
    for (const m of members) m.dir = join(this.#dir, m.name);
  }

  /** Starts the members; resolves when the leader serves. */
  static async start(program: Program, size: number, cpus: Cpus): Promise<Cluster> {
    const members: MemberProcess[] = [];
    for (let i = 0; i < size; i++)
      members.push({ name: `m${i}`, client: freePort(), peer: freePort(), dir: "" });
    const cluster = new Cluster(program, cpus, members);
    try {
      await cluster.up();
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  /** host:port of the leader. */
  get endpoint(): string {
    return `127.0.0.1:${this.#members[this.#leader]!.client}`;
  }

  /** Starts all stopped members. Resolves when the leader has served a linearizable read. */
  async up(): Promise<void> {
    for (const m of this.#members) m.process ??= this.#spawn(m);
    const deadline = 60;
    await until(`${this.program.title} does not serve`, deadline, async () => {
      for (const [i, m] of this.#members.entries()) {
        if (m.process?.exitCode !== null)
          throw new Error(
            `${this.program.title} ended: ${readFileSync(join(this.#dir, `${m.name}.log`), "utf8")}`,
          );
        const status = await this.#tryCall(i, (c) =>
          createClient(Maintenance, c).status({}, { timeout: 1000 }),
        );
        if (!status || status.leader === 0n || status.leader !== status.header!.memberId) continue;
        this.#leader = i;
        return this.#tryCall(i, (c) =>
          createClient(KV, c).range({ key: Buffer.from("bench/ready") }, { timeout: 1000 }),
        );
      }
      return undefined;
    });
  }

  /** Stops all members with SIGTERM. */
  async down(): Promise<void> {
    for (const m of this.#members) {
      m.process?.kill("SIGTERM");
      await m.process?.exited;
      m.process = undefined;
    }
  }

  get pids(): number[] {
    return this.#members.map((m) => m.process!.pid);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const m of this.#members) {
      m.process?.kill("SIGKILL");
      await m.process?.exited;
    }
    rmSync(this.#dir, { recursive: true, force: true });
  }

  #spawn(m: MemberProcess): Subprocess {
    const client = `http://127.0.0.1:${m.client}`;
    const peers = this.#members.map((p) => `${p.name}=http://127.0.0.1:${p.peer}`).join(",");
    const flags = [
      `--name=${m.name}`,
      `--data-dir=${m.dir}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
    ];
    const peer = `http://127.0.0.1:${m.peer}`;
    const clustered = [
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=${peers}`,
    ];
    const command = [...this.program.command, ...flags, ...clustered];
    const log = Bun.file(join(this.#dir, `${m.name}.log`));
    return Bun.spawn(["taskset", "-c", this.#cpus.server, ...command], {
      stdout: log,
      stderr: log,
    });
  }

  async #tryCall<T>(
    member: number,
    run: (channel: ReturnType<typeof connect>) => Promise<T>,
  ): Promise<T | undefined> {
    using channel = connect({ host: "127.0.0.1", port: this.#members[member]!.client });
    return await run(channel).catch(() => undefined);
  }
}
