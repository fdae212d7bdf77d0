// Generated layers, compressed as builders and registries do, unpack the same on Deno as on Bun.
//
// @peers deno
// @reads src/runtime/images/ src/platform/zstd-frames.ts
import { expect, test } from "bun:test";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { deno } from "../../../test/e2e/support/tools.ts";
import { mustRun } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { rounds, seeded } from "../../testing/seed.ts";
import {
  impliedDirs,
  listing,
  type RandomEntry,
  randomLayers,
  rawTar,
} from "../testing/random-layers.ts";

const random = seeded();
const SKIPPABLE_FRAME = Buffer.from("502a4d1802000000ffff", "hex");

/** Deno refuses other names. */
function inUtf8(entry: RandomEntry): RandomEntry {
  const valid = (name: string): string => name.replaceAll(/\xff\xfe?/g, "z");
  return { ...entry, name: valid(entry.name), linkname: valid(entry.linkname ?? "") };
}

function pieces(tar: Buffer): Buffer[] {
  const cuts = Array.from({ length: 6 }, () => Math.floor(random() * tar.length));
  const ends = [...cuts.sort((a, b) => a - b), tar.length];
  return ends.map((end, i) => tar.subarray(ends[i - 1] ?? 0, end));
}

const encodings: Readonly<Record<string, (tar: Buffer) => Buffer>> = {
  plain: (tar) => tar,
  gzip: (tar) => gzipSync(tar),
  "gzip-members": (tar) => Buffer.concat(pieces(tar).map((piece) => gzipSync(piece))),
  zstd: (tar) => zstdCompressSync(tar),
  "zstd-frames": (tar) =>
    Buffer.concat([...pieces(tar).map((piece) => zstdCompressSync(piece)), SKIPPABLE_FRAME]),
};

test.skipIf(lacks("root"))("a layer unpacks the same on Deno as on Bun", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-layers-"));
  const layers = Array.from({ length: rounds(4) }, () => randomLayers(random))
    .flat()
    .map((entries) => entries.map(inUtf8));
  const files = layers.flatMap((entries, i) =>
    Object.entries(encodings).map(([name, encode]) => {
      const file = join(dir.path, `${i}.${name}`);
      writeFileSync(file, encode(rawTar(entries)));
      return file;
    }),
  );
  const program = join(import.meta.dirname, "../testing/unpack-layers.ts");
  await mustRun([process.execPath, program, join(dir.path, "bun"), ...files]);
  await mustRun([deno(), "run", "--allow-all", program, join(dir.path, "deno"), ...files]);

  const untimed = impliedDirs(layers);
  const filesOf = (path: string): string =>
    JSON.stringify(listing(join(dir.path, path), untimed), null, 1)
      // A whiteout is a device without permissions, and has the time of its creation.
      .replaceAll(/"20000 1 0 0 \d+/g, '"whiteout');
  for (const i of layers.keys())
    for (const runtime of ["bun", "deno"])
      for (const name of Object.keys(encodings))
        expect(filesOf(`${runtime}/${i}.${name}`)).toBe(filesOf(`bun/${i}.plain`));
});
