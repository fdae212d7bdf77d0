// Encodes and decodes D-Bus messages with basic types (D-Bus specification, "Message Protocol").
// Pure.

export interface Call {
  destination: string;
  path: string;
  interface: string;
  member: string;
  /** The arguments' type codes: s is a string, i and u are 32-bit integers, b is a boolean. */
  signature?: string;
  arguments?: readonly Value[];
}

export type Value = string | number | bigint | boolean;

export interface Message {
  type: "call" | "return" | "error" | "signal";
  serial: number;
  path?: string;
  interface?: string;
  member?: string;
  /** The name of an error. */
  error?: string;
  replySerial?: number;
  sender?: string;
  values: Value[];
  /** The number of attached file descriptors. `values` refers to them by index. */
  fdCount: number;
}

const types = ["call", "return", "error", "signal"] as const;
const Field = {
  path: 1,
  interface: 2,
  member: 3,
  error: 4,
  replySerial: 5,
  destination: 6,
  sender: 7,
  signature: 8,
  files: 9,
} as const;

const aligned = (at: number, to: number) => Math.ceil(at / to) * to;
/** The alignment of each type, in bytes. */
const alignments: Readonly<Record<string, number>> = {
  y: 1,
  g: 1,
  v: 1,
  s: 4,
  o: 4,
  i: 4,
  u: 4,
  b: 4,
  h: 4,
  t: 8,
  x: 8,
};

class Writer {
  readonly #parts: Buffer[] = [];
  length = 0;

  #push(bytes: Buffer): void {
    this.#parts.push(bytes);
    this.length += bytes.length;
  }

  align(to: number): void {
    this.#push(Buffer.alloc(aligned(this.length, to) - this.length));
  }

  u32(n: number): void {
    this.align(4);
    const bytes = Buffer.alloc(4);
    bytes.writeUInt32LE(n >>> 0);
    this.#push(bytes);
  }

  value(type: string, value: Value): void {
    this.align(alignments[type] ?? 1);
    if (type === "g")
      this.#push(Buffer.from(`${String.fromCharCode(String(value).length)}${value}\0`));
    else if (type === "s" || type === "o") {
      const text = Buffer.from(`${value}\0`);
      this.u32(text.length - 1);
      this.#push(text);
    } else if (type === "t") {
      const bytes = Buffer.alloc(8);
      bytes.writeBigUInt64LE(BigInt(value));
      this.#push(bytes);
    } else this.u32(Number(value));
  }

  variant(type: string, value: Value): void {
    this.value("g", type);
    this.value(type, value);
  }

  field(code: number, type: string, value: Value): void {
    this.align(8);
    this.#push(Buffer.of(code));
    this.variant(type, value);
  }

  get bytes(): Buffer {
    return Buffer.concat(this.#parts);
  }
}

export interface OutgoingMessage extends Partial<Call> {
  type: Message["type"];
  replySerial?: number;
  /** The number of attached file descriptors. */
  fdCount?: number;
}

export function encode(serial: number, message: OutgoingMessage): Buffer {
  const body = new Writer();
  // The only variant that callers send holds a uint64.
  for (const [i, value] of (message.arguments ?? []).entries()) {
    const type = message.signature![i]!;
    if (type === "v") body.variant("t", value);
    else body.value(type, value);
  }
  const fields = new Writer();
  if (message.path) fields.field(Field.path, "o", message.path);
  if (message.interface) fields.field(Field.interface, "s", message.interface);
  if (message.member) fields.field(Field.member, "s", message.member);
  if (message.replySerial) fields.field(Field.replySerial, "u", message.replySerial);
  if (message.destination) fields.field(Field.destination, "s", message.destination);
  if (message.signature) fields.field(Field.signature, "g", message.signature);
  if (message.fdCount) fields.field(Field.files, "u", message.fdCount);
  const head = Buffer.alloc(16);
  // Little-endian, version 1 of the protocol.
  head.set([0x6c, types.indexOf(message.type) + 1, 0, 1]);
  head.writeUInt32LE(body.length, 4);
  head.writeUInt32LE(serial, 8);
  head.writeUInt32LE(fields.length, 12);
  const padding = Buffer.alloc(aligned(fields.length, 8) - fields.length);
  return Buffer.concat([head, fields.bytes, padding, body.bytes]);
}

class Reader {
  readonly #bytes: Buffer;
  offset: number;
  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes;
    this.offset = at;
  }

  /** @throws Error for an unsupported type */
  value(type: string): Value {
    this.offset = aligned(this.offset, alignments[type] ?? 1);
    const bytes = this.#bytes;
    const advance = (size: number) => {
      this.offset += size;
      return this.offset - size;
    };
    switch (type) {
      case "y":
        return bytes.readUInt8(advance(1));
      case "i":
        return bytes.readInt32LE(advance(4));
      case "u":
      case "h":
        return bytes.readUInt32LE(advance(4));
      case "b":
        return bytes.readUInt32LE(advance(4)) !== 0;
      case "t":
        return bytes.readBigUInt64LE(advance(8));
      case "x":
        return bytes.readBigInt64LE(advance(8));
      case "v":
        return this.value(String(this.value("g")));
      case "s":
      case "o":
      case "g": {
        const length = type === "g" ? bytes.readUInt8(advance(1)) : bytes.readUInt32LE(advance(4));
        const start = advance(length + 1);
        return bytes.toString("utf8", start, start + length);
      }
      default:
        throw new Error(`a D-Bus message has a value of the type ${JSON.stringify(type)}`);
    }
  }
}

/** Decodes the first message, or returns undefined if it is incomplete. */
export function decode(bytes: Buffer): { message: Message; length: number } | undefined {
  if (bytes.length < 16) return undefined;
  if (bytes[0] !== 0x6c) throw new Error("a D-Bus message has an unexpected byte order");
  const fieldsEnd = 16 + bytes.readUInt32LE(12);
  const start = aligned(fieldsEnd, 8);
  const length = start + bytes.readUInt32LE(4);
  if (bytes.length < length) return undefined;
  const fields = new Map<number, Value>();
  const reader = new Reader(bytes, 16);
  while (reader.offset < fieldsEnd) {
    reader.offset = aligned(reader.offset, 8);
    const code = Number(reader.value("y"));
    fields.set(code, reader.value("v"));
  }
  const body = new Reader(bytes.subarray(start, length), 0);
  const text = (code: number) => fields.get(code) as string | undefined;
  const message: Message = {
    type: types[bytes[1]! - 1] ?? "signal",
    serial: bytes.readUInt32LE(8),
    path: text(Field.path),
    interface: text(Field.interface),
    member: text(Field.member),
    error: text(Field.error),
    replySerial: fields.get(Field.replySerial) as number | undefined,
    sender: text(Field.sender),
    values: [],
    fdCount: Number(fields.get(Field.files) ?? 0),
  };
  const signature = text(Field.signature) ?? "";
  // Unsolicited signals may have unsupported types, so their bodies are skipped.
  if (/^[yiuhbtxvsog]*$/.test(signature))
    for (const type of signature) message.values.push(body.value(type));
  return { message, length };
}
