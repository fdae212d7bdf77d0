// What holds a container's processes together: a cgroup, or else a namespace.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  type CgroupUsage,
  cgroupsError,
  cgroupUsage,
  hasController,
  killCgroup,
  oomKills,
} from "../../platform/linux/cgroup.ts";
import { bindMount } from "../../platform/linux/mount.ts";
import { removeNamespace } from "../../platform/linux/netns.ts";
import {
  killProcesses,
  namespaceAt,
  namespaceOf,
  type ProcessRow,
  processTable,
  usageOfProcesses,
  withDescendants,
} from "../../platform/linux/process-search.ts";
import { commandLineOf, parentPidOf } from "../../platform/process-table.ts";
import * as layout from "../model/layout.ts";
import { dropUnsupportedLimits } from "./resources.ts";
import { OciRuntime } from "./runtime.ts";
import type { OciResources, OciSpec } from "./types.ts";
import { specWithoutCgroups } from "./without-cgroups.ts";

export type GroupKind = "cgroup" | "namespace";

export interface GroupedContainer {
  id: string;
  cgroupPath: string;
}

export interface ProcessGroups {
  readonly kind: GroupKind;
  /** The OCI runtime at `path`, with the flags that these groups need. */
  ociRuntime(path: string): OciRuntime;
  /** Removes from a spec what the machine cannot enforce. */
  adaptSpec(spec: OciSpec): OciSpec;
  /** Whether the process is the first one of the container, which may have been started. */
  isInit(container: GroupedContainer, pid: number): boolean;
  /** Call it with the container's first process, before that is started. Idempotent. */
  track(container: GroupedContainer, pid: number): void;
  setLimits(oci: OciRuntime, container: GroupedContainer, limits: OciResources): Promise<void>;
  /** Undefined once the container has no processes. */
  usage(container: GroupedContainer): CgroupUsage | undefined;
  wasOomKilled(container: GroupedContainer): boolean;
  /** Kills all processes of the container. Rejects after `timeout` ms. */
  kill(container: GroupedContainer, timeout?: number): Promise<void>;
  /** Frees what `track` holds. Idempotent. */
  release(id: string): void;
}

class Cgroups implements ProcessGroups {
  readonly kind = "cgroup";
  readonly #paths: layout.RuntimePaths;

  constructor(paths: layout.RuntimePaths) {
    this.#paths = paths;
  }

