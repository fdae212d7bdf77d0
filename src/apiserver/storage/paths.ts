// Maps an etcd key to its object, by its path below the storage prefix, such as
// "secrets/default/a".
import { resourceKinds } from "../../api/kinds/mod.ts";

interface GroupResource {
  readonly group: string;
  readonly resource: string;
}

/** Built-in resources by their collection's key prefix. */
const builtin = new Map(
  resourceKinds
    .filter((k) => !k.virtual)
    .map((k) => k.storedAs ?? k)
    .map((k): [string, GroupResource] => [k.collection, { group: k.group, resource: k.plural }]),
);

/** The resource of a key, or undefined if the key holds no API object. */
export function resourceOfStoragePath(path: string): GroupResource | undefined {
  const [first = "", second = ""] = path.split("/", 2);
  const known = builtin.get(first) ?? builtin.get(`${first}/${second}`);
  // Only custom resources are stored under a group name with a dot.
  return known ?? (first.includes(".") ? { group: first, resource: second } : undefined);
}

/** The resource, namespace ("" if none) and name of a key. */
export function parseStoragePath(
  path: string,
): (GroupResource & { namespace: string; name: string }) | undefined {
  const resource = resourceOfStoragePath(path);
  const parts = path.split("/");
  const [name, namespace = ""] = parts.slice(builtin.has(parts[0]!) ? 1 : 2).reverse();
  return resource && name ? { ...resource, namespace, name } : undefined;
}
