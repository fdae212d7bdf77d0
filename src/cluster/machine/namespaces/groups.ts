// What holds the processes of a cluster's namespaces, and of each isolated node, together.
import type { ClusterNamespaces } from "../../model/cluster-file.ts";

export interface SpawnCommand {
  argv: string[];
  env: Record<string, string>;
}

/** A group is named by a cgroup's path, whether or not it is one. See delegation.ts for the tree. */
export interface Groups {
  /** Starts the first process of a cluster. */
  firstProcessCommand(clusterId: string, argv: readonly string[]): SpawnCommand;
  /** What cluster.json records of the group of a cluster whose first process has this ID. */
  recordOf(clusterId: string, pid: number): ClusterNamespaces & { cgroup: string };
  /** Creates the group of a cluster, and moves its first process to `NODE_CGROUP` below it. */
  createForCluster(group: string, pid: number): void;
  /** Moves the only process of a group to a new child. */
  moveToChild(group: string, child: string, pid: number): void;
  create(group: string): void;
  /** Lets the children of a group that has no process of its own have limits. */
  passOnControllers(group: string): void;
  /** Shell commands after which the programs that a script starts are in the group. */
  joinCommands(group: string): string[];
  /** The assignments that a process has to keep in its environment to stay in the group. */
  environmentOf(group: string): string[];
  /** Runs a script in a child of a cluster's group. */
  commandIn(group: string, child: string, script: string): SpawnCommand;
  /** Shell commands that mount /sys/fs/cgroup in a new cgroup namespace. */
  mountCommands(): string[];
  contains(group: string, pid: number): boolean;
  canJoin(group: string): boolean;
  /** Kills all processes left in a group, and removes it. */
  remove(group: string): Promise<void>;
}

/**
 * Milliseconds for the kernel to end the processes of a cluster, with their mounts and networks.
 */
export const KILL_TIMEOUT = 60_000;
