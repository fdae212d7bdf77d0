// Turns an unpacked layer back into a tar: the reverse of images/layer.ts.
import { closeSync, openSync, readSync } from "node:fs";
import { posix } from "node:path";
import { setImmediate } from "node:timers/promises";
import { getXattr } from "../../platform/ffi.ts";
import { bytesOf, quoted, toByteString } from "../images/bytes.ts";
import { opaqueAttribute } from "../images/merged-layers.ts";
import { endOfArchive, paddingOf, tarHeader } from "../images/tar-writer.ts";
import { entriesOf, filesOf } from "./layer.ts";

/** Bytes of a chunk. */
const CHUNK = 1 << 18;

function* contentOf(source: string, size: number): Generator<Uint8Array> {
  const fd = openSync(bytesOf(source), "r");
  try {
    for (let left = size; left > 0;) {
      const chunk = Buffer.allocUnsafe(Math.min(left, CHUNK));
      const read = readSync(fd, chunk);
      if (read === 0) throw new Error(`${quoted(source)} was truncated while it was being read`);
      left -= read;
      yield chunk.subarray(0, read);
    }
  } finally {
    closeSync(fd);
  }
}

function* pieces(dir: string): Generator<Uint8Array> {
  for (const { header, source } of entriesOf(filesOf(toByteString(dir)))) {
    const { name, type, devmajor, devminor, size = 0 } = header;
    if (type === "character-device" && devmajor === 0 && devminor === 0) {
      yield tarHeader({
        name: posix.join(posix.dirname(name), `.wh.${posix.basename(name)}`),
        type: "file",
      });
      continue;
    }
    yield tarHeader(header);
    if (type === "directory" && getXattr(bytesOf(source!), opaqueAttribute) !== undefined)
      yield tarHeader({ name: `${name}.wh..wh..opq`, type: "file" });
    if (type !== "file" || size === 0) continue;
    yield* contentOf(source!, size);
    yield paddingOf(size);
  }
  yield endOfArchive;
}

/** Yields the layer as a tar. The output is reproducible, but differs from the original tar. */
export async function* repackLayer(dir: string): AsyncGenerator<Uint8Array> {
  const buffered: Uint8Array[] = [];
  let size = 0;
  for (const piece of pieces(dir)) {
    buffered.push(piece);
    size += piece.length;
    if (size < CHUNK) continue;
    yield Buffer.concat(buffered.splice(0));
    size = 0;
    await setImmediate();
  }
  yield Buffer.concat(buffered);
}
