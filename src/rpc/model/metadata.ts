// gRPC metadata as Headers. Values of "-bin" fields stay in base64, as on the wire: see
// encodeBinary and decodeBinary.

import { Buffer } from "../../platform/buffer.ts";
import { isInterned } from "./interned.ts";

/** Converts header fields, leaving out pseudo-headers. */
export function toHeaders(fields: readonly string[]): Headers {
  const headers = new Headers();
  for (let i = 0; i < fields.length; i += 2)
    if (fields[i]!.charCodeAt(0) !== 58) headers.append(fields[i]!, fields[i + 1]!);
  return headers;
}

/** Caches the result of `read` for interned field lists, which a client sends repeatedly. */
export function memoizeByFields<T>(
  read: (fields: readonly string[]) => T,
): (fields: readonly string[]) => T {
  const cache = new WeakMap<readonly string[], T>();
  return (fields) => {
    const cached = cache.get(fields);
    if (cached !== undefined) return cached;
    const result = read(fields);
    if (isInterned(fields)) cache.set(fields, result);
    return result;
  };
}

/** Fields that belong to the protocol and that metadata can't set. */
const reserved = new Set([
  "connection",
  "content-length",
  "content-type",
  "host",
  "te",
  "transfer-encoding",
  "user-agent",
]);

/** Appends metadata to the fields of a header section. */
export function appendHeaders(fields: string[], headers: Headers | Record<string, string>): void {
  for (const [name, value] of headers instanceof Headers ? headers : Object.entries(headers)) {
    const lower = name.toLowerCase();
    if (!reserved.has(lower) && !lower.startsWith("grpc-") && !lower.startsWith(":"))
      fields.push(lower, value);
  }
}

export const encodeBinary = (bytes: Uint8Array): string =>
  Buffer.from(bytes).toString("base64").replace(/=+$/, "");

/** Decodes one value, padded or not. The caller splits comma-joined values. */
export const decodeBinary = (value: string): Uint8Array =>
  new Uint8Array(Buffer.from(value, "base64"));
