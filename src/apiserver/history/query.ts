// Finds a page of changes in the history.
import { objectJson } from "../../api/codec/object-json.ts";
import type { KubeObject } from "../../api/object.ts";
import { Buffer } from "../../platform/buffer.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import type { GroupResource } from "../encryption/config.ts";
import { parseStoragePath } from "../storage/paths.ts";
import { isErased } from "./erased-value.ts";
import type { Block, ChangeMetadata, Values } from "./format.ts";
import {
  changedFields,
  hideSecretValues,
  isHeartbeat,
  type ObjectPair,
  withoutBookkeeping,
} from "./present.ts";

const MAX_CHANGES = 1000;
/** Many gRPC clients accept no more than 4 MiB. */
const PAGE_BYTES = 2 ** 20;
/** How long a query runs before it yields to the event loop, in milliseconds. */
const TIME_SLICE = 5;

export interface ObjectName extends GroupResource {
  /** Empty if it is cluster-scoped. */
  namespace: string;
  name: string;
}

export interface Query {
  /** Whether the caller wants this change, and may see it. */
  filter(object: ObjectName, change: ChangeMetadata): boolean | Promise<boolean>;
  /** Milliseconds since the epoch. */
  since: number;
  /** Only changes before this revision are returned. */
  beforeRevision: number;
  /** The page size. Zero means the maximum. */
  limit: number;
  withObjects: boolean;
  /** Whether the caller may see the objects of a change that has passed `filter`. */
  allowsValues(object: ObjectName, change: ChangeMetadata): boolean | Promise<boolean>;
  showSecrets: boolean;
}

export interface HistorySource {
  /** Yields the blocks, newest first. */
  blocks(): AsyncIterable<Block>;
  /**
   * The last recorded revision. If the newest block ends at an earlier revision, the history has a
   * gap.
   */
  readonly revision: number;
  decode(path: string, value: Uint8Array): Promise<KubeObject>;
}

export interface FoundChange extends Omit<ChangeMetadata, "path"> {
  object: ObjectName;
  type: "created" | "updated" | "deleted";
  fields: string[];
  /** The old and the new object as JSON. */
  before?: string | undefined;
  after?: string | undefined;
  problem?: string;
  /** Who completed a deletion that `user` had asked for. */
  completedBy?: string;
}

export interface Page {
  changes: FoundChange[];
  gaps: { from: number; to: number }[];
  /** The value of `Query.beforeRevision` for the next page, if there is one. */
  next?: number;
}

export const isCoreResource = ({ group, resource }: GroupResource, plural: string): boolean =>
  group === "" && resource === plural;

/**
 * Describes a change. Returns undefined for an update of only bookkeeping fields or Node
 * heartbeats.
 */
async function describe(
  decodeValue: HistorySource["decode"],
  { path, ...head }: ChangeMetadata,
  object: ObjectName,
  { before, after }: Values,
  { withObjects, showSecrets }: Query,
): Promise<FoundChange | undefined> {
  const type = before.length === 0 ? "created" : after.length === 0 ? "deleted" : "updated";
  const change: FoundChange = { ...head, object, type, fields: [] };
  if (type !== "updated" && !withObjects) return change;
  const decode = async (value: Uint8Array) =>
    value.length === 0 || isErased(value)
      ? undefined
      : withoutBookkeeping(await decodeValue(path, value));
  let sides: ObjectPair;
  try {
    const newer = await decode(after);
    sides = [await decode(before), newer];
  } catch (error) {
    // Omit the message of a SyntaxError, because it may quote sensitive data from the value.
    return {
      ...change,
      problem: `the object can't be decrypted or decoded${error instanceof SyntaxError ? "" : `: ${(error as Error).message}`}`,
    };
  }
  if (type === "updated" && !isErased(before)) {
    change.fields = changedFields(...sides);
    if (change.fields.length === 0 || (isCoreResource(object, "nodes") && isHeartbeat(sides)))
      return undefined;
  }
  if (!withObjects) return change;
  const [old, next] =
    isCoreResource(object, "secrets") && !showSecrets ? hideSecretValues(sides) : sides;
  return { ...change, before: old && objectJson(old), after: next && objectJson(next) };
}

const withheldValues = ({ namespace }: ObjectName): string =>
  `the values are shown only to users who may read Secrets in ${namespace ? `the namespace ${namespace}` : "all namespaces"}`;

/** Remembers the last value, because one change's old object is the new one of the change before. */
function decoderOf(source: HistorySource): HistorySource["decode"] {
  let last: { path: string; value: Uint8Array; object: Promise<KubeObject> } | undefined;
  return (path, value) => {
    if (last?.path !== path || Buffer.compare(last.value, value) !== 0)
      last = { path, value, object: source.decode(path, value) };
    return last.object;
  };
}

