// The faults of the soak test, and how each is undone.

import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import {
  identifyProcess,
  isProcessAlive,
  type ProcessId,
  signalProcess,
} from "../../src/platform/process.ts";
import { executable } from "../../src/testing/executable.ts";
import type { TestCluster } from "../e2e/support/cluster.ts";
import { expireCertificates } from "./certificates.ts";
import type { Clock } from "./clock.ts";
import type { SoakDisk } from "./disk.ts";

export type Choose = <T>(from: readonly T[]) => T;

export interface FaultContext {
  cluster: TestCluster;
  pick: Choose;
  disk: SoakDisk;
  clock: Clock;
}

interface ClusterProcess extends ProcessId {
  /** Such as "node --index=1". */
  name: string;
}

function commandLines(): { id: ProcessId; args: string[] }[] {
  return readdirSync("/proc").flatMap((pid) => {
    if (!/^\d+$/.test(pid)) return [];
    try {
      const [args, id] = [
        readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0"),
        identifyProcess(Number(pid)),
      ];
      return id ? [{ id, args }] : [];
    } catch (error) {
      if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
      throw error;
    }
  });
}

/** Returns the cluster's processes, excluding pods. */
export function processesOf(cluster: TestCluster): ClusterProcess[] {
  return commandLines().flatMap(({ id, args }) => {
    const at = args.indexOf(executable);
    if (at < 0 || !args.includes(`--data-dir=${cluster.dataDir}`)) return [];
    return [
      { ...id, name: [args[at + 1], ...args.filter((a) => a.startsWith("--index="))].join(" ") },
    ];
  });
}

/** Returns the nodes' containerd or conmon processes. */
function runtimesOf(cluster: TestCluster): ClusterProcess[] {
  return commandLines().flatMap(({ id, args: [program = "", ...args] }) => {
    const name = basename(program);
    const isOurs = args.some(
      (arg) => arg.includes(cluster.dataDir) || arg.includes(cluster.state.runDir),
    );
    return isOurs && (name === "containerd" || name === "conmon") ? [{ ...id, name }] : [];
  });
}

/** Injects a fault. Returns its target and, if needed, a function that undoes it. */
type Fault = (context: FaultContext) => Promise<{ target: string; undo?: () => Promise<unknown> }>;

export async function kubun(
  { cluster }: Pick<FaultContext, "cluster">,
  ...args: string[]
): Promise<string> {
  const { code, stdout, stderr } = await cluster.kubun([...args, `--data-dir=${cluster.dataDir}`]);
  if (code !== 0) throw new Error(`kubun ${args.join(" ")}: exit code ${code}\n${stderr}`);
  return stdout;
}

const hosts = async (context: FaultContext): Promise<string[]> =>
  JSON.parse(await kubun(context, "hosts", "list", "-o", "json")).map(
    (h: { name: string }) => h.name,
  );

/** Creates a network fault from a `kubun hosts` command. */
function network(args: (hosts: readonly string[], pick: Choose) => string[]): Fault {
  return async (context) => {
    const command = args(await hosts(context), context.pick);
    await kubun(context, "hosts", ...command);
    return { target: command.slice(1).join(" "), undo: () => kubun(context, "hosts", "heal") };
  };
}

const without = (hosts: readonly string[], one: string) => hosts.filter((h) => h !== one);

export const faults: Record<string, Fault> = {
  async "kill -9"({ cluster, pick }) {
    const victim = pick(processesOf(cluster));
    signalProcess(victim, "SIGKILL");
    return { target: victim.name };
  },
  async "kill -9 of a runtime"({ cluster, pick }) {
    const victim: ClusterProcess | undefined = pick(runtimesOf(cluster));
    if (victim) signalProcess(victim, "SIGKILL");
    return { target: victim?.name ?? "none runs" };
  },
  async freeze({ cluster, pick }) {
    const victim = pick(processesOf(cluster));
    signalProcess(victim, "SIGSTOP");
    return {
      target: victim.name,
      undo: async () => isProcessAlive(victim) && signalProcess(victim, "SIGCONT"),
    };
  },
  /** Like a power cut, except that the page cache survives. */
  async "kill -9 at once"({ cluster }) {
    const victims = processesOf(cluster);
    for (const victim of victims) signalProcess(victim, "SIGSTOP");
    for (const victim of victims) signalProcess(victim, "SIGKILL");
    return { target: `all ${victims.length}`, undo: () => cluster.start() };
  },
  async "down and up"(context) {
    await kubun(context, "down");
    return { target: "all", undo: () => context.cluster.start() };
  },
  partition: network((all, pick) => ["partition", pick(all)]),
  "partition of one way": network((all, pick) => {
    const from = pick(all);
    return ["partition", "--one-way", from, pick(without(all, from))];
  }),
  loss: network((all, pick) => ["netem", pick(all), `--loss=${pick([5, 20, 50])}%`]),
  async "late packets"(context) {
    const host = context.pick(await hosts(context));
    const delay = [`--delay=${context.pick([20, 100, 500])}ms`, "--jitter=10ms"];
    // If the kernel cannot delay packets, limit the bandwidth instead.
    const rateLimit = ["--rate=500kbit"];
    const shape = (flags: string[]) =>
      kubun(context, "hosts", "netem", host, ...flags).then(() => flags);
    const flags = await shape(delay).catch(() => shape(rateLimit));
    return { target: [host, ...flags].join(" "), undo: () => kubun(context, "hosts", "heal") };
  },
  async "expired certificates"(context) {
    await kubun(context, "down");
    return {
      target: `all ${expireCertificates(join(context.cluster.dataDir, "pki"))}`,
      undo: () => context.cluster.start(),
    };
  },
  async "full disk"({ disk }) {
    disk.fill();
    return { target: disk.owner, undo: async () => disk.empty() };
  },
  async "disk that hangs"({ disk }) {
    disk.hang();
    return { target: disk.owner, undo: async () => disk.resume() };
  },
  async "clock that jumps"({ clock, pick }) {
    const seconds = pick([-3600, -60, 60, 3600]);
    clock.jump(seconds);
    return {
      target: `${seconds} s${clock.isAvailable ? "" : ", for want of libfaketime not done"}`,
      undo: async () => clock.jump(0),
    };
  },
  async "slow disk"({ disk }) {
    return { target: disk.owner, undo: disk.slow() };
  },
};
