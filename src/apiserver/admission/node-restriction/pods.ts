// A kubelet may create mirror pods, and may report the status of, evict and delete its own pods.
import { deepEqual } from "../../../api/equal.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { apiReferenceOf } from "../../../api/rules/pod-references.ts";
import { isMirrorPod } from "../../../api/rules/pods.ts";
import { MIRROR_ANNOTATION } from "../../../api/rules/well-known.ts";
import { forbiddenError, mustGet, type NodeRequest } from "./rule.ts";

export async function admitPod(nodeRequest: NodeRequest): Promise<void> {
  const { node, request } = nodeRequest;
  const { operation, subresource = "" } = request;
  const who = `node ${JSON.stringify(node)}`;
  const refuse = (why: string) => forbiddenError(nodeRequest, why);
  const operationName = operation.toUpperCase();
  switch (subresource) {
    case "":
      if (operation === "create") return admitMirrorPod(nodeRequest);
      if (operation !== "delete")
        throw refuse(
          `unexpected operation ${JSON.stringify(operationName)}, ${who} can only create and delete mirror pods`,
        );
      if ((request.old as core.Pod).spec.nodeName !== node)
        throw refuse(`${who} can only delete pods with spec.nodeName set to itself`);
      return;
    case "status":
      if (operation !== "update")
        throw refuse(`unexpected operation ${JSON.stringify(operationName)}`);
      return admitPodStatus(nodeRequest);
    case "eviction": {
      if (operation !== "create") throw refuse(`unexpected operation ${operationName}`);
      const { namespace, name = "" } = request.object.metadata;
      const pod = await mustGet<core.Pod>(nodeRequest.source, "pods", namespace, name);
      if (pod.spec.nodeName !== node)
        throw refuse(`node ${node} can only evict pods with spec.nodeName set to itself`);
      return;
    }
    default:
      throw refuse(
        `unexpected pod subresource ${JSON.stringify(subresource)}, only 'status' and 'eviction' are allowed`,
      );
  }
}

async function admitMirrorPod(nodeRequest: NodeRequest): Promise<void> {
  const { node, request, source } = nodeRequest;
  const who = `node ${JSON.stringify(node)}`;
  const refuse = (why: string) => forbiddenError(nodeRequest, why);
  const pod = request.object as core.Pod;
  if (!isMirrorPod(pod))
    throw refuse(
      `pod does not have ${JSON.stringify(MIRROR_ANNOTATION)} annotation, ${who} can only create mirror pods`,
    );
  if (pod.spec.nodeName !== node)
    throw refuse(`${who} can only create pods with spec.nodeName set to itself`);
  const [owner, ...others] = pod.metadata.ownerReferences ?? [];
  if (others.length > 0)
    throw refuse(`${who} can only create pods with a single owner reference set to itself`);
  if (owner?.apiVersion !== "v1" || owner.kind !== "Node" || owner.name !== node)
    throw refuse(`${who} can only create pods with an owner reference set to itself`);
  if (!owner.controller)
    throw refuse(`${who} can only create pods with a controller owner reference set to itself`);
  if (owner.blockOwnerDeletion)
    throw refuse(`${who} must not set blockOwnerDeletion on an owner reference`);
  const { metadata } = await mustGet<core.Node>(source, "nodes", undefined, node);
  if (owner.uid !== metadata.uid)
    throw refuse(`node ${node} UID mismatch: expected ${owner.uid} got ${metadata.uid}`);
  const reference = apiReferenceOf(pod);
  if (reference) throw refuse(`${who} can not create pods that reference ${reference}`);
}

function admitPodStatus(nodeRequest: NodeRequest): void {
  const { node, request } = nodeRequest;
  const [next, old] = [request.object as core.Pod, request.old as core.Pod];
  const who = `node ${JSON.stringify(node)}`;
  if (old.spec.nodeName !== node)
    throw forbiddenError(
      nodeRequest,
      `${who} can only update pod status for pods with spec.nodeName set to itself`,
    );
  if (!deepEqual(next.metadata.labels ?? {}, old.metadata.labels ?? {}))
    throw forbiddenError(nodeRequest, `${who} cannot update labels through pod status`);
  if (!deepEqual(next.status?.resourceClaimStatuses ?? [], old.status?.resourceClaimStatuses ?? []))
    throw forbiddenError(nodeRequest, `${who} cannot update resource claim statues`);
  if (!deepEqual(next.status?.extendedResourceClaimStatus, old.status?.extendedResourceClaimStatus))
    throw forbiddenError(nodeRequest, `${who} cannot update extended resource claim status`);
}