/** Returns a function that yields to the event loop once a time slice is used up. */
function timeSlicer(): () => Promise<void> | undefined {
  let sliceEnd = performance.now() + TIME_SLICE;
  const pause = async (): Promise<void> => {
    await nextTurn();
    sliceEnd = performance.now() + TIME_SLICE;
  };
  return () => (performance.now() > sliceEnd ? pause() : undefined);
}

/** Undefined if the value is empty, erased or unreadable. */
async function metadataOf(
  source: HistorySource,
  path: string,
  value: Uint8Array,
): Promise<KubeObject["metadata"] | undefined> {
  if (value.length === 0 || isErased(value)) return undefined;
  return (await source.decode(path, value).catch(() => undefined))?.metadata;
}

/** The deletions of objects that were terminating, by UID, and the storage paths of those. */
interface SlowDeletions {
  byUid: Map<string | undefined, FoundChange>;
  paths: Set<string>;
}

/**
 * Finalizers and grace periods leave the last write to a controller or a kubelet. This credits such
 * a deletion to the author of the earlier change that set `deletionTimestamp`.
 */
async function creditRequesters(
  source: HistorySource,
  { byUid, paths }: SlowDeletions,
  signal?: AbortSignal,
): Promise<void> {
  if (byUid.size === 0) return;
  const pause = timeSlicer();
  for await (const block of source.blocks()) {
    signal?.throwIfAborted();
    for (const [i, { path, user, impersonator, manager }] of block.changes.entries()) {
      if (!paths.has(path)) continue;
      await pause();
      const { before, after } = block.values(i);
      const newer = await metadataOf(source, path, after);
      const deletion = newer?.deletionTimestamp && byUid.get(newer.uid);
      const older = deletion ? await metadataOf(source, path, before) : undefined;
      if (!deletion || !older || older.deletionTimestamp) continue;
      byUid.delete(older.uid);
      if (deletion.user === user && deletion.impersonator === impersonator) continue;
      const completedBy = deletion.impersonator
        ? `${deletion.impersonator} as ${deletion.user}`
        : deletion.user;
      Object.assign(deletion, { user, impersonator, manager, completedBy });
    }
    if (byUid.size === 0) return;
  }
}

async function findPage(
  source: HistorySource,
  query: Query,
  deletions: SlowDeletions,
  signal?: AbortSignal,
): Promise<Page> {
  const page: Page = { changes: [], gaps: [] };
  const decode = decoderOf(source);
  const limit = Math.min(query.limit || MAX_CHANGES, MAX_CHANGES);
  const pause = timeSlicer();
  let bytes = 0;
  let newer: Pick<Block, "after" | "since"> | undefined;
  for await (const block of source.blocks()) {
    signal?.throwIfAborted();
    newer ??= { after: Math.max(block.through, source.revision), since: Date.now() };
    if (block.through !== newer.after && newer.after < query.beforeRevision)
      page.gaps.push({ from: block.until, to: newer.since });
    newer = block;
    for (let i = block.changes.length - 1; i >= 0; i--) {
      const head = block.changes[i]!;
      const object =
        head.revision < query.beforeRevision && head.time >= query.since
          ? parseStoragePath(head.path)
          : undefined;
      const paused = pause();
      if (paused) await paused;
      if (!object || !(await query.filter(object, head))) continue;
      const last = page.changes.at(-1)?.revision;
      if ((page.changes.length >= limit || bytes >= PAGE_BYTES) && last !== head.revision)
        return { ...page, next: head.revision + 1 };
      const values = block.values(i);
      // Secrets have their own, stricter rule.
      const isWithheld =
        query.withObjects &&
        !isCoreResource(object, "secrets") &&
        !(await query.allowsValues(object, head));
      const shown = isWithheld ? { ...query, withObjects: false } : query;
      const change = await describe(decode, head, object, values, shown);
      if (!change) continue;
      if (isWithheld) change.problem ??= withheldValues(object);
      page.changes.push(change);
      const deleted =
        change.type === "deleted" ? await metadataOf(source, head.path, values.before) : undefined;
      if (deleted?.deletionTimestamp) {
        deletions.byUid.set(deleted.uid, change);
        deletions.paths.add(head.path);
      }
      bytes +=
        (change.before?.length ?? 0) + (change.after?.length ?? 0) + change.fields.join().length;
    }
    if (block.since < query.since) return page;
  }
  page.gaps.push({ from: 0, to: newer?.since ?? Date.now() });
  return page;
}

export async function findChanges(
  source: HistorySource,
  query: Query,
  signal?: AbortSignal,
): Promise<Page> {
  const deletions: SlowDeletions = { byUid: new Map(), paths: new Set() };
  const page = await findPage(source, query, deletions, signal);
  await creditRequesters(source, deletions, signal);
  return page;
}
