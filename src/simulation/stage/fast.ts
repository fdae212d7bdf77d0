// The default stages. They match KWOK's "fast" stages, but use no templates, because thousands of pods may arrive at once.

import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { supportedFeatures } from "../../api/rules/declared-features.ts";
import { DEFAULT_VERSION, releaseOf } from "../../api/version.ts";
import { conditionsOfNode } from "./conditions.ts";
import type { Rule, StageContext, Step } from "./rule.ts";

/** Milliseconds between heartbeats in a node's status, beside its lease. */
const heartbeat: readonly [least: number, most: number] = [600_000, 610_000];

const statusPatch = (status: object): Step[] => [{ type: "patch", patchType: "strategic", subresource: "status", body: { status } }];

function rule<T extends KubeObject>(
  kind: string,
  name: string,
  matches: (object: T) => boolean,
  steps: (object: T, context: StageContext) => Step[],
  [min, max]: readonly [number, number] = [0, 0],
): Rule {
  return {
    name,
    kind,
    immediate: false,
    matches: matches as Rule["matches"],
    weight: () => 0,
    delay: (_, __, random) => min + random() * (max - min),
    steps: steps as Rule["steps"],
  };
}

const isTrue = (type: string, conditions: readonly { type: string; status: string }[] = []) =>
  conditions.some((c) => c.type === type && c.status === "True");

function heartbeatConditions({ metadata, status }: core.Node, now: string) {
  const since = (type: string) => status?.conditions?.find((c) => c.type === type && c.status !== "Unknown")?.lastTransitionTime;
  return conditionsOfNode.map((c) => ({
    ...c,
    lastHeartbeatTime: now,
    lastTransitionTime: since(c.type) ?? metadata.creationTimestamp ?? now,
  }));
}

const defaultCapacity = { cpu: "1k", memory: "1Ti", pods: "1M" };

export function nodeStatus(node: core.Node, now: string, kubernetesVersion = DEFAULT_VERSION): object {
  const { allocatable, capacity, nodeInfo, addresses = [] } = node.status ?? {};
  const { name } = node.metadata;
  const version = "simulated";
  return {
    conditions: heartbeatConditions(node, now),
    ...(addresses.some((a) => a.type === "Hostname") ? {} : { addresses: [...addresses, { type: "Hostname", address: name }] }),
    allocatable: allocatable ?? capacity ?? defaultCapacity,
    capacity: capacity ?? allocatable ?? defaultCapacity,
    // The API server drops them where their feature gate is off.
    declaredFeatures: node.status?.declaredFeatures ?? supportedFeatures,
    nodeInfo: {
      architecture: nodeInfo?.architecture || "amd64",
      bootID: nodeInfo?.bootID ?? "",
      containerRuntimeVersion: nodeInfo?.containerRuntimeVersion || version,
      kernelVersion: nodeInfo?.kernelVersion || version,
      kubeProxyVersion: nodeInfo?.kubeProxyVersion ?? "",
      kubeletVersion: nodeInfo?.kubeletVersion || releaseOf(kubernetesVersion),
      machineID: nodeInfo?.machineID ?? "",
      operatingSystem: nodeInfo?.operatingSystem || "linux",
      osImage: nodeInfo?.osImage || version,
      systemUUID: nodeInfo?.systemUUID ?? "",
    },
  };
}

function runningStatus({ metadata, spec }: core.Pod, context: StageContext): object {
  const { now } = context;
  const yes = (type: string) => ({ type, status: "True", lastTransitionTime: now });
  const container = ({ name, image }: core.Container) => ({ name, image, imageID: "", ready: true, restartCount: 0 });
  const isRunning = { running: { startedAt: now } };
  const done = { terminated: { exitCode: 0, reason: "Completed", startedAt: now, finishedAt: now } };
  const node = spec.nodeName!;
  const [hostIP, podIP] = [context.nodeIp(node), context.podIp({ node, hostNetwork: spec.hostNetwork ?? false, uid: metadata.uid! })];
  return {
    phase: "Running",
    startTime: now,
    conditions: [
      ...["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady"].map(yes),
      ...(spec.readinessGates ?? []).map((gate) => yes(gate.conditionType)),
    ],
    containerStatuses: spec.containers.map((c) => ({ ...container(c), started: true, state: isRunning })),
    ...(spec.initContainers
      ? {
          initContainerStatuses: spec.initContainers.map((c) =>
            c.restartPolicy === "Always"
              ? { ...container(c), started: true, state: isRunning }
              : { ...container(c), started: false, state: done },
          ),
        }
      : {}),
    ...(hostIP ? { hostIP, hostIPs: [{ ip: hostIP }] } : {}),
    ...(podIP ? { podIP, podIPs: [{ ip: podIP }] } : {}),
  };
}

function completedStatus({ spec, status }: core.Pod, now: string): object {
  const no = (type: string) => ({ type, status: "False", reason: "PodCompleted", lastTransitionTime: now });
  const startedAt = status?.startTime ?? now;
  return {
    phase: "Succeeded",
    conditions: [no("Ready"), no("ContainersReady")],
    containerStatuses: spec.containers.map(({ name, image }) => ({
      name,
      image,
      imageID: "",
      ready: false,
      started: false,
      restartCount: 0,
      state: { terminated: { exitCode: 0, reason: "Completed", startedAt, finishedAt: now } },
    })),
  };
}

export const fastStages: readonly Rule[] = [
  rule<core.Node>(
    "v1/Node",
    "node-initialize",
    ({ status }) => !isTrue("Ready", status?.conditions),
    (node, { now }) => statusPatch(nodeStatus(node, now)),
  ),
  rule<core.Node>(
    "v1/Node",
    "node-heartbeat-with-lease",
    ({ status }) => isTrue("Ready", status?.conditions),
    (node, { now }) => statusPatch({ conditions: heartbeatConditions(node, now) }),
    heartbeat,
  ),
  rule<core.Pod>(
    "v1/Pod",
    "pod-ready",
    ({ metadata, status }) => !metadata.deletionTimestamp && status?.phase === "Pending" && !isTrue("Ready", status.conditions),
    (pod, context) => statusPatch(runningStatus(pod, context)),
  ),
  rule<core.Pod>(
    "v1/Pod",
    "pod-complete",
    ({ metadata, status }) =>
      !metadata.deletionTimestamp && status?.phase === "Running" && !!metadata.ownerReferences?.some((owner) => owner.kind === "Job"),
    (pod, { now }) => statusPatch(completedStatus(pod, now)),
  ),
  rule<core.Pod>(
    "v1/Pod",
    "pod-delete",
    ({ metadata }) => !!metadata.deletionTimestamp,
    () => [{ type: "delete" }],
  ),
];
