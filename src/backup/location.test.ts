import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeArchive } from "./archive.ts";
import { openLocation, pruneBackups, writeNamedBackup } from "./location.ts";
import type { BackupPart } from "./state.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-location-"));
afterAll(() => rmSync(dir, { recursive: true }));

const cluster = { id: "0000000a" };
const nameOf = (day: number): string => `dev-${cluster.id}-2030010${day}T000000Z.backup`;

async function* headerOnly(hasVolumes: boolean): AsyncGenerator<BackupPart> {
  yield { type: "header", cluster, hasVolumes } as BackupPart;
}

test("--keep counts backups with and without volumes apart, and a damaged one with either", async () => {
  const { location } = openLocation(`${dir}/keep/`, undefined, true);
  async function backUp(day: number, hasVolumes: boolean): Promise<string[]> {
    const name = nameOf(day);
    await location.write(name, encodeArchive(headerOnly(hasVolumes)));
    await pruneBackups(location, cluster, { name, hasVolumes }, 2);
    return (await location.list()).sort();
  }
  writeFileSync(join(dir, "keep", nameOf(1)), "damaged");
  await backUp(2, true);
  await backUp(3, false);
  await backUp(4, false);
  expect(await backUp(5, false)).toEqual([2, 4, 5].map(nameOf));
  await backUp(6, true);
  expect(await backUp(7, true)).toEqual([4, 5, 6, 7].map(nameOf));
});

/** Backs up to a file with this content. Returns the files' contents in order of name. */
async function backUpOver(before: string, parts = headerOnly(false)) {
  const parent = mkdtempSync(join(dir, "named-"));
  writeFileSync(join(parent, "file"), before);
  const { location } = openLocation(parent, undefined);
  const notes: string[] = [];
  await writeNamedBackup(location, "file", encodeArchive(parts), (line) => notes.push(line)).catch(
    ({ message }: Error) => notes.push(message),
  );
  const names = readdirSync(parent).sort();
  return { notes, files: names.map((name) => readFileSync(join(parent, name), "latin1")) };
}

const aBackup = expect.stringMatching(/^kubunbak.{40}/s);

test.each(["my notes of the day", "x"])(
  "a file with %j is kept beside the backup",
  async (text) => {
    expect(await backUpOver(text)).toEqual({
      files: [aBackup, text],
      notes: [expect.stringMatching(/file was not a backup.* kept in .*file\.replaced-\d+/)],
    });
  },
);

test.each(["", "kubunbak, truncated"])("a file with %j is replaced", async (text) => {
  expect(await backUpOver(text)).toEqual({ files: [aBackup], notes: [] });
});

test("a backup that fails leaves another file in its place", async () => {
  async function* failing(): AsyncGenerator<BackupPart> {
    yield* headerOnly(false);
    throw new Error("no quorum");
  }
  expect(await backUpOver("notes", failing())).toEqual({ files: ["notes"], notes: ["no quorum"] });
});
