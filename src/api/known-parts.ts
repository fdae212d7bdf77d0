// Remembers what has been computed for the large parts of stored objects, so that a write costs
// what it changes. A part never changes, and a write keeps the identity of those that it leaves
// alone. Nothing is assumed about a part: each result is of a function that ran on it, and holds
// only under the schema or gates that it ran with.

import { isComposite } from "./equal.ts";

/** Smaller parts are cheaper to process than to look up. */
export const MIN_PART_BYTES = 1024;
/** Smaller objects are not worth a search for their parts. */
const PARTS_IN_SMALLEST_OBJECT = 16;
/** The limit for the parts with their small results. When it is reached, all are forgotten. */
export const MAX_KNOWN_BYTES = 32 * 1024 * 1024;
/** Encodings fill up much sooner and cost less to make again, so they have a limit of their own. */
export const MAX_ENCODED_BYTES = 64 * 1024 * 1024;
/** Counts more than the memory of an entry, because every garbage collection visits it. */
const PART_OVERHEAD_BYTES = 512;
const FACT_OVERHEAD_BYTES = 64;
/** Each change of a CRD leaves facts behind that nothing asks for again. */
const MAX_FACTS = 32;
/** The values that one slice processes. A part with more of its own is never known. */
const SLICE_VALUES = 5000;
/** A long string counts as several values, because a pattern reads all of it. */
const CHARACTERS_IN_VALUE = 256;
const MAX_DEPTH = 64;

interface Fact {
  readonly memo: object;
  readonly under: unknown;
  readonly result: unknown;
}

interface Part {
  /** The number of its values that are not in a smaller known part. */
  readonly ownValues: number;
  readonly facts: Fact[];
}

let parts = new WeakMap<object, Part>();
let usedBytes = 0;
let encodings = new WeakMap<Part, Fact[]>();
let encodedBytes = 0;
let wasUsed = false;
let minPartBytes = MIN_PART_BYTES;
/** The values that the current slice may still process. Undefined outside of a slice. */
let valuesLeft: number | undefined;

const partOf = (value: unknown): Part | undefined =>
  usedBytes > 0 && isComposite(value) ? parts.get(value) : undefined;

export const isKnownPart = (value: unknown): boolean => partOf(value) !== undefined;

export function hasKnownMember(value: unknown): boolean {
  if (usedBytes === 0 || !isComposite(value)) return false;
  if (Array.isArray(value)) return value.some(isKnownPart);
  for (const key in value) if (isKnownPart(value[key])) return true;
  return false;
}

/** An estimate of the memory that the results take. */
export const knownBytes = (): number => usedBytes + encodedBytes;

function forgetEncodings(): void {
  encodings = new WeakMap();
  encodedBytes = 0;
}

function forgetAll(): void {
  parts = new WeakMap();
  usedBytes = 0;
  forgetEncodings();
}

/** Frees the results if no large object was written since the last call. */
export function forgetUnusedParts(): void {
  if (!wasUsed) forgetAll();
  wasUsed = false;
}

/** For tests: 0 makes every part known, and Infinity turns all skipping off. */
export function setMinPartBytes(bytes: number): void {
  minPartBytes = bytes;
  forgetAll();
}

export const skipsUnchangedParts = (): boolean => minPartBytes < Number.POSITIVE_INFINITY;

interface Size {
  bytes: number;
  ownValues: number;
  /** The most that one member added to `ownValues`. */
  largestMember: number;
}

/** Returns whether the value became a part. */
function add(value: object, ownValues: number): boolean {
  if (ownValues > SLICE_VALUES || usedBytes >= MAX_KNOWN_BYTES) return false;
  parts.set(value, { ownValues, facts: [] });
  usedBytes += PART_OVERHEAD_BYTES;
  return true;
}

const lengthOf = (scalar: unknown): number => (typeof scalar === "string" ? scalar.length : 0);
const extraValuesOf = (scalar: unknown): number =>
  Math.floor(lengthOf(scalar) / CHARACTERS_IN_VALUE);

/** Adds the size of a value to that of its parent. */
function learn(value: unknown, parent: Size, depth: number): void {
  parent.ownValues++;
  if (!isComposite(value)) {
    parent.bytes += lengthOf(value) + 16;
    parent.ownValues += extraValuesOf(value);
  } else if (parts.has(value)) parent.bytes += minPartBytes;
  else if (depth > MAX_DEPTH) parent.ownValues = Number.POSITIVE_INFINITY;
  else {
    const size: Size = { bytes: 16, ownValues: 0, largestMember: 0 };
    const members = Object.values(value);
    for (const member of members) learn(member, size, depth + 1);
    if (size.ownValues > SLICE_VALUES) divide(members, size);
    parent.bytes += size.bytes;
    if (size.bytes >= minPartBytes && add(value, size.ownValues)) return;
    parent.ownValues += size.ownValues;
    parent.largestMember = Math.max(parent.largestMember, size.ownValues);
  }
}

