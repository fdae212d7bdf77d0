// Removes a node from the cluster, and keeps its certificates from registering it again.

import type * as core from "../../api/gen/core/v1.ts";
import { removedNodesConfigMap, revokedBeforeKey } from "../../api/rules/node-join.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { configMaps, nodes, pods, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { BACKDATE } from "../certificates/core.ts";

/**
 * Deletes the Node and its pods. The API server refuses the node's certificates from then on.
 * Idempotent.
 */
export async function removeNode(api: ApiTransport, name: string): Promise<void> {
  const data = { [name]: new Date().toISOString() };
  const systemConfigMaps = resource(api, configMaps, removedNodesConfigMap.namespace);
  const patched = await systemConfigMaps
    .patch(removedNodesConfigMap.name, "merge", { data })
    .catch(ignoreNotFound);
  if (!patched) await systemConfigMaps.create({ metadata: removedNodesConfigMap, data });
  await resource(api, nodes).delete(name).catch(ignoreNotFound);
  const { items } = await api.list<core.Pod>(pods, { fieldSelector: `spec.nodeName=${name}` });
  await Promise.all(
    items.map(({ metadata }) =>
      resource(api, pods, metadata.namespace)
        .delete(metadata.name!, { gracePeriodSeconds: 0 })
        .catch(ignoreNotFound),
    ),
  );
}

/**
 * Lets a node with this name register again, but only with a certificate that is issued from now
 * on.
 */
export async function readmitNode(
  api: ApiTransport,
  name: string,
  now: number = Date.now(),
): Promise<void> {
  // Certificate times have a precision of one second.
  const cutoff = new Date(now - BACKDATE).toISOString().replace(/\.\d+/, "");
  await resource(api, configMaps, removedNodesConfigMap.namespace)
    .patch(removedNodesConfigMap.name, "merge", {
      data: { [name]: null, [revokedBeforeKey(name)]: cutoff },
    })
    .catch(ignoreNotFound);
}
