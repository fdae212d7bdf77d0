// Examines a cluster from outside, as the user who runs `status` or `doctor`.

import { constants } from "node:fs";
import { basename } from "node:path";
import { HttpTransport } from "../../client/http.ts";
import { parseKubeconfig } from "../../client/kubeconfig.ts";
import { checkAccess } from "../../platform/runtime/access.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { withTimeout } from "../../platform/time/wait.ts";
import { findDamage } from "../../store/repair/scan.ts";
import { expiryOf } from "../certificates/pki.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { KubeconfigDocument } from "../kubeconfig/entries.ts";
import { contextName } from "../kubeconfig/kubeconfig.ts";
import type { ClusterFile, RunState } from "../model/cluster-file.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { memberDirs } from "../model/members.ts";
import { isError, type Problem, problem } from "../model/problems.ts";
import { type ClusterStatus, fetchStatus } from "../processes/status-socket.ts";
import { certificateProblems, diskProblems, stateProblems } from "./data-dir.ts";
import { namespaceProblems } from "./namespaces.ts";
import { versionProblems } from "./version.ts";

/**
 * The timeout in milliseconds for the API server, and for the main process, which waits for
 * unreachable machines.
 */
const TIMEOUT = 10_000;

export type HealthReport = ClusterStatus & { problems: Problem[] };

/** Makes a request that needs authentication, with the entry that `up` wrote to a kubeconfig. */
async function clientProblems(
  dir: DataDir,
  { kubeconfig: file, ...cluster }: ClusterFile & RunState,
): Promise<Problem[]> {
  try {
    checkAccess(file, constants.R_OK);
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === "ENOENT";
    return [
      problem(
        "KubeconfigMissing",
        file,
        isMissing ? "does not exist" : "is not readable by this user",
      ),
    ];
  }
  try {
    const text = readTextFile(file);
    if (!text.trim()) throw new Error("the file is empty");
    const context = (await KubeconfigDocument.read(file, text)).contextOf(
      contextName(dir.path, cluster),
    );
    if (!context) return [problem("KubeconfigMissing", file, "has no context for this cluster")];
    const config = await parseKubeconfig(text, file, { context });
    const expiring = config.cert
      ? certificateProblems(`in ${file}`, expiryOf(config.cert), Date.now())
      : [];
    if (expiring.some(isError)) return expiring;
    const target = { group: "", version: "v1", resource: "namespaces", name: "default" };
    await withTimeout(
      new HttpTransport(config).get(target, { resourceVersion: "0" }),
      TIMEOUT,
      () => new Error(`no response within ${TIMEOUT / 1000} s`),
    );
    return expiring;
  } catch (error) {
    return [problem("KubeconfigUnusable", file, (error as Error).message)];
  }
}

/**
 * Fetches the cluster's status and checks that its kubeconfig works. Returns undefined if the main
 * process does not respond.
 */
export async function checkRunningCluster(
  dir: DataDir,
  cluster: ClusterFile & RunState,
): Promise<HealthReport | undefined> {
  const status = await fetchStatus(cluster.runDir, TIMEOUT).catch(() => undefined);
  if (!status) return undefined;
  const problems = [
    ...namespaceProblems(cluster),
    ...(status.problems ?? []),
    ...versionProblems(cluster, status.components),
    ...(status.starting || cluster.worker ? [] : await clientProblems(dir, cluster)),
  ];
  return { ...status, ready: status.ready && !problems.some(isError), problems };
}

/** Checks etcd's files for damage. This reads the whole store, so a running cluster is skipped. */
function damageProblems(dir: DataDir, cluster: ClusterFile): Problem[] {
  if (isRunning(cluster)) return [];
  return memberDirs(dir).flatMap((member) => {
    const [first] = findDamage(member);
    return first
      ? [problem("StoreDamaged", member, `${basename(first.file)} at offset ${first.offset}`)]
      : [];
  });
}

/** Checks the data directory's files, as far as this user may read them. */
export function checkDataDirFiles(dir: DataDir, cluster: ClusterFile): Problem[] {
  try {
    const { supersededBy } = readMembership(dir) ?? {};
    if (supersededBy) return [problem("Superseded", supersededBy)];
    return [
      ...stateProblems(dir, cluster, false, Date.now()),
      ...damageProblems(dir, cluster),
      ...diskProblems(dir),
    ];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EACCES") throw error;
    return diskProblems(dir);
  }
}
