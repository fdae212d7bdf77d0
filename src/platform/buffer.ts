// Node's Buffer, for code that also runs on Web APIs alone. buffer.web.ts has the methods that such
// code may use.

export const Buffer: typeof globalThis.Buffer = globalThis.Buffer;

/** Whether the bytes are well-formed UTF-8. */
export const isUtf8 = (bytes: Uint8Array): boolean =>
  process.getBuiltinModule("node:buffer").isUtf8(bytes);
