// The default stages of nodes. They match KWOK's, but use no templates, because thousands of nodes
// may arrive at once.

import type * as core from "../../api/gen/core/v1.ts";
import { condition, isReady } from "../../api/rules/conditions.ts";
import { supportedFeatures } from "../../api/rules/declared-features.ts";
import { isNativeResource } from "../../api/rules/resources.ts";
import { type KubernetesVersion, releaseOf } from "../../api/version.ts";
import { hexDigest } from "../../platform/hash.ts";
import { healthyNodeConditions } from "./conditions.ts";
import type { StageContext, StageRule } from "./rule.ts";

export const HEARTBEAT_STAGE = "node-heartbeat-with-lease";

/**
 * Milliseconds between updates of lastHeartbeatTime in a node's conditions. The node's Lease is
 * renewed separately.
 */
const heartbeat: readonly [min: number, max: number] = [600_000, 610_000];

function rule(
  name: string,
  matches: (node: core.Node) => boolean,
  status: (node: core.Node, context: StageContext) => object,
  [min, max]: readonly [number, number] = [0, 0],
): StageRule {
  return {
    name,
    kind: "v1/Node",
    immediateNextStage: false,
    matches: matches as StageRule["matches"],
    weight: () => 0,
    delay: (_, __, random) => min + random() * (max - min),
    steps: (node, context) => [
      {
        type: "patch",
        patchType: "strategic",
        subresource: "status",
        body: { status: status(node as core.Node, context) },
      },
    ],
  };
}

const heartbeatConditions = (node: core.Node, now: string) =>
  healthyNodeConditions.map((healthy) => {
    const before = condition(node, healthy.type);
    return {
      ...healthy,
      lastHeartbeatTime: now,
      lastTransitionTime: (before?.status === healthy.status && before.lastTransitionTime) || now,
    };
  });

export const defaultCapacity = { cpu: "1k", memory: "1Ti", "ephemeral-storage": "1Ti", pods: "1M" };
const KUBELET_PORT = 10_250;

/**
 * Returns a Ready node status, with defaults for missing fields. Without `internalIp`, only a
 * Hostname address is added.
 */
export function nodeStatus(
  node: core.Node,
  now: string,
  internalIp: string | undefined,
  kubernetesVersion: KubernetesVersion,
): core.NodeStatus {
  const { allocatable, capacity, nodeInfo, daemonEndpoints, addresses = [] } = node.status ?? {};
  const name = node.metadata.name!;
  const missingAddresses = Object.entries({ InternalIP: internalIp, Hostname: name }).flatMap(
    ([type, address]) =>
      address && !addresses.some((a) => a.type === type) ? [{ type, address }] : [],
  );
  const machineID = hexDigest("sha256", name).slice(0, 32);
  const uuid = machineID.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  return {
    // KWOK's Stages select nodes by this field.
    phase: "Running",
    conditions: heartbeatConditions(node, now),
    addresses: [...addresses, ...missingAddresses],
    daemonEndpoints: {
      kubeletEndpoint: { Port: daemonEndpoints?.kubeletEndpoint?.Port || KUBELET_PORT },
    },
    allocatable: allocatable ?? capacity ?? defaultCapacity,
    capacity: capacity ?? allocatable ?? defaultCapacity,
    features: { supplementalGroupsPolicy: true },
    // The API server drops the declared features if their feature gate is off.
    declaredFeatures: node.status?.declaredFeatures ?? [...supportedFeatures],
    nodeInfo: {
      architecture: nodeInfo?.architecture || "amd64",
      bootID: nodeInfo?.bootID || uuid,
      containerRuntimeVersion: nodeInfo?.containerRuntimeVersion || "simulated",
      kernelVersion: nodeInfo?.kernelVersion || "simulated",
      kubeProxyVersion: nodeInfo?.kubeProxyVersion ?? "",
      kubeletVersion: nodeInfo?.kubeletVersion || releaseOf(kubernetesVersion),
      machineID: nodeInfo?.machineID || machineID,
      operatingSystem: nodeInfo?.operatingSystem || "linux",
      osImage: nodeInfo?.osImage || "simulated",
      systemUUID: nodeInfo?.systemUUID || uuid,
    },
  } as core.NodeStatus;
}

/**
 * Users advertise an extended resource by adding it to the capacity, and the kubelet makes it
 * allocatable.
 */
const pendingExtendedResources = ({
  status: { capacity = {}, allocatable = {} } = {},
}: core.Node): [string, string][] =>
  Object.entries(capacity).filter(
    ([name, amount]) => !isNativeResource(name) && allocatable[name] !== amount,
  );

/** @param internalIpOf the address to publish for a node that has none */
export const nodeStages = (
  internalIpOf: (node: core.Node) => string | undefined,
  version: KubernetesVersion,
): StageRule[] => [
  rule(
    "node-initialize",
    (node) => !isReady(node),
    (node, { now }) => nodeStatus(node, now, internalIpOf(node), version),
  ),
  rule(
    "node-extended-resources",
    (node) => isReady(node) && pendingExtendedResources(node).length > 0,
    (node) => ({ allocatable: Object.fromEntries(pendingExtendedResources(node)) }),
  ),
  rule(
    HEARTBEAT_STAGE,
    (node) => isReady(node) && pendingExtendedResources(node).length === 0,
    (node, { now }) => ({ conditions: heartbeatConditions(node, now) }),
    heartbeat,
  ),
];
