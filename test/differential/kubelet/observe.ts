// What a kubelet did with a pod, as values by path that do not depend on the side or the time.

import { basename, dirname } from "node:path";
import { toJson } from "@bufbuild/protobuf";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { parseQuantity } from "../../../src/api/quantity.ts";
import * as pb from "../../../src/rpc/gen/cri/runtime_pb.ts";
import type { Difference } from "../findings.ts";
import type { Call } from "./calls.ts";
import type { Side } from "./kubelets.ts";
import type { Container, Sandbox } from "./recording-runtime.ts";

export type Observation = ReadonlyMap<string, string>;

type Json = Record<string, unknown>;

/**
 * Lists whose order means nothing, or is compared elsewhere, by the field that identifies an item.
 */
const listKeys: Readonly<Record<string, string>> = {
  allocatedResourcesStatus: "name",
  resources: "resourceID",
  conditions: "type",
  containerStatuses: "name",
  initContainerStatuses: "name",
  ephemeralContainerStatuses: "name",
  mounts: "containerPath",
  envs: "key",
  CDIDevices: "name",
  hugepageLimits: "pageSize",
};

const normalizations: readonly (readonly [field: RegExp, from: RegExp, to: string])[] = [
  [/\.(hostPath|volumeMounts)$/, /kube-api-access-\w{5}/g, "kube-api-access"],
  [/\.hostPath$/, /(\/containers\/[^/]+\/)[0-9a-f]{8}/, "$1<random>"],
  [/\.envs\[SETTINGS_\w+\]\.value$/, /10\.96\.1\.[12]/, "<service>"],
  [/\.volumeId$/, /csi-[0-9a-f]{64}/, "<hash of the UID>"],
  // Upstream has the plural only with the test's configMapAndSecretChangeDetectionStrategy.
  [/\.waiting\.message$/, /^"(secret|configmap)s /, '"$1 '],
];

const times = new Set([
  "kubernetes.io/config.seen",
  "startTime",
  "startedAt",
  "finishedAt",
  "lastTransitionTime",
]);
const quantityMaps = new Set(["requests", "limits", "allocatedResources"]);

export function flatten(
  value: unknown,
  path: string,
  field: string,
  into: Map<string, string>,
): void {
  const key = listKeys[field];
  if (
    value === undefined ||
    value === null ||
    (path === "status.resources" && Object.keys(value).length === 0)
  )
    return;
  if (times.has(field)) into.set(path, "<time>");
  else if (field === "supplementalGroups") into.set(path, (value as string[]).toSorted().join());
  else if (Array.isArray(value) && key)
    for (const item of value as Json[]) flatten(item, `${path}[${item[key]}]`, "", into);
  else if (quantityMaps.has(field))
    for (const [name, q] of Object.entries(value))
      into.set(`${path}.${name}`, String(parseQuantity(q).nano));
  else if (typeof value !== "object" || Array.isArray(value) || Object.keys(value).length === 0)
    into.set(path, JSON.stringify(value));
  else
    for (const [name, inner] of Object.entries(value))
      flatten(inner, `${path}.${name}`, name, into);
}

function sandboxRecord(
  { config, runtimeHandler, state, isStopped }: Sandbox,
  { spec }: core.Pod,
): Json {
  const ofSidecars = new Set(
    spec.initContainers?.flatMap((c) => c.ports ?? []).map((port) => port.containerPort),
  );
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
    isStopped,
  };
}

function containerRecord({ config, status, stopTimeout }: Container): Json {
  const { cpuShares, cpuQuota, cpuPeriod, memoryLimitInBytes } = status.resources?.linux ?? {};
  return {
    ...(toJson(pb.ContainerConfigSchema, config) as Json),
    envs: config.envs.map(({ key, value }) => ({
      key,
      value: Buffer.from(value).toString("latin1"),
    })),
    mounts: config.mounts.map((mount) => {
      const { imageSubPath, ...rest } = toJson(pb.MountSchema, mount) as Json;
      return { ...rest, [mount.image ? "imageSubPath" : "subPathWithoutImage"]: imageSubPath };
    }),
    currentResources: {
      cpuShares: Number(cpuShares),
      rest: [cpuQuota, cpuPeriod, memoryLimitInBytes].join(),
    },
    logPath: { directory: dirname(config.logPath), file: basename(config.logPath) },
    // Upstream subtracts the whole seconds that the kill has taken so far.
    stopTimeout:
      stopTimeout === undefined || stopTimeout <= 2
        ? stopTimeout
        : Math.ceil(stopTimeout / 30) * 30,
  };
}

