// gzip in JavaScript, because CompressionStream is asynchronous. Unlike zlib, fflate does not
// verify the checksum.
import { Gunzip, gzipSync } from "fflate";
import { Buffer } from "./buffer.ts";
import type * as native from "./gzip.ts";

/**
 * Input is decompressed in pieces of this size, so that the output exceeds its limit by at most
 * about 4 MiB.
 */
const INPUT_PIECE_BYTES = 4096;
/** The size of gzip's header and trailer (RFC 1952). */
const FRAMING_BYTES = 18;

export const gzip: typeof native.gzip = (data) => gzipSync(data, { level: 1, mtime: 0 });

export const gunzip: typeof native.gunzip = (data, maxBytes) => {
  if (data.length <= FRAMING_BYTES) throw new Error("unexpected end of gzip data");
  const chunks: Uint8Array[] = [];
  let size = 0;
  const decompressor = new Gunzip((chunk) => {
    chunks.push(chunk);
    size += chunk.length;
  });
  for (let start = 0; start < data.length; start += INPUT_PIECE_BYTES) {
    const end = start + INPUT_PIECE_BYTES;
    decompressor.push(data.subarray(start, end), end >= data.length);
    if (size > maxBytes) return undefined;
  }
  return Buffer.concat(chunks);
};
