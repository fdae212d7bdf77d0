// @integration
// @needs linux
import { afterEach, expect, setSystemTime, test } from "bun:test";
import { hash } from "node:crypto";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import * as fc from "fast-check";
import { seed } from "../testing/seed.ts";
import { TreeReader } from "./read-tree.ts";
import type { FilePart } from "./state.ts";
import { removeTemporaries, temporary, tree, write } from "./testing.ts";
import { VolumeChanged, VolumeCopy } from "./volume-copy.ts";
import { withRelated } from "./volume-writers.ts";
import { TreeWriter } from "./write-tree.ts";

afterEach(() => {
  setSystemTime();
  removeTemporaries();
});

const VOLUME = "node/volumes/pvc-1";
const MIB = 2 ** 20;
const afterAllWrites = { time: Number.POSITIVE_INFINITY, checkDeadline() {} };

function newVolume(): string {
  const volume = join(temporary(), VOLUME);
  fs.mkdirSync(volume, { recursive: true });
  return volume;
}

function copyOf(volume: string): VolumeCopy {
  let id = 0;
  return new VolumeCopy(
    { hostPath: volume, path: VOLUME },
    { scratchDir: temporary(), nextId: () => ++id },
  );
}

/** Copies the parts' data, whose buffer is reused. */
const kept = (parts: Generator<FilePart>): Iterable<FilePart> =>
  parts.map((part) => (part.type === "data" ? { ...part, bytes: Buffer.from(part.bytes) } : part));

/** Returns the directory of the volume that the parts make. */
function restored(parts: Iterable<FilePart>): string {
  const root = temporary();
  using writer = new TreeWriter(root);
  const parents = new TreeReader().read(
    Buffer.from(dirname(dirname(newVolume()))),
    Buffer.from("node"),
  );
  for (const part of [...parents.take(2), ...parts]) writer.add(part);
  void writer.finish();
  return join(root, VOLUME);
}

function contentsOf(dir: string): unknown[] {
  return tree(dir).map((name) => {
    const stats = fs.lstatSync(join(dir, name), { bigint: true });
    const content = stats.isFile() ? hash("sha1", fs.readFileSync(join(dir, name))) : undefined;
    return [name, stats.mode, stats.nlink, stats.mtimeNs, content];
  });
}

function writeAt(path: string, offset: number, bytes: Uint8Array): void {
  fs.mkdirSync(dirname(path), { recursive: true });
  const fd = fs.openSync(path, fs.constants.O_CREAT | fs.constants.O_WRONLY);
  fs.writeSync(fd, bytes, 0, bytes.length, offset);
  fs.closeSync(fd);
}

const dataBytes = (parts: readonly FilePart[]): number =>
  parts.reduce((sum, part) => sum + (part.type === "data" ? part.bytes.length : 0), 0);

/** Makes the files that exist look old enough for their timestamps to be trusted. */
async function age(): Promise<void> {
  // Longer than a tick of the kernel's clock.
  await Bun.sleep(15);
  setSystemTime(Date.now() + 60_000);
}

// "a-" and "a.b" sort before "a/b" as bytes, and after it in a walk.
const name = fc.constantFrom("a/b", "a/c/d", "a-", "a.b", "b");
const position = fc
  .tuple(fc.nat(3), fc.constantFrom(0, 1, 4096, 16_384, 20_000, MIB - 1))
  .map(([chunk, offset]) => chunk * MIB + offset);
const edit = fc.record({
  kind: fc.constantFrom("write", "write", "write", "truncate", "empty", "remove", "rename", "link"),
  path: name,
  other: name,
  at: position,
  length: fc.constantFrom(1, 5000, 40_000),
  byte: fc.nat(2),
});

type Edit = typeof edit extends fc.Arbitrary<infer T> ? T : never;

function apply(volume: string, { kind, at, length, byte, ...names }: Edit): void {
  const path = join(volume, names.path);
  const other = join(volume, names.other);
  if (kind === "write") return writeAt(path, at, Buffer.alloc(length, byte));
  if (!fs.existsSync(path)) return;
  fs.mkdirSync(dirname(other), { recursive: true });
  if (kind === "empty") fs.truncateSync(path, 0);
  if (kind === "truncate" || kind === "empty") fs.truncateSync(path, at);
  else if (kind === "remove") fs.rmSync(path);
  else if (kind === "rename") fs.renameSync(path, other);
  else if (!fs.existsSync(other)) fs.linkSync(path, other);
}

test("a copy is the volume at its second pass, whatever was written during the first and since", async () => {
  const edits = fc.array(edit, { maxLength: 8 });
  await fc.assert(
    fc.property(edits, edits, edits, edits, (before, during, between, after) => {
      const volume = newVolume();
      for (const each of before) apply(volume, each);
      using copy = copyOf(volume);
      const pending = [...during];
      const parts: FilePart[] = [];
      for (const part of kept(copy.precopy())) {
        parts.push(part);
        if (pending.length > 0) apply(volume, pending.shift()!);
      }
      for (const each of [...pending, ...between]) apply(volume, each);
      copy.capture(afterAllWrites);
      const expected = contentsOf(volume);
      for (const each of after) apply(volume, each);
      expect(contentsOf(restored([...parts, ...kept(copy.changes())]))).toEqual(expected);
      removeTemporaries();
    }),
    { seed, numRuns: 60 },
  );
});

test("the second pass holds back only the blocks that have changed", async () => {
  const volume = newVolume();
  for (const file of ["changed", "same"]) writeAt(join(volume, file), 0, Buffer.alloc(3 * MIB, 1));
  await age();
  using copy = copyOf(volume);
  const parts = [...kept(copy.precopy())];
  writeAt(join(volume, "changed"), MIB + 10, Buffer.from("new"));
  copy.capture(afterAllWrites);
  const changes = [...kept(copy.changes())];
  expect([dataBytes(parts), dataBytes(changes)]).toEqual([6 * MIB, 16_384]);
  expect(contentsOf(restored([...parts, ...changes]))).toEqual(contentsOf(volume));
});

test.each(["disk", "tmpfs"])("a write to a dirty mmap page on %s is not missed", async (where) => {
  using shm = fs.mkdtempDisposableSync("/dev/shm/kubun-backup-");
  const volume = where === "disk" ? newVolume() : shm.path;
  writeAt(join(volume, "mapped"), 0, Buffer.alloc(8192));
  const mapped = Bun.mmap(join(volume, "mapped"));
  mapped[0] = 1;
  await age();
  using copy = copyOf(volume);
  const parts = [...kept(copy.precopy())];
  mapped[0] = 2;
  copy.capture(afterAllWrites);
  expect(fs.readFileSync(join(restored([...parts, ...kept(copy.changes())]), "mapped"))[0]).toBe(2);
});

test("a write during the second pass is noticed", () => {
  const volume = newVolume();
  write(join(volume, "table"), "rows");
  using copy = copyOf(volume);
  const time = Date.now() - 60_000;
  expect(() => copy.capture({ ...afterAllWrites, time })).toThrow(VolumeChanged);
});

test("volumes are copied together if pods link them", () => {
  const writers = [
    { podUid: "c", volumes: ["3", "2"] },
    { podUid: "a", volumes: ["1"] },
    { podUid: "b", volumes: ["4"] },
    { podUid: "a", volumes: ["2"] },
  ];
  const related = withRelated(["1"], writers);
  expect([...related.volumes]).toEqual(["1", "2", "3"]);
  expect(related.writers.map(({ podUid }) => podUid)).toEqual(["a", "a", "c"]);
});
