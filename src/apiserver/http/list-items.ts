// The encoded items of a list response. A long list does not fit into the entries' caches, so those
// that are being sent at the same time share their bytes here.
import type { Entry } from "../storage/entry.ts";

/** Lists up to this size find their items in the entries' caches. */
const LONG_LIST_BYTES = 16 * 2 ** 20;

/** The references are weak, because a list can end in many ways, on three transports. */
const longLists = new Set<WeakRef<ListItems>>();

/** A response must keep this reachable for as long as it is being sent. */
export class ListItems {
  /** Lists with the same name have the same bytes for an entry. */
  readonly encoding: string;
  readonly items: Uint8Array[] = [];
  /** The rows of a table, up to the place of their objects. They depend on the time. */
  readonly rows: Uint8Array[] = [];
  readonly #entries: readonly Entry[];
  readonly #encode: (entry: Entry) => Uint8Array;
  #bytes = 0;
  /** Set once the list is long. */
  #byEntry: Map<Entry, Uint8Array> | undefined;

  constructor(encoding: string, entries: readonly Entry[], encode: (entry: Entry) => Uint8Array) {
    this.encoding = encoding;
    this.#entries = entries;
    this.#encode = encode;
  }

  /** Must be called for each entry, in their order. */
  add(entry: Entry): void {
    const item = this.#findInOtherList(entry) ?? this.#encode(entry);
    this.items.push(item);
    this.#bytes += item.length;
    if (this.#byEntry) this.#byEntry.set(entry, item);
    else if (this.#bytes > LONG_LIST_BYTES) {
      this.#byEntry = new Map(this.items.map((bytes, i) => [this.#entries[i]!, bytes]));
      longLists.add(new WeakRef(this));
    }
  }

  #findInOtherList(entry: Entry): Uint8Array | undefined {
    if (longLists.size === 0) return undefined;
    for (const reference of longLists) {
      const list = reference.deref();
      if (!list) longLists.delete(reference);
      const item = list?.encoding === this.encoding ? list.#byEntry!.get(entry) : undefined;
      if (item) return item;
    }
    return undefined;
  }
}
