// What an existing object becomes when a text is stored: the text, plus what no text is responsible
// for. A server-side apply would keep every field that another manager has set, so a changed port
// would stand beside the old one. The object's managedFields say who has set each field.
import { deepEqual, isObject } from "../../../api/equal.ts";
import type { KubeObject } from "../../../api/object.ts";

type Json = Record<string, unknown>;

/** Elements are "f:FIELD", "k:KEYS" of a list's item, and "v:VALUE" of a set's. */
interface FieldSet {
  readonly [element: string]: FieldSet;
}

interface Owner {
  /** Empty for the control plane, and for a write to a subresource such as `scale`. */
  readonly manager: string;
  /** What it has set of the value at hand. */
  readonly fields: FieldSet;
  /** A person, or a program that has set fields which the text sets too. */
  readonly isAuthor: boolean;
}

interface Place {
  readonly path: readonly (string | number)[];
  readonly owners: readonly Owner[];
}

export const FIELD_MANAGER = "kubun-console";
/** The field managers of the tools that people use. */
export const TOOL = /^(kubectl|kubun-console|helm|k9s|Mozilla)/i;
/** Those that write whole manifests, unlike `kubectl label` or `kubectl rollout restart`. */
const MANIFEST_TOOL = /^(kubun-console|helm|kubectl(-client-side-apply|-create|-replace|-edit)?)$/;

export const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";
/** The server fills each of these from another field, whose manager is the one that counts. */
const filledFrom = new Map([
  ["data", "stringData"],
  ["serviceAccount", "serviceAccountName"],
]);
/** Defaulting adds these empty, so their manager does not own what admission puts into them. */
const emptyByDefault: readonly unknown[] = ["resources", "securityContext"];

const isLeaf = (fields: FieldSet): boolean => Object.keys(fields).length === 0;

function overlaps(fields: FieldSet, text: unknown): boolean {
  if (isLeaf(fields)) return text !== undefined && !isObject(text);
  return Object.entries(fields).some(([element, below]) =>
    Array.isArray(text)
      ? text.some((item) => element !== "." && overlaps(below, item))
      : isObject(text) &&
        !/^f:(metadata|status)$/.test(element) &&
        overlaps(below, text[element.slice(2)]),
  );
}

/** Labels, annotations, finalizers and owners are where everyone attaches something to an object. */
const isShared = ({ path }: Place): boolean => path.includes("metadata");

const wasWritten = (place: Place): boolean =>
  place.owners.some(({ manager, isAuthor }) =>
    isShared(place) ? MANIFEST_TOOL.test(manager) : isAuthor,
  );

/** A map such as a Service's selector, which is set as a whole. */
const isAtomic = (place: Place): boolean =>
  !isShared(place) && place.owners.length > 0 && place.owners.every(({ fields }) => isLeaf(fields));

function fieldOf({ path, owners }: Place, key: string): Place {
  return {
    path: [...path, key],
    owners: owners.flatMap((owner) => {
      const source = owner.fields[`f:${filledFrom.get(key)}`];
      const fields = source ? { ...source, ...owner.fields[`f:${key}`] } : owner.fields[`f:${key}`];
      return !fields || (isLeaf(fields) && emptyByDefault.includes(key))
        ? []
        : { ...owner, fields };
    }),
  };
}

class Overlay {
  readonly kept: Kept[] = [];

  value(live: unknown, text: unknown, place: Place): unknown {
    if (text === undefined || text === null) return this.#remainder(live, place);
    if (Array.isArray(live) && Array.isArray(text)) return this.#list(live, text, place);
    return isObject(live) && isObject(text) && !isAtomic(place)
      ? this.#map(live, text, place)
      : text;
  }

