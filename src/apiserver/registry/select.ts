// Applies the label and field selectors of lists and watches.

import type { KubeObject } from "../../api/object.ts";
import {
  type FieldSelector,
  type LabelSelector,
  labelOf,
  parseFieldSelector,
  parseLabelSelector,
  SelectorError,
} from "../../api/rules/selectors.ts";
import { badRequest } from "../../api/status.ts";
import type { ReadScope } from "../storage/cacher.ts";
import type { Entry } from "../storage/entry.ts";
import type { IndexTerm } from "../storage/indexes.ts";
import { objectKey } from "../storage/keys.ts";
import { type CacheRange, namespaceKeySpan } from "../storage/watch-cache.ts";
import type { Resource } from "./registry.ts";
import type { Shard } from "./shards.ts";
import { servedView } from "./view.ts";

export interface Selection {
  readonly namespace?: string;
  /** Set if the selection can only match objects with this name. */
  readonly name?: string;
  /**
   * Index lookups that every matching object satisfies, such as spec.nodeName=node1. The most
   * selective comes first.
   */
  readonly indexTerms: readonly IndexTerm[];
  /** The selector's predicate. If absent, every object in the namespace matches. */
  readonly matches?: (entry: Entry) => boolean;
}

type Getter = (object: KubeObject) => string | undefined;

/** The selectable fields of every kind. */
const metadataFields: Readonly<Record<string, Getter>> = {
  "metadata.name": (o) => o.metadata.name,
  "metadata.namespace": (o) => o.metadata.namespace,
};

/**
 * A field that cannot be read counts as absent, such as a custom resource's that another version
 * stored with another type. Indexes and watches read fields while the cache applies a change, so an
 * error would stop the cache at that object.
 */
function readField(getter: Getter, object: KubeObject): string {
  try {
    return getter(object) ?? "";
  } catch {
    return "";
  }
}

/** The error for a kind without selectable fields of its own. */
export const unknownFieldSelectorError = (name: string) =>
  badRequest(
    `${JSON.stringify(name)} is not a known field selector: only "metadata.name", "metadata.namespace"`,
  );

/** Parses a selector. Throws 400 if it is malformed. */
export function parseSelector<T>(read: (text: string) => T, text: string): T {
  try {
    return read(text);
  } catch (error) {
    if (error instanceof SelectorError) throw badRequest(error.message);
    throw error;
  }
}

/** Parses a request's selectors. Throws 400 if one is malformed or names an unsupported field. */
export function parseSelection(
  resource: Resource,
  namespace: string | undefined,
  labels = "",
  fields = "",
  onlyName?: string,
): Selection {
  const label = labels === "" ? undefined : parseSelector(parseLabelSelector, labels);
  let field: FieldSelector | undefined =
    fields === "" ? undefined : parseSelector(parseFieldSelector, fields);
  if (field?.isEverything) field = undefined;
  const { fields: kindFields } = resource.storageKind;
  // The name comes from the client, and an inherited member such as valueOf is no getter.
  const getter = (name: string): Getter | undefined => {
    const getters = Object.hasOwn(metadataFields, name) ? metadataFields : kindFields;
    return Object.hasOwn(getters, name) ? getters[name] : undefined;
  };
  for (const { field: name } of field?.requirements ?? []) {
    if (getter(name)) continue;
    throw Object.keys(kindFields).length > 0 || resource.info.schema.customShape
      ? badRequest(`field label not supported: ${name}`)
      : unknownFieldSelectorError(name);
  }
  if (onlyName !== undefined && field && field.requiresExact("metadata.name") !== onlyName)
    throw badRequest("fieldSelector metadata.name doesn't match requested name");
  const name = onlyName ?? field?.requiresExact("metadata.name");
  const inNamespace = namespace ?? field?.requiresExact("metadata.namespace");
  const matchers: ((e: Entry) => boolean)[] = [];
  const { versions } = resource.strategy;
  const stored = (e: Entry) => e.object;
  const served = versions ? (e: Entry) => servedView(resource, e).object : stored;
  // Only webhook conversion can change labels.
  const labelSource = versions?.convertByWebhook ? served : stored;
  if (label && !label.isEverything)
    matchers.push((e) => label.matches(labelSource(e).metadata.labels));
  // A field selector already requires `onlyName`.
  if (field) {
    const selector = field;
    matchers.push((e) => selector.matches((name) => readField(getter(name)!, served(e))));
  } else if (onlyName !== undefined) matchers.push((e) => e.object.metadata.name === onlyName);
  const [first, second] = matchers;
  const matches = second ? (e: Entry) => first!(e) && second(e) : first;
  return {
    ...(inNamespace && resource.info.namespaced ? { namespace: inNamespace } : {}),
    ...(name === undefined ? {} : { name }),
    indexTerms: indexTermsOf(resource, name, field, label, (name, entry) =>
      readField(getter(name)!, served(entry)),
    ),
    ...(matches ? { matches } : {}),
  };
}

