// Names shared by the control plane and the nodes that join a kubun cluster.

/**
 * A node has two identities. Its kubelet is upstream's `system:node:NAME`. Its agent is what runs
 * beside the kubelet: kube-proxy, the pod network, network policies, DNS and the volume
 * provisioner.
 */
export const AGENT_GROUP = "system:kubun-agents";
export const AGENT_PREFIX = "system:kubun-agent:";

export const NODE_GROUP = "system:nodes";
export const NODE_PREFIX = "system:node:";

/** The group of bootstrap tokens that `kubun join` accepts. */
export const JOIN_GROUP = "system:bootstrappers:kubun";

const BOUND_PREFIX = `${JOIN_GROUP}:node:`;

/**
 * The additional group of a token that is valid only for this node, even if the Node already
 * exists. Group names cannot contain dots, and node names cannot contain colons.
 */
export const nodeBoundTokenGroup = (nodeName: string): string =>
  BOUND_PREFIX + nodeName.replaceAll(".", ":");

/** The node that a token with these groups is bound to, if any. */
export const boundNodeName = (groups: readonly string[]): string | undefined =>
  groups
    .find((group) => group.startsWith(BOUND_PREFIX))
    ?.slice(BOUND_PREFIX.length)
    .replaceAll(":", ".");

/** The ConfigMap with the settings that nodes need, as JSON under `SETTINGS_KEY`. */
export const settingsConfigMap = { namespace: "kube-system", name: "kubun-cluster" } as const;
export const SETTINGS_KEY = "settings";
/**
 * In the same ConfigMap: the names and addresses of the API server's certificate, separated by
 * commas.
 */
export const API_NAMES_KEY = "apiServerNames";
/**
 * Keys in `settingsConfigMap`: the rotation that `kubun rotate` requested, and when an unfinished
 * rotation began changing keys.
 */
export const ROTATION_KEY = "rotation";
export const ROTATION_BEGUN_KEY = "rotationBegun";

/**
 * The ConfigMap whose keys are the nodes that have left. They can't register again without a token.
 */
export const removedNodesConfigMap = {
  namespace: "kube-system",
  name: "kubun-departed-nodes",
} as const;
/**
 * The key in `removedNodesConfigMap` for a node that has rejoined. The value is a time: the node's
 * older certificates are revoked.
 */
export const revokedBeforeKey = (nodeName: string): string => `revoked-before_${nodeName}`;

/** A label that is set on Nodes that have MACHINE_ADDRESS_ANNOTATION. */
export const MACHINE_LABEL = "kubun.dev/machine";
/**
 * A Node annotation with the IPv4 address at which other machines reach the node's machine,
 * optionally followed by a comma and an IPv6 address.
 */
export const MACHINE_ADDRESS_ANNOTATION = "kubun.dev/machine-address";
/**
 * The reason of the condition NetworkUnavailable on a Node whose pods do not reach the other
 * machines.
 */
export const POD_NETWORK_BROKEN = "PodNetworkBroken";
/** Set on a Node that asks to be removed from the cluster. */
export const LEAVING_ANNOTATION = "kubun.dev/leaving";

/**
 * Labels a CertificateSigningRequest from a kubun node. CSRs without this label are left for an
 * administrator to approve.
 */
export const NODE_REQUEST_LABEL = "kubun.dev/node-request";
