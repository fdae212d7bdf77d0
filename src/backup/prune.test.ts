import { expect, test } from "bun:test";
import { FORMAT } from "../migrations/format.ts";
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
      hasVolumes: true,
      ...fields,
    } as BackupHeader;
    const held = fields.volumes?.held ?? [];
    this.files.set(day, [
      header,
      ...held.map((name) => ({ type: "volume" as const, name, size: 1 })),
    ]);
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

test("--keep never deletes the only backup of the images", async () => {
  const without = { hasImages: false };
  expect(await remaining(1, {}, without)).toEqual([2]);
  expect(await remaining(1, without, { hasImages: true }, without)).toEqual([2, 3]);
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

test("--keep says why it keeps the last backup of a volume", async () => {
  const backups = new Backups()
    .add(1, { volumes: { held: ["a"], absent: [], lost: [] } })
    .add(2, { volumes: { held: [], absent: ["a"], lost: [] } });
  await backups.prune(2, 1);
  expect(backups.notes).toEqual([
    `Keeping /backups/${nameOf(1)}, the last backup that has the volume a.`,
  ]);
});

test("--keep keeps the backups of a lost volume, until it is back or deleted", async () => {
  const whole = { volumes: { held: ["a", "b"], absent: ["nfs"], lost: [] } };
  const lost = { volumes: { held: ["b"], absent: ["a", "nfs"], lost: ["a"] } };
  const deleted = { volumes: { held: ["b"], absent: ["nfs"], lost: [] } };
  const released = { volumes: { ...lost.volumes, lost: [] } };
  expect(await remaining(2, whole, whole, lost, lost, lost)).toEqual([1, 2, 4, 5]);
  expect(
    await remaining(1, whole, { volumes: { ...lost.volumes, absent: [], lost: ["new", "a"] } }),
  ).toEqual([1, 2]);
  expect(await remaining(1, {}, lost, lost)).toEqual([1, 3]);
  expect(await remaining(2, whole, whole, released, released, released)).toEqual([2, 4, 5]);
  expect(await remaining(1, whole, lost, whole)).toEqual([3]);
  expect(await remaining(1, whole, lost, deleted)).toEqual([1, 2, 3]);
});

test("--keep keeps the last backup before each deletion, for 14 days from the next", async () => {
  const on = (day: number, namespaces: string, ...held: string[]): Partial<BackupHeader> => ({
    takenAt: new Date(Date.UTC(2030, 0, day)).toISOString(),
    namespaceUids: [...namespaces].map((name) => [name.toLowerCase(), name]),
    volumes: { held, absent: [], lost: [] },
  });
  expect(await remaining(1, on(1, "ab"), on(2, "ab"), on(3, "a"), on(16, "a"))).toEqual([2, 4]);
  expect(await remaining(1, on(1, "a", "v"), on(40, "a"), on(53, "a"))).toEqual([1, 3]);
  expect(await remaining(1, on(1, "ab", "v"), on(2, "a"), on(16, "a"))).toEqual([3]);
  expect(await remaining(1, on(1, "ab", "v"), on(2, "a"), on(3, "ab", "v"))).toEqual([3]);
  // A capital stands for another namespace of the same name.
  expect(await remaining(1, on(1, "a"), on(2, "A"), on(3, "A"))).toEqual([1, 3]);
  expect(await remaining(1, ...[..."abcde"].map((name) => on(1, name)))).toEqual([1, 2, 3, 4, 5]);
});

test("--keep keeps the last backup that the kubun before an upgrade can restore", async () => {
  const by = (version: string, format: number, hasImages?: boolean) =>
    ({
      version,
      cluster: { ...cluster, format },
      hasImages,
      volumes: { held: [], absent: [], lost: [] },
    }) as unknown as Partial<BackupHeader>;
  const old = by("1.0.0", FORMAT - 1);
  const unconverted = by("2.0.0", FORMAT - 1, true);
  const current = by("2.0.0", FORMAT, true);
  expect(await remaining(1, old, old, current, current)).toEqual([2, 4]);
  expect(await remaining(1, old, unconverted, unconverted, current)).toEqual([1, 4]);
  expect(await remaining(1, old, by("1.1.0", FORMAT - 1), current)).toEqual([1, 2, 3]);
  expect(await remaining(1, old, current, by("2.0.1", FORMAT, true))).toEqual([1, 3]);
});

test.each([
  ["docker.io/library/x:1", "docker.io/library/x:1"],
  ["0123456789ab", "sha256:0123456789abcdef"],
  ["localhost:5000/x:1@sha256:01", "localhost:5000/x@sha256:01"],
])("--keep keeps the last backup of the image that a workload calls %s", async (name, held) => {
  const whole = { images: { held: ["other", held], absent: ["pulled"] } };
  const lacking = { images: { held: [], absent: ["pulled", name] } };
  expect(await remaining(2, whole, whole, lacking, lacking, lacking)).toEqual([2, 4, 5]);
});
