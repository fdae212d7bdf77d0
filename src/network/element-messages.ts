// Changes of sets and maps as the kernel takes them (linux/netfilter/nf_tables.h),
// which costs what changes; the nft program reads all elements of a table first. A core.
import type { NftMessage, NftRefusal } from "../platform/linux/nft-batch.ts";
import type { NftFamily, SetChange } from "./commands.ts";
import { bytesOfParts, endsOf, type SetType, setTypeOf } from "./set-type.ts";

const NEW_ELEMENTS = 12;
const DELETE_ELEMENTS = 14;
const NLM_F_CREATE = 0x400;

const families: Readonly<Record<NftFamily, number>> = { inet: 1, ip: 2, arp: 3, netdev: 5, bridge: 7, ip6: 10 };

/** Attributes: of the list, of an element, of its value, and of a verdict. */
const List = { table: 1, set: 2, elements: 3 } as const;
const ELEMENT = 1;
const Element = { key: 1, value: 2, flags: 3 } as const;
const Value = { bytes: 1, verdict: 2 } as const;
const Verdict = { code: 1, chain: 2 } as const;
const NESTED = 0x8000;
const INTERVAL_END = 1;

const verdicts: Readonly<Record<string, number>> = { drop: 0, accept: 1, continue: -1, return: -5 };
const jumps: Readonly<Record<string, number>> = { jump: -3, goto: -4 };

/** An attribute's length has 16 bits; the longest elements have addresses of IPv6 and name a chain in 255 bytes. */
const PER_MESSAGE = 150;

/** Writes attributes, nested ones too, one behind the other. */
class Attributes {
  #buffer = Buffer.allocUnsafe(1024);
  #length = 0;

  constructor(family: number) {
    this.#append(Uint8Array.of(family, 0, 0, 0));
  }

  /** Bytes behind what there is, filled up to a multiple of four. */
  #append(bytes: Uint8Array): void {
    for (const byte of bytes) this.#buffer[this.#length++] = byte;
    while (this.#length % 4 !== 0) this.#buffer[this.#length++] = 0;
  }

  put(type: number, bytes: Uint8Array): void {
    const length = 4 + bytes.length;
    while (this.#length + length + 4 > this.#buffer.length) {
      const grown = Buffer.allocUnsafe(this.#buffer.length * 2);
      this.#buffer.copy(grown, 0, 0, this.#length);
      this.#buffer = grown;
    }
    this.#buffer.writeUInt16LE(length, this.#length);
    this.#buffer.writeUInt16LE(type, this.#length + 2);
    this.#length += 4;
    this.#append(bytes);
  }

  text(type: number, text: string): void {
    this.put(type, Buffer.from(`${text}\0`));
  }

  /** In the network's order, as nftables has its numbers. */
  number(type: number, value: number): void {
    const bytes = Buffer.allocUnsafe(4);
    bytes.writeInt32BE(value, 0);
    this.put(type, bytes);
  }

  nest(type: number, write: () => void): void {
    const at = this.#length;
    this.put(type | NESTED, new Uint8Array());
    write();
    this.#buffer.writeUInt16LE(this.#length - at, at);
  }

  get length(): number {
    return this.#length;
  }

  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }
}

/** What an element has for a value; undefined where only nft knows how to write it. */
function valueWriter(type: SetType, text: string): ((into: Attributes) => void) | undefined {
  if (type.value === "verdict") {
    const [word = "", chain] = text.split(" ");
    const code = chain === undefined ? verdicts[word] : jumps[word];
    if (code === undefined) return undefined;
    return (into) =>
      into.nest(Value.verdict, () => {
        into.number(Verdict.code, code);
        if (chain !== undefined) into.text(Verdict.chain, chain);
      });
  }
  const bytes = type.value && bytesOfParts(type.value, text);
  return bytes && ((into) => into.put(Value.bytes, bytes));
}

/** Writes one element; false where only nft knows how. */
function element(into: Attributes, type: SetType, key: string, value: string): boolean {
  const [first, next] = (type.interval ? endsOf(type.interval, key) : [bytesOfParts(type.key, key)]) ?? [];
  const has = value === "" ? undefined : valueWriter(type, value);
  if (!first || (value !== "" && !has)) return false;
  into.nest(ELEMENT, () => {
    into.nest(Element.key, () => into.put(Value.bytes, first));
    if (has) into.nest(Element.value, () => has(into));
  });
  // An interval is a key where it begins, and another one where it has ended.
  if (next)
    into.nest(ELEMENT, () => {
      into.nest(Element.key, () => into.put(Value.bytes, next));
      into.number(Element.flags, INTERVAL_END);
    });
  return true;
}

export interface ElementMessage extends NftMessage {
  readonly change: SetChange;
  /** The change's first element that it has. */
  readonly from: number;
  /** Where each of its elements begins. */
  readonly starts: readonly number[];
}

/** Undefined where a set or an element is of a kind that only the nft program knows how to write. */
export function elementMessages(changes: readonly SetChange[]): ElementMessage[] | undefined {
  const messages: ElementMessage[] = [];
  for (const change of changes) {
    const { verb, table, set, definition, elements } = change;
    const type = setTypeOf(definition);
    if (!type) return undefined;
    for (let from = 0; from < elements.length; from += PER_MESSAGE) {
      const attributes = new Attributes(families[table.family]);
      attributes.text(List.table, table.name);
      attributes.text(List.set, set);
      const starts: number[] = [];
      let known = true;
      attributes.nest(List.elements, () => {
        for (const [key, value] of elements.slice(from, from + PER_MESSAGE)) {
          starts.push(attributes.length);
          known &&= element(attributes, type, key, value);
        }
      });
      if (!known) return undefined;
      messages.push({
        change,
        from,
        starts,
        ...(verb === "add" ? { type: NEW_ELEMENTS, flags: NLM_F_CREATE } : { type: DELETE_ELEMENTS, flags: 0 }),
        body: attributes.bytes,
      });
    }
  }
  return messages;
}

/** By errno: what no other way of asking would change. */
const refusals: Readonly<Record<number, string>> = {
  2: "no such element, set or chain",
  16: "it already exists with a different value",
  17: "it already exists with a different value",
  23: "the set is full",
};

/** What the kernel has refused, and why; undefined where it may be for how it was asked. */
export function inWords(messages: readonly ElementMessage[], { errno, message, offset }: NftRefusal): string | undefined {
  const why = refusals[errno];
  const about = message === undefined ? undefined : messages[message];
  if (why === undefined || !about) return why;
  const { change, from, starts } = about;
  const { verb, table, set, elements } = change;
  // It names an attribute only within the element that is at fault.
  const nth = offset === undefined ? -1 : starts.findLastIndex((start) => start <= offset);
  const what = nth === -1 ? "" : ` { ${elements[from + nth]![0]} }`;
  return `${verb} element ${table.family} ${table.name} ${set}${what}: ${why}`;
}
