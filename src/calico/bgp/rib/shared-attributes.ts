// Interns attribute sets as reference-counted IDs from 1 on. A full table has a million routes, and
// a tenth as many sets.
import type { Attributes } from "../model/attributes.ts";
import { encodeAttributes } from "../wire/writer.ts";
import { type NextHop, NextHops } from "./hops.ts";

interface Entry {
  attributes: Attributes;
  key: string;
  hop: NextHop;
  refCount: number;
}

const keyOf = (a: Attributes): string =>
  `${a.priority ?? ""}/${Buffer.concat([Uint8Array.of(a.nextHop.length), a.nextHop, encodeAttributes(a, true)]).toString("latin1")}`;

export class SharedAttributes {
  readonly hops = new NextHops();
  readonly #ids = new Map<string, number>();
  readonly #entries: (Entry | undefined)[] = [undefined];
  readonly #free: number[] = [];

  /** A sentinel that differs from all real attributes. */
  readonly sentinelId = this.add({
    origin: 0,
    asPath: [],
    nextHop: new Uint8Array(0),
    priority: -1,
  });

  get count(): number {
    return this.#ids.size;
  }

  /** Returns the ID, with one reference for the caller. */
  add(attributes: Attributes): number {
    const key = keyOf(attributes);
    let id = this.#ids.get(key);
    if (id === undefined) {
      id = this.#free.pop() ?? this.#entries.length;
      this.#ids.set(key, id);
      this.#entries[id] = {
        attributes,
        key,
        hop: this.hops.retain(attributes.nextHop),
        refCount: 0,
      };
    }
    this.#entries[id]!.refCount++;
    return id;
  }

  get(id: number): Attributes {
    return this.#entries[id]!.attributes;
  }

  nextHopOf(id: number): NextHop {
    return this.#entries[id]!.hop;
  }

  retain(id: number): void {
    this.#entries[id]!.refCount++;
  }

  /** Does nothing for 0. */
  release(id: number): void {
    const entry = this.#entries[id];
    if (!entry || --entry.refCount > 0) return;
    this.#ids.delete(entry.key);
    this.hops.release(entry.hop);
    this.#entries[id] = undefined;
    this.#free.push(id);
  }
}
