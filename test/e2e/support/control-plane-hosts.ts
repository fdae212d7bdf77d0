// What tests do with the hosts of a cluster that has several control plane machines.
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import type { ClusterStatus } from "../../../src/cluster/processes/status-socket.ts";
import type { WaitOptions } from "../../../src/testing/until.ts";
import { until } from "./cluster.ts";
import type { TestHost, TestNetwork } from "./hosts.ts";
import type { LoadEvent } from "./load-client.ts";

/** Milliseconds for anything that includes a lease's expiry and an election. */
export const SETTLE = 150_000;

/** For a wait that includes the expiry of leases and an election. */
export const FAILOVER: WaitOptions = { productDelay: 50_000 };

export const statusOf = async (host: TestHost): Promise<ClusterStatus> =>
  JSON.parse((await host.run(["kubun", "status", "-o", "json"])).stdout);

export const problemsOf = async (host: TestHost): Promise<string[]> =>
  ((await statusOf(host)).problems ?? []).map(({ code }) => code);

/** Runs kubectl against the host's own API server. */
export const kubectl = (host: TestHost, args: string): Promise<string> =>
  host.sh(
    `[ -e admin.conf ] || kubun kubeconfig >admin.conf; kubectl --kubeconfig admin.conf --request-timeout 20s ${args}`,
  );

export async function untilHealthy(hosts: readonly TestHost[]): Promise<void> {
  for (const host of hosts) {
    const isHealthy = async () => {
      const { ready, members = [], problems } = await statusOf(host);
      if (ready && members.length === hosts.length && members.every(({ healthy }) => healthy))
        return true;
      throw new Error(JSON.stringify({ members, problems }));
    };
    await until(`${host.name} to be healthy`, isHealthy, FAILOVER);
  }
}

export const cutOff = (network: TestNetwork, host: TestHost): Promise<string> =>
  network.sh(`ip link set dev ${host.name} nomaster`);

export const reconnect = (network: TestNetwork, host: TestHost): Promise<string> =>
  network.sh(`ip link set dev ${host.name} master subnet0`);

/** Kills kubun's processes on a host at once, with their supervisor. Containers keep running. */
export async function killKubun(host: TestHost): Promise<void> {
  const listed = await host.sh(
    `for p in /proc/[0-9]*; do echo "\${p#/proc/} $(tr '\\0' ' ' <$p/cmdline)"; done 2>/dev/null; true`,
  );
  const pids = listed
    .split("\n")
    .flatMap((line) =>
      / --data-dir=|--detached-child|kubun-supervisor/.test(line) ? line.split(" ", 1) : [],
    );
  if (pids.length === 0) return;
  await host.sh(`kill -STOP ${pids.join(" ")} || true; kill -KILL ${pids.join(" ")} || true`);
  // A supervisor may have spawned a process since the listing.
  await killKubun(host);
}

/**
 * Writes and watches from a host, through the API servers of `planes`; the first of them is used
 * until it fails.
 */
export class Load implements AsyncDisposable {
  readonly acknowledged: string[] = [];
  /** Nodes that were seen to turn NotReady. */
  readonly notReady = new Set<string>();
  /** The longest time without an acknowledged write, in milliseconds. */
  longestGap = 0;
  readonly #run = `load-${Date.now()}`;
  readonly #process: Bun.Subprocess<"pipe", "pipe", "ignore">;

  constructor(host: TestHost, kubeconfig: string, planes: readonly TestHost[]) {
    const file = join(host.home, "load.conf");
    writeFileSync(file, kubeconfig);
    const servers = planes.map(({ address }) => `https://${address}:6443`);
    const command = [
      process.execPath,
      join(import.meta.dirname, "load-client.ts"),
      file,
      this.#run,
      ...servers,
    ];
    this.#process = Bun.spawn(host.inside(command), {
      stdin: "pipe",
      stdout: "pipe",
      stderr: "ignore",
    });
    let last: number | undefined;
    createInterface({ input: Readable.from(this.#process.stdout) }).on("line", (line) => {
      const event = JSON.parse(line) as LoadEvent;
      if ("notReady" in event) return void this.notReady.add(event.notReady);
      this.acknowledged.push(event.acknowledged);
      this.longestGap = Math.max(this.longestGap, event.at - (last ?? event.at));
      last = event.at;
    });
  }

  /** Resolves once this many more writes were acknowledged. */
  async progress(count: number): Promise<void> {
    const wanted = this.acknowledged.length + count;
    await until(`${count} more writes`, () => this.acknowledged.length >= wanted, FAILOVER);
  }

  /** Stops it, and checks through a control plane host that every acknowledged write is there. */
  async check(through: TestHost): Promise<void> {
    await this[Symbol.asyncDispose]();
    const stored = new Set(
      (
        await kubectl(
          through,
          `get configmaps -l run=${this.#run} -o jsonpath={.items[*].metadata.name}`,
        )
      ).split(" "),
    );
    expect(this.acknowledged.filter((name) => !stored.has(name))).toEqual([]);
    console.log(
      `${this.acknowledged.length} writes acknowledged, the longest gap ${Math.round(this.longestGap)} ms`,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process.stdin.end();
    await this.#process.exited;
  }
}
