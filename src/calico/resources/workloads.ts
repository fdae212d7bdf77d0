// Node, WorkloadEndpoint and Profile. They have no CRDs: etcd stores them, and the Kubernetes
// datastore derives them from Nodes, pods, namespaces and ServiceAccounts.
import type { KubeObject } from "../../api/object.ts";
import { type Collection, collection } from "../../client/resources.ts";

export interface NodeResource extends KubeObject {
  spec?: {
    bgp?: { asNumber?: number | string; ipv4Address?: string; ipv6Address?: string };
    addresses?: { address: string; type?: string }[];
    orchRefs?: { orchestrator: string; nodeName?: string }[];
  };
  status?: object;
}

export interface EndpointIdentifiers {
  node: string;
  orchestrator: string;
  /** The interface's name inside the workload. */
  endpoint: string;
  workload?: string;
  pod?: string;
  containerID?: string;
}

export interface WorkloadEndpoint extends KubeObject {
  spec: EndpointIdentifiers & {
    /** The interface's name on the host. */
    interfaceName: string;
    /** Single addresses, such as "10.0.0.1/32". */
    ipNetworks?: string[];
    mac?: string;
    profiles?: string[];
    serviceAccountName?: string;
    ports?: { name?: string; protocol: number | string; port: number }[];
  };
}

export interface Profile extends KubeObject {
  spec?: { ingress?: object[]; egress?: object[]; labelsToApply?: Record<string, string> };
}

const GROUP = "projectcalico.org";
export const API_VERSION = `${GROUP}/v3`;

export const calicoNodes: Collection<NodeResource> = collection(
  GROUP,
  "v3",
  "nodes",
  "Node",
  "Cluster",
);
export const profiles: Collection<Profile> = collection(
  GROUP,
  "v3",
  "profiles",
  "Profile",
  "Cluster",
);
export const workloadEndpoints: Collection<WorkloadEndpoint> = collection(
  GROUP,
  "v3",
  "workloadendpoints",
  "WorkloadEndpoint",
  "Namespaced",
);

/** The profiles that stand for namespaces and ServiceAccounts have these prefixes. */
export const NAMESPACE_PROFILE_PREFIX = "kns.";
export const ACCOUNT_PROFILE_PREFIX = "ksa.";

export const allowAll: Profile["spec"] = {
  ingress: [{ action: "Allow" }],
  egress: [{ action: "Allow" }],
};

/** Both datastores serve this profile without storing it. */
export const defaultAllowProfile: Profile = {
  apiVersion: API_VERSION,
  kind: "Profile",
  metadata: { name: "projectcalico-default-allow", resourceVersion: "1" },
  spec: allowAll,
};

/** The field that identifies a workload of this orchestrator. */
export function workloadField(orchestrator: string): keyof EndpointIdentifiers {
  if (orchestrator === "k8s") return "pod";
  if (orchestrator === "cni") return "containerID";
  return orchestrator === "libnetwork" ? "orchestrator" : "workload";
}

/** The only valid name of an endpoint, such as "host--1-k8s-web-eth0". Upstream's Felix parses it. */
export const endpointName = (ids: EndpointIdentifiers): string =>
  [ids.node, ids.orchestrator, ids[workloadField(ids.orchestrator)], ids.endpoint]
    .map((part) => String(part ?? "").replaceAll("-", "--"))
    .join("-");
