// What is done to a cluster while it works, and how it is undone.

import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { alive, identify, type ProcessId, signal } from "../../src/platform/process.ts";
import { executable } from "../../src/testing/executable.ts";
import type { TestCluster } from "../e2e/support/cluster.ts";
import { expireCertificates } from "./certificates.ts";
import type { Clock } from "./clock.ts";
import type { SoakDisk } from "./disk.ts";

export type Choose = <T>(from: readonly T[]) => T;

export interface Scene {
  cluster: TestCluster;
  pick: Choose;
  disk: SoakDisk;
  clock: Clock;
}

interface ClusterProcess extends ProcessId {
  /** Such as "node --index=1". */
  name: string;
}

/** The machine's processes. */
function commandLines(): { id: ProcessId; args: string[] }[] {
  return readdirSync("/proc").flatMap((pid) => {
    if (!/^\d+$/.test(pid)) return [];
    try {
      const [args, id] = [readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0"), identify(Number(pid))];
      return id ? [{ id, args }] : [];
    } catch (error) {
      if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
      throw error;
    }
  });
}

/** Processes of the cluster itself, none of its pods. */
export function processesOf(cluster: TestCluster): ClusterProcess[] {
  return commandLines().flatMap(({ id, args }) => {
    const at = args.indexOf(executable);
    if (at < 0 || !args.includes(`--data-dir=${cluster.dataDir}`)) return [];
    return [{ ...id, name: [args[at + 1], ...args.filter((a) => a.startsWith("--index="))].join(" ") }];
  });
}

/** The nodes' containerds, or with the embedded runtime what holds each container. */
function runtimesOf(cluster: TestCluster): ClusterProcess[] {
  return commandLines().flatMap(({ id, args: [program = "", ...args] }) => {
    const name = basename(program);
    const isOurs = args.some((arg) => arg.includes(cluster.dataDir) || arg.includes(cluster.state.runDir));
    return isOurs && (name === "containerd" || name === "conmon") ? [{ ...id, name }] : [];
  });
}

/** Harms the cluster, tells whom, and how that is undone, if it has to be. */
type Fault = (scene: Scene) => Promise<{ whom: string; undo?: () => Promise<unknown> }>;

export async function kubun({ cluster }: Pick<Scene, "cluster">, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.kubun([...args, `--data-dir=${cluster.dataDir}`]);
  if (code !== 0) throw new Error(`kubun ${args.join(" ")}: exit code ${code}\n${stderr}`);
  return stdout;
}

const hosts = async (scene: Scene): Promise<string[]> =>
  JSON.parse(await kubun(scene, "hosts", "list", "-o", "json")).map((h: { name: string }) => h.name);

/** Breaks the network between hosts, by a command of `kubun hosts`. */
function network(args: (hosts: readonly string[], pick: Choose) => string[]): Fault {
  return async (scene) => {
    const command = args(await hosts(scene), scene.pick);
    await kubun(scene, "hosts", ...command);
    return { whom: command.slice(1).join(" "), undo: () => kubun(scene, "hosts", "heal") };
  };
}

const without = (hosts: readonly string[], one: string) => hosts.filter((h) => h !== one);

export const faults: Record<string, Fault> = {
  async "kill -9"({ cluster, pick }) {
    const victim = pick(processesOf(cluster));
    signal(victim, "SIGKILL");
    return { whom: victim.name };
  },
  async "kill -9 of a runtime"({ cluster, pick }) {
    const victim: ClusterProcess | undefined = pick(runtimesOf(cluster));
    if (victim) signal(victim, "SIGKILL");
    return { whom: victim?.name ?? "none runs" };
  },
  async freeze({ cluster, pick }) {
    const victim = pick(processesOf(cluster));
    signal(victim, "SIGSTOP");
    return { whom: victim.name, undo: async () => alive(victim) && signal(victim, "SIGCONT") };
  },
  /** As a power cut does it, but for what the kernel has not written yet. */
  async "kill -9 at once"({ cluster }) {
    const victims = processesOf(cluster);
    for (const victim of victims) signal(victim, "SIGSTOP");
    for (const victim of victims) signal(victim, "SIGKILL");
    return { whom: `all ${victims.length}`, undo: () => cluster.start() };
  },
  async "down and up"(scene) {
    await kubun(scene, "down");
    return { whom: "all", undo: () => scene.cluster.start() };
  },
  partition: network((all, pick) => ["partition", pick(all)]),
  "partition of one way": network((all, pick) => {
    const from = pick(all);
    return ["partition", "--one-way", from, pick(without(all, from))];
  }),
  loss: network((all, pick) => ["netem", pick(all), `--loss=${pick([5, 20, 50])}%`]),
  async "late packets"(scene) {
    const host = scene.pick(await hosts(scene));
    const late = [`--delay=${scene.pick([20, 100, 500])}ms`, "--jitter=10ms"];
    // For want of a kernel that can do it, they queue for a thin line.
    const thin = ["--rate=500kbit"];
    const shape = (flags: string[]) => kubun(scene, "hosts", "netem", host, ...flags).then(() => flags);
    const flags = await shape(late).catch(() => shape(thin));
    return { whom: [host, ...flags].join(" "), undo: () => kubun(scene, "hosts", "heal") };
  },
  async "expired certificates"(scene) {
    await kubun(scene, "down");
    return { whom: `all ${expireCertificates(join(scene.cluster.dataDir, "pki"))}`, undo: () => scene.cluster.start() };
  },
  async "full disk"({ disk }) {
    disk.fill();
    return { whom: disk.owner, undo: async () => disk.empty() };
  },
  async "disk that hangs"({ disk }) {
    disk.hang();
    return { whom: disk.owner, undo: async () => disk.goOn() };
  },
  async "clock that jumps"({ clock, pick }) {
    const seconds = pick([-3600, -60, 60, 3600]);
    clock.jump(seconds);
    return { whom: `${seconds} s${clock.works ? "" : ", for want of libfaketime not done"}`, undo: async () => clock.jump(0) };
  },
  async "slow disk"({ disk }) {
    return { whom: disk.owner, undo: disk.slow() };
  },
};
