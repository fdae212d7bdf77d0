// NodeRestriction limits a kubelet's writes to its own node and pods
// (k8s.io/kubernetes/plugin/pkg/admission/noderestriction). The Node authorizer limits its reads.

import { copy, deepEqual } from "../../../api/equal.ts";
import type * as certificates from "../../../api/gen/certificates/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type * as resource from "../../../api/gen/resource/v1.ts";
import { Buffer } from "../../../platform/buffer.ts";
import { parseCsr } from "../../../platform/crypto/certificate-request.ts";
import { nodeNameOfAgent, nodeNameOfUser } from "../../auth/node-identity.ts";
import type { AdmissionPluginFactory } from "../model/admission.ts";
import { admitNode, denyRemovedNode } from "./nodes.ts";
import { admitPodCertificateRequest } from "./pod-certificates.ts";
import { admitPod } from "./pods.ts";
import { forbiddenError, type NodeRequest, type Rule } from "./rule.ts";
import { admitTokenRequest } from "./tokens.ts";
import { admitPersistentVolume, checkClaimVolumeIsLocal } from "./volumes.ts";

const LEASE_NAMESPACE = "kube-node-lease";
const signers = ["kubernetes.io/kubelet-serving", "kubernetes.io/kube-apiserver-client-kubelet"];

/** A kubelet may only update the volume expansion fields of a PVC's status. */
function checkClaimStatusUpdate(nodeRequest: NodeRequest): void {
  const { node, request } = nodeRequest;
  if (request.subresource !== "status")
    throw forbiddenError(nodeRequest, "may only update PVC status");
  if (request.operation !== "update")
    throw forbiddenError(
      nodeRequest,
      `unexpected operation ${JSON.stringify(request.operation.toUpperCase())}`,
    );
  const withoutExpansionFields = (claim: unknown) => {
    const { metadata, status, ...others } = copy(claim) as core.PersistentVolumeClaim;
    const { resourceVersion: _, managedFields: _m, ...otherMetadata } = metadata;
    const {
      capacity: _c,
      conditions: _o,
      allocatedResources: _a,
      allocatedResourceStatuses: _s,
      ...otherStatus
    } = status ?? {};
    return { ...others, metadata: otherMetadata, status: otherStatus };
  };
  if (!deepEqual(withoutExpansionFields(request.object), withoutExpansionFields(request.old)))
    throw forbiddenError(
      nodeRequest,
      `node ${JSON.stringify(node)} is not allowed to update fields other than status.quantity and status.conditions`,
    );
}

function admitLease(nodeRequest: NodeRequest): void {
  const { namespace, name } = nodeRequest.request.object.metadata;
  if (namespace !== LEASE_NAMESPACE)
    throw forbiddenError(
      nodeRequest,
      `can only access leases in the ${JSON.stringify(LEASE_NAMESPACE)} system namespace`,
    );
  if (name !== nodeRequest.node)
    throw forbiddenError(
      nodeRequest,
      "can only access node lease with the same name as the requesting node",
    );
}

function admitCsiNode(nodeRequest: NodeRequest): void {
  if (nodeRequest.request.object.metadata.name !== nodeRequest.node)
    throw forbiddenError(
      nodeRequest,
      "can only access CSINode with the same name as the requesting node",
    );
}

function admitResourceSlice(nodeRequest: NodeRequest): void {
  const { operation, object } = nodeRequest.request;
  if (operation !== "create" && operation !== "delete") return;
  if ((object as unknown as resource.ResourceSlice).spec.nodeName !== nodeRequest.node)
    throw forbiddenError(
      nodeRequest,
      `can only ${operation} ResourceSlice with the same NodeName as the requesting node`,
    );
}

async function admitCsr(nodeRequest: NodeRequest): Promise<void> {
  const { node, request, source } = nodeRequest;
  if (
    request.operation !== "create" ||
    source.gates.enabled("AllowInsecureKubeletCertificateSigningRequests")
  )
    return;
  const { signerName, request: pem } = (
    request.object as unknown as certificates.CertificateSigningRequest
  ).spec;
  if (!signers.includes(signerName)) return;
  let name: string;
  try {
    name = parseCsr(Buffer.from(pem, "base64").toString()).commonName;
  } catch (error) {
    throw forbiddenError(nodeRequest, `unable to parse csr: ${(error as Error).message}`);
  }
  if (name !== `system:node:${node}`)
    throw forbiddenError(nodeRequest, `can only create a node CSR with CN=system:node:${node}`);
}

const all =
  (...steps: Rule[]): Rule =>
  async (nodeRequest) => {
    for (const step of steps) await step(nodeRequest);
  };

const rules: ReadonlyMap<string, Rule> = new Map<string, Rule>([
  ["/pods", admitPod],
  ["/nodes", all(admitNode, denyRemovedNode)],
  ["/persistentvolumeclaims", checkClaimStatusUpdate],
  ["/serviceaccounts", admitTokenRequest],
  ["coordination.k8s.io/leases", admitLease],
  ["storage.k8s.io/csinodes", admitCsiNode],
  ["resource.k8s.io/resourceslices", admitResourceSlice],
  ["certificates.k8s.io/certificatesigningrequests", admitCsr],
  ["certificates.k8s.io/podcertificaterequests", admitPodCertificateRequest],
]);

/**
 * The rules for a node's agent (system:kubun-agent:NAME). RBAC lets agents write these resources,
 * and the rules limit which objects.
 */
const agentRules: ReadonlyMap<string, Rule> = new Map<string, Rule>([
  ["/nodes", admitNode],
  ["/persistentvolumes", admitPersistentVolume],
  ["/persistentvolumeclaims", all(checkClaimStatusUpdate, checkClaimVolumeIsLocal)],
]);

export const nodeRestriction: AdmissionPluginFactory = (source) => ({
  admit(request) {
    const { operation, context, kind } = request;
    if (operation === "connect") return;
    const kubelet = nodeNameOfUser(context.user);
    const node = kubelet ?? nodeNameOfAgent(context.user);
    if (node === undefined) return;
    const nodeRequest = { node, request, source };
    if (node === "")
      throw forbiddenError(
        nodeRequest,
        `could not determine node from user ${JSON.stringify(context.user.name)}`,
      );
    return (kubelet === undefined ? agentRules : rules).get(`${kind.group}/${kind.plural}`)?.(
      nodeRequest,
    );
  },
});
