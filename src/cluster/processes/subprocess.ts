import type { ComponentStatus } from "../../platform/component.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { DetachedProgress } from "./progress.ts";

/** The inputs of a subprocess's `start` function. */
export interface SubprocessContext {
  dir: DataDir;
  cluster: ClusterFile;
  /** The index among the processes of this command. */
  index: number;
  args: readonly string[];
  progress: DetachedProgress;
  /** Resolves on SIGINT or SIGTERM. */
  shutdownRequested: Promise<void>;
}

/** A subprocess whose components have started. */
export interface RunningSubprocess {
  /** The API server URL, reported to `up` with the kubeconfig path. */
  server: string;
  kubeconfig?: string;
  /** The directory of its status socket. */
  runDir: string;
  statuses(): ComponentStatus[] | Promise<ComponentStatus[]>;
  /** Whether `status` lists its components also while it does not respond. */
  announcesComponents?: true;
  /** Resolves on a fatal error. The subprocess then stops and exits with code 1. */
  fatalError?: Promise<unknown>;
  stop(): Promise<void>;
}
