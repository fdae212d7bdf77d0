import { expect, test } from "bun:test";
import { encodeArchive } from "./archive.ts";
import type { BackupLocation } from "./location.ts";
import { pruneBackups } from "./prune.ts";
import type { BackupHeader, BackupPart } from "./state.ts";

const cluster = { id: "0000000a" };
const nameOf = (day: number): string => `dev-${cluster.id}-2030010${day}T000000Z.backup`;
const dayOf = (name: string): number => Number(/(\d)T/.exec(name)![1]);
const failure = (code: string): Error => Object.assign(new Error(code), { code });

async function* stream<T>(...items: T[]): AsyncGenerator<T> {
  yield* items;
}

/** A location in memory. Each day's file has its parts, or the error with which reading it fails. */
class Backups {
  readonly files = new Map<number, BackupPart[] | Error>();
  readonly notes: string[] = [];
  readonly deleted: number[] = [];
  readonly #location: Partial<BackupLocation> = {
    displayPath: (name) => `/backups/${name}`,
    list: async () => [...this.files.keys()].map(nameOf),
    read: (name) => {
      const parts = this.files.get(dayOf(name)) ?? failure("ENOENT");
      if (parts instanceof Error) throw parts;
      // A header without a list of volumes is older than the index.
      const format = (parts[0] as BackupHeader).volumes ? undefined : 4;
      return encodeArchive(stream(...parts), format) as AsyncIterable<Uint8Array>;
    },
    async tail(name) {
      return Buffer.concat(await Array.fromAsync(this.read!(name)));
    },
    delete: async (name) => {
      this.deleted.push(dayOf(name));
      this.files.delete(dayOf(name));
    },
  };

  add(day: number, fields: Partial<BackupHeader> = {}): this {
    const takenAt = new Date(Date.UTC(2030, 0, day)).toISOString();
    const header = {
      type: "header",
      cluster,
      takenAt,
      isPrunable: true,
      hasVolumes: true,
      hasImages: true,
      ...fields,
    } as BackupHeader;
    const held = fields.volumes?.held ?? [];
    this.files.set(day, [header, ...held.map((name) => ({ type: "volume" as const, name }))]);
    return this;
  }

  /** Returns the days that remain. */
  async prune(newest: number, keep: number): Promise<number[]> {
    const note = (line: string): void => void this.notes.push(line);
    await pruneBackups(this.#location as BackupLocation, cluster, nameOf(newest), keep, note);
    return [...this.files.keys()];
  }
}

/** Adds one backup for each header, keeping `keep`, and returns the days that remain. */
async function remaining(keep: number, ...headers: Partial<BackupHeader>[]): Promise<number[]> {
  const backups = new Backups();
  for (const [i, fields] of headers.entries()) await backups.add(i + 1, fields).prune(i + 1, keep);
  return [...backups.files.keys()];
}

test("--keep deletes the oldest backup first", async () => {
  const backups = new Backups().add(1).add(2).add(3).add(4);
  expect(await backups.prune(4, 2)).toEqual([3, 4]);
  expect([backups.deleted, backups.notes]).toEqual([[1, 2], []]);
});

test("--keep counts backups with and without volumes apart", async () => {
  const bare = { hasVolumes: false };
  expect(await remaining(2, {}, bare, bare, bare)).toEqual([1, 3, 4]);
  expect(await remaining(2, {}, bare, bare, {}, {})).toEqual([2, 3, 4, 5]);
});

test("--keep counts backups with and without images apart", async () => {
  const without = { hasImages: false };
  expect(await remaining(1, {}, without, without)).toEqual([1, 3]);
  expect(await remaining(1, without, { ...without, hasVolumes: false })).toEqual([1, 2]);
});

const data = { type: "data", offset: 0, bytes: Buffer.alloc(1) } as BackupPart;
const header = { type: "header", cluster, hasVolumes: true } as BackupPart;

test.each<[string, BackupPart[] | Error, string]>([
  ["is damaged", new Error("bad checksum"), "bad checksum"],
  ["does not begin with its header", [data, header], "0102T000000Z.backup is damaged"],
  ["is in Glacier", failure("InvalidObjectState"), "InvalidObjectState"],
])("--keep neither counts nor deletes a backup that %s", async (_, file, reason) => {
  const backups = new Backups().add(1).add(2).add(3);
  backups.files.set(2, file);
  expect(await backups.prune(3, 2)).toEqual([1, 2, 3]);
  expect(backups.notes).toEqual([expect.stringContaining(reason)]);
  expect(await backups.prune(3, 1)).toEqual([2, 3]);
});

test("--keep does not count a backup that is deleted meanwhile", async () => {
  const backups = new Backups().add(1).add(3);
  backups.files.set(2, failure("NoSuchKey"));
  await backups.prune(3, 2);
  expect([backups.deleted, backups.notes]).toEqual([[], []]);
});

test.each([2, 3])("--keep deletes nothing if the location fails for day %d", async (day) => {
  const backups = new Backups().add(1).add(2).add(3);
  backups.files.set(day, failure("EIO"));
  await expect(backups.prune(3, 1)).rejects.toThrow("EIO");
  expect(backups.deleted).toEqual([]);
});

test("--keep deletes nothing unless the new backup is listed", async () => {
  const backups = new Backups().add(1).add(2);
  await expect(backups.prune(3, 1)).rejects.toThrow("0103T000000Z.backup is missing after");
  expect(backups.deleted).toEqual([]);
});

test("incomplete backups displace no complete one, and at most three stay", async () => {
  const lost = { volumes: { held: [], lost: ["a"] } };
  expect(await remaining(2, {}, {}, lost, lost, lost)).toEqual([1, 2, 4, 5]);
  expect(await remaining(9, {}, lost, lost, lost, lost, {})).toEqual([1, 3, 4, 5, 6]);
  expect(await remaining(2, {}, {}, lost, {})).toEqual([2, 3, 4]);
});

test("--keep does not look at volumes or namespaces", async () => {
  const withOwn = (name: string): Partial<BackupHeader> => ({
    namespaceUids: [[name, name]],
    volumes: { held: [name], lost: [] },
  });
  expect(await remaining(2, ...[..."abcde"].map(withOwn))).toEqual([4, 5]);
});

test("--keep leaves another cluster's backup that has this one's name", async () => {
  const other = { cluster: { id: "0000000b" } } as Partial<BackupHeader>;
  expect(await new Backups().add(1, other).add(2).prune(2, 1)).toEqual([1, 2]);
});

test("--keep deletes no backup of an earlier release, and names those beyond the count", async () => {
  const earlier = { isPrunable: undefined };
  const backups = new Backups().add(1, earlier).add(2, earlier);
  expect(await backups.add(3).prune(3, 2)).toEqual([1, 2, 3]);
  expect(backups.notes).toEqual([expect.stringMatching(`delete them: /backups/${nameOf(1)}$`)]);
  expect(await backups.add(4).add(5).prune(5, 2)).toEqual([1, 2, 4, 5]);
});
