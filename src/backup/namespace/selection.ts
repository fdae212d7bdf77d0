// Chooses the saved objects that a namespace's restore creates. Of those outside the namespace it
// takes only CRDs unasked, because the others can grant access or change other namespaces.
import { fieldAt, type KubeObject } from "../../api/object.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { groupOf, idOf, idOfRef, podTemplateOf } from "../../api/rules/references/objects.ts";
import { referencesOf, textsAt } from "../../api/rules/references/references.ts";
import { usesClaim } from "../delivery/placement.ts";
import { type LiveObjects, referenceTo } from "./live.ts";
import { definitionOf, inCreationOrder, isClaim, isUnfinished, wasRetired } from "./objects.ts";
import type { SavedNamespace } from "./unpack.ts";

export interface Selection {
  named: KubeObject[];
  /** What is restored if it is missing, without the Namespace. */
  chosen: KubeObject[];
  /** Those of them that are missing, or that an interrupted restore has left unfinished. */
  missing: Set<KubeObject>;
  /** The missing objects outside the namespace that belong to the chosen ones. */
  unasked: KubeObject[];
}

/** As `kubectl get -o name` prints it. */
export const nameOf = (object: KubeObject): string =>
  `${[object.kind!.toLowerCase(), groupOf(object)].filter(Boolean).join(".")}/${object.metadata.name}`;

/** @param text TYPE/NAME, with any of the types that kubectl takes */
async function resolveName(
  text: string,
  candidates: readonly KubeObject[],
  definitions: readonly KubeObject[],
  live: LiveObjects,
): Promise<KubeObject> {
  const [, type = "", group, name] = /^([^./]+)(?:\.([^/]+))?\/(.+)$/.exec(text) ?? [];
  if (!name) throw new UsageError(`name an object as TYPE/NAME, such as pvc/data, not as ${text}`);
  const found: KubeObject[] = [];
  for (const object of candidates.filter(({ metadata }) => metadata.name === name)) {
    const served = await live.resourceOf(object.apiVersion!, object.kind!);
    const types = [
      object.kind!.toLowerCase(),
      ...textsAt(served, "name|shortNames"),
      ...textsAt(definitionOf(object, definitions), "spec.names.plural|singular|shortNames"),
    ];
    if (types.includes(type.toLowerCase()) && (!group || group === groupOf(object)))
      found.push(object);
  }
  if (found.length === 1) return found[0]!;
  throw new UsageError(
    found.length === 0
      ? `the backup has no ${text} to restore: without names, the command lists what is missing`
      : `${text} may be ${found.map(nameOf).join(" or ")}: name one`,
  );
}

/** A bound PVC has no more use for the source of its data. */
const namedBy = (object: KubeObject): string[] =>
  referencesOf(object)
    .filter(({ need, field }) => need !== "nothing" && !/^spec\.dataSource/.test(field))
    .map(({ target }) => idOfRef(target));

/** Returns a function that gives the saved objects without which one is not whole. */
function companionsIn(inside: readonly KubeObject[], { outside, definitions }: SavedNamespace) {
  const byId = new Map([...inside, ...outside].map((each) => [idOf(each), each]));
  const outsideByUid = new Map(outside.map((each) => [each.metadata.uid, each]));
  const claims = inside.filter(isClaim);
  /** By UID what an object owns, and by ID what names it from outside. */
  const dependents = new Map<string | undefined, KubeObject[]>();
  for (const each of inside)
    for (const { uid } of each.metadata.ownerReferences ?? [])
      dependents.getOrInsert(uid, []).push(each);
  for (const each of outside)
    for (const id of namedBy(each)) dependents.getOrInsert(id, []).push(each);
  const isInside = new Set(inside);
  return (object: KubeObject): KubeObject[] => {
    const { uid, ownerReferences = [] } = object.metadata;
    const pod = podTemplateOf(object)?.spec;
    return [
      ...namedBy(object).map((id) => byId.get(id)),
      definitionOf(object, definitions),
      ...(pod ? claims.filter(({ metadata }) => usesClaim(object, pod, metadata.name!)) : []),
      ...ownerReferences.map((owner) => outsideByUid.get(owner.uid)),
      ...(isInside.has(object) ? [uid, idOf(object)].flatMap((key) => dependents.get(key)) : []),
    ].filter((each) => each !== undefined);
  };
}

/**
 * Changes nothing.
 * @param all whether every object of the namespace is wanted, besides the named ones
 * @throws UsageError for a name that the backup lacks
 */
export async function select(
  saved: SavedNamespace,
  live: LiveObjects,
  names: readonly string[],
  all: boolean,
): Promise<Selection> {
  const { outside, definitions } = saved;
  const inside = new Set(inCreationOrder(saved.objects).flat());
  const candidates = [...inside, ...outside.filter(({ metadata }) => !metadata.namespace)];
  const named: KubeObject[] = [];
  for (const text of names) named.push(await resolveName(text, candidates, definitions, live));
  const ofReleases = outside.filter(
    ({ metadata }) =>
      metadata.annotations?.["meta.helm.sh/release-namespace"] === saved.namespace.metadata.name,
  );
  const asked = new Set([...named, ...(all ? inside : [])]);
  const companionsOf = companionsIn([...inside], saved);
  const selection: Selection = { named, chosen: [], missing: new Set(), unasked: [] };
  const isNeededDefinition = (object: KubeObject): boolean =>
    fieldAt(object, "spec.names") !== undefined &&
    selection.chosen.some((each) => definitionOf(each, [object]));
  // The loop also visits the objects that it adds.
  const queue = new Set([...asked, ...(all ? ofReleases : [])]);
  for (const object of queue) {
    const found = await live.find(referenceTo(object));
    const isMissing = found
      ? isUnfinished(found) || found.metadata.deletionTimestamp !== undefined
      : !(await wasRetired(object, live));
    if (!found && !isMissing && named.includes(object))
      throw new UsageError(`${nameOf(object)} does not come back while its controller exists`);
    if (!isMissing && !asked.has(object)) continue;
    const isChosen = asked.has(object) || inside.has(object) || isNeededDefinition(object);
    (isChosen ? selection.chosen : selection.unasked).push(object);
    if (isChosen && isMissing) selection.missing.add(object);
    for (const each of companionsOf(object)) if (isChosen || !inside.has(each)) queue.add(each);
  }
  return selection;
}
