// The Node object: labels, capacity, conditions (upstream's pkg/kubelet/nodestatus). Pure: agent.ts
// collects the inputs.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { fromValue } from "../../api/quantity.ts";
import { isNativeResource } from "../../api/rules/resources.ts";
import { timestamp } from "../../api/rules/time.ts";
import { isHugePages } from "../../api/validation/resource-names.ts";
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
  hasDecimalStorage?: boolean;
  runtimeVersion: string;
  runtimeHandlers: coreV1.NodeRuntimeHandler[];
  features?: coreV1.NodeFeatures | undefined;
  declaredFeatures?: readonly string[] | undefined;
  images: coreV1.ContainerImage[];
  volumesInUse: readonly string[];
  /** The reasons why the node is not ready. */
  notReadyReasons: string[];
  /** The active pressure conditions. */
  pressureConditions: readonly coreV1.NodeConditionType[];
  now: number;
}

/** In the form in which the API server stores it, so that the two compare equal. */
const Ki = (bytes: number): string => fromValue(Math.floor(bytes / 1024) * 1024, "BinarySI");

export function capacity(
  input: Pick<NodeInput, "machine" | "storage" | "maxPods" | "hasDecimalStorage">,
): Record<string, string> {
  return {
    cpu: String(input.machine.cpus),
    "ephemeral-storage": input.hasDecimalStorage
      ? fromValue(input.storage, "DecimalSI")
      : Ki(input.storage),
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

const aggregate = (reasons: readonly string[]): string =>
  reasons.length > 1 ? `[${reasons.join(", ")}]` : reasons.join();

export const isKubeletCondition = ({ type }: coreV1.NodeCondition): boolean =>
  ["MemoryPressure", "DiskPressure", "PIDPressure", "Ready"].includes(type);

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
      message: ready ? "kubelet is posting ready status" : aggregate(input.notReadyReasons),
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
  return [...own, ...before.filter((c) => !isKubeletCondition(c))];
}

const only = (
  resources: Record<string, string> | undefined,
  isKept: (name: string) => boolean,
): Record<string, string> =>
  Object.fromEntries(Object.entries(resources ?? {}).filter(([name]) => isKept(name)));

const unlessEmpty = <T>(list: readonly T[] = []): T[] | undefined =>
  list.length > 0 ? [...list] : undefined;

export function nodeStatus(input: NodeInput, before: coreV1.NodeStatus = {}): coreV1.NodeStatus {
  const own = capacity(input);
  // Others advertise a resource by adding it to the capacity.
  const foreign = only(before.capacity, (name) => !(name in own) && !isHugePages(name));
  // An extended resource goes with its capacity.
  const kept = only(before.allocatable, (name) => isNativeResource(name) && !isHugePages(name));
  return {
    ...before,
    capacity: { ...foreign, ...own, ...input.devices },
    allocatable: { ...kept, ...foreign, ...input.allocatable },
    conditions: conditions(input, before.conditions ?? []),
    addresses: input.addresses,
    daemonEndpoints: { kubeletEndpoint: { Port: input.port } },
    nodeInfo: { ...input.machine.info, containerRuntimeVersion: input.runtimeVersion },
    images: unlessEmpty(input.images),
    volumesInUse: unlessEmpty(input.volumesInUse),
    runtimeHandlers: unlessEmpty(input.runtimeHandlers),
    features: input.features,
    declaredFeatures: unlessEmpty(input.declaredFeatures),
  };
}

/** The labels that the kubelet restores whenever they change. */
export const platformLabels = ({ info }: Machine): Record<string, string> => ({
  "kubernetes.io/arch": info.architecture,
  "kubernetes.io/os": info.operatingSystem,
});

const nodeLabels = ({ name, machine, labels }: NodeInput): Record<string, string> => ({
  "beta.kubernetes.io/arch": machine.info.architecture,
  "beta.kubernetes.io/os": machine.info.operatingSystem,
  "kubernetes.io/hostname": name,
  ...labels,
  ...platformLabels(machine),
});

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
