// Examines a cluster from outside, as the user who runs `status` or `doctor`.

import { constants, existsSync } from "node:fs";
import { basename } from "node:path";
import { HttpTransport } from "../../client/http.ts";
import { parseKubeconfig } from "../../client/kubeconfig.ts";
import { checkAccess } from "../../platform/runtime/access.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { urlPort } from "../../platform/url-port.ts";
import { findDamage } from "../../store/repair/scan.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { KubeconfigDocument } from "../credentials/kubeconfig/entries.ts";
import { contextName } from "../credentials/kubeconfig/kubeconfig.ts";
import { expiryOf } from "../credentials/pki.ts";
import type { ClusterFile, RunState } from "../model/cluster-file.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { memberDirs } from "../model/members.ts";
import { isError, type Problem, problem } from "../model/problems.ts";
import { type ClusterStatus, fetchStatus, statusSocketPath } from "../processes/status-socket.ts";
import { blockedPortProblems } from "./blocked-ports.ts";
import { firewallProblems, routingProblems } from "./conflicts.ts";
import { certificateProblems, diskProblems, stateProblems } from "./data-dir.ts";
import { admissionProblems, apiServiceProblems } from "./extensions.ts";
import { hostLinkProblems, namespaceProblems } from "./namespaces.ts";
import { type Impersonate, newPodProblems } from "./new-pods.ts";
import { checkPodPath, type PodPathReport } from "./pod-path.ts";
import { withoutDuplicates } from "./report.ts";
import { waitForRollout } from "./rollout.ts";
import { controllerProblems, schedulingProblems } from "./unattended.ts";
import { versionProblems } from "./version.ts";
import { withWebhookFailures } from "./webhook-failures.ts";

/**
 * The timeout in milliseconds for the API server, and for the main process, which waits for
 * unreachable machines.
 */
const TIMEOUT = 10_000;

export type HealthReport = ClusterStatus & { problems: Problem[] };

/** The checks that cost too much for `up` and the console to repeat. */
export async function observe(
  api: HttpTransport,
  cluster: ClusterFile,
  status: ClusterStatus,
  as?: Impersonate,
): Promise<PodPathReport> {
  const node = status.nodes.find(({ ready }) => ready)?.name;
  const untested: string[] = [];
  const testNewPods = async (name: string): Promise<Problem[]> => {
    const found = await newPodProblems(api, as, name);
    untested.push(...found.notTested);
    return found.problems;
  };
  const [path, ...others] = await Promise.allSettled([
    checkPodPath(api, cluster, status),
    admissionProblems(api, !cluster.testing).then((found) => withWebhookFailures(api, found)),
    node && !cluster.testing ? testNewPods(node) : [],
    apiServiceProblems(api),
    schedulingProblems(api),
    status.problems?.some(({ code }) => code === "LeaseTaken") ? controllerProblems(api) : [],
  ]);
  const notTested = (error: Error): Problem =>
    problem("NotTested", "a part of the cluster", error.message);
  const report =
    path.status === "fulfilled"
      ? path.value
      : { hasDns: false, problems: [notTested(path.reason)], notTested: [] };
  const problems = others.flatMap((each) =>
    each.status === "fulfilled" ? each.value : notTested(each.reason),
  );
  return {
    ...report,
    problems: [...report.problems, ...problems],
    notTested: [...report.notTested, ...untested],
  };
}

