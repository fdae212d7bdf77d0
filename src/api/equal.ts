// Comparing, freezing and copying JSON values.

/** Whether a value is a JSON object, as opposed to an array, null or a scalar. */
export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Whether a value is a JSON object or an array. */
export const isComposite = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null;

/** Whether two JSON values are the same; absent and undefined members are equal. */
export function deepEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a)) {
    if (!Array.isArray(b) || a.length !== b.length) return false;
    for (let i = 0; i < a.length; i++) if (!deepEqual(a[i], b[i])) return false;
    return true;
  }
  if (Array.isArray(b)) return false;
  const x = a as Record<string, unknown>;
  const y = b as Record<string, unknown>;
  let count = 0;
  for (const key in x) {
    const v = x[key];
    if (v === undefined) continue;
    if (!Object.hasOwn(y, key) || !deepEqual(v, y[key])) return false;
    count++;
  }
  for (const key in y) if (y[key] !== undefined) count--;
  return count === 0;
}

/**
 * Arrays are frozen only in tests, to catch mutations of shared lists as upstream's mutation
 * detector does. In JavaScriptCore, frozen arrays make an object 50% larger and nearly three times
 * slower to serialize.
 */
const freezesArrays = process.env.NODE_ENV === "test";

/** Recursively freezes a JSON value and returns it. Skips subtrees that are already frozen. */
export function deepFreeze<T>(value: T): T {
  if (typeof value !== "object" || value === null || Object.isFrozen(value)) return value;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) deepFreeze(value[i]);
    return freezesArrays ? Object.freeze(value) : value;
  }
  for (const key in value) deepFreeze(value[key]);
  return Object.freeze(value);
}

/**
 * Like `deepFreeze`, but reuses the equal parts of the frozen value `previous`. Parts are equal if
 * their JSON is, including the order of keys.
 *
 * @param fallback a frozen value whose parts are reused where `previous` has none
 */
export function deepFreezeSharing<T>(value: T, previous: unknown, fallback?: unknown): T {
  if (typeof value !== "object" || value === null || value === previous || Object.isFrozen(value))
    return value;
  if (
    typeof previous !== "object" ||
    previous === null ||
    Array.isArray(value) !== Array.isArray(previous)
  )
    return deepFreeze(value);
  const current = value as Record<string | number, unknown>;
  const other = previous as Record<string | number, unknown>;
  let isSame: boolean;
  if (Array.isArray(value)) {
    isSame = value.length === other.length;
    for (let i = 0; i < value.length; i++)
      isSame = shareMember(current, i, other[i], fallback) && isSame;
    if (!isSame && !freezesArrays) return value;
  } else {
    const keys = Object.keys(current);
    const others = Object.keys(other);
    isSame = keys.length === others.length;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i]!;
      const isInPlace = key === others[i];
      isSame =
        shareMember(
          current,
          key,
          isInPlace || Object.hasOwn(other, key) ? other[key] : undefined,
          fallback,
        ) &&
        isInPlace &&
        isSame;
    }
  }
  return isSame ? (previous as T) : Object.freeze(value);
}

/**
 * Freezes a member, and replaces it with an equal one if there is any. Returns whether it equals
 * `previous`.
 */
function shareMember(
  holder: Record<string | number, unknown>,
  key: string | number,
  previous: unknown,
  fallbackHolder: unknown,
): boolean {
  const member = holder[key];
  if (member === previous) {
    // Equal strings can still be separate copies in memory.
    if (typeof member === "string") holder[key] = previous;
    return true;
  }
  const fallback = ownMember(fallbackHolder, key);
  const candidate = previous === undefined ? fallback : previous;
  if (deepFreezeSharing(member, candidate, fallback) !== candidate) return false;
  holder[key] = candidate;
  return candidate === previous;
}

const ownMember = (holder: unknown, key: string | number): unknown =>
  typeof holder === "object" && holder !== null && Object.hasOwn(holder, key)
    ? (holder as Record<string | number, unknown>)[key]
    : undefined;

/** Each level may compare a part again. */
const MAX_SHARING_DEPTH = 6;

/**
 * A value whose parts are those of `previous` wherever the two are equal, in any order of keys.
 * Changes neither of them.
 */
export function withEqualParts<T>(value: T, previous: unknown, depth = 0): T {
  if (deepEqual(value, previous)) return previous as T;
  if (depth === MAX_SHARING_DEPTH || !isComposite(value) || !isComposite(previous)) return value;
  let result: Record<string, unknown> = value;
  for (const key of Object.keys(value)) {
    if (!isComposite(value[key])) continue;
    const member = withEqualParts(value[key], ownMember(previous, key), depth + 1);
    if (member === value[key]) continue;
    if (result === value)
      result = (Array.isArray(value) ? [...value] : { ...value }) as typeof result;
    setKey(result, key, member);
  }
  return result as T;
}

/** The type of a writable copy of a frozen object. */
export type Mutable<T> = T extends object ? { -readonly [K in keyof T]: Mutable<T[K]> } : T;

/** A deep, unfrozen copy of a JSON value. */
export function copy<T>(value: T): Mutable<T> {
  return clone(value) as Mutable<T>;
}

function clone(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) {
    const out = new Array(value.length);
    for (let i = 0; i < value.length; i++) out[i] = clone(value[i]);
    return out;
  }
  const out: Record<string, unknown> = {};
  for (const key in value) setKey(out, key, clone((value as Record<string, unknown>)[key]));
  return out;
}

/** Sets a member whatever its name: plain assignment of "__proto__" would set the prototype. */
export function setKey(target: Record<string, unknown>, key: string, value: unknown): void {
  if (key === "__proto__")
    Object.defineProperty(target, key, {
      value,
      writable: true,
      enumerable: true,
      configurable: true,
    });
  else target[key] = value;
}

/**
 * Returns the indexes of duplicates, excluding each value's first occurrence: ["a", "b", "a"] gives
 * {2}.
 */
export function duplicateIndexes(values: readonly (string | number)[]): ReadonlySet<number> {
  const [seen, repeated] = [new Set<string | number>(), new Set<number>()];
  for (const [i, value] of values.entries())
    if (seen.has(value)) repeated.add(i);
    else seen.add(value);
  return repeated;
}