const nameTerm = { name: "metadata.name", indexFunc: (e: Entry) => e.object.metadata.name };

/**
 * Assigns a number to each resource that converts stored objects, to keep its index names distinct.
 */
const resourceIds = new WeakMap<Resource, number>();
let lastResourceId = 0;

/** The index terms that the selectors require. */
function indexTermsOf(
  resource: Resource,
  name: string | undefined,
  field: FieldSelector | undefined,
  label: LabelSelector | undefined,
  read: (field: string, entry: Entry) => string,
): IndexTerm[] {
  const { versions } = resource.strategy;
  const terms: IndexTerm[] = name === undefined ? [] : [{ ...nameTerm, value: name }];
  // Webhook conversion is asynchronous, so the cache cannot index its results.
  if (versions?.convertByWebhook) return terms;
  let prefix = "";
  if (versions) {
    if (!resourceIds.has(resource)) resourceIds.set(resource, ++lastResourceId);
    prefix = `${resourceIds.get(resource)} `;
  }
  const fields = (field?.requirements ?? []).flatMap(({ field, operator, value }): IndexTerm[] =>
    operator === "!=" || Object.hasOwn(metadataFields, field)
      ? []
      : [{ name: `${prefix}${field}`, indexFunc: (e) => read(field, e), value }],
  );
  const labels = (label?.requirements ?? []).flatMap(({ key }): IndexTerm[] => {
    const value = label!.requiresExact(key);
    return value === undefined
      ? []
      : [
          {
            name: `metadata.labels ${key}`,
            indexFunc: ({ object }) => labelOf(object.metadata.labels, key),
            value,
          },
        ];
  });
  const declared = (t: IndexTerm) => resource.storageKind.indexes.includes(t.name);
  return [...terms, ...fields.filter(declared), ...labels, ...fields.filter((t) => !declared(t))];
}

/** Narrows a selection to a shard, if there is one. */
export function restrictToShard(selection: Selection, shard: Shard | undefined): Selection {
  const { matches } = selection;
  return shard
    ? { ...selection, matches: (entry) => (matches?.(entry) ?? true) && shard.has(entry.object) }
    : selection;
}

/** Whether an entry is in the namespace and matches. */
export function matchesSelection(s: Selection, entry: Entry): boolean {
  if (s.namespace !== undefined && entry.object.metadata.namespace !== s.namespace) return false;
  return s.matches ? s.matches(entry) : true;
}

/** The namespace or key that contains a selection. */
export function scopeOf(resource: Resource, { namespace, name }: Selection): ReadScope {
  if (name !== undefined && (namespace !== undefined || !resource.info.namespaced))
    return { key: objectKey(namespace, name) };
  return namespace === undefined ? {} : { namespace };
}

/** The cache range that contains a selection. */
export function rangeOf(resource: Resource, selection: Selection): CacheRange {
  const { key } = scopeOf(resource, selection);
  return key === undefined
    ? { ...namespaceKeySpan(selection.namespace), indexTerms: selection.indexTerms }
    : { from: key, end: `${key}\0` };
}

/** The entries that may match a selection, optionally with a limit, start key and revision. */
export function candidateEntries(
  resource: Resource,
  selection: Selection,
  { limit, ...where }: Partial<CacheRange> & { limit?: number } = {},
): Entry[] {
  const found: Entry[] = [];
  resource.watchCache.visit({ ...rangeOf(resource, selection), ...where }, (e) => {
    found.push(e);
    return found.length !== limit;
  });
  return found;
}

/** The current entries of a selection, ordered by key. */
export function findMatching(resource: Resource, selection: Selection): Entry[] {
  const found: Entry[] = [];
  resource.watchCache.visit(rangeOf(resource, selection), (e) => {
    if (matchesSelection(selection, e)) found.push(e);
  });
  return found;
}
