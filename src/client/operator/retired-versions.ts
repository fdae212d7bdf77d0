// Removes what an object and its dependents still say about versions that are no longer served.
import { deepFreeze } from "../../api/equal.ts";
import type { OwnerReference } from "../../api/gen/meta/v1.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import { ignoreNotFound } from "../../api/status.ts";
import type { Client } from "../client.ts";
import { versionsOf } from "../custom-resource.ts";
import type { Informer } from "../informer.ts";
import type { Collection } from "../resources.ts";
import { withoutRetiredEntries } from "./managed-fields.ts";

const OWNER_INDEX = "owner of a retired version";

/** @param dependents the cache of each owned kind, before it starts */
export function retiredVersionsRemover(
  { transport }: Client,
  of: Collection,
  dependents: [Collection, Informer<KubeObject>][],
): <T extends KubeObject>(object: T) => Promise<T> {
  const served = versionsOf(of).flatMap((each) => (each.served ? each.apiVersion : []));
  const isRetired = (version = ""): boolean =>
    version.startsWith(`${of.group}/`) && !served.includes(version);
  const isStale = (owner: OwnerReference): boolean =>
    owner.kind === of.kind && isRetired(owner.apiVersion);
  const staleOwnersOf = ({ metadata }: KubeObject): string[] =>
    (metadata.ownerReferences ?? []).filter(isStale).map(({ uid }) => uid);
  for (const [, informer] of dependents) informer.addIndex(OWNER_INDEX, staleOwnersOf);

  function patch<T extends KubeObject>(kind: Collection, object: T, changes: object): Promise<T> {
    const { name = "", namespace, resourceVersion } = object.metadata;
    const metadata = { ...changes, resourceVersion };
    return transport.patch<T>({ ...kind, namespace, name }, "merge", { metadata });
  }

  return async (object) => {
    // The garbage collector cannot delete an object whose owner is of a retired version.
    for (const [kind, { lister }] of dependents)
      for (const dependent of lister.byIndex(OWNER_INDEX, object.metadata.uid!)) {
        const ownerReferences = dependent.metadata.ownerReferences!.map((owner) =>
          isStale(owner) ? { ...owner, apiVersion: apiVersion(of) } : owner,
        );
        await patch(kind, dependent, { ownerReferences }).catch(ignoreNotFound);
      }
    if (!object.metadata.managedFields?.some((entry) => isRetired(entry.apiVersion))) return object;
    const managedFields = withoutRetiredEntries(object, apiVersion(of), isRetired);
    return deepFreeze(await patch(of, object, { managedFields }));
  };
}
