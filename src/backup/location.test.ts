import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FORMAT } from "../migrations/format.ts";
import { encodeArchive } from "./archive.ts";
import { nextBackupName, openLocation, writeNamedBackup } from "./location.ts";
import { pruneBackups } from "./prune.ts";
import type { BackupHeader, BackupPart } from "./state.ts";
import { note, stream } from "./testing.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-location-"));
afterAll(() => rmSync(dir, { recursive: true }));

const cluster = { id: "0000000a" };
const nameOf = (day: number): string => `dev-${cluster.id}-2030010${day}T000000Z.backup`;

async function* headerOnly(hasVolumes: boolean, hasImages?: boolean): AsyncGenerator<BackupPart> {
  yield { type: "header", cluster, hasVolumes, hasImages } as unknown as BackupPart;
}

/** Returns a function that adds a day's backup to a new directory, prunes, and lists the days. */
function series(subdirectory: string, keep: number, notes: string[] = []) {
  const { location } = openLocation(`${dir}/${subdirectory}/`, undefined, true);
  return async (day: number, hasVolumes: boolean, hasImages?: boolean): Promise<number[]> => {
    await location.write(nameOf(day), encodeArchive(headerOnly(hasVolumes, hasImages)));
    await pruneBackups(location, cluster, nameOf(day), keep, (line) => notes.push(line));
    return (await location.list()).sort().map((name) => Number(/(\d)T/.exec(name)![1]));
  };
}

test("--keep counts backups with and without volumes apart, and keeps a damaged one", async () => {
  const notes: string[] = [];
  const backUp = series("volumes", 2, notes);
  writeFileSync(join(dir, "volumes", nameOf(1)), "damaged");
  await backUp(2, true);
  expect(notes).toEqual([expect.stringMatching(/^Keeping a backup that cannot be read: .*0101T/)]);
  await backUp(3, false);
  await backUp(4, false);
  expect(await backUp(5, false)).toEqual([1, 2, 4, 5]);
  await backUp(6, true);
  expect(await backUp(7, true)).toEqual([1, 4, 5, 6, 7]);
});

test("--keep never deletes the only backup of the images", async () => {
  const backUp = series("images", 1);
  await backUp(1, true);
  expect(await backUp(2, true, false)).toEqual([2]);
  expect(await backUp(3, true, true)).toEqual([2, 3]);
  expect(await backUp(4, true, false)).toEqual([3, 4]);
});

/** Adds one backup for each header, keeping `keep`, and returns the days that remain. */
async function remaining(keep: number, ...headers: Partial<BackupHeader>[]): Promise<number[]> {
  const { location } = openLocation(mkdtempSync(join(dir, "series-")), undefined);
  for (const [i, fields] of headers.entries()) {
    const header = { type: "header", cluster, hasVolumes: true, ...fields } as BackupHeader;
    await location.write(nameOf(i + 1), encodeArchive(stream(header)));
    await pruneBackups(location, cluster, nameOf(i + 1), keep, note);
  }
  return (await location.list()).sort().map((name) => Number(/(\d)T/.exec(name)![1]));
}

test("--keep keeps the backups of a lost volume, until it is back or deleted", async () => {
  const whole = { volumes: { held: ["a", "b"], absent: ["nfs"], lost: [] } };
  const lost = { volumes: { held: ["b"], absent: ["a", "nfs"], lost: ["a"] } };
  const deleted = { volumes: { held: ["b"], absent: ["nfs"], lost: [] } };
  const released = { volumes: { ...lost.volumes, lost: [] } };
  expect(await remaining(2, whole, whole, lost, lost, lost)).toEqual([1, 2, 4, 5]);
  expect(await remaining(1, {}, lost, lost)).toEqual([1, 3]);
  expect(await remaining(2, whole, whole, released, released, released)).toEqual([2, 4, 5]);
  expect(await remaining(1, whole, lost, whole)).toEqual([3]);
  expect(await remaining(1, whole, lost, deleted)).toEqual([3]);
});

test("--keep keeps the last backup that the kubun before an upgrade can restore", async () => {
  const by = (version: string, format: number, hasImages?: boolean) =>
    ({ version, cluster: { ...cluster, format }, hasImages }) as Partial<BackupHeader>;
  const old = by("1.0.0", FORMAT - 1);
  const unconverted = by("2.0.0", FORMAT - 1, true);
  const current = by("2.0.0", FORMAT, true);
  expect(await remaining(1, old, old, current, current)).toEqual([2, 4]);
  expect(await remaining(1, old, unconverted, unconverted, current)).toEqual([1, 4]);
  expect(await remaining(1, old, current, by("2.0.1", FORMAT, true))).toEqual([1, 3]);
});

test("a backup deletes the partial files of its cluster's interrupted ones", async () => {
  const parent = mkdtempSync(join(dir, "partial-"));
  const foreign = "dev-0000000b-20300101T000000Z.backup.0123abcd.partial";
  for (const name of [`${nameOf(1)}.0123abcd.partial`, `${nameOf(2)}.4567abcd.partial`, foreign])
    writeFileSync(join(parent, name), "kubunbak");
  await openLocation(parent, undefined).location.write(nameOf(3), encodeArchive(headerOnly(true)));
  expect(readdirSync(parent).sort()).toEqual([nameOf(3), foreign]);
});

test.each([
  ["docker.io/library/x:1", "docker.io/library/x:1"],
  ["0123456789ab", "sha256:0123456789abcdef"],
  ["localhost:5000/x:1@sha256:01", "localhost:5000/x@sha256:01"],
])("--keep keeps the last backup of the image that a workload calls %s", async (name, held) => {
  const whole = { images: { held: [held], absent: ["pulled"] } };
  const lacking = { images: { held: [], absent: ["pulled", name] } };
  expect(await remaining(2, whole, whole, lacking, lacking, lacking)).toEqual([2, 4, 5]);
});

test.each(["s3:/backups/x/", "s3:backups/", "S3:/backups/"])("%s is no local path", (text) => {
  expect(() => openLocation(text, undefined)).toThrow("must be a path or s3://BUCKET/PREFIX");
});

test("a second backup within a second gets another name", async () => {
  const { location } = openLocation(`${dir}/second/`, undefined, true);
  const first = await nextBackupName(location, cluster);
  writeFileSync(join(dir, "second", first), "");
  expect(await nextBackupName(location, cluster)).not.toBe(first);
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
