// Uses API discovery to find the resource for the kind in a Stage's resourceRef.
import { type KubeObject, parseApiVersion } from "../api/object.ts";
import { isNotFound } from "../api/status.ts";
import { type Collection, collection } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";

interface ResourceList {
  resources?: { name: string; kind: string; namespaced: boolean }[];
}

/** Resolves a kind such as "apps/v1/Deployment". Undefined if the cluster does not serve it. */
export async function collectionOf(
  api: ApiTransport,
  name: string,
): Promise<Collection<KubeObject> | undefined> {
  const cut = name.lastIndexOf("/");
  const [apiVersion, kind] = [name.slice(0, cut), name.slice(cut + 1)];
  const { group, version } = parseApiVersion(apiVersion);
  try {
    const { resources = [] } = (await api.raw(
      group ? `/apis/${group}/${version}` : `/api/${version}`,
    )) as ResourceList;
    const found = resources.find((r) => r.kind === kind && !r.name.includes("/"));
    return (
      found &&
      collection(group, version, found.name, kind, found.namespaced ? "Namespaced" : "Cluster")
    );
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}
