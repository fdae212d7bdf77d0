// The encoded items of a list response. A long list does not fit into the entries' caches, so those
// that are being sent at the same time share their bytes here.
import type { Entry } from "../storage/entry.ts";

/** Lists up to this size find their items in the entries' caches. */
const LONG_LIST_BYTES = 16 * 2 ** 20;

/**
 * A list looks for others after each of these bytes. Doing so can keep a finished one from being
 * collected, so short lists never do.
 */
const SEARCH_INTERVAL_BYTES = 2 ** 20;
const MAX_LONG_LISTS = 8;

/**
 * The newest comes first. The references are weak, because a list can end in many ways, on three
 * transports.
 */
const longLists: WeakRef<ListItems>[] = [];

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
  #nextSearch = SEARCH_INTERVAL_BYTES;
  /** The items of other long lists, while this one is being encoded. */
  #others: ReadonlyMap<Entry, Uint8Array>[] = [];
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
      if (longLists.unshift(new WeakRef(this)) > MAX_LONG_LISTS) longLists.pop();
    }
    if (this.items.length === this.#entries.length) this.#others = [];
    else if (this.#bytes >= this.#nextSearch) this.#searchOthers();
  }

  #searchOthers(): void {
    this.#nextSearch = this.#bytes + SEARCH_INTERVAL_BYTES;
    this.#others = longLists.flatMap((reference) => {
      const list = reference.deref();
      return list !== this && list?.encoding === this.encoding ? [list.#byEntry!] : [];
    });
  }

  #findInOtherList(entry: Entry): Uint8Array | undefined {
    for (const other of this.#others) {
      const item = other.get(entry);
      if (item) return item;
    }
    return undefined;
  }
}
