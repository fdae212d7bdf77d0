import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { lacks } from "../../testing/needs.ts";
import { unpackLayer } from "../images/layer.ts";
import { tarEntries } from "../images/tar-reader.ts";
import { endOfArchive, paddingOf, type TarHeader, tarHeader } from "../images/tar-writer.ts";
import { repackLayer } from "./repack.ts";

const content = Buffer.alloc(300_000, "x");
const xattrs = new Map([["user.note", Buffer.from("kept")]]);

/** In the order in which a directory is packed. */
const entries: TarHeader[] = [
  { name: ".wh.removed", type: "file" },
  { name: "opaque/", type: "directory", mode: 0o1777, uid: 7, gid: 8, mtime: 5_000_000_000n },
  { name: "opaque/.wh..wh..opq", type: "file" },
  { name: "opaque/a", type: "file", mode: 0o4755, size: content.length, xattrs },
  { name: "opaque/b", type: "link", linkname: "opaque/a", mode: 0o4755, xattrs },
  { name: "opaque/c", type: "symlink", linkname: "/nowhere", mode: 0o777 },
  { name: "opaque/empty", type: "file" },
  { name: "tty", type: "character-device", devmajor: 5, devminor: 0 },
];

async function described(tar: AsyncIterable<Uint8Array>): Promise<object[]> {
  const found: object[] = [];
  for await (const entry of tarEntries(tar)) {
    const bytes = Buffer.concat(
      await Array.fromAsync(entry.content(), (piece) => Buffer.from(piece.bytes)),
    );
    found.push({ ...entry, offset: undefined, content: bytes.toString() });
  }
  return found;
}

test.skipIf(lacks("root"))(
  "an unpacked layer is packed with its whiteouts, links, owners and attributes",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-repack-"));
    using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
    const blocks = entries.flatMap((entry) => [
      tarHeader(entry),
      ...(entry.size ? [content, paddingOf(entry.size)] : []),
    ]);
    const original = () => Readable.from([Buffer.concat([...blocks, endOfArchive])]);
    mkdirSync(join(dir, "diff"));
    await unpackLayer(original(), join(dir, "diff"));
    expect(await described(repackLayer(join(dir, "diff")))).toEqual(
      // A whiteout is packed where the file that it hides would be.
      await described(original()).then(([whiteout, ...rest]) => [
        ...rest.slice(0, -1),
        whiteout!,
        rest.at(-1)!,
      ]),
    );
  },
);
