// NodeRestriction limits a kubelet's writes to its own node and pods
// (k8s.io/kubernetes/plugin/pkg/admission/noderestriction). The Node authorizer limits its reads.

import { copy, deepEqual } from "../../../api/equal.ts";
import type * as certificates from "../../../api/gen/certificates/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type * as resource from "../../../api/gen/resource/v1.ts";
import { readRequest } from "../../../platform/crypto/certificate-request.ts";
import { agentOf, nodeOf } from "../../auth/node-identity.ts";
import type { MakePlugin } from "../model/admission.ts";
import { notDeparted, ownNode } from "./nodes.ts";
import { ownPodCertificate } from "./pod-certificates.ts";
import { ownPod } from "./pods.ts";
import { type NodeRequest, type Rule, refusal } from "./rule.ts";
import { podToken } from "./tokens.ts";
import { claimOfOwnVolume, ownVolume } from "./volumes.ts";

const LEASE_NAMESPACE = "kube-node-lease";
const signers = ["kubernetes.io/kubelet-serving", "kubernetes.io/kube-apiserver-client-kubelet"];

/** A kubelet may only update the volume expansion fields of a PVC's status. */
function checkClaimStatusUpdate(nodeRequest: NodeRequest): void {
  const { node, request } = nodeRequest;
  if (request.subresource !== "status") throw refusal(nodeRequest, "may only update PVC status");
  if (request.operation !== "update") throw refusal(nodeRequest, `unexpected operation ${JSON.stringify(request.operation.toUpperCase())}`);
  const withoutExpansionFields = (claim: unknown) => {
    const { metadata, status, ...others } = copy(claim) as core.PersistentVolumeClaim;
    const { resourceVersion: _, managedFields: _m, ...otherMetadata } = metadata;
    const { capacity: _c, conditions: _o, allocatedResources: _a, allocatedResourceStatuses: _s, ...otherStatus } = status ?? {};
    return { ...others, metadata: otherMetadata, status: otherStatus };
  };
  if (!deepEqual(withoutExpansionFields(request.object), withoutExpansionFields(request.old)))
    throw refusal(
      nodeRequest,
      `node ${JSON.stringify(node)} is not allowed to update fields other than status.quantity and status.conditions`,
    );
}

function ownLease(nodeRequest: NodeRequest): void {
  const { namespace, name } = nodeRequest.request.object.metadata;
  if (namespace !== LEASE_NAMESPACE)
    throw refusal(nodeRequest, `can only access leases in the ${JSON.stringify(LEASE_NAMESPACE)} system namespace`);
  if (name !== nodeRequest.node) throw refusal(nodeRequest, "can only access node lease with the same name as the requesting node");
}

function ownCsiNode(nodeRequest: NodeRequest): void {
  if (nodeRequest.request.object.metadata.name !== nodeRequest.node)
    throw refusal(nodeRequest, "can only access CSINode with the same name as the requesting node");
}

function ownSlice(nodeRequest: NodeRequest): void {
  const { operation, object } = nodeRequest.request;
  if (operation !== "create" && operation !== "delete") return;
  if ((object as unknown as resource.ResourceSlice).spec.nodeName !== nodeRequest.node)
    throw refusal(nodeRequest, `can only ${operation} ResourceSlice with the same NodeName as the requesting node`);
}

async function ownCertificate(nodeRequest: NodeRequest): Promise<void> {
  const { node, request, source } = nodeRequest;
  if (request.operation !== "create" || source.gates.enabled("AllowInsecureKubeletCertificateSigningRequests")) return;
  const { signerName, request: pem } = (request.object as unknown as certificates.CertificateSigningRequest).spec;
  if (!signers.includes(signerName)) return;
  let name: string;
  try {
    name = readRequest(Buffer.from(pem, "base64").toString()).commonName;
  } catch (error) {
    throw refusal(nodeRequest, `unable to parse csr: ${(error as Error).message}`);
  }
  if (name !== `system:node:${node}`) throw refusal(nodeRequest, `can only create a node CSR with CN=system:node:${node}`);
}

const all =
  (...steps: Rule[]): Rule =>
  async (nodeRequest) => {
    for (const step of steps) await step(nodeRequest);
  };

const rules: ReadonlyMap<string, Rule> = new Map<string, Rule>([
  ["/pods", ownPod],
  ["/nodes", all(ownNode, notDeparted)],
  ["/persistentvolumeclaims", checkClaimStatusUpdate],
  ["/serviceaccounts", podToken],
  ["coordination.k8s.io/leases", ownLease],
  ["storage.k8s.io/csinodes", ownCsiNode],
  ["resource.k8s.io/resourceslices", ownSlice],
  ["certificates.k8s.io/certificatesigningrequests", ownCertificate],
  ["certificates.k8s.io/podcertificaterequests", ownPodCertificate],
]);

/** The rules for a node's agent (system:kubun-agent:NAME). RBAC lets agents write these resources, and the rules limit which objects. */
const agentRules: ReadonlyMap<string, Rule> = new Map<string, Rule>([
  ["/nodes", ownNode],
  ["/persistentvolumes", ownVolume],
  ["/persistentvolumeclaims", all(checkClaimStatusUpdate, claimOfOwnVolume)],
]);

export const nodeRestriction: MakePlugin = (source) => ({
  admit(request) {
    const { operation, context, kind } = request;
    if (operation === "connect") return;
    const kubelet = nodeOf(context.user);
    const node = kubelet ?? agentOf(context.user);
    if (node === undefined) return;
    const nodeRequest = { node, request, source };
    if (node === "") throw refusal(nodeRequest, `could not determine node from user ${JSON.stringify(context.user.name)}`);
    return (kubelet === undefined ? agentRules : rules).get(`${kind.group}/${kind.plural}`)?.(nodeRequest);
  },
});