/**
 * Calls for different containers race, so each container's are compared with those of the whole
 * pod.
 */
function flattenCalls(calls: readonly Call[], into: Map<string, string>): void {
  const starts = calls
    .filter(({ method }) => method === "StartContainer")
    .map(({ container }) => container);
  // The repair can come in the middle of a sync.
  if (!calls.some(({ method }) => method === "CreateContainer (failed)"))
    into.set("startOrder", [...new Set(starts)].join());
  for (const name of new Set([undefined, ...calls.map(({ container }) => container)])) {
    const methods = calls
      .filter(({ container }) => !container || container === name)
      .map(({ method }) => method);
    into.set(`calls[${name ?? "pod"}]`, methods.join(", "));
  }
  for (const [method, all] of Map.groupBy(calls, (call) => call.method))
    all.forEach(({ request }, i) => flatten(request, `${method}[${i}]`, "", into));
}

/** The containers whose latest run has ended, and whose run before it the kubelet has removed. */
export function prunedContainers({ runtime }: Side, { metadata, status }: core.Pod): string[] {
  const runsOf = (name: string) =>
    runtime.containersOf(metadata.uid!).filter(({ config }) => config.metadata!.name === name);
  return [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])]
    .filter(({ name, state }) => state?.terminated && runsOf(name).at(-2)?.isRemoved)
    .map(({ name }) => name);
}

/**
 * @param pruned containers whose `lastState` gets a path of its own, so that no other is accepted
 *   with it
 */
export function observe(
  { name: side, runtime }: Side,
  pod: core.Pod,
  pruned: readonly string[],
): Observation {
  const uid = pod.metadata.uid!;
  const values = new Map<string, string>();
  const containers = Map.groupBy(runtime.containersOf(uid), ({ config }) => config.metadata!.name);
  const ids = new Map<string, string>();
  values.set("runs[sandbox]", String(runtime.sandboxesOf(uid).length));
  runtime
    .sandboxesOf(uid)
    .forEach((sandbox, i) => flatten(sandboxRecord(sandbox, pod), `sandbox[${i}]`, "", values));
  for (const [name, runs] of containers) {
    values.set(`runs[${name}]`, String(runs.length));
    runs.forEach((run, i) => {
      ids.set(run.status.id, `<${name} ${i}>`);
      flatten(containerRecord(run), `container[${name} ${i}]`, "", values);
    });
  }
  const markPruned = (status: core.ContainerStatus): object =>
    pruned.includes(status.name)
      ? { ...status, lastState: undefined, prunedLastState: status.lastState }
      : status;
  flatten(
    {
      ...pod.status,
      initContainerStatuses: pod.status?.initContainerStatuses?.map(markPruned),
      containerStatuses: pod.status?.containerStatuses?.map(markPruned),
      conditionOrder: pod.status?.conditions
        ?.map(({ type }) => type)
        .filter((type) => type !== "PodResizeInProgress"),
    },
    "status",
    "",
    values,
  );
  flattenCalls(runtime.calls.of(pod.metadata.name!), values);
  // The names that each side chooses for the pod's objects can be part of any value.
  const anonymous = (text: string): string =>
    text
      .replaceAll(uid, "<uid>")
      .replaceAll(side, "<side>")
      .replace(/c{32}[0-9a-f]{32}/g, (id) => ids.get(id) ?? id);
  return new Map(
    Array.from(values, ([path, value]) => [
      path,
      normalizations.reduce(
        (text, [field, from, to]) => (field.test(path) ? text.replace(from, to) : text),
        anonymous(value),
      ),
    ]),
  );
}

export function differences(ours: Observation, upstream: Observation): Difference[] {
  const all = [...new Set([...ours.keys(), ...upstream.keys()])]
    .map((path) => ({ path, ours: ours.get(path), upstream: upstream.get(path) }))
    .filter((d) => d.ours !== d.upstream);
  // A container that only one side has would differ in every field.
  const counts = all.filter(({ path }) => /^(runs|calls)\[/.test(path));
  return counts.length > 0 ? counts : all;
}
