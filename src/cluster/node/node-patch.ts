// Computes what a node adds to its Node object, besides what the kubelet writes.
import type * as core from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { FIREWALL_ANNOTATION, NODE_PORTS_ANNOTATION } from "../../api/rules/node-firewall.ts";
import {
  MACHINE_ADDRESS_ANNOTATION,
  MACHINE_LABEL,
  POD_NETWORK_BROKEN,
} from "../../api/rules/node-join.ts";
import {
  POLICIES_ANNOTATION,
  type PolicySupport,
  PROXY_MODE_ANNOTATION,
  type ProxyMode,
} from "../../api/rules/proxy-mode.ts";
import { timestamp } from "../../api/rules/time.ts";
import { nodePortNetworks } from "../../proxy/node-port-addresses.ts";
import { ATTACH_DETACH_ANNOTATION } from "./registration.ts";

type Entries = Readonly<Record<string, string | undefined>>;

/**
 * What users have set on a Node and the pod network may depend on, such as the label of a route
 * reflector.
 */
export interface UserMetadata {
  uid: string | undefined;
  labels: Entries;
  annotations: Entries;
}

const RESERVED_LABEL_PREFIX = /(^|\.)(kubernetes\.io|k8s\.io|kubun\.dev)\//;
const NETWORK_SETTINGS =
  /^projectcalico\.org\/(ASNumber|RouteReflectorClusterID)$|^flannel\.alpha\.coreos\.com\/(node-public-ip|.*-overwrite$)/;

const pick = (entries: Entries | undefined, keep: (key: string) => boolean): Entries =>
  Object.fromEntries(Object.entries(entries ?? {}).filter(([key]) => keep(key)));

/**
 * @param flagLabels the labels from --node-label. They are not saved, so that one removed from the
 *   flag is not restored
 */
export const userMetadataOf = (
  { metadata }: core.Node,
  flagLabels: Entries = {},
): UserMetadata => ({
  uid: metadata.uid,
  labels: pick(
    metadata.labels,
    (key) => !RESERVED_LABEL_PREFIX.test(key) && !Object.hasOwn(flagLabels, key),
  ),
  annotations: pick(metadata.annotations, (key) => NETWORK_SETTINGS.test(key)),
});

export interface MachineNetworkStatus {
  /** The value of MACHINE_ADDRESS_ANNOTATION. Undefined if the cluster has no other machine. */
  addresses: string | undefined;
  /** Why pods are cut off. Only a confirmed outage keeps new pods away. */
  outage: { message: string; isConfirmed: boolean } | undefined;
}

/** Returns the changes as a merge patch, or undefined if there are none. */
function changes(current: Entries | undefined, desired: Entries): object | undefined {
  const changed = Object.entries(desired).filter(([key, value]) => current?.[key] !== value);
  return changed.length > 0
    ? Object.fromEntries(changed.map(([key, value]) => [key, value ?? null]))
    : undefined;
}

function networkCondition(
  node: core.Node,
  { outage }: MachineNetworkStatus,
  now: number,
): object | undefined {
  const before = condition(node, "NetworkUnavailable");
  if (!outage && before?.reason !== POD_NETWORK_BROKEN) return undefined;
  const desired = outage
    ? {
        status: outage.isConfirmed ? "True" : "Unknown",
        reason: POD_NETWORK_BROKEN,
        message: outage.message,
      }
    : {
        status: "False",
        reason: "PodNetworkIsUp",
        message: "The pod network leads to the other machines",
      };
  const isSameStatus = before?.status === desired.status;
  if (isSameStatus && before.message === desired.message) return undefined;
  return {
    type: "NetworkUnavailable",
    ...desired,
    lastHeartbeatTime: timestamp(now),
    ...(!isSameStatus && { lastTransitionTime: timestamp(now) }),
  };
}

/** Undefined if node ports are served on the node's own addresses, whatever those are. */
function nodePortCidrs(list: readonly string[]): string | undefined {
  if (list.length === 0 || list.includes("primary")) return undefined;
  return (["IPv4", "IPv6"] as const).flatMap((family) => nodePortNetworks(list, family)).join();
}

/** A strategic merge patch, or undefined if the Node is complete. */
export function nodePatch(
  node: core.Node,
  saved: UserMetadata | undefined,
  machine: MachineNetworkStatus | undefined,
  now: number,
  proxyMode?: ProxyMode,
  policySupport?: PolicySupport,
  firewall?: string,
  nodePortAddresses: readonly string[] = [],
): object | undefined {
  const { uid, labels: currentLabels, annotations: currentAnnotations } = node.metadata;
  const toRestore = saved?.uid === uid ? undefined : saved;
  const labels = changes(currentLabels, {
    ...toRestore?.labels,
    ...currentLabels,
    ...(machine && { [MACHINE_LABEL]: machine.addresses && "true" }),
  });
  const annotations = changes(currentAnnotations, {
    [ATTACH_DETACH_ANNOTATION]: "true",
    ...toRestore?.annotations,
    ...currentAnnotations,
    [PROXY_MODE_ANNOTATION]: proxyMode === "userspace" ? proxyMode : undefined,
    [POLICIES_ANNOTATION]: policySupport,
    [FIREWALL_ANNOTATION]: firewall,
    [NODE_PORTS_ANNOTATION]: nodePortCidrs(nodePortAddresses),
    ...(machine && { [MACHINE_ADDRESS_ANNOTATION]: machine.addresses }),
  });
  const network = machine && networkCondition(node, machine, now);
  return (
    (labels ?? annotations ?? network) && {
      metadata: { labels, annotations },
      status: network && { conditions: [network] },
    }
  );
}
