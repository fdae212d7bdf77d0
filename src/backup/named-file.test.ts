import { afterAll, describe, expect, setSystemTime, test } from "bun:test";
import { lstatSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { encodeArchive, readOutline } from "./archive.ts";
import { contentsOf } from "./contents.ts";
import { type BackupLocation, openLocation, s3Location } from "./location.ts";
import { writeNamedBackup } from "./named-file.ts";
import { headerOf } from "./read-state.ts";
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

/** "whole", "missing" for a volume, "no image", "bare" without volumes, or another cluster's #ID. */
type Step = string;

let time = Date.UTC(2030, 0);

async function backUp(location: BackupLocation, step: Step, version: number, name = "f") {
  time += 1000;
  setSystemTime(time);
  const id = step.startsWith("#") ? step : settings.id;
  const header = { ...headerOf({ ...settings, id }, step !== "bare"), localImages: [`${version}`] };
  const index: IndexPart[] = [];
  if (step === "missing") index.push({ type: "missing", name: "v", why: "" });
  if (step === "no image") index.push({ type: "missing images", names: ["x:1"], why: "" });
  const content = () => encodeArchive(stream<BackupPart>(header, ...index));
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
  test.each<[string, string, string]>([
    ["keeps the one that it replaces", "whole whole whole", "f=3 f.previous=2"],
    [
      "replaces neither of them if it is incomplete",
      "whole whole missing missing",
      "f=2 f.incomplete=4 f.previous=1",
    ],
    ["leaves one with volumes", "whole bare bare", "f=1 f.incomplete=3"],
    ["replaces one that is incomplete too", "missing missing", "f=2 f.previous=1"],
    ["replaces one without volumes", "bare bare whole", "f=3 f.previous=2"],
    ["keeps another cluster's", "whole #b", "f=2 f.replaced=1"],
    [
      "keeps another cluster's beside it",
      "#b #b whole whole",
      "f=4 f.previous=3 f.replaced=2 f.replaced=1",
    ],
    [
      "keeps another cluster's incomplete one",
      "whole missing #b #b #b",
      "f=5 f.incomplete=2 f.previous=4 f.replaced=1",
    ],
  ])("%s", async (_, steps, files) => {
    expect(await filesAfter(open(), steps.split(" "))).toBe(files);
  });

  test("that lacks an image leaves the complete one", async () => {
    expect(await filesAfter(open(), ["whole", "no image"])).toBe("f=1 f.incomplete=2");
  });

  test("does not displace a complete predecessor by one without volumes", async () => {
    const location = open();
    await filesAfter(location, ["whole", "whole"]);
    await location.delete("f");
    await backUp(location, "bare", 3);
    await backUp(location, "bare", 4);
    expect(await filesAfter(location, [])).toBe("f=4 f.previous=1");
  });
});

test("a name with too many files beside it is refused to another cluster", async () => {
  const location = inDirectory();
  for (let i = 0; i <= 10; i++) await backUp(location, `#${i}`, i);
  await expect(backUp(location, "#new", 0)).rejects.toThrow("10 files are already kept");
  await backUp(location, "#10", 0);
  expect(await location.list()).toHaveLength(12);
});

test("a link stays, and copies are kept beside the file behind it", async () => {
  const [near, far] = [temporary(), temporary()];
  await backUp(openLocation(far, undefined).location, "whole", 1);
  symlinkSync(join(far, "f"), join(near, "link"));
  const { location, name } = openLocation(join(near, "link"), undefined, true);
  await backUp(location, "whole", 2, name);
  expect([lstatSync(join(near, "link")).isSymbolicLink(), readdirSync(far).length]).toEqual([
    true,
    2,
  ]);
});

test.each<[Step[], RegExp, RegExp]>([
  [["whole"], /^f$/, /^$/],
  [["whole", "whole"], /^f$/, /^The backup from 2030-\S+ is kept as \S+f\.previous\.$/],
  [["whole", "#b"], /^f$/, /f was no readable backup of this cluster.* kept as \S+f\.replaced-/],
  [["whole", "missing"], /^f\.incomplete$/, /f is unchanged, because the new backup lacks/],
  [["#b", "whole", "whole"], /^f$/, /until you delete them: \S+f\.replaced-\d+$/],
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
    notes: [expect.stringContaining("was no readable backup")],
  });
  await backUp(location, "whole", 2);
  expect(await location.list()).toHaveLength(3);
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
