// Applies and encodes conf changes. A conf change takes effect when it is committed.

import { copyBytes } from "../../platform/bytes.ts";
import type { Configuration, SnapshotMeta } from "./entry.ts";
import type { ConfChange, MemberChange, StoredState } from "./types.ts";

export const emptyConfiguration: Configuration = {
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/**
 * The initial log position of a new cluster's members. Only a member that joins an existing cluster
 * starts at index 0.
 */
const bootstrapEntry = { index: 1, term: 1 } as const;

/** Returns the initial state of a new cluster's member. All members must pass the same voters. */
export function bootstrap(voters: readonly bigint[]): StoredState {
  const base: SnapshotMeta = {
    ...bootstrapEntry,
    configuration: { ...emptyConfiguration, voters: sorted(voters) },
  };
  return {
    hardState: { term: bootstrapEntry.term, vote: 0n, commit: bootstrapEntry.index },
    base,
    entries: [],
  };
}

/** Returns the initial state of a member that joins an existing cluster. */
export function joiningState(): StoredState {
  return {
    hardState: { term: 0, vote: 0n, commit: 0 },
    base: { index: 0, term: 0, configuration: emptyConfiguration },
    entries: [],
  };
}

export const isJoint = (c: Configuration): boolean => c.outgoing.length > 0;

/** Whether a member has a vote; in a joint configuration, in either half. */
export const isVoter = (c: Configuration, id: bigint): boolean =>
  c.voters.includes(id) || c.outgoing.includes(id);

export const isLearner = (c: Configuration, id: bigint): boolean => c.learners.includes(id);

/** Returns all voters and learners. */
export const membersOf = (c: Configuration): bigint[] =>
  sorted([...c.voters, ...c.outgoing, ...c.learners]);

/**
 * The configuration after a change.
 *
 * @throws RangeError if the change is invalid for `before`, such as removing the last voter
 */
export function applyConfChange(before: Configuration, change: ConfChange): Configuration {
  if (change.changes.length === 0) return leaveJoint(before);
  if (isJoint(before)) throw new RangeError("a joint change is under way");
  const voters = new Set(before.voters);
  const learners = new Set(before.learners);
  const learnersNext = new Set<bigint>();
  for (const { type, id } of change.changes) {
    if (id === 0n) throw new RangeError("0 is no member's id");
    learners.delete(id);
    learnersNext.delete(id);
    if (type === "addVoter") voters.add(id);
    else {
      voters.delete(id);
      if (type === "addLearner") learners.add(id);
    }
  }
  if (voters.size === 0) throw new RangeError("the last voter can't be removed");
  const joint = change.transition !== "auto" || !overlaps(before.voters, voters);
  if (!joint) return { ...emptyConfiguration, voters: sorted(voters), learners: sorted(learners) };
  // An outgoing voter only becomes a learner when the joint configuration ends.
  for (const id of before.voters) if (learners.delete(id)) learnersNext.add(id);
  return {
    voters: sorted(voters),
    outgoing: before.voters,
    learners: sorted(learners),
    learnersNext: sorted(learnersNext),
    autoLeave: change.transition !== "explicit",
  };
}

function leaveJoint(before: Configuration): Configuration {
  if (!isJoint(before)) throw new RangeError("no joint change is under way");
  return {
    ...emptyConfiguration,
    voters: before.voters,
    learners: sorted([...before.learners, ...before.learnersNext]),
  };
}

/**
 * Whether all majorities of the two sets intersect, which holds if they differ by at most one
 * voter.
 */
function overlaps(before: readonly bigint[], after: ReadonlySet<bigint>): boolean {
  const kept = before.filter((id) => after.has(id)).length;
  return before.length - kept + (after.size - kept) <= 1;
}

const sorted = (ids: Iterable<bigint>): bigint[] =>
  [...new Set(ids)].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));

const VERSION = 1;
const types = ["addVoter", "addLearner", "remove"] as const;
const transitions = ["auto", "joint", "explicit"] as const;
const HEADER_SIZE = 4;
const CHANGE_SIZE = 9;

/**
 * The data of a conf change's entry: version, transition, number of changes (u16), each a type and
 * an id (u64), then the context.
 */
export function encodeConfChange({ changes, transition, context }: ConfChange): Uint8Array {
  const bytes = new Uint8Array(HEADER_SIZE + CHANGE_SIZE * changes.length + context.length);
  const view = new DataView(bytes.buffer);
  view.setUint8(0, VERSION);
  view.setUint8(1, transitions.indexOf(transition));
  view.setUint16(2, changes.length, true);
  for (const [i, { type, id }] of changes.entries()) {
    view.setUint8(HEADER_SIZE + CHANGE_SIZE * i, types.indexOf(type));
    view.setBigUint64(HEADER_SIZE + CHANGE_SIZE * i + 1, id, true);
  }
  bytes.set(context, HEADER_SIZE + CHANGE_SIZE * changes.length);
  return bytes;
}

/** Throws RangeError on invalid bytes. */
export function decodeConfChange(data: Uint8Array): ConfChange {
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  if (view.getUint8(0) !== VERSION)
    throw new RangeError(`a conf change has encoding ${view.getUint8(0)}, not ${VERSION}`);
  const count = view.getUint16(2, true);
  const changes = Array.from(
    { length: count },
    (_, i): MemberChange => ({
      type: nameOfCode(types, view.getUint8(HEADER_SIZE + CHANGE_SIZE * i)),
      id: view.getBigUint64(HEADER_SIZE + CHANGE_SIZE * i + 1, true),
    }),
  );
  return {
    changes,
    transition: nameOfCode(transitions, view.getUint8(1)),
    context: copyBytes(data, HEADER_SIZE + CHANGE_SIZE * count),
  };
}

function nameOfCode<const T extends readonly string[]>(names: T, code: number): T[number] {
  const name = names[code];
  if (name === undefined) throw new RangeError(`a conf change has an unknown code ${code}`);
  return name;
}
