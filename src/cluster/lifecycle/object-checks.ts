// The checks of decision.ts that read the stored objects. That takes as long as a backup, so each
// first rules out the usual case without them.

import { existsSync } from "node:fs";
import type * as core from "../../api/gen/core/v1.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { MACHINE_LABEL } from "../../api/rules/node-join.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { FORMAT } from "../../migrations/format.ts";
import { errorMessage } from "../../platform/errors.ts";
import { readJson } from "../../platform/files.ts";
import { runningKubunVersion } from "../health/version.ts";
import { isWorker, openSession } from "../join/worker-dir.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { multiMachineConflict } from "../model/cluster-settings.ts";
import { isRunning } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { COREFILE_COPY } from "../model/layout.ts";
import { clusterSettings } from "../model/node-settings.ts";
import { refusalToFallBack } from "../model/policy-record.ts";
import { remedy, remedyLine } from "../model/remedy.ts";
import { isAddonEnabled } from "../model/spec.ts";
import { withSpec } from "../model/spec-values.ts";
import { fetchHealth } from "../processes/status-socket.ts";
import { chooseProxyMode, mayHavePolicies, proxyModeInputs } from "./proxy-mode.ts";
import type { Findings, Start } from "./start-request.ts";

/** By key below the prefix. An encrypted object is undefined. */
type Objects = ReadonlyMap<string, unknown>;

/** The start finds out for itself what cannot be read now. */
const orWarning = <T>(what: string, { warnings }: Findings, read: Promise<T>) =>
  read.catch((error: unknown) => {
    warnings.push(`warning: could not check ${what}: ${errorMessage(error)}`);
    return undefined;
  });

async function readStored({ dir, stored }: Start, keys: RegExp): Promise<Objects> {
  if (!stored || (stored.server === undefined && !stored.restoredFrom)) return new Map();
  return (await import("../processes/decode-objects.ts")).decodeObjects(dir, stored, keys);
}

/** A service takes its flags from `install`. */
const startWith = ({ way }: Start, flags: string): string =>
  `${way === "service" ? "install up" : "up --detach"} ${flags}`;

const POLICY_KEY =
  /^((crd\.)?projectcalico\.org\/|policy\.networking\.k8s\.io\/)?(global|cluster)?networkpolicies\//;

async function firstPolicyOf(start: Start): Promise<string | undefined> {
  const { dir, stored } = start;
  if (!isWorker(stored)) return (await readStored(start, POLICY_KEY)).keys().next().value;
  await using session = openSession(dir, stored);
  const { networkPolicies } = await import("../../client/resources.ts");
  const { items } = await session.identity.agent.list(networkPolicies, { limit: 1 });
  return items[0] && `networkpolicies/${items[0].metadata.namespace}/${items[0].metadata.name}`;
}

export async function checkPolicies(start: Start, findings: Findings): Promise<void> {
  const { dir, stored, spec } = start;
  const { facts, refusals } = findings;
  if (!facts || !stored || spec.allowUnenforcedPolicies || !mayHavePolicies(stored)) return;
  if (refusals.some(({ check }) => check === "kube-proxy")) return;
  if (
    chooseProxyMode(await proxyModeInputs(dir, spec, facts, start.joins?.settings)) !== "userspace"
  )
    return;
  const first = await orWarning("the network policies", findings, firstPolicyOf(start));
  if (first) throw refusalToFallBack(`has network policies, such as ${first}`);
}

type ConfigMapData = Record<string, string>;

