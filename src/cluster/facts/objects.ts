// The probes that read the stored objects. That takes as long as a backup, so each
// first rules out the usual case without them.

import { existsSync } from "node:fs";
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { MACHINE_LABEL } from "../../api/rules/node-join.ts";
import {
  CRD_KEYS,
  isShadowed,
  mayBeShadowed,
  shadowedProblem,
} from "../../migrations/cluster/10-shadowed-crds.ts";
import { FORMAT } from "../../migrations/format.ts";
import { errorMessage } from "../../platform/errors.ts";
import { readJson } from "../../platform/files.ts";
import { isWorker, openSession, type WorkerFile } from "../join/worker-dir.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { COREFILE_COPY } from "../model/layout.ts";
import { remedy, remedyLine } from "../model/remedy.ts";
import type { Answers, Remarks } from "../plan/facts.ts";
import type { Start } from "../plan/intent.ts";

/** By key below the prefix. An encrypted object is undefined. */
type Objects = ReadonlyMap<string, unknown>;

/** A store that cannot be read must not keep the cluster down: the start says more about it. */
const notChecked = (what: string, error: unknown): Remarks => ({
  warnings: [`warning: could not check ${what}: ${errorMessage(error)}`],
});

async function readStored(
  { stored }: Start,
  dir: DataDir,
  what: string,
  keys: RegExp,
): Promise<Remarks & { objects: Objects }> {
  if (!stored || (stored.server === undefined && !stored.restoredFrom))
    return { objects: new Map() };
  const { decodeObjects } = await import("../processes/decode-objects.ts");
  return decodeObjects(dir, stored, keys).then(
    (objects) => ({ objects }),
    (error: unknown) => ({ objects: new Map(), ...notChecked(what, error) }),
  );
}

/** A service takes its flags from `install`. */
const startWith = ({ request }: Start, flags: string): string =>
  `${request.handOver ? "install up" : "up --detach"} ${flags}`;

const POLICY_KEY =
  /^((crd\.)?projectcalico\.org\/|policy\.networking\.k8s\.io\/)?(global|cluster)?networkpolicies\//;

async function firstPolicyInApi(dir: DataDir, worker: WorkerFile): Promise<string | undefined> {
  await using session = openSession(dir, worker);
  const { networkPolicies } = await import("../../client/resources.ts");
  const { items } = await session.identity.agent.list(networkPolicies, { limit: 1 });
  return items[0] && `networkpolicies/${items[0].metadata.namespace}/${items[0].metadata.name}`;
}

export async function findPolicy(start: Start, dir: DataDir): Promise<Answers["policies"]> {
  const what = "the network policies";
  if (isWorker(start.stored))
    return firstPolicyInApi(dir, start.stored).then(
      (first) => ({ first }),
      (error: unknown) => notChecked(what, error),
    );
  const { objects, warnings } = await readStored(start, dir, what, POLICY_KEY);
  return { first: objects.keys().next().value, warnings };
}

type ConfigMapData = Record<string, string>;

export async function checkCorefile(start: Start, dir: DataDir): Promise<Remarks | void> {
  const { stored, spec } = start;
  // In a kind cluster, CoreDNS is a pod, which fails by itself.
  if (!stored || (await distributionOf(spec)).hasAddonPods) return;
  const copyFile = dir.file(COREFILE_COPY);
  if (stored.format === FORMAT && existsSync(copyFile)) return;
  const key = /^configmaps\/kube-system\/coredns$/;
  const { objects, warnings } = await readStored(start, dir, "the Corefile", key);
  const [configMap] = objects.values() as Iterable<core.ConfigMap | undefined>;
  if (!configMap) return { warnings };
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

export async function checkIngresses(start: Start, dir: DataDir): Promise<Remarks | void> {
  const stored = start.stored!;
  const step = await import("../../migrations/cluster/11-gateway-policies.ts");
  if (!step.mayBeCutOff(stored)) return;
  const { objects, warnings } = await readStored(start, dir, "the Ingresses", step.KEYS);
  const cutOff = step.cutOffBackends(stored, objects);
  if (cutOff.length === 0) return { warnings };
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

export async function checkCrds(start: Start, dir: DataDir): Promise<Remarks | void> {
  if (!mayBeShadowed(start.stored!)) return;
  const { objects, warnings } = await readStored(start, dir, "the CRDs", CRD_KEYS);
  const { resourceKinds } = await import("../../api/kinds/mod.ts");
  const stable = resourceKinds.filter(({ version, virtual }) => !virtual && /^v\d+$/.test(version));
  const builtIn = new Set(stable.map(({ group, version }) => `${group}/${version}`));
  for (const crd of objects.values() as Iterable<CustomResourceDefinition | undefined>) {
    if (!crd || !isShadowed(crd, builtIn)) continue;
    const keys = new RegExp(`^${RegExp.escape(`${crd.spec.group}/${crd.spec.names.plural}/`)}`);
    if ((await readStored(start, dir, "the CRDs", keys)).objects.size > 0)
      throw new UsageError(shadowedProblem(crd));
  }
  return { warnings };
}

export async function findOtherMachines(
  start: Start,
  dir: DataDir,
): Promise<Answers["other machines"]> {
  const { objects, warnings } = await readStored(start, dir, "the nodes", /^minions\//);
  const hasJoined = (node: unknown): boolean =>
    (node as core.Node | undefined)?.metadata.labels?.[MACHINE_LABEL] !== undefined;
  return { exist: objects.values().some(hasJoined), warnings };
}
