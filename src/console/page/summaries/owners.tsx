/** @jsxImportSource preact */
// The tree of an object's owners and dependents.

import type { KubeObject } from "../../../api/object.ts";
import { getJson } from "../client/api.ts";
import { useKinds } from "../client/discover.ts";
import { useLoaded } from "../client/objects.ts";
import { type Kind, kindOf, pathOf } from "../model/kind.ts";
import { Card } from "../ui/parts.tsx";
import { linkTo } from "../ui/route.ts";
import type { TabProps } from "../ui/tab.ts";

interface ObjectWithKind {
  kind: Kind;
  object: KubeObject;
}

interface OwnerNode extends ObjectWithKind {
  dependents: OwnerNode[];
}

/** The kinds that are searched for dependents. */
const dependentKinds = [
  "deployments.apps",
  "statefulsets.apps",
  "services",
  "configmaps",
  "replicasets.apps",
  "pods",
  "jobs.batch",
  "endpointslices.discovery.k8s.io",
  "persistentvolumeclaims",
];
/** The maximum number of dependents that are shown per owner. */
const MAX_DEPENDENTS = 50;
/** Limits the depth of the tree, because owner references can form a cycle. */
const MAX_DEPTH = 6;
const ACCEPT = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io";

/** Follows owner references up to an object that has no owner. */
async function rootOf(
  kinds: readonly Kind[],
  member: ObjectWithKind,
  signal: AbortSignal,
  depth = 0,
): Promise<ObjectWithKind> {
  const { namespace, ownerReferences = [] } = member.object.metadata;
  const owner = ownerReferences.find(({ controller }) => controller) ?? ownerReferences[0];
  const kind = owner && kindOf(kinds, owner);
  if (!kind || depth >= MAX_DEPTH) return member;
  // If the owner is deleted or may not be read, its dependent is the root.
  const object = await getJson<KubeObject>(pathOf(kind, namespace, owner.name), { signal }).catch(
    () => undefined,
  );
  return object ? rootOf(kinds, { kind, object }, signal, depth + 1) : member;
}

async function treeOf(
  kinds: readonly Kind[],
  { kind, object }: TabProps,
  signal: AbortSignal,
): Promise<OwnerNode> {
  const root = await rootOf(kinds, { kind, object }, signal);
  const { namespace } = object.metadata;
  const lists = await Promise.all(
    (namespace ? dependentKinds : []).map(async (id): Promise<ObjectWithKind[]> => {
      const dependentKind = kinds.find((k) => k.id === id);
      if (!dependentKind) return [];
      const list = await getJson<{ items: KubeObject[] }>(pathOf(dependentKind, namespace), {
        accept: ACCEPT,
        signal,
      }).catch(() => ({
        items: [],
      }));
      return list.items.map((o) => ({ kind: dependentKind, object: o }));
    }),
  );
  const byOwner = Map.groupBy(
    lists
      .flat()
      .flatMap((member) =>
        (member.object.metadata.ownerReferences ?? []).map(({ uid }) => ({ uid, member })),
      ),
    ({ uid }) => uid,
  );
  const branch = (member: ObjectWithKind, depth = 0): OwnerNode => ({
    ...member,
    dependents:
      depth > MAX_DEPTH
        ? []
        : (byOwner.get(member.object.metadata.uid!) ?? []).map((found) =>
            branch(found.member, depth + 1),
          ),
  });
  return branch(root);
}

export function Owners(props: TabProps) {
  const uid = props.object.metadata.uid!;
  const kinds = useKinds();
  const { value: tree } = useLoaded((signal) => treeOf(kinds, props, signal), [props.object]);
  if (!tree || (tree.dependents.length === 0 && tree.object.metadata.uid === uid)) return null;
  return (
    <Card title="Ownership">
      <ul class="tree">
        <TreeItem branch={tree} uid={uid} />
      </ul>
    </Card>
  );
}

function TreeItem({
  branch: { kind, object, dependents },
  uid,
}: {
  branch: OwnerNode;
  uid: string;
}) {
  const { name, namespace } = object.metadata;
  return (
    <li>
      <small>{kind.kind}</small>{" "}
      {object.metadata.uid === uid ? (
        <strong>{name}</strong>
      ) : (
        <a href={linkTo(kind.id, namespace, name)}>{name}</a>
      )}
      {dependents.length > 0 && (
        <ul>
          {dependents.slice(0, MAX_DEPENDENTS).map((branch) => (
            <TreeItem key={branch.object.metadata.uid} branch={branch} uid={uid} />
          ))}
          {dependents.length > MAX_DEPENDENTS && (
            <li>and {dependents.length - MAX_DEPENDENTS} more</li>
          )}
        </ul>
      )}
    </li>
  );
}
