// A peer's pending updates for one family. Only dirty prefixes are queued, and messages are built
// when the peer can receive them.
import type { Attributes } from "../model/attributes.ts";
import type { Family } from "../model/family.ts";
import { AdjRibOut } from "../rib/adj-out.ts";
import { DirtySet } from "../rib/dirty-set.ts";
import type { Rib } from "../rib/rib.ts";
import type { SharedAttributes } from "../rib/shared-attributes.ts";
import type { Session } from "../wire/session.ts";
import { encodeAnnouncements, encodeWithdrawals, endOfRib, type Prefixes } from "../wire/writer.ts";

/** The number of prefixes per batch: about 100 KB of messages. */
const BATCH = 16_384;

/** Prefixes to announce or withdraw, with their ADD-PATH identifiers. */
interface Entries {
  prefixes: number[];
  pathIds: number[];
}

/** Caches a batch's exported attributes, by input attributes and source. */
export type ExportCache = Map<Attributes, Map<number, Attributes | undefined>>;

export interface OutboxSettings {
  rib: Rib;
  attributes: SharedAttributes;
  session: Session;
  /** Returns a path's exported attributes, or undefined if it is not exported. */
  exportPath(path: number, memo: ExportCache): Attributes | undefined;
}

export class Outbox {
  readonly #o: OutboxSettings;
  readonly #family: Family;
  readonly #dirty = new DirtySet();
  readonly #adjOut: AdjRibOut;
  readonly #addPath: boolean;
  #needsEndOfRib = true;

  constructor(o: OutboxSettings) {
    this.#o = o;
    this.#family = o.rib.family;
    this.#adjOut = new AdjRibOut(o.rib.prefixes, o.attributes);
    this.#addPath = o.session.addPathSend.has(this.#family);
    this.#markAll();
  }

  /** The number of advertised routes. */
  get count(): number {
    return this.#adjOut.count;
  }

  has(prefix: number): boolean {
    return this.#adjOut.get(prefix) !== 0 || this.#adjOut.getPaths(prefix).size > 0;
  }

  get isEmpty(): boolean {
    return this.#dirty.isEmpty && !this.#needsEndOfRib;
  }

  markDirty(prefix: number): void {
    this.#dirty.add(prefix);
  }

  /** Sends all routes again. */
  resend(): void {
    this.#adjOut.invalidate();
    this.reapplyExportPolicy();
  }

  /** Re-evaluates all routes after the export policy changed. */
  reapplyExportPolicy(): void {
    for (const prefix of this.#adjOut.prefixes()) this.#dirty.add(prefix);
    this.#markAll();
  }

  /** Called when the session has ended. */
  clear(): void {
    this.#adjOut.clear();
    this.#dirty.clear();
  }

  #markAll(): void {
    const { rib } = this.#o;
    for (let prefix = 1; prefix < rib.prefixes.idLimit; prefix++)
      if (rib.bestOf(prefix) !== 0) this.#dirty.add(prefix);
  }

  /** Returns the next batch of messages, or none if the peer is up-to-date. */
  takeMessages(): Uint8Array[] {
    const { attributes, session } = this.#o;
    const batch = new Batch(this.#o);
    let left = BATCH;
    this.#dirty.drain((prefix) => {
      if (this.#addPath) this.#comparePaths(prefix, batch);
      else this.#compare(prefix, batch);
      return --left > 0;
    });
    const messages =
      batch.withdrawn.prefixes.length === 0
        ? []
        : encodeWithdrawals(this.#family, this.#encoder(batch.withdrawn));
    for (const [id, entries] of batch.announced) {
      const prefixes = this.#encoder(entries);
      // If the attributes do not fit into a message, withdraw the old route instead.
      messages.push(
        ...(encodeAnnouncements(this.#family, attributes.get(id), prefixes, session) ??
          encodeWithdrawals(this.#family, prefixes)),
      );
    }
    batch.release();
    if (this.#dirty.isEmpty && this.#needsEndOfRib) {
      this.#needsEndOfRib = false;
      messages.push(endOfRib(this.#family));
    }
    return messages;
  }

  #compare(prefix: number, batch: Batch): void {
    const best = this.#o.rib.bestOf(prefix);
    const [advertised, wanted] = [
      this.#adjOut.get(prefix),
      best === 0 ? 0 : batch.attributesFor(best),
    ];
    if (advertised === wanted) return;
    this.#adjOut.set(prefix, wanted);
    batch.add(wanted, prefix, 0);
  }

  #comparePaths(prefix: number, batch: Batch): void {
    const advertised = this.#adjOut.getPaths(prefix);
    const wanted = new Map<number, number>();
    for (const path of this.#o.rib.usablePathsTo(prefix)) {
      const id = batch.attributesFor(path);
      if (id !== 0) wanted.set(path, id);
    }
    for (const path of advertised.keys()) if (!wanted.has(path)) batch.add(0, prefix, path);
    for (const [path, id] of wanted) if (advertised.get(path) !== id) batch.add(id, prefix, path);
    this.#adjOut.setPaths(prefix, wanted);
  }

  #encoder({ prefixes, pathIds }: Entries): Prefixes {
    const table = this.#o.rib.prefixes;
    if (!this.#addPath)
      return {
        count: prefixes.length,
        write: (n, into, at) => table.write(prefixes[n]!, into, at),
      };
    const write: Prefixes["write"] = (n, into, at) => {
      const pathId = pathIds[n]!;
      for (let shift = 24; shift >= 0; shift -= 8) into[at++] = (pathId >>> shift) & 0xff;
      return table.write(prefixes[n]!, into, at);
    };
    return { count: prefixes.length, write };
  }
}

/** Groups routes by their attributes. */
class Batch {
  readonly withdrawn: Entries = { prefixes: [], pathIds: [] };
  readonly announced = new Map<number, Entries>();
  readonly #o: OutboxSettings;
  readonly #memo: ExportCache = new Map();
  readonly #ids = new Map<Attributes, number>();

  constructor(o: OutboxSettings) {
    this.#o = o;
  }

  /** Returns a path's exported attribute ID, or 0 if it is not exported. */
  attributesFor(path: number): number {
    const attributes = this.#o.exportPath(path, this.#memo);
    if (!attributes) return 0;
    return this.#ids.getOrInsertComputed(attributes, () => this.#o.attributes.add(attributes));
  }

  add(attributes: number, prefix: number, pathId: number): void {
    const entries =
      attributes === 0
        ? this.withdrawn
        : this.announced.getOrInsertComputed(attributes, () => ({ prefixes: [], pathIds: [] }));
    entries.prefixes.push(prefix);
    entries.pathIds.push(pathId);
  }

  release(): void {
    for (const number of this.#ids.values()) this.#o.attributes.release(number);
  }
}