export async function checkCorefile(start: Start, findings: Findings): Promise<void> {
  const { dir, stored, spec } = start;
  // In a kind cluster, CoreDNS is a pod, which fails by itself.
  if (!stored || (await distributionOf(spec)).hasAddonPods || !isAddonEnabled(spec, "dns")) return;
  const copyFile = dir.file(COREFILE_COPY);
  if (stored.format === FORMAT && existsSync(copyFile)) return;
  const key = /^configmaps\/kube-system\/coredns$/;
  const objects = await orWarning("the Corefile", findings, readStored(start, key));
  const [configMap] = (objects?.values() ?? []) as Iterable<core.ConfigMap | undefined>;
  if (!configMap) return;
  const { loadFromConfigMap } = await import("../../dns/configuration.ts");
  const { convertedCorefiles } = await import("../../migrations/apiserver/11-corefile.ts");
  const problemOf = (data: ConfigMapData): string | undefined => {
    try {
      return void loadFromConfigMap(data, spec.clusterDomain, "/etc/resolv.conf");
    } catch (error) {
      return errorMessage(error);
    }
  };
  const problem = problemOf(convertedCorefiles(configMap.data ?? {}, stored.format));
  // DNS serves its last valid Corefile in place of an invalid one. null stands for the default.
  const copy = readJson<ConfigMapData | null>(copyFile);
  if (!problem || copy === null || (copy && !problemOf(copy))) return;
  const edit = `correct it with ${remedy("kubectl -n kube-system edit configmap coredns")}`;
  throw new UsageError(
    `the Corefile in the ConfigMap coredns of kube-system is invalid: ${problem}; ${isRunning(stored) ? edit : `start the cluster without DNS by ${remedy(startWith(start, "--disable dns"))}, ${edit}, and run ${remedy(startWith(start, "--disable dns-"))}`}`,
  );
}

async function warnOfLostHosts(start: Start, findings: Findings): Promise<void> {
  const { stored, isPreview } = start;
  if (!isPreview || !stored || !isRunning(stored)) return;
  const step = await import("../../migrations/cluster/ingress-hosts.ts");
  const { components } = await fetchHealth(stored);
  if (!step.servesOtherHosts(runningKubunVersion(components) ?? "")) return;
  const objects = await orWarning("the Ingresses", findings, readStored(start, step.KEYS));
  findings.warnings.push(...step.lostHostWarnings(stored, objects ?? new Map()));
}

export async function checkIngresses(start: Start, findings: Findings): Promise<void> {
  const { stored, spec } = start;
  if (!stored || !isAddonEnabled(spec, "gateway")) return;
  await warnOfLostHosts(start, findings);
  const step = await import("../../migrations/cluster/11-gateway-policies.ts");
  if (!step.mayBeCutOff(stored)) return;
  const objects = await orWarning("the Ingresses", findings, readStored(start, step.KEYS));
  const cutOff = step.cutOffBackends(stored, objects ?? new Map());
  if (cutOff.length === 0) return;
  const patches = new Set(cutOff.flatMap(({ patch }) => (patch ? remedyLine(patch) : [])));
  const commands = isRunning(stored)
    ? [...patches]
    : [
        remedyLine(startWith(start, "--disable gateway")),
        ...patches,
        remedyLine(startWith(start, "--disable gateway-")),
      ];
  const lines = [
    "network policies now apply to the Ingress controller, and would cut it off:",
    ...cutOff.map(({ description }) => `  ${description}`),
    "Allow the pod with the label k8s-app=kubun-gateway in kube-system in those policies:",
    ...commands.map((command) => `  ${command}`),
  ];
  throw new UsageError(lines.join("\n"));
}

/** The machines that have joined need the API server's port, and routes to every node. */
export async function checkOtherMachines(start: Start, findings: Findings): Promise<void> {
  const { stored, spec } = start;
  if (!stored || stored.rootless || stored.isolateNodes) return;
  const conflictOf = (cluster: ClusterFile) =>
    multiMachineConflict(clusterSettings(cluster, undefined, cluster.nodes ?? 1));
  const hasMoved = stored.server && spec.port !== 0 && findings.spec.port !== spec.port;
  const conflict = hasMoved
    ? `port ${spec.port} is in use by another process, and the machines that joined connect to it: free it, or set {apiServer.port} and join them to the new URL`
    : !conflictOf(stored) && conflictOf(withSpec(stored, spec));
  if (!conflict) return;
  const nodes = await orWarning("the nodes", findings, readStored(start, /^minions\//));
  const hasJoined = (node: unknown): boolean =>
    (node as core.Node | undefined)?.metadata.labels?.[MACHINE_LABEL] !== undefined;
  if (nodes?.values().some(hasJoined)) throw new SpecError(conflict);
}
