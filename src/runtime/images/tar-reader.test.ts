// Tests with corrupt and pathological archives.
//
// @integration
import { expect, test } from "bun:test";
import { rounds, seeded } from "../../testing/seed.ts";
import { randomLayers, rawTar } from "../testing/random-layers.ts";
import { TarError, tarEntries } from "./tar-reader.ts";

const tries = rounds(400);

async function* inParts(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

/** Reads a whole archive and returns the size of its content. */
async function read(archive: Uint8Array, size = 4096): Promise<number> {
  let content = 0;
  for await (const entry of tarEntries(inParts(archive, size)))
    for await (const { bytes } of entry.content()) content += bytes.length;
  return content;
}

/** A header with a right checksum. */
function header(
  name: string,
  flag: string,
  size: number,
  fields: Record<number, string> = {},
): Buffer {
  const block = Buffer.alloc(512);
  block.write(name, 0);
  block.write("0000644\0", 100);
  block.write(size.toString(8).padStart(11, "0"), 124);
  block.write(" ".repeat(8), 148);
  block.write(`${flag}ustar\u000000`, 156);
  for (const [at, value] of Object.entries(fields)) block.write(value, Number(at));
  const sum = block.reduce((a, b) => a + b, 0);
  block.write(`${sum.toString(8).padStart(6, "0")}\0 `, 148);
  return block;
}

const padded = (content: string | Buffer) =>
  Buffer.concat([Buffer.from(content), Buffer.alloc((512 - (content.length % 512)) % 512)]);

/** A file whose data begins with the map of its extents. */
function sparse(map: Buffer): Buffer {
  const records = [
    "GNU.sparse.major=1",
    "GNU.sparse.minor=0",
    "GNU.sparse.name=a",
    "GNU.sparse.realsize=9007199254740991",
  ];
  const pax = records.map((r) => `${r.length + 4} ${r}\n`).join("");
  return Buffer.concat([
    header("pax", "x", pax.length),
    padded(pax),
    header("a", "0", map.length),
    padded(map),
  ]);
}

test("an archive may end anywhere in the padding of its last file, but not in the file", async () => {
  const archive = Buffer.concat([header("a", "0", 5), padded("hello")]);
  expect([await read(archive.subarray(0, 517)), await read(archive.subarray(0, 600))]).toEqual([
    5, 5,
  ]);
  await expect(read(archive.subarray(0, 516))).rejects.toBeInstanceOf(TarError);
});

test("numbers padded with NULs, and the prefix that old Go wrote into GNU headers, are read as Go reads them", async () => {
  const gnu = { 257: "ustar  \0" };
  const archive = [
    header("a", "0", 0, { ...gnu, 345: "usr/share", 108: "\0\0 1750" }),
    header("b", "0", 0, { ...gnu, 345: "14000000000" }),
  ];
  const entries = await Array.fromAsync(tarEntries(inParts(Buffer.concat(archive), 512)));
  expect(entries.map(({ name, uid }) => [name, uid])).toEqual([
    ["usr/share/a", 1000],
    ["b", 0],
  ]);
});

test("a damaged archive is read, or refused as one", async () => {
  const random = seeded();
  const archives = Array.from({ length: 10 }, () => rawTar(randomLayers(random)[0]!));
  let refused = 0;
  for (let round = 0; round < tries; round++) {
    const archive = Uint8Array.from(archives[round % archives.length]!);
    const at = () => Math.floor(random() * archive.length);
    for (let n = 1 + Math.floor(random() * 3); n > 0; n--)
      archive[at()] = Math.floor(random() * 256);
    const damaged = random() < 0.3 ? archive.subarray(0, at()) : archive;
    try {
      expect(await read(damaged, 100 + Math.floor(random() * 5000))).toBeLessThanOrEqual(
        damaged.length,
      );
    } catch (error) {
      refused++;
      if (!(error instanceof TarError))
        throw new Error(`round ${round}: ${Buffer.from(damaged).toString("base64")}`, {
          cause: error,
        });
    }
  }
  expect(refused).toBeGreaterThan(tries / 10);
});

test("a sparse map is read in linear time, and rejected past the limit", async () => {
  const map = (extents: number) =>
    padded(`${extents}\n${Array.from({ length: extents }, (_, i) => `${2 * i}\n1\n`).join("")}`);
  const data = Buffer.alloc(20_000, "x");
  expect(await read(sparse(Buffer.concat([map(20_000), data])))).toBe(20_000);
  // A quadratic reader would parse ten billion lines, and never finish.
  const endless = Buffer.from(`${"9".repeat(15)}\n${"1\n".repeat(2_500_000)}`);
  await expect(read(sparse(padded(endless)))).rejects.toThrow("its map is too long");
});
