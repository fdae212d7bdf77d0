// Encodes set and map changes as netlink messages (linux/netfilter/nf_tables.h). Their cost depends
// only on the change, whereas nft first reads all of a table's elements.
import type { NftBatchError, NftMessage } from "../platform/linux/nft-batch.ts";
import type { NftFamily, SetChange } from "./commands.ts";
import { encodeFields, intervalBounds, type SetType, setTypeOf } from "./set-type.ts";

const NEW_ELEMENTS = 12;
const DELETE_ELEMENTS = 14;
const NLM_F_CREATE = 0x400;

export const families: Readonly<Record<NftFamily, number>> = {
  inet: 1,
  ip: 2,
  arp: 3,
  netdev: 5,
  bridge: 7,
  ip6: 10,
};

/** The netlink attribute types of an element list, an element, its value, and a verdict. */
const List = { table: 1, set: 2, elements: 3 } as const;
const ELEMENT = 1;
const Element = { key: 1, value: 2, flags: 3 } as const;
const Value = { bytes: 1, verdict: 2 } as const;
const Verdict = { code: 1, chain: 2 } as const;
const NESTED = 0x8000;
const INTERVAL_END = 1;

const verdicts: Readonly<Record<string, number>> = { drop: 0, accept: 1, continue: -1, return: -5 };
const jumps: Readonly<Record<string, number>> = { jump: -3, goto: -4 };

/**
 * An attribute's length has 16 bits, which must fit elements with IPv6 addresses and 255-byte chain
 * names.
 */
const ELEMENTS_PER_MESSAGE = 150;

/** A writer for nested netlink attributes. */
export class Attributes {
  #buffer = Buffer.allocUnsafe(1024);
  #length = 0;

  constructor(family: number) {
    this.#append(Uint8Array.of(family, 0, 0, 0));
  }

  /** Appends bytes, padded to a multiple of four. */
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

  /** nftables uses network byte order. */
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

/** Returns a writer for an element's value, or undefined if this encoder does not support it. */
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
  const bytes = type.value && encodeFields(type.value, text);
  return bytes && ((into) => into.put(Value.bytes, bytes));
}

/** Returns false if this encoder does not support the element. */
function writeElement(into: Attributes, type: SetType, key: string, value: string): boolean {
  const [first, next] =
    (type.interval ? intervalBounds(type.interval, key) : [encodeFields(type.key, key)]) ?? [];
  const writeValue = value === "" ? undefined : valueWriter(type, value);
  if (!first || (value !== "" && !writeValue)) return false;
  into.nest(ELEMENT, () => {
    into.nest(Element.key, () => into.put(Value.bytes, first));
    if (writeValue) into.nest(Element.value, () => writeValue(into));
  });
  // An interval is two elements: its first key, and the key after its last.
  if (next)
    into.nest(ELEMENT, () => {
      into.nest(Element.key, () => into.put(Value.bytes, next));
      into.number(Element.flags, INTERVAL_END);
    });
  return true;
}

export interface ElementMessage extends NftMessage {
  readonly change: SetChange;
  /** The index in `change` of this message's first element. */
  readonly firstIndex: number;
  /** The byte offset of each element. */
  readonly elementOffsets: readonly number[];
}

/** Returns undefined if any set or element is unsupported, and needs the nft program. */
export function elementMessages(changes: readonly SetChange[]): ElementMessage[] | undefined {
  const messages: ElementMessage[] = [];
  for (const change of changes) {
    const { verb, table, set, definition, elements } = change;
    const type = setTypeOf(definition);
    if (!type) return undefined;
    for (let firstIndex = 0; firstIndex < elements.length; firstIndex += ELEMENTS_PER_MESSAGE) {
      const attributes = new Attributes(families[table.family]);
      attributes.text(List.table, table.name);
      attributes.text(List.set, set);
      const elementOffsets: number[] = [];
      let isSupported = true;
      attributes.nest(List.elements, () => {
        for (const [key, value] of elements.slice(firstIndex, firstIndex + ELEMENTS_PER_MESSAGE)) {
          elementOffsets.push(attributes.length);
          isSupported &&= writeElement(attributes, type, key, value);
        }
      });
      if (!isSupported) return undefined;
      messages.push({
        change,
        firstIndex,
        elementOffsets,
        ...(verb === "add"
          ? { type: NEW_ELEMENTS, flags: NLM_F_CREATE }
          : { type: DELETE_ELEMENTS, flags: 0 }),
        body: attributes.bytes,
      });
    }
  }
  return messages;
}

/** The errnos with which the nft program would fail too. */
const permanentErrors: Readonly<Record<number, string>> = {
  2: "no such element, set or chain",
  16: "it already exists with a different value",
  17: "it already exists with a different value",
  23: "the set is full",
};

/** Describes the kernel's error. Returns undefined if retrying with the nft program may succeed. */
export function describeError(
  messages: readonly ElementMessage[],
  { errno, messageIndex, offset }: NftBatchError,
): string | undefined {
  const reason = permanentErrors[errno];
  const failed = messageIndex === undefined ? undefined : messages[messageIndex];
  if (reason === undefined || !failed) return reason;
  const { change, firstIndex, elementOffsets } = failed;
  const { verb, table, set, elements } = change;
  // The kernel reports an offset only if an element caused the error.
  const nth = offset === undefined ? -1 : elementOffsets.findLastIndex((start) => start <= offset);
  const what = nth === -1 ? "" : ` { ${elements[firstIndex + nth]![0]} }`;
  return `${verb} element ${table.family} ${table.name} ${set}${what}: ${reason}`;
}
