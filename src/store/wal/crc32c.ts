// CRC-32C (Castagnoli, RFC 3720 appendix B.4). Every byte of the WAL and of a snapshot passes
// through it.
import { FOLD_STEP, FoldKernel, REMAINDER_BYTES } from "./crc32c-fold.ts";

const POLYNOMIAL = 0x82f63b78;
/** Shorter messages are not worth the copy into the kernel's memory. */
const MIN_FOLDED_BYTES = 2048;

/** Eight tables of 256 entries. Table n has the effect of a byte that n more bytes follow. */
function makeTables(): Int32Array {
  const table = new Int32Array(8 * 256);
  for (let i = 0; i < 256; i++) {
    let c = i;
    for (let k = 0; k < 8; k++) c = c & 1 ? (c >>> 1) ^ POLYNOMIAL : c >>> 1;
    table[i] = c;
  }
  for (let i = 256; i < table.length; i++)
    table[i] = table[table[i - 256]! & 255]! ^ (table[i - 256]! >>> 8);
  return table;
}

const tables: Int32Array = makeTables();

/** Null where WebAssembly cannot be compiled, as on workerd. */
let kernel: FoldKernel | null | undefined;

function loadKernel(): FoldKernel | null {
  try {
    return new FoldKernel();
  } catch {
    return null;
  }
}

/**
 * The checksum of bytes[start, end), as an unsigned 32-bit number.
 *
 * @param before checksum of what came before these bytes
 */
export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length, before = 0): number {
  // Callers pass lengths from damaged files.
  const length = Math.min(end, bytes.length) - start;
  if (length < MIN_FOLDED_BYTES) return crc32cByTables(bytes, start, end, before);
  if (kernel === undefined) kernel = loadKernel();
  if (kernel === null) return crc32cByTables(bytes, start, end, before);
  const folded = length - (length % FOLD_STEP);
  const remainder = kernel.shorten(bytes, start, folded, ~before);
  return crc32cByTables(
    bytes,
    start + folded,
    end,
    crc32cByTables(remainder, 0, REMAINDER_BYTES, ~0),
  );
}

/** Slicing-by-8. Reading whole words and one table halves the native build's time. */
function crc32cByTables(bytes: Uint8Array, start: number, end: number, before: number): number {
  const table: Int32Array = tables;
  const view: DataView = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const lastWords = (Math.min(end, bytes.length) - 8) | 0;
  let c = ~before;
  let i = start | 0;
  for (; i <= lastWords; i = (i + 8) | 0) {
    const low = c ^ view.getInt32(i, true);
    const high = view.getInt32(i + 4, true);
    c =
      table[7 * 256 + (low & 255)]! ^
      table[6 * 256 + ((low >> 8) & 255)]! ^
      table[5 * 256 + ((low >> 16) & 255)]! ^
      table[4 * 256 + ((low >> 24) & 255)]! ^
      table[3 * 256 + (high & 255)]! ^
      table[2 * 256 + ((high >> 8) & 255)]! ^
      table[256 + ((high >> 16) & 255)]! ^
      table[(high >> 24) & 255]!;
  }
  for (; i < end; i++) c = table[(c ^ bytes[i]!) & 255]! ^ (c >>> 8);
  return ~c >>> 0;
}
