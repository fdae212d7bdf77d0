// Makes the type checker reject `slice` on bytes. It copies a plain Uint8Array, but returns a view of
// a Buffer, which has the same type. Use `copyBytes` (src/platform/bytes.ts) or `subarray`.
interface Uint8Array<TArrayBuffer extends ArrayBufferLike> {
  slice(start?: number, end?: number): unknown;
}
