// Persists a start's state in order. What `down` needs is recorded first. The spec is saved last,
// so that a failed start leaves the previous one.

import { rmSync } from "node:fs";
import { versionOf } from "../../components/model/features.ts";
import { writeAtomic } from "../../platform/files.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type DataDir, pendingSpecFile, processStartTime } from "../model/data-dir.ts";
import { FORMAT } from "../model/format.ts";
import { type ClusterSpec, userEncryptionConfig } from "../model/spec.ts";
import { pickSpec, withSpec } from "../model/spec-values.ts";

/**
 * Before any component starts, records this process's PID in cluster.json, and writes the pending
 * spec for child processes and `down`.
 * @param state is kept whether the start succeeds or not
 */
export function recordPendingStart<C extends ClusterFile>(
  dir: DataDir,
  cluster: C,
  state: Partial<ClusterFile>,
): C {
  const run = { ...state, pid: process.pid, startTime: processStartTime(process.pid)! };
  writeAtomic(pendingSpecFile(cluster.runDir), JSON.stringify({ ...cluster, ...run }), 0o600);
  dir.write({ ...dir.read()!, ...run, format: FORMAT });
  return { ...cluster, ...run };
}

/**
 * Saves a changed Kubernetes version or encryption config early, because the old settings may not
 * read objects written from now on.
 */
export function saveStorageSettings(dir: DataDir, saved: ClusterSpec, spec: ClusterSpec): void {
  if (
    versionOf(saved) === versionOf(spec) &&
    userEncryptionConfig(saved) === userEncryptionConfig(spec)
  )
    return;
  const { kubernetesVersion, featureGates, apiServerArgs } = spec;
  dir.write({ ...dir.read()!, kubernetesVersion, featureGates, apiServerArgs, format: FORMAT });
}

/** Saves the spec to cluster.json after a successful start, and deletes the pending spec. */
export function saveSpec(dir: DataDir, cluster: ClusterFile, state: Partial<ClusterFile>): void {
  const saved = withSpec(dir.read()!, pickSpec(cluster));
  dir.write({ ...saved, ...state, firstRequest: undefined, format: FORMAT });
  rmSync(pendingSpecFile(cluster.runDir), { force: true });
}
