// Estimates whether an object is too large to process on the main thread.
import { isInterned } from "../../api/codec/raw-json.ts";
import { isComposite, isObject } from "../../api/equal.ts";
import { isKnownPart, PartMemo } from "../../api/known-parts.ts";
import { Buffer } from "../../platform/buffer.ts";

/**
 * The weight of a typical pod is about 200. Even quadratic work on this much takes only
 * milliseconds.
 */
const LARGE_WEIGHT = 5000;
/** No step on a custom resource is quadratic, except for CEL rules, which have their own limit. */
const LARGE_CHANGE_WEIGHT = 3 * LARGE_WEIGHT;
/** A JSON, protobuf or CBOR body up to this size takes a few milliseconds to parse. */
const LARGE_BODY_BYTES = 128 * 1024;
/** So does JSON up to this size, if it has few values. */
const LARGE_JSON_BYTES = 1024 * 1024;

let thresholdFactor = 1;

/**
 * Multiplies the sizes above which work moves to the worker thread. Like that thread, the factor is
 * shared by the whole process.
 */
export function scaleOffloadThresholds(factor: number): void {
  thresholdFactor = factor;
}

/** Whether a request body in a format other than YAML is too large to parse on the main thread. */
export const isLargeBody = (bytes: Uint8Array): boolean =>
  bytes.length > LARGE_BODY_BYTES * thresholdFactor;

/** Like `isLargeBody`. Each value but the first follows a comma or a bracket. */
export function isLargeJson(bytes: Uint8Array): boolean {
  if (!isLargeBody(bytes)) return false;
  if (bytes.length > LARGE_JSON_BYTES * thresholdFactor) return true;
  let valuesLeft = LARGE_CHANGE_WEIGHT * thresholdFactor;
  for (const separator of Buffer.from(",[{")) {
    let at = bytes.indexOf(separator);
    for (; at >= 0 && valuesLeft >= 0; valuesLeft--) at = bytes.indexOf(separator, at + 1);
  }
  return valuesLeft < 0;
}

/**
 * Subtracts a value's weight from `budget`, stopping early once the result is negative. Deep
 * nesting and long strings weigh more.
 */
function weigh(value: unknown, budget: number, depth: number): number {
  let left = budget - 1 - (depth >> 4);
  if (typeof value === "string") return left - (value.length >> 8);
  if (typeof value !== "object" || value === null) return left;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length && left >= 0; i++) left = weigh(value[i], left, depth + 1);
    return left;
  }
  for (const key in value) {
    if (left < 0) break;
    const member = (value as Record<string, unknown>)[key];
    left -= key.length >> 8;
    // Most members are strings, which need no call.
    if (typeof member === "string") left -= 1 + ((depth + 1) >> 4) + (member.length >> 8);
    else if ((depth === 0 || key === "fieldsV1") && isKnownPart(member) && !isInterned(member))
      left -= weightOfPart(member);
    else if (depth === 0 && isObject(member) && Object.isFrozen(member))
      left = weighFrozenMember(member, left);
    // Skip shared fieldsV1 sets. Their size is bounded, and walking them would be half of the work
    // for most objects.
    else if (key !== "fieldsV1" || !isInterned(member)) left = weigh(member, left, depth + 1);
  }
  return left;
}

const partWeights = new PartMemo<number>();

/** The weight of a known part, up to one that is large. */
function weightOfPart(part: unknown): number {
  const budget = LARGE_WEIGHT * thresholdFactor;
  return (
    partWeights.get(part, budget) ?? partWeights.set(part, budget, budget - weigh(part, budget, 1))
  );
}

/**
 * The weights of frozen top-level members, such as a stored object's `spec`, and of request bodies.
 * A write needs each several times. A WeakMap would slow every garbage collection.
 */
const knownWeights = new Map<object, number>();
/** Bounds what `knownWeights` keeps alive. */
const MAX_KNOWN_WEIGHT = 20_000;
let knownWeight = 0;

function weighFrozenMember(member: object, budget: number): number {
  const known = knownWeights.get(member);
  if (known !== undefined) return budget - known;
  const left = weigh(member, budget, 1);
  if (left >= 0) remember(member, budget - left);
  return left;
}

function remember(value: object, weight: number): void {
  if (knownWeight > MAX_KNOWN_WEIGHT) {
    knownWeights.clear();
    knownWeight = 0;
  }
  knownWeights.set(value, weight);
  knownWeight += weight;
}

/** A value's weight, or Infinity if it is large. */
function weightOf(value: unknown): number {
  const budget = LARGE_WEIGHT * thresholdFactor;
  const left = weigh(value, budget, 0);
  return left < 0 ? Number.POSITIVE_INFINITY : budget - left;
}

/**
 * Whether a JSON value is too large to process on the main thread. The check itself takes only
 * microseconds.
 */
export const isLarge = (value: unknown): boolean => weightOf(value) === Number.POSITIVE_INFINITY;

function weighUnknown(value: unknown, budget: number, depth: number): number {
  if (!isComposite(value)) return weigh(value, budget, depth);
  let left = budget - 1 - (depth >> 4);
  if (isKnownPart(value) || isInterned(value)) return left;
  for (const key in value) {
    if (left < 0) break;
    left = weighUnknown(value[key], left - (key.length >> 8), depth + 1);
  }
  return left;
}

/** Like `isLarge` for a step on a custom resource, without the known parts. */
export const isLargeChange = (value: unknown): boolean =>
  weighUnknown(value, LARGE_CHANGE_WEIGHT * thresholdFactor, 0) < 0;

/** Like `isLarge`, and keeps the weight for the request's `isLargeWrite`. */
export function isLargeRequestBody(body: unknown): boolean {
  const weight = weightOf(body);
  if (weight === Number.POSITIVE_INFINITY) {
    knownWeights.delete(body as object);
    return true;
  }
  if (isObject(body)) remember(body, weight);
  return false;
}

/** The defaults of a built-in kind make a body about this many times heavier, at most. */
const MAX_DEFAULTS_FACTOR = 10;

/**
 * Whether any object of a write is large.
 * @param followsBody whether `object` has only what `old`, `body` and a built-in kind's defaults add
 */
export function isLargeWrite(
  object: unknown,
  old: unknown,
  body: unknown,
  followsBody: boolean,
): boolean {
  const oldWeight = weightOf(old);
  const bodyWeight = knownWeights.get(body as object) ?? weightOf(body);
  if (oldWeight + bodyWeight === Number.POSITIVE_INFINITY) return true;
  const isSurelySmall =
    oldWeight + MAX_DEFAULTS_FACTOR * bodyWeight < LARGE_WEIGHT * thresholdFactor;
  return followsBody && isSurelySmall ? false : isLarge(object);
}
