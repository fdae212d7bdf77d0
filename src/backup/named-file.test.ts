import { afterAll, describe, expect, setSystemTime, test } from "bun:test";
import { lstatSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import type { Ages } from "./ages.ts";
import { encodeArchive, readOutline } from "./archive.ts";
import { contentsOf } from "./contents.ts";
import { type BackupLocation, openLocation, s3Location } from "./location.ts";
import { readFamily, writeNamedBackup } from "./named-file.ts";
import { headerOf } from "./read-state.ts";
import { historyOf } from "./retention.ts";
import { Bucket } from "./s3/bucket.ts";
import { MockS3 } from "./s3/testing.ts";
import type { BackupPart, IndexPart } from "./state.ts";
import { bytes, newBackup, removeTemporaries, settings, stream, temporary } from "./testing.ts";

const s3 = await MockS3.start();
afterAll(async () => {
  setSystemTime();
  removeTemporaries();
  await s3[Symbol.asyncDispose]();
});

/**
 * SIZE of the one volume, SIZE@BIRTH, "missing", "no image" with an empty volume, "bare" without
 * volumes, or another cluster's #ID.
 */
type Step = number | string;

let time = Date.UTC(2030, 0);

async function backUp(location: BackupLocation, step: Step, version: number, name = "f") {
  time += 1000;
  setSystemTime(time);
  const [size, born = 0] = String(step)
    .split("@")
    .map((each) => Number(each) || 0);
  const ages: Ages = { unit: 1, last: born, bytes: [[born, size!]] };
  const id = String(step).startsWith("#") ? String(step) : settings.id;
  const header = { ...headerOf({ ...settings, id }, step !== "bare"), localImages: [`${version}`] };
  const own = (await readFamily(location, name)).filter((each) => each.header.cluster.id === id);
  Object.assign(header, historyOf(own, 1));
  if (header.hasVolumes) header.volumes = { held: ["v"], absent: [], lost: [] };
  const part: IndexPart =
    step === "missing"
      ? { type: "missing", name: "v", why: "" }
      : { type: "volume", name: "v", size: size!, ages };
  const index: IndexPart[] = header.hasVolumes ? [part] : [];
  if (step === "no image") index.push({ type: "missing images", names: ["x:1"], why: "" });
  const content = encodeArchive(stream<BackupPart>(header, ...index));
  const contents = () => contentsOf({ header, index });
  const notes: string[] = [];
  const backup = { clusterId: id, content, contents };
  const written = await writeNamedBackup(location, name, backup, (line) => notes.push(line));
  return { written, notes };
}

/** Returns each file without its time, and the number of the step that it is from. */
async function filesAfter(location: BackupLocation, steps: readonly Step[]): Promise<string> {
  for (const [i, step] of steps.entries()) await backUp(location, step, i + 1);
  const files = (await location.list()).sort().map(async (name) => {
    const tail = (length: number) => location.tail(name, length);
    const { header } = await readOutline(location.read(name), tail, name);
    return `${name.replace(/-\d+$/, "")}=${header.localImages}`;
  });
  return (await Promise.all(files)).join(" ");
}

const inDirectory = (): BackupLocation => openLocation(temporary(), undefined).location;

describe.each([
  ["a directory", inDirectory],
  ["S3", () => s3Location(new Bucket("backups", s3.settings), `${time}/`)],
])("a named backup in %s", (_, open) => {
  test.each<[string, Step[], string]>([
    ["replaces one with less than twice its data", [0, 100, 51], "f=3"],
    ["leaves the good one if it fails", [100, "missing", "missing"], "f=1 f.incomplete=3"],
    ["leaves one with more data if an image is missing", [100, "no image"], "f=1 f.incomplete=2"],
    ["replaces both once it succeeds", [100, "missing", 100], "f=3"],
    ["replaces an incomplete one", ["missing", "missing"], "f=2"],
    ["keeps the last one before a volume was emptied", [100, 100, 0, 0], "f=4 f.replaced=2"],
    [
      "keeps one with twice its data, also after new growth",
      [100, 50, 100, 900],
      "f=4 f.replaced=1",
    ],
    ["keeps one whose files were replaced", [100, "900@1", "900@1"], "f=3 f.replaced=1"],
    ["keeps one with volumes", [100, "bare", "bare"], "f=3 f.replaced=1"],
    ["replaces one without volumes", ["bare", 100], "f=2"],
    ["keeps one of each other cluster", [100, "#b", 100, "#b", 100], "f=5 f.replaced=4"],
  ])("%s", async (_, steps, files) => {
    expect(await filesAfter(open(), steps)).toBe(files);
  });
});

test("of many earlier states, the first, the largest and the last three are kept", async () => {
  const steps = [20, 30, 90, 30, 30, 30, 30, 30].map((size, i) => `${size}@${i}`);
  expect((await filesAfter(inDirectory(), steps)).match(/\d/g)!.join("")).toBe("813567");
});

test("a name that has the backups of too many clusters is refused, except to those", async () => {
  const location = inDirectory();
  for (let i = 0; i <= 10; i++) await backUp(location, `#${i}`, i);
  await expect(backUp(location, "#new", 0)).rejects.toThrow("backups of 11 other clusters");
  await backUp(location, "#3", 0);
  expect(await location.list()).toHaveLength(11);
});

test("a link stays, and copies are kept beside the file behind it", async () => {
  const [near, far] = [temporary(), temporary()];
  await backUp(openLocation(far, undefined).location, 100, 1);
  symlinkSync(join(far, "f"), join(near, "link"));
  const { location, name } = openLocation(join(near, "link"), undefined, true);
  await backUp(location, 0, 2, name);
  expect([lstatSync(join(near, "link")).isSymbolicLink(), readdirSync(far).length]).toEqual([
    true,
    2,
  ]);
});

test.each<[Step[], RegExp, RegExp]>([
  [[100], /^f$/, /^$/],
  [[100, 100], /^f$/, /^$/],
  [
    [100, 0],
    /^f$/,
    /f was the last backup that has the volume v from before .* kept as .*f\.replaced-/,
  ],
  [[100, "bare"], /^f$/, /f had parts that the new backup lacks/],
  [[100, "#b"], /^f$/, /f was another cluster's backup/],
  [[100, "missing"], /^f\.incomplete-\d+$/, /f is unchanged, because the new backup is incomplete/],
  [[100, "missing", 100], /^f$/, /^Deleted .*f\.incomplete-\d+, which the new backup replaces\.$/],
])("after the backups %j, the user learns where each one is", async (steps, name, message) => {
  const location = inDirectory();
  for (const step of steps.slice(0, -1)) await backUp(location, step, 0);
  const { written, notes } = await backUp(location, steps.at(-1)!, 0);
  expect(written).toMatch(name);
  expect(notes.join("\n")).toMatch(message);
});

test("a file that is no backup is set aside, even for an incomplete one, and never deleted", async () => {
  const location = inDirectory();
  await location.write("f", stream(bytes("a letter")));
  expect(await backUp(location, "missing", 1)).toEqual({
    written: "f",
    notes: [expect.stringContaining("was not a backup that can be read")],
  });
  await backUp(location, 100, 2);
  expect(await location.list()).toHaveLength(2);
});

test("the backups of similar names are left alone", async () => {
  const location = inDirectory();
  const names = ["a.b", "a.b.old", "a.b.replaced-1.old", "axb.replaced-1", "xa.b.replaced-1"];
  for (const name of [...names, "a.b"]) await backUp(location, 100, 1, name);
  expect((await location.list()).sort()).toEqual(names);
});

describe("with credentials that cannot read", () => {
  const head = async () => undefined;
  const write = (location: BackupLocation) =>
    writeNamedBackup(location, "f", newBackup(stream(bytes("new"))), () => {});

  test("a new file is written", async () => {
    const location = inDirectory();
    expect(await write({ ...location, head })).toBe("f");
    expect(String(await location.head("f", 9))).toBe("new");
  });

  test.each<[string, (location: BackupLocation) => Partial<BackupLocation>]>([
    ["is not listed", () => ({ list: async () => [] })],
    [
      "the server would overwrite",
      (real) => ({ write: (name, content) => real.write(name, content) }),
    ],
  ])("a file that %s is not replaced", async (_, quirks) => {
    const location = inDirectory();
    await location.write("f", stream(bytes("old")));
    await expect(write({ ...location, head, ...quirks(location) })).rejects.toThrow(
      "exists and cannot be read",
    );
    expect(String(await location.head("f", 9))).toBe("old");
  });

  test("another failure keeps its message", async () => {
    const full = () => Promise.reject(new Error("no space"));
    await expect(write({ ...inDirectory(), head, write: full })).rejects.toThrow("no space");
  });
});

test("backups are ordered by when they were taken, whatever their names", async () => {
  const location = inDirectory();
  const names = ["f", "f.replaced-2", "f.replaced-1"];
  for (const name of names) await backUp(location, 100, 1, name);
  expect((await readFamily(location, "f")).map(({ name }) => name)).toEqual(names.toReversed());
});