/** Makes a request that needs authentication, with the entry that `up` wrote to a kubeconfig. */
async function connectAsUser(
  dir: DataDir,
  { kubeconfig: file, ...cluster }: ClusterFile & RunState,
  connections: DisposableStack,
): Promise<{ problems: Problem[]; api?: HttpTransport; as?: Impersonate }> {
  try {
    checkAccess(file, constants.R_OK);
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === "ENOENT";
    const why = isMissing ? "does not exist" : "is not readable by this user";
    return { problems: [problem("KubeconfigMissing", file, why)] };
  }
  try {
    const text = readTextFile(file);
    if (!text.trim()) throw new Error("the file is empty");
    const context = (await KubeconfigDocument.read(file, text)).contextOf(
      contextName(dir.path, cluster),
    );
    if (!context)
      return { problems: [problem("KubeconfigMissing", file, "has no context for this cluster")] };
    const config = await parseKubeconfig(text, file, { context });
    const expiring = config.cert
      ? certificateProblems(`in ${file}`, expiryOf(config.cert), Date.now())
      : [];
    if (expiring.some(isError)) return { problems: expiring };
    const target = { group: "", version: "v1", resource: "namespaces", name: "default" };
    const connect = (settings: typeof config): HttpTransport =>
      connections.adopt(new HttpTransport(settings, { timeout: TIMEOUT }), (api) => api.close());
    const api = connect(config);
    await api.get(target, { resourceVersion: "0" });
    const as: Impersonate = (user, groups) => connect({ ...config, impersonate: { user, groups } });
    return { problems: expiring, api, as };
  } catch (error) {
    return { problems: [problem("KubeconfigUnusable", file, (error as Error).message)] };
  }
}

/**
 * Fetches the cluster's status and tests its kubeconfig and the path of pods. Returns undefined if the main
 * process does not respond.
 */
export async function checkRunningCluster(
  dir: DataDir,
  cluster: ClusterFile & RunState,
): Promise<HealthReport | undefined> {
  let status = await fetchStatus(cluster.runDir, TIMEOUT).catch(() => undefined);
  if (!status) return undefined;
  const routing = routingProblems(cluster);
  using connections = new DisposableStack();
  const client =
    status.starting || cluster.worker ? undefined : await connectAsUser(dir, cluster, connections);
  // Without etcd or its quorum, each request would only wait.
  const canAsk = status.components.every(
    ({ name, node, healthy }) => healthy || node || !/^(etcd|kube-apiserver)$/.test(name),
  );
  if (client?.api && canAsk && (await distributionOf(cluster)).hasAddonPods)
    status = await waitForRollout(client.api, cluster, status);
  const observed =
    client?.api && canAsk ? await observe(client.api, cluster, status, client.as) : undefined;
  const kubelets = status.components.filter(({ name, address }) => name === "kubelet" && address);
  const silent = [
    ...(client?.problems.some(({ code }) => code === "KubeconfigUnusable") ? [status.server] : []),
    ...(observed?.problems.some(({ code }) => code === "NotTested")
      ? kubelets.map(({ address }) => address)
      : []),
  ];
  // Where no pod could be tested, as when all have network policies, only the rules show a conflict.
  const suspectsFirewall = silent.length > 0 || observed?.hasDns === false;
  const problems = withoutDuplicates([
    ...namespaceProblems(cluster),
    ...(status.starting ? [] : hostLinkProblems(cluster)),
    ...(status.problems ?? []).filter(({ code }) => code !== "DnsFailing" || !observed?.hasDns),
    ...versionProblems(cluster, status.components),
    ...(client?.problems ?? []),
    ...(observed?.problems ?? []),
    ...(await routing),
    // Its main process cannot see the machine's firewall.
    ...(cluster.isolateNodes || cluster.rootless ? await blockedPortProblems(cluster) : []),
    ...(suspectsFirewall ? await firewallProblems(cluster, silent.map(urlPort)) : []),
  ]);
  const notTested = cluster.worker
    ? ["the pod network: only status on a control plane machine tests it"]
    : observed?.notTested;
  return { ...status, ready: status.ready && !problems.some(isError), problems, notTested };
}

/** The problem of a cluster for which `checkRunningCluster` has no answer. */
export function notResponding({ pid, runDir }: ClusterFile & RunState): Problem {
  const socket = statusSocketPath(runDir);
  const found = problem("NotResponding", String(pid));
  return existsSync(socket)
    ? found
    : { ...found, message: `${found.message}, and its socket ${socket} is missing` };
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
