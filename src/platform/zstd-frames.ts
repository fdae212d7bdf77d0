// Cuts a zstd stream where its frames end (RFC 8878, section 3.1). Deno's decompressor stops for
// good if a frame ends inside a chunk, and `zstd:chunked` layers have a frame for each file.

const FRAME_MAGIC = 0xfd2fb528;
/** The low four bits are free. */
const SKIPPABLE_MAGIC = 0x184d2a50;
const RLE_BLOCK = 1;

/** The next bytes of a frame: a little-endian number of up to four bytes, or bytes to pass over. */
type Field = { read: number } | { skip: number };

/** Describes one frame. It is resumed with each number that it asked for. */
function* frameFields(): Generator<Field, void, number> {
  const magic = yield { read: 4 };
  if (magic - (magic % 16) === SKIPPABLE_MAGIC) {
    yield { skip: yield { read: 4 } };
    return;
  }
  if (magic !== FRAME_MAGIC) throw new Error("the zstd stream has data that is not a frame");
  const descriptor = yield { read: 1 };
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const windowSize = isSingleSegment ? 0 : 1;
  const dictionaryIdSize = [0, 1, 2, 4][descriptor & 3]!;
  const contentSizeSize = [isSingleSegment ? 1 : 0, 2, 4, 8][descriptor >> 6]!;
  yield { skip: windowSize + dictionaryIdSize + contentSizeSize };
  for (let isLast = false; !isLast;) {
    const header = yield { read: 3 };
    isLast = (header & 1) !== 0;
    yield { skip: ((header >> 1) & 3) === RLE_BLOCK ? 1 : header >> 3 };
  }
  const hasChecksum = (descriptor & 4) !== 0;
  if (hasChecksum) yield { skip: 4 };
}

/**
 * Yields the same bytes, in chunks that each lie within one frame.
 * @throws Error if the stream has other data than frames, or ends inside one.
 */
export async function* byZstdFrame(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let frame: Generator<Field, void, number> | undefined;
  let field: Field = { skip: 0 };
  // How much of the field has passed, and its value so far.
  let passed = 0;
  let value = 0;
  for await (const chunk of source) {
    let start = 0;
    let at = 0;
    while (at < chunk.length || frame !== undefined) {
      const size: number = "read" in field ? field.read : field.skip;
      const available = Math.min(size - passed, chunk.length - at);
      if ("read" in field)
        for (let i = 0; i < available; i++) value += chunk[at + i]! * 256 ** (passed + i);
      at += available;
      passed += available;
      if (passed < size) break;
      frame ??= frameFields();
      const next: IteratorResult<Field, void> = frame.next(value);
      field = next.value ?? { skip: 0 };
      passed = 0;
      value = 0;
      if (!next.done) continue;
      yield chunk.subarray(start, at);
      start = at;
      frame = undefined;
    }
    if (start < chunk.length) yield chunk.subarray(start);
  }
  if (frame !== undefined) throw new Error("the zstd stream ends inside a frame");
}
