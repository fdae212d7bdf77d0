// HPACK encoding (RFC 7541). Characters over 0xff lose their high bits: fields
// are Latin-1, and gRPC percent-encodes or base64-encodes the rest.

import { copyBytes } from "../../../platform/bytes.ts";
import { isInterned } from "../../model/interned.ts";
import type { Output } from "../../model/output.ts";
import { encodedLength, encode as huffmanEncode } from "./huffman.ts";
import { entrySize, staticTable } from "./static.ts";

/** Fields whose values rarely repeat. Indexing them would only evict useful entries. */
const volatileNames = new Set([
  "audit-id",
  "content-length",
  "etag",
  "grpc-message",
  "grpc-status-details-bin",
  "grpc-timeout",
  "traceparent",
]);
/** Never-indexed fields (RFC 7541, section 7.1.3). */
const secretNames = new Set(["authorization", "cookie", "proxy-authorization", "set-cookie"]);

const staticNames = new Map<string, number>();
const staticFields = new Map<string, Map<string, number>>();
for (let i = staticTable.length - 1; i > 0; i--) {
  const [name, value] = staticTable[i]!;
  staticNames.set(name, i);
  if (value === "") continue;
  const values = staticFields.get(name) ?? new Map<string, number>();
  staticFields.set(name, values.set(value, i));
}

const MAX_CACHED_BLOCKS = 32;

interface Entry {
  name: string;
  value: string;
}

export class HpackEncoder {
  /** The dynamic table, oldest first. #dropped counts the evicted entries. */
  #entries: Entry[] = [];
  #dropped = 0;
  #size = 0;
  #maxSize: number;
  readonly #limit: number;
  /**
   * The smallest table size since the last block, which the next block must announce; -1 if
   * unchanged.
   */
  #smallest = -1;
  /** name → value → the entry's insertion number. */
  readonly #fields = new Map<string, Map<string, number>>();
  /** The encoded blocks of interned field lists, valid while the table is unchanged. */
  readonly #cache = new Map<readonly string[], Uint8Array>();
  #changed = false;

  /** @param limit the maximum size of the dynamic table, even if the peer allows more */
  constructor(limit = 4096) {
    this.#limit = limit;
    this.#maxSize = Math.min(limit, 4096);
  }

  /**
   * Resizes the dynamic table to the peer's SETTINGS_HEADER_TABLE_SIZE, capped at this encoder's
   * limit.
   */
  resize(peer: number): void {
    const size = Math.min(peer, this.#limit);
    if (size === this.#maxSize) return;
    this.#smallest = this.#smallest < 0 ? size : Math.min(this.#smallest, size);
    this.#maxSize = size;
    this.#cache.clear();
    this.#evict(size);
  }

  /** Appends a header block for `fields`, which alternate names and values. */
  encode(fields: readonly string[], out: Output): void {
    const cached = this.#cache.get(fields);
    if (cached) return out.append(cached);
    const length = out.length;
    this.#changed = this.#smallest >= 0;
    this.#encode(fields, out);
    if (this.#changed) this.#cache.clear();
    else if (this.#cache.size < MAX_CACHED_BLOCKS && isInterned(fields))
      this.#cache.set(fields, copyBytes(out.bytes, out.start + length, out.end));
  }

  #encode(fields: readonly string[], out: Output): void {
    if (this.#smallest >= 0) {
      if (this.#smallest < this.#maxSize) integer(out, 0x20, 5, this.#smallest);
      integer(out, 0x20, 5, this.#maxSize);
      this.#smallest = -1;
    }
    for (let i = 0; i < fields.length; i += 2) this.#field(fields[i]!, fields[i + 1]!, out);
  }

  #field(name: string, value: string, out: Output): void {
    const staticIndex = staticFields.get(name)?.get(value);
    if (staticIndex !== undefined) return integer(out, 0x80, 7, staticIndex);
    const values = this.#fields.get(name);
    const number = values?.get(value);
    if (number !== undefined) return integer(out, 0x80, 7, this.#index(number));
    let nameIndex = staticNames.get(name) ?? 0;
    if (nameIndex === 0 && values)
      for (const entry of values.values()) nameIndex = this.#index(entry);
    const size = entrySize(name, value);
    const secret = secretNames.has(name);
    const indexed = !secret && !volatileNames.has(name) && size <= this.#maxSize / 2;
    if (indexed) integer(out, 0x40, 6, nameIndex);
    else integer(out, secret ? 0x10 : 0, 4, nameIndex);
    if (nameIndex === 0) string(out, name);
    string(out, value);
    if (!indexed) return;
    this.#changed = true;
    this.#evict(this.#maxSize - size);
    const byValue = this.#fields.get(name) ?? new Map<string, number>();
    this.#fields.set(name, byValue.set(value, this.#dropped + this.#entries.length));
    this.#entries.push({ name, value });
    this.#size += size;
  }

  #index(number: number): number {
    return staticTable.length + this.#entries.length - 1 - (number - this.#dropped);
  }

  #evict(maxSize: number): void {
    while (this.#entries.length > 0 && this.#size > maxSize) {
      const { name, value } = this.#entries.shift()!;
      this.#dropped++;
      this.#size -= entrySize(name, value);
      const values = this.#fields.get(name)!;
      values.delete(value);
      if (values.size === 0) this.#fields.delete(name);
    }
  }
}

function integer(out: Output, pattern: number, prefix: number, value: number): void {
  const mask = (1 << prefix) - 1;
  if (value < mask) return out.byte(pattern | value);
  out.byte(pattern | mask);
  let left = value - mask;
  for (; left >= 0x80; left >>>= 7) out.byte((left & 0x7f) | 0x80);
  out.byte(left);
}

function string(out: Output, text: string): void {
  const huffmanLength = encodedLength(text);
  if (huffmanLength < text.length) {
    integer(out, 0x80, 7, huffmanLength);
    const at = out.reserve(huffmanLength);
    huffmanEncode(text, out.bytes, at);
  } else {
    integer(out, 0, 7, text.length);
    const at = out.reserve(text.length);
    for (let i = 0; i < text.length; i++) out.bytes[at + i] = text.charCodeAt(i);
  }
}
