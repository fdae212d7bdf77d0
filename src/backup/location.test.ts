import { afterAll, describe, expect, spyOn, test } from "bun:test";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text as textOf } from "node:stream/consumers";
import * as owner from "../cluster/model/owner.ts";
import * as ffi from "../platform/ffi.ts";
import { tryLockDirectory } from "../platform/file-lock.ts";
import { encodeArchive } from "./archive.ts";
import { type BackupLocation, nextBackupName, openLocation, s3Location } from "./location.ts";
import { writeNamedBackup } from "./named-file.ts";
import type { Bucket } from "./s3/bucket.ts";
import { S3Error } from "./s3/replies.ts";
import type { BackupPart } from "./state.ts";
import { newBackup } from "./testing.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-location-"));
afterAll(() => rmSync(dir, { recursive: true }));

const cluster = { id: "0000000a" };
const nameOf = (day: number): string => `dev-${cluster.id}-2030010${day}T000000Z.backup`;

async function* headerOnly(hasVolumes: boolean): AsyncGenerator<BackupPart> {
  yield { type: "header", cluster, hasVolumes } as unknown as BackupPart;
}

test("a backup deletes the partial files of its cluster's interrupted ones", async () => {
  const parent = mkdtempSync(join(dir, "partial-"));
  const foreign = "dev-0000000b-20300101T000000Z.backup.0123abcd.partial";
  for (const name of [`${nameOf(1)}.0123abcd.partial`, `${nameOf(2)}.4567abcd.partial`, foreign])
    writeFileSync(join(parent, name), "kubunbak");
  await openLocation(parent, undefined).location.write(nameOf(3), encodeArchive(headerOnly(true)));
  expect(readdirSync(parent).sort()).toEqual([nameOf(3), foreign]);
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
  await writeNamedBackup(location, "file", newBackup(encodeArchive(parts)), (line) =>
    notes.push(line),
  ).catch(({ message }: Error) => notes.push(message));
  const names = readdirSync(parent).sort();
  return { notes, files: names.map((name) => readFileSync(join(parent, name), "latin1")) };
}

const aBackup = expect.stringMatching(/^kubunbak.{40}/s);

test.each(["my notes of the day", "x", "kubunbak, truncated"])(
  "a file with %j is kept beside the backup",
  async (text) => {
    expect(await backUpOver(text)).toEqual({
      files: [aBackup, text],
      notes: [expect.stringMatching(/file was no readable backup.* kept as .*file\.replaced-\d+/)],
    });
  },
);

test("an empty file is replaced", async () => {
  expect(await backUpOver("")).toEqual({ files: [aBackup], notes: [] });
});

test("a backup that fails leaves another file in its place", async () => {
  async function* failing(): AsyncGenerator<BackupPart> {
    yield* headerOnly(false);
    throw new Error("no quorum");
  }
  expect(await backUpOver("notes", failing())).toEqual({ files: ["notes"], notes: ["no quorum"] });
});

async function* content(text: string): AsyncGenerator<Uint8Array> {
  yield Buffer.from(text);
}

function newDirectory(): { parent: string; location: BackupLocation } {
  const parent = mkdtempSync(join(dir, "location-"));
  return { parent, location: openLocation(parent, undefined).location };
}

test("a backup leaves the partial file of one that is being written", async () => {
  const { parent, location } = newDirectory();
  async function* interrupted(): AsyncGenerator<Uint8Array> {
    await location.write(nameOf(2), content("second"));
    yield* content("first");
  }
  await location.write(nameOf(1), interrupted());
  expect(readFileSync(join(parent, nameOf(1)), "utf8")).toBe("first");
  await location.delete(nameOf(1));
  expect(await location.list()).toEqual([nameOf(2)]);
  using lock = tryLockDirectory(parent);
  expect(lock).toBeDefined();
});

test("a conditional write replaces no file, and no write replaces a directory", async () => {
  const { parent, location } = newDirectory();
  await location.write("file", content("first"), true);
  await expect(location.write("file", content("second"), true)).rejects.toMatchObject({
    code: "PreconditionFailed",
  });
  expect(await textOf(location.read("file"))).toBe("first");
  expect(statSync(join(parent, "file")).mode & 0o777).toBe(0o600);
  mkdirSync(join(parent, "directory"));
  await expect(
    writeNamedBackup(location, "directory", newBackup(content("")), () => {}),
  ).rejects.toThrow("is not a regular file");
});

test("only a path with a final slash that is written to creates a directory", () => {
  const { parent } = newDirectory();
  expect(() => openLocation(`${parent}/a/`, undefined)).toThrow(`${parent}/a does not exist`);
  expect(() => openLocation(`${parent}/a/b`, undefined, true)).toThrow(
    `${parent}/a does not exist`,
  );
  expect(openLocation(`${parent}/a`, undefined, true).name).toBe("a");
  expect(readdirSync(parent)).toEqual([]);
  expect(openLocation(`${parent}/a/`, undefined, true).name).toBeUndefined();
});

test.each(["s3://backups/../other/", "s3://backups/./a"])("%s is refused", (url) => {
  expect(() => openLocation(url, undefined)).toThrow("must not have . or ..");
});

test("an S3 URL names a file unless it ends with a slash", () => {
  const settings = join(newDirectory().parent, "s3");
  writeFileSync(settings, "AWS_ACCESS_KEY_ID=test\nAWS_SECRET_ACCESS_KEY=test\n", { mode: 0o600 });
  const { location, name } = openLocation("s3://backups/a/b/file", settings);
  expect([location.displayPath("x"), name]).toEqual(["s3://backups/a/b/x", "file"]);
  expect(openLocation("s3://backups/a/", settings)).not.toHaveProperty("name");
});

// s3-failures.test.ts has the same over HTTP.
describe("a named backup in S3", () => {
  type Failures = Partial<Record<"get" | "list" | "put", string>>;

  /** Returns the error's message if there is one, and the objects' contents. */
  async function backUp(before: string | undefined, failures: Failures): Promise<string[]> {
    const objects = new Map(before ? [["dev/file", before]] : []);
    const check = (code: string | undefined): void => {
      if (code) throw code === "bug" ? new TypeError(code) : new S3Error(code, "refused");
    };
    const bucket: Pick<Bucket, "name" | keyof Failures> = {
      name: "backups",
      async *get(key) {
        check(failures.get ?? (objects.has(key) ? undefined : "NoSuchKey"));
        yield* content(objects.get(key)!);
      },
      async list() {
        check(failures.list);
        return [...objects.keys()];
      },
      async put(key, body, onlyIfAbsent) {
        check(failures.put);
        // Some servers ignore the condition. This one obeys it only where nothing else protects.
        if (onlyIfAbsent && failures.list && objects.has(key)) check("PreconditionFailed");
        objects.set(key, await textOf(body));
      },
    };
    const location = s3Location(bucket as Bucket, "dev/");
    const errors = await writeNamedBackup(
      location,
      "file",
      newBackup(content("new")),
      () => {},
    ).then(
      () => [],
      ({ message }: Error) => [message],
    );
    expect([...objects.keys()].join()).toMatch(/^(dev\/file(,dev\/file\.replaced-\d+)?)?$/);
    return [...errors, ...objects.values()];
  }

  const writeOnly = { get: "AccessDenied", list: "AccessDenied" };
  const unreadable = expect.stringContaining("s3://backups/dev/file exists and cannot be read");
  const broken = "s3://backups/dev/file: refused (Broken)";

  test.each<[string, string | undefined, Failures, unknown[]]>([
    ["is new", undefined, {}, ["new"]],
    ["keeps a copy of another object", "notes", {}, ["new", "notes"]],
    ["needs only the permission to write", undefined, writeOnly, ["new"]],
    ["leaves an object that it can list", "notes", { get: "AccessDenied" }, [unreadable, "notes"]],
    ["leaves an object that it cannot see", "notes", writeOnly, [unreadable, "notes"]],
    ["stops if the read fails", "notes", { get: "Broken" }, [broken, "notes"]],
    ["stops if the list fails", undefined, { ...writeOnly, list: "bug" }, ["bug"]],
    ["reports a failed write", undefined, { ...writeOnly, put: "Broken" }, [broken]],
  ])("%s", async (_, before, failures, after) => {
    expect<unknown[]>(await backUp(before, failures)).toEqual(after);
  });
});

test("S3 deletes below its prefix", async () => {
  const keys: string[] = [];
  const record = async (key: string): Promise<void> => void keys.push(key);
  const bucket = { name: "backups", delete: record } as unknown as Bucket;
  const location = s3Location(bucket, "dev/");
  await location.delete("a");
  expect(keys).toEqual(["dev/a"]);
});

test("a file that this user may not read has no head, and another failure is thrown", async () => {
  const { parent, location } = newDirectory();
  writeFileSync(join(parent, "file"), "notes");
  const headWith = (code: string): Promise<unknown> => {
    location.read = () => new Readable().destroy(Object.assign(new Error(code), { code }));
    return location.head("file", 1);
  };
  expect(await headWith("EACCES")).toBeUndefined();
  await expect(headWith("EIO")).rejects.toThrow("EIO");
});

test("a backup shares its directory's lock, and is written even where there are no locks", async () => {
  const { parent, location } = newDirectory();
  async function* whileLocked(): AsyncGenerator<Uint8Array> {
    using shared = tryLockDirectory(parent, "shared");
    yield* content(String(shared !== undefined));
  }
  await location.write("first", whileLocked());
  expect(await textOf(location.read("first"))).toBe("true");
  using _ = spyOn(ffi, "tryLock").mockImplementation(() => {
    throw Object.assign(new Error("no locks"), { code: "ENOLCK" });
  });
  await location.write("second", content(""));
  expect((await location.list()).sort()).toEqual(["first", "second"]);
});

test("a backup outside root's state directory goes to the user of sudo", async () => {
  using chown = spyOn(owner, "chownToSudoUser");
  await newDirectory().location.write("file", content(""));
  expect(chown).toHaveBeenCalled();
});
