// Restricts a kubun node's volume provisioner to volumes in that node's directories.
import { deepEqual } from "../../../api/equal.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { volumeAnnotations } from "../../../api/rules/volumes.ts";
import { forbiddenError, mustGet, type NodeRequest } from "./rule.ts";

function checkLocal(nodeRequest: NodeRequest, { spec }: core.PersistentVolume): void {
  const ownNodeTerms = [
    {
      matchExpressions: [
        { key: "kubernetes.io/hostname", operator: "In", values: [nodeRequest.node] },
      ],
    },
  ];
  if (
    !(spec.local ?? spec.hostPath) ||
    !deepEqual(spec.nodeAffinity?.required?.nodeSelectorTerms, ownNodeTerms)
  )
    throw forbiddenError(
      nodeRequest,
      `node ${JSON.stringify(nodeRequest.node)} can only access its own local volumes`,
    );
}

export async function admitPersistentVolume(nodeRequest: NodeRequest): Promise<void> {
  const { node, request, source } = nodeRequest;
  const volume = request.object as core.PersistentVolume;
  checkLocal(nodeRequest, volume);
  if (request.operation === "update") {
    const specWithoutCapacity = ({ spec: { capacity: _, ...spec } }: core.PersistentVolume) => spec;
    if (
      !deepEqual(
        specWithoutCapacity(volume),
        specWithoutCapacity(request.old as core.PersistentVolume),
      )
    )
      throw forbiddenError(nodeRequest, "can only change a volume's capacity");
  }
  if (request.operation !== "create") return;
  const { namespace, name = "", uid } = volume.spec.claimRef ?? {};
  const claim = name ? await source.get("", "persistentvolumeclaims", namespace, name) : undefined;
  if (
    !claim ||
    claim.metadata.uid !== uid ||
    claim.metadata.annotations?.[volumeAnnotations.selectedNode] !== node
  )
    throw forbiddenError(
      nodeRequest,
      `can only create a volume for a claim that was scheduled to node ${JSON.stringify(node)}`,
    );
}

export async function checkClaimVolumeIsLocal(nodeRequest: NodeRequest): Promise<void> {
  const { volumeName } = (nodeRequest.request.old as core.PersistentVolumeClaim).spec;
  if (!volumeName) throw forbiddenError(nodeRequest, "can only update a claim that is bound");
  checkLocal(
    nodeRequest,
    await mustGet<core.PersistentVolume>(
      nodeRequest.source,
      "persistentvolumes",
      undefined,
      volumeName,
    ),
  );
}
