// The Node object: labels, capacity, conditions (upstream's pkg/kubelet/nodestatus). Pure: agent.ts
// collects the inputs.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { fromValue } from "../../api/quantity.ts";
import { isNativeResource } from "../../api/rules/resources.ts";
import { timestamp } from "../../api/rules/time.ts";
import type { Machine } from "./machine.ts";

export interface NodeInput {
  name: string;
  addresses: coreV1.NodeAddress[];
  annotations?: Record<string, string>;
  machine: Machine;
  labels: Record<string, string>;
  taints: readonly coreV1.Taint[];
  providerID?: string;
  unschedulable?: boolean;
  podCIDR?: string;
  maxPods: number;
  allocatable: Record<string, string>;
  /** The number of devices, by resource name. */
  devices: Record<string, string>;
  port: number;
  /** Bytes of the root directory's file system. */
  storage: number;
  runtimeVersion: string;
  runtimeHandlers: coreV1.NodeRuntimeHandler[];
  features?: coreV1.NodeFeatures;
  declaredFeatures?: readonly string[] | undefined;
  images: coreV1.ContainerImage[];
  volumesInUse: readonly string[];
  /** The reasons why the node is not ready. */
  notReadyReasons: string[];
  /** The active pressure conditions. */
  pressureConditions: readonly coreV1.NodeConditionType[];
  now: number;
}

const Ki = (bytes: number) => `${Math.floor(bytes / 1024)}Ki`;

export function capacity(
  input: Pick<NodeInput, "machine" | "storage" | "maxPods">,
): Record<string, string> {
  return {
    cpu: String(input.machine.cpus),
    "ephemeral-storage": Ki(input.storage),
    ...Object.fromEntries(
      Object.entries(input.machine.hugePages).map(([name, bytes]) => [
        name,
        fromValue(bytes, "BinarySI"),
      ]),
    ),
    memory: Ki(input.machine.memory),
    pods: String(input.maxPods),
  };
}

type Draft = Pick<coreV1.NodeCondition, "type" | "status" | "reason" | "message">;

function pressure(
  type: coreV1.NodeConditionType,
  conditions: readonly string[],
  [yes, no]: [string, string],
  [yesText, noText]: [string, string],
): Draft {
  const on = conditions.includes(type);
  return {
    type,
    status: on ? "True" : "False",
    reason: on ? yes : no,
    message: `kubelet has ${on ? yesText : noText}`,
  };
}

export function conditions(
  input: NodeInput,
  before: readonly coreV1.NodeCondition[],
): coreV1.NodeCondition[] {
  const ready = input.notReadyReasons.length === 0;
  const drafts: Draft[] = [
    pressure(
      "MemoryPressure",
      input.pressureConditions,
      ["KubeletHasInsufficientMemory", "KubeletHasSufficientMemory"],
      ["insufficient memory available", "sufficient memory available"],
    ),
    pressure(
      "DiskPressure",
      input.pressureConditions,
      ["KubeletHasDiskPressure", "KubeletHasNoDiskPressure"],
      ["disk pressure", "no disk pressure"],
    ),
    pressure(
      "PIDPressure",
      input.pressureConditions,
      ["KubeletHasInsufficientPID", "KubeletHasSufficientPID"],
      ["insufficient PID available", "sufficient PID available"],
    ),
    {
      type: "Ready",
      status: ready ? "True" : "False",
      reason: ready ? "KubeletReady" : "KubeletNotReady",
      message: ready ? "kubelet is posting ready status" : input.notReadyReasons.join(", "),
    },
  ];
  const now = timestamp(input.now);
  const own = drafts.map((d) => {
    const old = before.find((c) => c.type === d.type);
    return {
      ...d,
      lastHeartbeatTime: now,
      lastTransitionTime:
        old?.status === d.status && old.lastTransitionTime ? old.lastTransitionTime : now,
    };
  });
  return [...own, ...before.filter((c) => !own.some((o) => o.type === c.type))];
}

export function nodeStatus(input: NodeInput, before: coreV1.NodeStatus = {}): coreV1.NodeStatus {
  // Users advertise an extended resource by adding it to the capacity.
  const extended = Object.fromEntries(
    Object.entries(before.capacity ?? {}).filter(([name]) => !isNativeResource(name)),
  );
  const removed = Object.fromEntries(
    Object.keys(before.allocatable ?? {}).flatMap((name) =>
      isNativeResource(name) ? [] : [[name, "0"]],
    ),
  );
  return {
    ...before,
    capacity: { ...extended, ...capacity(input), ...input.devices },
    allocatable: { ...removed, ...extended, ...input.allocatable },
    conditions: conditions(input, before.conditions ?? []),
    addresses: input.addresses,
    daemonEndpoints: { kubeletEndpoint: { Port: input.port } },
    nodeInfo: { ...input.machine.info, containerRuntimeVersion: input.runtimeVersion },
    images: input.images,
    ...(input.volumesInUse.length > 0 || before.volumesInUse?.length
      ? { volumesInUse: [...input.volumesInUse] }
      : {}),
    ...(input.runtimeHandlers.length > 0 ? { runtimeHandlers: input.runtimeHandlers } : {}),
    ...(input.features ? { features: input.features } : {}),
    ...(input.declaredFeatures?.length || before.declaredFeatures?.length
      ? { declaredFeatures: [...(input.declaredFeatures ?? [])] }
      : {}),
  };
}

export function nodeLabels(
  input: Pick<NodeInput, "name" | "machine" | "labels">,
): Record<string, string> {
  const { operatingSystem, architecture } = input.machine.info;
  return {
    "beta.kubernetes.io/arch": architecture,
    "beta.kubernetes.io/os": operatingSystem,
    "kubernetes.io/arch": architecture,
    "kubernetes.io/hostname": input.name,
    "kubernetes.io/os": operatingSystem,
    ...input.labels,
  };
}

export function nodeObject(input: NodeInput): coreV1.Node {
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: {
      name: input.name,
      labels: nodeLabels(input),
      annotations: {
        "volumes.kubernetes.io/controller-managed-attach-detach": "true",
        ...input.annotations,
      },
    },
    spec: {
      ...(input.providerID ? { providerID: input.providerID } : {}),
      ...(input.taints.length > 0 ? { taints: [...input.taints] } : {}),
      ...(input.unschedulable ? { unschedulable: true } : {}),
      ...(input.podCIDR
        ? { podCIDR: input.podCIDR.split(",")[0]!, podCIDRs: input.podCIDR.split(",") }
        : {}),
    },
    status: nodeStatus(input),
  };
}

/** Whether two statuses differ in more than their heartbeats and the order of their conditions. */
export function statusChanged(a: coreV1.NodeStatus, b: coreV1.NodeStatus): boolean {
  const strip = (s: coreV1.NodeStatus) => ({
    ...s,
    conditions: Object.fromEntries(
      (s.conditions ?? []).map(({ lastHeartbeatTime: _, ...c }) => [c.type, c]),
    ),
  });
  return !deepEqual(strip(a), strip(b));
}
