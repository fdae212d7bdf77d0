// Decides which CSRs of `kubun join` to approve.
import type * as certificates from "../../api/gen/certificates/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { contains, formatAddress, parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import {
  AGENT_GROUP,
  AGENT_PREFIX,
  boundNodeName,
  JOIN_GROUP,
  MACHINE_ADDRESS_ANNOTATION,
  NODE_GROUP,
  NODE_PREFIX,
} from "../../api/rules/node-join.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import type { CsrIdentity } from "../../platform/crypto/certificate-request.ts";

type Spec = certificates.CertificateSigningRequest["spec"];

/**
 * The type of certificate that a CSR requests. "join" is the first kubelet client certificate,
 * requested with a join token. A node requests the "kubelet", "agent" and "serving" certificates
 * with its own kubelet credentials.
 */
export interface NodeCsrType {
  kind: "join" | "kubelet" | "agent" | "serving";
  node: string;
}

/**
 * Classifies a CSR. Returns undefined for a request that no kubun node makes. The signers check the
 * key usages and the types of SANs.
 */
export function classifyNodeCsr(
  { signerName, username = "", groups = [] }: Spec,
  csr: CsrIdentity,
): NodeCsrType | undefined {
  const hasSubject = (commonName: string, group: string) =>
    csr.commonName === commonName && csr.organizations.join("\n") === group;
  const isClient = signerName === "kubernetes.io/kube-apiserver-client-kubelet";
  if (groups.includes(JOIN_GROUP)) {
    const node = csr.commonName.slice(NODE_PREFIX.length);
    return isClient && hasSubject(NODE_PREFIX + node, NODE_GROUP)
      ? { kind: "join", node }
      : undefined;
  }
  if (!groups.includes(NODE_GROUP) || !username.startsWith(NODE_PREFIX)) return undefined;
  const node = username.slice(NODE_PREFIX.length);
  if (isClient && hasSubject(username, NODE_GROUP)) return { kind: "kubelet", node };
  if (signerName === "kubernetes.io/kubelet-serving" && hasSubject(username, NODE_GROUP))
    return { kind: "serving", node };
  const hasNames = [csr.dnsNames, csr.ipAddresses, csr.emailAddresses, csr.uris].some(
    (names) => names.length > 0,
  );
  if (
    signerName === "kubernetes.io/kube-apiserver-client" &&
    hasSubject(AGENT_PREFIX + node, AGENT_GROUP) &&
    !hasNames
  )
    return { kind: "agent", node };
  return undefined;
}

export interface ClusterState {
  nodes: readonly core.Node[];
  /** Names of the nodes that have left. */
  removedNodes: readonly string[];
  /**
   * The DNS names and IP addresses of the API servers. A DNS name may be a wildcard, such as
   * *.example.com.
   */
  apiNames: readonly string[];
  /** The pod and Service CIDRs. */
  clusterCidrs: readonly string[];
}

const isApiName = (name: string, { apiNames }: ClusterState): boolean =>
  apiNames.some((api) => [name, name.replace(/^[^.]*/, "*")].includes(api.toLowerCase()));

function joinDenialReason(
  node: string,
  { groups = [] }: Spec,
  state: ClusterState,
): string | undefined {
  const bound = boundNodeName(groups);
  if (bound !== undefined)
    return bound === node ? undefined : `the token is only valid for the node name ${bound}`;
  if (node === "" || nodeNameOf(node) !== node)
    return `${JSON.stringify(node)} is not a valid node name`;
  if (state.nodes.some(({ metadata }) => metadata.name === node))
    return `the cluster already has a node named ${node}: choose another name with --node-name, or run 'kubectl delete node ${node}' if that machine is gone`;
  return isApiName(node, state)
    ? `${node} is a name of the API server: choose another with --node-name`
    : undefined;
}

const addressesOf = ({ metadata, status }: core.Node): string[] => [
  ...(metadata.annotations?.[MACHINE_ADDRESS_ANNOTATION]?.split(",") ?? []),
  ...(status?.addresses ?? []).map(({ address }) => address),
];

/**
 * The CA also signs the API server's certificate, so a node must get certificates only for its own
 * name and address.
 */
function servingDenialReason(
  node: string,
  { dnsNames, ipAddresses }: CsrIdentity,
  state: ClusterState,
): string | undefined {
  const address = ipAddresses.length === 1 ? parseAddress(ipAddresses[0]!) : undefined;
  if (!address || dnsNames.join("\n") !== node)
    return "a kubelet's certificate must be for the node's name and one IP address";
  if (isApiName(node, state))
    return `${node} is a name of the API server: choose another with --node-name`;
  const ip = formatAddress(address);
  const other = state.nodes.find(
    (other) => other.metadata.name !== node && addressesOf(other).includes(ip),
  );
  // IPv4-mapped IPv6 addresses match certificates of IPv4 addresses.
  const network = [...state.clusterCidrs, "127.0.0.0/8", "::1/128", "::ffff:0:0/96"].find((cidr) =>
    contains(parseNetwork(cidr), address),
  );
  if (other) {
    const { name } = other.metadata;
    return `the address ${ip} belongs to node ${name}: if that machine has lost it, start the machine or run 'kubectl delete node ${name}'; otherwise choose another address with --node-ip`;
  }
  const owner = state.apiNames.includes(ip) ? "the API server" : network;
  return (
    owner &&
    `the address ${ip} belongs to ${owner}: choose another address of this machine with --node-ip`
  );
}

/** Why the request is denied; undefined to approve it. */
export function denialReason(
  { kind, node }: NodeCsrType,
  spec: Spec,
  csr: CsrIdentity,
  state: ClusterState,
): string | undefined {
  if (kind === "join") return joinDenialReason(node, spec, state);
  if (state.removedNodes.includes(node))
    return `node ${node} has left the cluster, and needs a token to join again`;
  return kind === "serving" ? servingDenialReason(node, csr, state) : undefined;
}