/** Makes parts of the members of a long list or map, although each is small. */
function divide(members: readonly unknown[], size: Size): void {
  if (members.length > SLICE_VALUES || size.ownValues === Number.POSITIVE_INFINITY) return;
  const isDivided = members.every((member) =>
    isComposite(member)
      ? parts.has(member) || add(member, size.largestMember)
      : extraValuesOf(member) === 0,
  );
  if (isDivided) size.ownValues = members.length;
}

/**
 * Makes the large parts of an object known. Nothing below its members may change afterwards.
 * @param storedBytes about the size of the object, or Infinity if it is surely large
 */
export function learnParts(object: object, storedBytes: number): void {
  if (!skipsUnchangedParts() || storedBytes < PARTS_IN_SMALLEST_OBJECT * minPartBytes) return;
  if (usedBytes >= MAX_KNOWN_BYTES) forgetAll();
  wasUsed = true;
  const size: Size = { bytes: 0, ownValues: 0, largestMember: 0 };
  // Every write has new metadata, and changes it until the end.
  for (const [name, member] of Object.entries(object))
    for (const part of name === "metadata" ? Object.values(member) : [member]) learn(part, size, 0);
}

/** Ends a slice. */
export class SliceEnd extends Error {
  /** If so, the results so far are kept, and the same work gets further in the next slice. */
  readonly canResume: boolean;

  constructor(canResume: boolean) {
    super("the slice has ended");
    this.canResume = canResume;
  }
}

/** Runs pure work that throws a {@link SliceEnd} once it has done enough for one turn. */
export function inSlice<T>(work: () => T): T {
  valuesLeft = SLICE_VALUES;
  try {
    return work();
  } finally {
    valuesLeft = undefined;
  }
}

export const isInSlice = (): boolean => valuesLeft !== undefined;

/** Call this before work on a whole object that no memo divides. */
export function leaveSlice(): void {
  if (isInSlice()) throw new SliceEnd(false);
}

/** Call this before work on all of a value that no memo keeps. It leaves the slice if that is much. */
export function spendOn(value: unknown): void {
  if (valuesLeft === undefined) return;
  valuesLeft -= partOf(value)?.ownValues ?? 0;
  if (valuesLeft < 0 || hasKnownMember(value)) leaveSlice();
}

function resultIn(facts: readonly Fact[] | undefined, memo: object, under: unknown): unknown {
  if (facts)
    for (const fact of facts) if (fact.memo === memo && fact.under === under) return fact.result;
  return undefined;
}

/** The small results of one pure function of a part and `under`, which is compared by identity. */
export class PartMemo<Result = true> {
  /** Undefined if the value is not a known part, or the function has not run on it. */
  get(value: unknown, under?: unknown): Result | undefined {
    return resultIn(partOf(value)?.facts, this, under) as Result | undefined;
  }

  /** Keeps a result if the value is a known part, and returns it. May end the slice. */
  set(value: unknown, under: unknown, result: Result): Result {
    const part = partOf(value);
    if (!part) return result;
    if (part.facts.push({ memo: this, under, result }) > MAX_FACTS) part.facts.shift();
    else usedBytes += FACT_OVERHEAD_BYTES;
    if (valuesLeft === undefined) return result;
    valuesLeft -= part.ownValues;
    if (valuesLeft < 0) throw new SliceEnd(true);
    return result;
  }
}

/** Like a {@link PartMemo}, for results that are as large as their parts. */
export class PartEncodings<Encoding> {
  get(value: unknown, under?: unknown): Encoding | undefined {
    const part = partOf(value);
    return part && (resultIn(encodings.get(part), this, under) as Encoding | undefined);
  }

  /** @param bytes the memory that the encoding takes */
  set(value: unknown, under: unknown, result: Encoding, bytes: number): Encoding {
    const part = partOf(value);
    if (!part) return result;
    const size = bytes + PART_OVERHEAD_BYTES;
    if (encodedBytes + size > MAX_ENCODED_BYTES) forgetEncodings();
    encodings.getOrInsert(part, []).push({ memo: this, under, result });
    encodedBytes += size;
    return result;
  }
}
