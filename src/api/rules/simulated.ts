// How components recognize simulated nodes, and the annotations that describe their containers.
import type * as core from "../gen/core/v1.ts";
import { isReady } from "./conditions.ts";
import { FAKE_NODE_ANNOTATION } from "./well-known.ts";

/**
 * The first octet of simulated nodes' IP addresses. 250.0.0.0/8 is reserved, so the addresses
 * cannot conflict with a real host's.
 */
export const SIMULATED_NODE_NETWORK = 250;

export const isSimulatedAddress = (address: string): boolean =>
  address.startsWith(`${SIMULATED_NODE_NETWORK}.`);

export const hasFakeAnnotation = (node: core.Node): boolean =>
  node.metadata.annotations?.[FAKE_NODE_ANNOTATION] !== undefined;

/**
 * Whether a test clock can skip the nodes' heartbeats, and the check of them. The simulation and
 * the node controller must agree on this, or the one would miss the other.
 * @param hasRenewed whether a node's Lease has been renewed during this advance
 */
export const areNodesSteady = (
  nodes: readonly core.Node[],
  hasRenewed: (name: string) => boolean,
): boolean =>
  nodes.every(
    (node) => hasFakeAnnotation(node) && isReady(node) && hasRenewed(node.metadata.name!),
  );

export const internalIpOf = (node: core.Node | undefined): string | undefined =>
  node?.status?.addresses?.find(({ type }) => type === "InternalIP")?.address;

/**
 * Whether the node has no kubelet API. False for a KWOK node with an InternalIP, because KWOK
 * serves the kubelet API at that address.
 */
export function lacksKubelet(node: core.Node): boolean {
  const address = internalIpOf(node);
  return address === undefined ? hasFakeAnnotation(node) : isSimulatedAddress(address);
}

/** The runtime's name in the container IDs of a simulated pod. */
export const SIMULATED_RUNTIME = "simulated";

export const isSimulatedPod = ({ status }: core.Pod): boolean =>
  isSimulatedAddress(status?.hostIP ?? "") ||
  (status?.containerStatuses ?? []).some(({ containerID }) =>
    containerID?.startsWith(`${SIMULATED_RUNTIME}:`),
  );

/** `simulate` says how containers behave, and `logs` what they print. */
type Topic = "simulate" | "logs";

/** The annotation for a whole pod, or for one of its containers. */
export const simulationAnnotationKey = (topic: Topic, container?: string): string =>
  container === undefined ? `kubun.dev/${topic}` : `${topic}.kubun.dev/${container}`;

/** The reserved range from which simulated pods get their addresses. */
export const SIMULATED_POD_CIDR = "240.0.0.0/5";

/**
 * Whether nothing can answer at this address of a node or of its pod. Real clusters may use
 * 240.0.0.0/4 too, and a user may point a simulated pod's endpoint at a real server.
 */
export const isSimulatedTarget = (node: core.Node | undefined, address: string): boolean =>
  node !== undefined &&
  (hasFakeAnnotation(node) || lacksKubelet(node)) &&
  /^2[45]\d(\.\d+){3}$/.test(address);

/** With the value "true", the admission webhooks whose pods are on this node are skipped. */
export const SKIP_WEBHOOKS_ANNOTATION = "kubun.dev/skip-webhooks";
