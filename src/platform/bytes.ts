/**
 * Copies a range of bytes into a plain Uint8Array of its own. Offsets are those of `slice`, which
 * itself returns a view if the bytes are a Buffer.
 */
export function copyBytes(
  bytes: Uint8Array,
  start?: number,
  end?: number,
): Uint8Array<ArrayBuffer> {
  // This is the faster way, and leaves the source without an ArrayBuffer object.
  if (bytes.constructor === Uint8Array) return bytes.slice(start, end) as Uint8Array<ArrayBuffer>;
  return new Uint8Array(bytes.subarray(start, end));
}
