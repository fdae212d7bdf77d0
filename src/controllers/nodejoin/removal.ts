// Takes a node out of the API, so that its certificates can't bring it back.
import type * as core from "../../api/gen/core/v1.ts";
import { departedConfigMap } from "../../api/rules/node-join.ts";
import { isNotFound } from "../../api/status.ts";
import { configMaps, nodes, pods, resource } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";

export function ignoreMissing(error: unknown): undefined {
  if (!isNotFound(error)) throw error;
}

/** Deletes the Node and its pods. The node can't register or renew its certificates until it joins with a token. Idempotent. */
export async function removeNode(api: ApiTransport, name: string): Promise<void> {
  const data = { [name]: new Date().toISOString() };
  const inSystem = resource(api, configMaps, departedConfigMap.namespace);
  const listed = await inSystem.patch(departedConfigMap.name, "merge", { data }).catch(ignoreMissing);
  if (!listed) await inSystem.create({ metadata: departedConfigMap, data });
  await resource(api, nodes).delete(name).catch(ignoreMissing);
  const { items } = await api.list<core.Pod>(pods, { fieldSelector: `spec.nodeName=${name}` });
  await Promise.all(
    items.map(({ metadata }) =>
      resource(api, pods, metadata.namespace).delete(metadata.name!, { gracePeriodSeconds: 0 }).catch(ignoreMissing),
    ),
  );
}

/** Lets a node of this name register again. */
export async function readmitNode(api: ApiTransport, name: string): Promise<void> {
  await resource(api, configMaps, departedConfigMap.namespace)
    .patch(departedConfigMap.name, "merge", { data: { [name]: null } })
    .catch(ignoreMissing);
}
