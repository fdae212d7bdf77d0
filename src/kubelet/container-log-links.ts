// Maintains the symlinks in /var/log/containers. Log collectors parse the pod and container from
// the link names (upstream's pkg/kubelet/kuberuntime/legacy.go).

import { existsSync, lstatSync, mkdirSync, readlinkSync, rmSync, symlinkSync } from "node:fs";
import { readlink, rm } from "node:fs/promises";
import { join } from "node:path";
import { readdirOrEmpty } from "../platform/files.ts";
import { isWithin } from "../platform/is-within.ts";
import type { Logger } from "../platform/log.ts";
import { NAME_MAX } from "../platform/name-max.ts";
import type { RuntimeContainer, RuntimePod } from "../pod/runtime-pod.ts";
import { NodePaths } from "./model/node-paths.ts";

const SUFFIX = ".log";

export const linkName = (
  pod: Pick<RuntimePod, "name" | "namespace">,
  container: Pick<RuntimeContainer, "name" | "id">,
): string =>
  `${pod.name}_${pod.namespace}_${container.name}-${container.id}`.slice(
    0,
    NAME_MAX - SUFFIX.length,
  ) + SUFFIX;

export interface LogDirectories {
  containerLogsDir: string;
  podLogsDir: string;
}

export const logDirectories = (
  o: Partial<LogDirectories> & { rootDir: string },
): LogDirectories => ({
  containerLogsDir: o.containerLogsDir ?? join(o.rootDir, "container-logs"),
  podLogsDir: o.podLogsDir ?? join(o.rootDir, "logs"),
});

/**
 * Removes the links to pod logs that no longer exist. Other kubelets of the machine may have links
 * in the same directory.
 */
export async function removeDeadLinks(
  { containerLogsDir, podLogsDir }: LogDirectories,
  paths = new NodePaths(),
): Promise<void> {
  for (const name of await readdirOrEmpty(containerLogsDir)) {
    const link = join(containerLogsDir, name);
    const target = await readlink(link).then(
      (linkTarget) => paths.toPerNodePath(linkTarget),
      () => undefined,
    );
    if (target !== undefined && isWithin(target, podLogsDir) && !existsSync(target))
      await rm(link, { force: true });
  }
}

export class ContainerLogLinks {
  readonly #dir: string;
  readonly #paths: NodePaths;
  readonly #log: Logger;
  /** Maps pod UID to link name to link target. */
  readonly #links = new Map<string, Map<string, string>>();

  constructor(containerLogsDir: string, paths: NodePaths, log: Logger) {
    this.#dir = containerLogsDir;
    this.#paths = paths;
    this.#log = log;
  }

  /**
   * Gives each started container of the pod a link, and removes the links of containers that are
   * gone.
   */
  update(pod: RuntimePod): void {
    const before = this.#links.get(pod.uid) ?? new Map<string, string>();
    // Process the oldest first, so that the newest container gets the link if truncation removes
    // the container ID from its name.
    const started = pod.containers
      .filter((c) => c.logPath !== "" && c.state !== "created")
      .reverse();
    const desired = new Map(
      started.map((c) => [linkName(pod, c), this.#paths.toWellKnownPath(c.logPath)]),
    );
    try {
      for (const name of before.keys())
        if (!desired.has(name)) rmSync(join(this.#dir, name), { force: true });
      for (const [name, target] of desired)
        if (before.get(name) !== target) this.#link(name, target);
    } catch (error) {
      this.#log.error("Failed to update the symbolic links to container logs", error, {
        pod: `${pod.namespace}/${pod.name}`,
      });
    }
    if (desired.size > 0) this.#links.set(pod.uid, desired);
    else this.#links.delete(pod.uid);
  }

  #link(name: string, target: string): void {
    const link = join(this.#dir, name);
    // Keep a correct link after a kubelet restart, so that log collectors do not read the log
    // again.
    if (
      lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() &&
      readlinkSync(link) === target
    )
      return;
    mkdirSync(this.#dir, { recursive: true, mode: 0o755 });
    rmSync(link, { force: true });
    symlinkSync(target, link);
  }
}
