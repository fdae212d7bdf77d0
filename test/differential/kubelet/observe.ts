// What a kubelet did with a pod, as values by path that do not depend on the side or the time.

import { toJson } from "@bufbuild/protobuf";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { parseQuantity } from "../../../src/api/quantity.ts";
import { isTerminalPhase } from "../../../src/api/rules/pods.ts";
import * as pb from "../../../src/rpc/gen/cri/runtime_pb.ts";
import type { Difference } from "../findings.ts";
import type { Side } from "./kubelets.ts";
import type { Container, Sandbox } from "./recording-runtime.ts";

export type Observation = ReadonlyMap<string, string>;

type Json = Record<string, unknown>;

/** Lists whose order means nothing, or is compared elsewhere, by the field that identifies an item. */
const listKeys: Readonly<Record<string, string>> = {
  conditions: "type",
  containerStatuses: "name",
  initContainerStatuses: "name",
  ephemeralContainerStatuses: "name",
  mounts: "containerPath",
  envs: "key",
  hugepageLimits: "pageSize",
};

const times = new Set(["startTime", "startedAt", "finishedAt", "lastTransitionTime"]);
const quantityMaps = new Set(["requests", "limits", "allocatedResources"]);

function flatten(value: unknown, path: string, field: string, into: Map<string, string>): void {
  const key = listKeys[field];
  if (value === undefined || value === null || (path === "status.resources" && Object.keys(value).length === 0)) return;
  if (times.has(field)) into.set(path, "<time>");
  else if (Array.isArray(value) && key) for (const item of value as Json[]) flatten(item, `${path}[${item[key]}]`, "", into);
  else if (quantityMaps.has(field))
    for (const [name, q] of Object.entries(value)) into.set(`${path}.${name}`, String(parseQuantity(q).nano));
  else if (typeof value !== "object" || Array.isArray(value) || Object.keys(value).length === 0) into.set(path, JSON.stringify(value));
  else for (const [name, inner] of Object.entries(value)) flatten(inner, `${path}.${name}`, name, into);
}

function sandboxRecord({ config, runtimeHandler, state }: Sandbox, { spec }: core.Pod): Json {
  const ofSidecars = new Set(spec.initContainers?.flatMap((c) => c.ports ?? []).map((port) => port.containerPort));
  const ports = Object.groupBy(config.portMappings, (port) =>
    ofSidecars.has(port.containerPort) ? "sidecarPortMappings" : "portMappings",
  );
  return {
    ...(toJson(pb.PodSandboxConfigSchema, config) as Json),
    portMappings: undefined,
    ...ports,
    // Upstream merges options in a map, whose order is random.
    dnsConfig: { ...config.dnsConfig, options: config.dnsConfig?.options.toSorted() },
    runtimeHandler,
    state,
  };
}

function containerRecord({ config, status, stopTimeout }: Container): Json {
  const { cpuShares, cpuQuota, cpuPeriod, memoryLimitInBytes } = status.resources?.linux ?? {};
  return {
    ...(toJson(pb.ContainerConfigSchema, config) as Json),
    envs: config.envs.map(({ key, value }) => ({ key, value: Buffer.from(value).toString("latin1") })),
    mounts: config.mounts.map((mount) => {
      const { imageSubPath, ...rest } = toJson(pb.MountSchema, mount) as Json;
      return { ...rest, [mount.image ? "imageSubPath" : "subPathWithoutImage"]: imageSubPath };
    }),
    currentResources: [cpuShares, cpuQuota, cpuPeriod, memoryLimitInBytes].join(),
    // Upstream subtracts the whole seconds that the kill has taken so far.
    stopTimeout: stopTimeout === undefined || stopTimeout <= 2 ? stopTimeout : Math.ceil(stopTimeout / 30) * 30,
  };
}

/** The init containers whose latest run has ended, and whose run before it the kubelet has removed. */
export function prunedInitContainers({ runtime }: Side, { metadata, status }: core.Pod): string[] {
  const runsOf = (name: string) => runtime.containersOf(metadata.uid!).filter(({ config }) => config.metadata!.name === name);
  return (status?.initContainerStatuses ?? [])
    .filter(({ name, state }) => state?.terminated && runsOf(name).at(-2)?.isRemoved)
    .map(({ name }) => name);
}

/** @param pruned init containers whose `lastState` gets a path of its own, so that no other is accepted with it */
export function observe(
  { name: side, runtime, asByDefault = (text) => text }: Side,
  pod: core.Pod,
  pruned: readonly string[],
): Observation {
  const uid = pod.metadata.uid!;
  const values = new Map<string, string>();
  const containers = Map.groupBy(runtime.containersOf(uid), ({ config }) => config.metadata!.name);
  const ids = new Map<string, string>();
  values.set("runs[sandbox]", String(runtime.sandboxesOf(uid).length));
  runtime.sandboxesOf(uid).forEach((sandbox, i) => flatten(sandboxRecord(sandbox, pod), `sandbox[${i}]`, "", values));
  for (const [name, runs] of containers) {
    values.set(`runs[${name}]`, String(runs.length));
    runs.forEach((run, i) => {
      ids.set(run.status.id, `<${name} ${i}>`);
      flatten(containerRecord(run), `container[${name} ${i}]`, "", values);
    });
  }
  const initContainerStatuses = pod.status?.initContainerStatuses?.map((status) =>
    pruned.includes(status.name) ? { ...status, lastState: undefined, prunedLastState: status.lastState } : status,
  );
  // Those of a pod that has ended depend on when upstream last saw its cgroup.
  flatten(
    { ...pod.status, initContainerStatuses, ...(isTerminalPhase(pod.status?.phase) && { resources: undefined }) },
    "status",
    "",
    values,
  );
  const normalized = (text: string) =>
    text
      .replaceAll(uid, "<uid>")
      .replace(/kube-api-access-\w{5}/g, "kube-api-access")
      .replaceAll(side, "<side>")
      .replace(/10\.96\.1\.[12]/g, "<service>")
      .replace(/c{32}[0-9a-f]{32}/g, (id) => ids.get(id) ?? id)
      .replace(/(\/containers\/[^/]+\/)[0-9a-f]{8}/, "$1<random>");
  return new Map(Array.from(values, ([path, value]) => [path, normalized(asByDefault(value))]));
}

export function differences(ours: Observation, upstream: Observation): Difference[] {
  const all = [...new Set([...ours.keys(), ...upstream.keys()])]
    .map((path) => ({ path, ours: ours.get(path), upstream: upstream.get(path) }))
    .filter((d) => d.ours !== d.upstream);
  // A container that only one side has would differ in every field.
  const counts = all.filter(({ path }) => path.startsWith("runs["));
  return counts.length > 0 ? counts : all;
}
