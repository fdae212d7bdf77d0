// What the volume provisioner of a kubun node may write: volumes in directories of that node.
import { deepEqual } from "../../../api/equal.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { volumeAnnotations } from "../../../api/rules/volumes.ts";
import { type NodeRequest, needed, refusal } from "./rule.ts";

function checkLocal(asked: NodeRequest, { spec }: core.PersistentVolume): void {
  const here = [{ matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values: [asked.node] }] }];
  if (!spec.local || !deepEqual(spec.nodeAffinity?.required?.nodeSelectorTerms, here))
    throw refusal(asked, `node ${JSON.stringify(asked.node)} can only access its own local volumes`);
}

export async function ownVolume(asked: NodeRequest): Promise<void> {
  const { node, request, source } = asked;
  const volume = request.object as core.PersistentVolume;
  checkLocal(asked, volume);
  if (request.operation === "update") {
    const fixed = ({ spec: { capacity: _, ...spec } }: core.PersistentVolume) => spec;
    if (!deepEqual(fixed(volume), fixed(request.old as core.PersistentVolume))) throw refusal(asked, "can only change a volume's capacity");
  }
  if (request.operation !== "create") return;
  const { namespace, name = "", uid } = volume.spec.claimRef ?? {};
  const claim = name ? await source.get("", "persistentvolumeclaims", namespace, name) : undefined;
  if (!claim || claim.metadata.uid !== uid || claim.metadata.annotations?.[volumeAnnotations.selectedNode] !== node)
    throw refusal(asked, `can only create a volume for a claim that was scheduled to node ${JSON.stringify(node)}`);
}

export async function claimOfOwnVolume(asked: NodeRequest): Promise<void> {
  const { volumeName } = (asked.request.old as core.PersistentVolumeClaim).spec;
  if (!volumeName) throw refusal(asked, "can only update a claim that is bound");
  checkLocal(asked, await needed<core.PersistentVolume>(asked.source, "persistentvolumes", undefined, volumeName));
}