  ociRuntime(path: string): OciRuntime {
    return new OciRuntime(path, layout.runcRoot(this.#paths));
  }

  adaptSpec(spec: OciSpec): OciSpec {
    const resources = dropUnsupportedLimits(spec.linux.resources, hasController);
    return { ...spec, linux: { ...spec.linux, resources } };
  }

  isInit({ id }: GroupedContainer, pid: number): boolean {
    return readFileSync(`/proc/${pid}/cgroup`, "utf8").includes(id);
  }

  track(): void {}

  setLimits(oci: OciRuntime, { id }: GroupedContainer, limits: OciResources): Promise<void> {
    const bundle = layout.containerDir(this.#paths, id);
    return oci.update(id, bundle, dropUnsupportedLimits(limits, hasController));
  }

  usage({ cgroupPath }: GroupedContainer): CgroupUsage | undefined {
    return cgroupUsage(cgroupPath);
  }

  wasOomKilled({ id, cgroupPath }: GroupedContainer): boolean {
    // conmon may report the exit before the OOM kill, so check the cgroup too.
    const reported = existsSync(join(layout.containerDir(this.#paths, id), "oom"));
    return reported || oomKills(cgroupPath) > 0n;
  }

  kill({ cgroupPath }: GroupedContainer, timeout?: number): Promise<void> {
    return killCgroup(cgroupPath, timeout);
  }

  release(): void {}
}

/** Milliseconds for killed processes to exit, unless the caller says otherwise. */
const KILL_TIMEOUT = 5000;

interface Scan {
  table: ProcessRow[];
  namespaces: Map<number, string | undefined>;
}

function scanProcesses(): Scan {
  const table = processTable();
  return { table, namespaces: new Map(table.map(({ pid }) => [pid, namespaceOf(pid, "cgroup")])) };
}

/**
 * Each container has a cgroup namespace of its own, which needs no writable cgroup. Its processes
 * stay in it when they daemonize, change their root or enter the host's other namespaces, and exec
 * sessions join it. A bind mount keeps the kernel from giving the namespace's ID to another.
 */
class NamespaceGroups implements ProcessGroups {
  readonly kind = "namespace";
  readonly #paths: layout.RuntimePaths;
  /** Shared by the containers of one request for stats. */
  #scan: Scan | undefined;
  /** The sum over a container's processes at the last request, and the counter that it reported. */
  readonly #cpu = new Map<string, { sum: bigint; total: bigint }>();

  constructor(paths: layout.RuntimePaths) {
    this.#paths = paths;
  }

  ociRuntime(path: string): OciRuntime {
    const flag = path.endsWith("/crun") ? "--cgroup-manager=disabled" : "--rootless=true";
    return new OciRuntime(path, layout.runcRoot(this.#paths), [flag]);
  }

  adaptSpec(spec: OciSpec): OciSpec {
    return specWithoutCgroups(spec);
  }

  isInit({ id }: GroupedContainer, pid: number): boolean {
    const parent = parentPidOf(pid);
    // The parent is the container's conmon.
    return parent !== undefined && (commandLineOf(parent)?.includes(id) ?? false);
  }

  track({ id }: GroupedContainer, pid: number): void {
    const namespace = namespaceOf(pid, "cgroup");
    const pin = layout.groupFile(this.#paths, id);
    if (namespace === undefined || namespace === namespaceAt(pin)) return;
    // Stopping such a container would kill the node.
    if (namespace === namespaceOf(process.pid, "cgroup"))
      throw new Error("the OCI runtime did not give the container a cgroup namespace");
    mkdirSync(dirname(pin), { recursive: true, mode: 0o700 });
    writeFileSync(pin, "");
    bindMount(`/proc/${pid}/ns/cgroup`, pin);
  }

  async setLimits(): Promise<void> {}

  usage({ id }: GroupedContainer): CgroupUsage | undefined {
    if (this.#scan === undefined) {
      this.#scan = scanProcesses();
      setImmediate(() => (this.#scan = undefined));
    }
    const members = this.#members(id, this.#scan);
    if (members.length === 0) return undefined;
    const usage = usageOfProcesses(members);
    // The sum drops when an exec session ends, and clients would take that for a restart.
    const { sum = 0n, total = 0n } = this.#cpu.get(id) ?? {};
    const cpu = usage.cpu > sum ? total + usage.cpu - sum : total;
    this.#cpu.set(id, { sum: usage.cpu, total: cpu });
    return { ...usage, cpu };
  }

  /** conmon reports the OOM kills of the cgroup that it shares with all other processes. */
  wasOomKilled(): boolean {
    return false;
  }

  kill({ id }: Pick<GroupedContainer, "id">, timeout = KILL_TIMEOUT): Promise<void> {
    return killProcesses(() => this.#members(id, scanProcesses()), `container ${id}`, timeout);
  }

  release(id: string): void {
    this.#cpu.delete(id);
    removeNamespace(layout.groupFile(this.#paths, id));
  }

  #members(id: string, { table, namespaces }: Scan): ProcessRow[] {
    const namespace = namespaceAt(layout.groupFile(this.#paths, id));
    if (namespace === undefined) return [];
    // The descendants include the containers of a runtime that runs in this one.
    return withDescendants(table, ({ pid }) => namespaces.get(pid) === namespace);
  }
}

/** @param kind by default, the kind that new containers get on this machine */
export function processGroups(
  paths: layout.RuntimePaths,
  kind: GroupKind = cgroupsError() === undefined ? "cgroup" : "namespace",
): ProcessGroups {
  return kind === "cgroup" ? new Cgroups(paths) : new NamespaceGroups(paths);
}

/**
 * Kills the processes of a container that has no cgroup, without its record, which a crash may have
 * lost. Does nothing for other containers.
 */
export async function removeNamespaceGroup(paths: layout.RuntimePaths, id: string): Promise<void> {
  if (!existsSync(layout.groupFile(paths, id))) return;
  const groups = new NamespaceGroups(paths);
  await groups.kill({ id });
  groups.release(id);
}
