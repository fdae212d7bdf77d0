// Leak detection: lists the host resources of a cluster's pods and processes.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { run, type TestCluster } from "../e2e/support/cluster.ts";
import { processesOf } from "./faults.ts";

/** Directories of a node with one entry per pod, container or volume. */
const perPod = [
  "kubelet/pods",
  "kubelet/logs",
  "runtime/containers",
  "runtime/sandboxes",
  "runtime/exits",
  "cni/ipam/kubun",
  "volumes",
] as const;

function subdirectories(dir: string): string[] {
  try {
    return readdirSync(dir, { withFileTypes: true }).flatMap((entry) => {
      const path = join(dir, entry.name);
      return entry.isDirectory() ? [path, ...subdirectories(path)] : [];
    });
  } catch (error) {
    // Removed during the scan.
    if (["ENOENT", "ENODEV"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
    throw error;
  }
}

const entries = (dir: string) =>
  existsSync(dir) ? readdirSync(dir).map((name) => join(dir, name)) : [];

/** Returns the cgroups, files, mounts, network namespaces and veth links of a cluster's nodes. */
export async function podResources(cluster: TestCluster): Promise<Set<string>> {
  const { id, runDir } = cluster.state;
  const groups = ["/sys/fs/cgroup", ...entries("/sys/fs/cgroup")]
    .flatMap((root) => subdirectories(join(root, `kubun-${id}`)))
    // The parent cgroups are permanent.
    .filter((path) => path.includes("/pod"));
  const nodes = readdirSync(cluster.dataDir).filter((name) => /^node\d*$/.test(name));
  const files = nodes
    .flatMap((node) =>
      perPod.flatMap((directory) => entries(join(cluster.dataDir, node, directory))),
    )
    .filter((path) => !/\/(lock|last_reserved_ip\.\d)$/.test(path));
  const mounts = readFileSync("/proc/self/mountinfo", "utf8")
    .split("\n")
    .map((line) => line.split(" ")[4] ?? "")
    .filter(
      (at) => at.startsWith(cluster.dir) || at.startsWith(runDir) || at.startsWith("/run/netns/"),
    );
  const hosts = [[], ...entries("/run/netns").map((file) => ["nsenter", `--net=${file}`])];
  const links = await Promise.all(
    hosts.map(async (host) => {
      const { stdout } = await run([...host, "ip", "-json", "link", "show", "type", "veth"]);
      return (JSON.parse(stdout || "[]") as { ifname: string }[]).map(
        ({ ifname }) => `${host[1] ?? "machine"} ${ifname}`,
      );
    }),
  );
  return new Set([...groups, ...files, ...mounts.map((at) => `mount ${at}`), ...links.flat()]);
}

export interface ProcessUsage {
  name: string;
  pid: number;
  descriptors: number;
  /** RSS in bytes. */
  memory: number;
}

export function processUsage(cluster: TestCluster): ProcessUsage[] {
  return processesOf(cluster).map(({ pid, name }) => ({
    name,
    pid,
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
    memory:
      Number(/^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) * 1024,
  }));
}
