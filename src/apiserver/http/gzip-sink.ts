// gzip (RFC 1952) for responses: whole bodies, and streams that stay open for long, such as
// watches.
import { promisify } from "node:util";
import { constants, crc32, deflateRaw, gzip } from "node:zlib";
import type { Sink } from "./reply.ts";

const header = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff);
/**
 * The minimum chunk size for compression, in bytes. Single events are smaller, and would cost CPU
 * once per watcher.
 */
const MIN_COMPRESS_BYTES = 16 * 1024;

const deflate = promisify(deflateRaw);

/** Compresses a whole response body in another thread. */
export const gzipBody = (body: Uint8Array): Promise<Buffer> =>
  promisify(gzip)(body, { level: constants.Z_BEST_SPEED });

/** The head of a DEFLATE block without compression (RFC 1951, 3.2.4). */
function storedHead(length: number, isLast = false): Buffer {
  const head = Buffer.alloc(5, isLast ? 1 : 0);
  head.writeUInt16LE(length, 1);
  head.writeUInt16LE(~length & 0xffff, 3);
  return head;
}

/**
 * The empty block that Z_SYNC_FLUSH writes. Go's gzip reader buffers decoded data until it reads
 * such a block.
 */
const flushMarker = storedHead(0);

/**
 * Runs a writer whose output is sent as one gzip member. Each chunk is compressed by itself and can
 * be decoded on arrival, so an idle stream holds no compressor. The writer has to await each write.
 */
export async function writeGzipped(
  write: (sink: Sink) => Promise<void>,
  sink: Sink,
): Promise<void> {
  let crc = 0;
  let size = 0;
  await sink.write(header);
  await write({
    ...sink,
    write(chunk) {
      const bytes = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
      crc = crc32(bytes, crc);
      size += bytes.length;
      if (bytes.length < MIN_COMPRESS_BYTES)
        return sink.write(Buffer.concat([storedHead(bytes.length), bytes, flushMarker]));
      const options = { level: constants.Z_BEST_SPEED, finishFlush: constants.Z_SYNC_FLUSH };
      return deflate(bytes, options).then((compressed) => sink.write(compressed));
    },
  });
  const trailer = Buffer.alloc(8);
  trailer.writeUInt32LE(crc, 0);
  trailer.writeUInt32LE(size % 2 ** 32, 4);
  await sink.write(Buffer.concat([storedHead(0, true), trailer]));
}
