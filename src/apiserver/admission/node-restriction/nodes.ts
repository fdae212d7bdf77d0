// Restricts a kubelet's updates of its Node, so that it cannot attract pods that are meant for
// other nodes.

import { deepEqual } from "../../../api/equal.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { removedNodesConfigMap } from "../../../api/rules/node-join.ts";
import { isReservedNodeLabel } from "../../../api/rules/node-labels.ts";
import { forbiddenError, type NodeRequest } from "./rule.ts";

type Labels = Readonly<Record<string, string>>;

/**
 * Returns the sorted keys of the reserved labels that a request adds, changes or removes. A kubelet
 * may not modify reserved labels.
 */
export const forbiddenLabels = (newLabels: Labels = {}, oldLabels: Labels = {}): string[] =>
  [...new Set([...Object.keys(newLabels), ...Object.keys(oldLabels)])]
    .filter((label) => newLabels[label] !== oldLabels[label] && isReservedNodeLabel(label))
    .sort();

const same = (a: readonly unknown[] = [], b: readonly unknown[] = []) => deepEqual(a, b);

export function admitNode(nodeRequest: NodeRequest): void {
  const { node, request } = nodeRequest;
  const refuse = (why: string) => forbiddenError(nodeRequest, why);
  const who = `node ${JSON.stringify(node)}`;
  const next = request.object as core.Node;
  const { name = "" } = next.metadata;
  if (name !== node) throw refuse(`${who} is not allowed to modify node ${JSON.stringify(name)}`);
  const { configSource } = next.spec ?? {};
  if (request.operation === "create") {
    if (configSource)
      throw refuse(`${who} is not allowed to create pods with a non-nil configSource`);
    const labels = forbiddenLabels(next.metadata.labels);
    if (labels.length > 0)
      throw refuse(`${who} is not allowed to set the following labels: ${labels.join(", ")}`);
  }
  if (request.operation !== "update") return;
  const old = request.old as core.Node;
  if (configSource && !deepEqual(configSource, old.spec?.configSource))
    throw refuse(`${who} is not allowed to update configSource to a new non-nil configSource`);
  if (!same(next.spec?.taints, old.spec?.taints))
    throw refuse(`${who} is not allowed to modify taints`);
  if (!same(next.metadata.ownerReferences, old.metadata.ownerReferences))
    throw refuse(`${who} is not allowed to modify ownerReferences`);
  const labels = forbiddenLabels(next.metadata.labels, old.metadata.labels);
  if (labels.length > 0) throw refuse(`is not allowed to modify labels: ${labels.join(", ")}`);
}

/**
 * Without this check, a node could shed its taints and labels by leaving the cluster and
 * registering again.
 */
export async function denyRemovedNode(nodeRequest: NodeRequest): Promise<void> {
  if (nodeRequest.request.operation !== "create") return;
  const departed = (await nodeRequest.source.get(
    "",
    "configmaps",
    removedNodesConfigMap.namespace,
    removedNodesConfigMap.name,
  )) as core.ConfigMap | undefined;
  if (Object.hasOwn(departed?.data ?? {}, nodeRequest.node))
    throw forbiddenError(
      nodeRequest,
      `node ${JSON.stringify(nodeRequest.node)} has left the cluster, and needs a token to join again`,
    );
}
