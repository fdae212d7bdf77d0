// The ConfigMap by which tools such as Tilt find a cluster's registry (KEP-1755). Nodes on other
// machines learn its port there too.
import { isForbidden, isNotFound } from "../../api/status.ts";
import type { ApiTransport } from "../../client/transport.ts";
import {
  type AddonObject,
  createIfMissing,
  getIfExists,
  type NamedTarget,
  type UnstructuredObject,
} from "./objects.ts";

const KEY = "localRegistryHosting.v1";
/**
 * Marks the ConfigMap as created by kubun rather than by the user. The value is the registry's
 * port.
 */
const PORT_ANNOTATION = "kubun.dev/registry-port";
const RBAC = "rbac.authorization.k8s.io";

const hosting = { namespace: "kube-public", name: "local-registry-hosting" };
const reader = { namespace: hosting.namespace, name: "kubun:local-registry-hosting-reader" };
const configMap: NamedTarget = { group: "", version: "v1", resource: "configmaps", ...hosting };

const rbac = (resource: string, kind: string, fields: object): AddonObject => ({
  target: { group: RBAC, version: "v1", resource, ...reader },
  object: { apiVersion: `${RBAC}/v1`, kind, metadata: reader, ...fields },
});

const permissions = [
  rbac("roles", "Role", {
    rules: [
      { apiGroups: [""], resources: ["configmaps"], resourceNames: [hosting.name], verbs: ["get"] },
    ],
  }),
  rbac("rolebindings", "RoleBinding", {
    roleRef: { apiGroup: RBAC, kind: "Role", name: reader.name },
    subjects: [{ apiGroup: RBAC, kind: "Group", name: "system:authenticated" }],
  }),
];

const portOf = (live: UnstructuredObject | undefined): number | undefined =>
  Number(live?.metadata.annotations?.[PORT_ANNOTATION]) || undefined;

/** The port of the cluster's own registry, if it has one. */
export async function publishedRegistryPort(api: ApiTransport): Promise<number | undefined> {
  try {
    return portOf(await getIfExists(api, configMap));
  } catch (error) {
    // Nodes get the permission only together with the registry.
    if (isForbidden(error)) return undefined;
    throw error;
  }
}

/**
 * Publishes the registry's port. Resolves to false, and changes nothing, if the user has a
 * ConfigMap of that name.
 */
export async function publishRegistryHosting(api: ApiTransport, port: number): Promise<boolean> {
  const live = await getIfExists(api, configMap);
  if (live && portOf(live) === undefined) return false;
  for (const object of permissions) await createIfMissing(api, object);
  const metadata = { ...hosting, annotations: { [PORT_ANNOTATION]: String(port) } };
  const object = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata,
    data: { [KEY]: `host: "localhost:${port}"\n` },
  };
  if (!live) await createIfMissing(api, { target: configMap, object });
  else if (portOf(live) !== port) await api.patch(configMap, "merge", object);
  return true;
}

export async function removeRegistryHosting(api: ApiTransport): Promise<void> {
  if ((await publishedRegistryPort(api)) === undefined) return;
  for (const target of [...permissions.map((object) => object.target), configMap])
    await api.delete(target).catch((error: unknown) => isNotFound(error) || Promise.reject(error));
}