  #map(live: Json, text: Json, place: Place): Json {
    // The defaults of one type, such as a strategy's rollingUpdate, are invalid in another.
    const isOtherType = place.path.length > 0 && (text.type ?? live.type) !== live.type;
    const entries = Object.keys({ ...live, ...text }).map((key) => {
      const field = fieldOf(place, key);
      const isStale = isOtherType && !isShared(field) && field.owners.length === 0;
      const [before, wanted] = [live, text].map((map) =>
        Object.hasOwn(map, key) ? map[key] : undefined,
      );
      return [key, isStale ? wanted : this.value(before, wanted, field)];
    });
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
  }

  /** The list is the text's. Only items that admission has added stay, in their places. */
  #list(live: readonly unknown[], text: readonly unknown[], place: Place): unknown[] {
    const items = place.owners.flatMap((owner) =>
      Object.entries(owner.fields)
        .filter(([element]) => /^[kv]:/.test(element))
        .map(([element, fields]) => ({ ...owner, fields, key: JSON.parse(element.slice(2)) })),
    );
    if (items.length === 0 && !isShared(place)) return [...text];
    const keys = Object.keys({ ...items.find(({ key }) => isObject(key))?.key });
    const idOf = (item: unknown): string =>
      JSON.stringify(
        isObject(item) && keys.length > 0
          ? keys.map((key) => item[key] ?? (key === "protocol" ? "TCP" : ""))
          : item,
      );
    const owners = Map.groupBy(items, ({ key }) => idOf(key));
    const placeOf = (item: unknown, index: number): Place => ({
      path: [...place.path, index],
      owners: owners.get(idOf(item)) ?? [],
    });
    const before = new Map(live.map((item) => [idOf(item), item]));
    const wanted = new Set(text.map(idOf));
    const list = text.map((item, i) => this.value(before.get(idOf(item)), item, placeOf(item, i)));
    for (const [i, item] of live.entries()) {
      const at = placeOf(item, i);
      const stays = isShared(at) ? !wasWritten(at) : at.owners.length === 0;
      if (stays && !wanted.has(idOf(item))) list.splice(i, 0, item);
    }
    return list;
  }

  /** What stays of a value that the text does not have. */
  #remainder(live: unknown, place: Place): unknown {
    const { path, owners } = place;
    if (live === undefined || owners.length === 0 || path.at(-1) === LAST_APPLIED) return live;
    const hasParts = isObject(live)
      ? isShared(place) || (path.length === 1 && !isAtomic(place))
      : isShared(place) && Array.isArray(live);
    if (hasParts) {
      const rest = this.value(live, Array.isArray(live) ? [] : {}, place) as object;
      return Object.keys(rest).length > 0 || deepEqual(rest, live) ? rest : undefined;
    }
    if (wasWritten(place)) return undefined;
    const other = owners.find(({ manager }) => manager);
    if (other && !isShared(place))
      this.kept.push({ field: fieldPath(path), manager: other.manager });
    return live;
  }
}

/** "spec.containers[0].name" */
const fieldPath = (path: readonly (string | number)[]): string =>
  path
    .map((part) => (typeof part === "number" ? `[${part}]` : `.${part}`))
    .join("")
    .slice(1);

/** A field that the text does not have, and that a program other than the control plane has set. */
export interface Kept {
  field: string;
  manager: string;
}

/**
 * Fields that the text omits stay if the server, a controller or an autoscaler has set them, and
 * in the metadata unless an earlier manifest has.
 */
export function overlay(live: KubeObject, text: KubeObject): { object: KubeObject; kept: Kept[] } {
  const owners = (live.metadata.managedFields ?? []).map((entry): Owner => {
    const fields = (entry.fieldsV1 ?? {}) as FieldSet;
    const isController = entry.subresource || /^(kube-|kubelet$)/.test(entry.manager ?? "");
    const manager = (!isController && entry.manager) || "";
    const isAuthor = manager !== "" && (TOOL.test(manager) || overlaps(fields, text));
    return { manager, fields, isAuthor };
  });
  const result = new Overlay();
  // Without managers, nothing tells a controller's fields from those of an earlier text.
  const before = owners.length > 0 ? live : { metadata: live.metadata };
  const { status } = live as { status?: unknown };
  const object = result.value(before, { status, ...text }, { path: [], owners }) as KubeObject;
  return { object, kept: result.kept };
}
