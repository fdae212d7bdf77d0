// Merges an applied configuration into an object, and removes paths from one.
import { isObject, setKey } from "../equal.ts";
import { type ListType, type MergeType, type SetType, untyped } from "../merge-type.ts";
import { type FieldSet, lookUp } from "./sets.ts";
import { listElementKey } from "./types.ts";

type Json = Record<string, unknown>;

/** Merges `config` into `live`. The result shares unchanged parts. */
export function merge(type: MergeType, live: unknown, config: unknown): unknown {
  if (config === undefined) return live;
  if (live === undefined || live === null || live === config) return config;
  // A null replaces an empty object or list, but removes nothing from one that has members.
  if (config === null && Object.keys(live).length === 0) return null;
  switch (type.kind) {
    case "leaf":
      return config;
    case "untyped":
      return isObject(live) && isObject(config)
        ? mergeMembers(live, config, () => type.element)
        : config;
    case "struct":
      if (config === null) return live;
      return isObject(live) && isObject(config)
        ? mergeMembers(live, config, (key) => type.field(key) ?? untyped)
        : config;
    case "map":
      if (config === null) return live;
      return isObject(live) && isObject(config)
        ? mergeMembers(live, config, () => type.element)
        : config;
    default:
      if (config === null) return live;
      return Array.isArray(live) && Array.isArray(config) ? mergeLists(type, live, config) : config;
  }
}

function mergeMembers(live: Json, config: Json, typeOf: (key: string) => MergeType): Json {
  let out = live;
  for (const key in config) {
    const before = Object.hasOwn(live, key) ? live[key] : undefined;
    const merged = merge(typeOf(key), before, config[key]);
    if (merged === before) continue;
    if (out === live) out = { ...live };
    setKey(out, key, merged);
  }
  return out;
}

/**
 * Merges two lists. Applied elements take the configuration's order, and the others keep their
 * relative positions.
 */
function mergeLists(type: ListType | SetType, live: unknown[], config: unknown[]): unknown[] {
  const element: MergeType = type.kind === "list" ? type.element : { kind: "leaf" };
  const liveKeys = live.map((x, i) => listElementKey(type, x) ?? `i:${i}`);
  const configKeys = config.map((x, i) => listElementKey(type, x) ?? `i:${i}`);
  const liveByKey = new Map<string, unknown>();
  liveKeys.forEach((key, i) => {
    if (!liveByKey.has(key)) liveByKey.set(key, live[i]);
  });
  const inConfig = new Set(configKeys);
  const shared = configKeys.filter((key) => liveByKey.has(key));
  const done = new Set<string>();
  const out: unknown[] = [];
  let next = 0;
  let l = 0;
  let r = 0;
  while (l < live.length || r < config.length) {
    const key = liveKeys[l];
    if (key !== undefined && r < config.length) {
      if (key === configKeys[r]) {
        out.push(merge(element, live[l], config[r]));
        done.add(key);
        l++;
        r++;
        next++;
        continue;
      }
      // An element of both lists is deferred until it is next in the configuration's order.
      if (inConfig.has(key) && shared[next] !== undefined && shared[next] !== key) {
        l++;
        continue;
      }
    }
    if (key !== undefined) {
      if (!inConfig.has(key)) {
        out.push(live[l]);
        l++;
        continue;
      }
      if (done.has(key)) l++;
    }
    if (r < config.length) {
      const k = configKeys[r]!;
      done.add(k);
      out.push(merge(element, liveByKey.get(k), config[r]));
      if (shared[next] === k) next++;
      r++;
    } else if (key !== undefined && inConfig.has(key) && !done.has(key)) l++;
  }
  return out.length === live.length && out.every((x, i) => x === live[i]) ? live : out;
}

/** Removes the set's paths from the object. A container that is left empty becomes null. */
export function remove(type: MergeType | undefined, value: unknown, set: FieldSet): unknown {
  switch (type?.kind) {
    case "struct":
      return isObject(value) ? removeMembers(value, set, (key) => type.field(key)) : value;
    case "map":
    case "untyped":
      return isObject(value) ? removeMembers(value, set, () => type.element) : value;
    case "set":
    case "list": {
      if (!Array.isArray(value) || value.length === 0) return value;
      const out: unknown[] = [];
      value.forEach((x, i) => {
        const { isMember, children } = lookUp(set, listElementKey(type, x) ?? `i:${i}`);
        if (isMember) return;
        out.push(children && type.kind === "list" ? remove(type.element, x, children) : x);
      });
      return out.length > 0 ? out : null;
    }
    default:
      return value;
  }
}

function removeMembers(
  value: Json,
  set: FieldSet,
  typeOf: (key: string) => MergeType | undefined,
): Json | null {
  const out: Json = {};
  let hasMembers = false;
  for (const key in value) {
    const { isMember, children } = lookUp(set, `f:${key}`);
    if (isMember) continue;
    hasMembers = true;
    setKey(out, key, children ? remove(typeOf(key), value[key], children) : value[key]);
  }
  return hasMembers ? out : null;
}
