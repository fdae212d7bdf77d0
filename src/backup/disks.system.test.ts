// Backups on a file system with reflinks, and on one that is nearly full.
import { expect, setSystemTime, test } from "bun:test";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "../platform/process.ts";
import { lacks } from "../testing/needs.ts";
import { leavingRoom } from "./disk-room.ts";
import { TreeReader } from "./read-tree.ts";
import type { FileChunk, FilePart } from "./state.ts";
import { VolumeCopy } from "./volume-copy.ts";
import { TreeWriter } from "./write-tree.ts";

const MIB = 2 ** 20;

/** @param script mounts a file system at $0 */
async function mounted(held: AsyncDisposableStack, script: string): Promise<string> {
  const dir = join(held.use(fs.mkdtempDisposableSync(join(tmpdir(), "kubun-disk-"))).path, "disk");
  fs.mkdirSync(dir);
  await mustRun(["sh", "-ec", script, dir]);
  held.defer(async () => void (await mustRun(["umount", dir])));
  return dir;
}

test.skipIf(lacks("root", "mkfs.xfs", "/dev/loop-control")).each([
  ["a backup", false, 16 * MIB + 16_384],
  ["a clone", true, 0],
])("on XFS, %s has a changed file as it was during the pause", async (_, clones, bytesRead) => {
  await using held = new AsyncDisposableStack();
  const disk = await mounted(
    held,
    "truncate -s 300M $0.img; mkfs.xfs -q $0.img; mount -o loop $0.img $0",
  );
  const volume = join(disk, "source/node/volumes/v");
  const table = join(volume, "table");
  for (const dir of [volume, join(disk, "copy")]) fs.mkdirSync(dir, { recursive: true });
  fs.writeFileSync(table, randomBytes(16 * MIB));
  using writer = new TreeWriter(join(disk, "copy"));
  const reflink = clones ? (fd: number) => writer.reflink(fd) : undefined;
  using copy = new VolumeCopy(
    { hostPath: volume, path: "node/volumes/v" },
    {
      // The node's directory is on another disk.
      scratchDir: tmpdir(),
      reflink,
      nextId: () => 1,
    },
  );
  const parents = new TreeReader().read(
    Buffer.from(join(disk, "source/node")),
    Buffer.from("node"),
  );
  let read = 0;
  for (const part of parents.take(2)) writer.add(part);
  const transfer = (parts: ReturnType<VolumeCopy["changes"]>): void => {
    for (const part of parts) {
      if (part.type === "data") read += part.bytes.length;
      writer.add(part);
    }
  };

  transfer(copy.precopy());
  fs.writeFileSync(table, "changed", { flag: "r+" });
  let checks = 0;
  copy.capture({ time: Number.POSITIVE_INFINITY, checkDeadline: () => void checks++ });
  const expected = fs.readFileSync(table);
  fs.writeFileSync(table, "changed after the pause", { flag: "r+" });
  transfer(copy.changes());
  await writer.finish();

  expect(fs.readFileSync(join(disk, "copy/node/volumes/v/table")).equals(expected)).toBe(true);
  // The pause has looked at the file, twice, and its directory, and at none of the file's chunks.
  expect([read, checks]).toEqual([bytesRead, 3]);
});

/** Counts the looks at the deadline during the second pass: a few for each file, and one for each chunk. */
function countChecks(volume: string, between: () => void): { checks: number; changes: FilePart[] } {
  const context = { scratchDir: tmpdir(), nextId: () => 1 };
  using copy = new VolumeCopy({ hostPath: volume, path: "node/volumes/v" }, context);
  Array.from(copy.precopy());
  between();
  let checks = 0;
  copy.capture({ time: Number.POSITIVE_INFINITY, checkDeadline: () => void checks++ });
  return { checks, changes: [...copy.changes()].filter(({ type }) => type === "data") };
}

test.skipIf(lacks("root", "mkfs.xfs", "/dev/loop-control"))(
  "a volume that is an XFS disk of its own is not read during the pause",
  async () => {
    await using held = new AsyncDisposableStack();
    const disk = await mounted(
      held,
      "truncate -s 300M $0.img; mkfs.xfs -q $0.img; mount -o loop $0.img $0",
    );
    fs.writeFileSync(join(disk, "table"), randomBytes(16 * MIB));
    const { checks, changes } = countChecks(disk, () =>
      fs.appendFileSync(join(disk, "table"), "x"),
    );
    expect([checks, changes.length, fs.readdirSync(disk)]).toEqual([3, 1, ["table"]]);
  },
);

test.skipIf(lacks("root", "mkfs.btrfs", "chattr", "/dev/loop-control"))(
  "on btrfs, a file that cannot be cloned is the only one that is read during the pause",
  async () => {
    await using held = new AsyncDisposableStack();
    const disk = await mounted(
      held,
      "truncate -s 300M $0.img; mkfs.btrfs -q $0.img; mount -o loop $0.img $0; touch $0/a; chattr +C $0/a",
    );
    const grow = (a: number, b: number): void => {
      fs.appendFileSync(join(disk, "a"), randomBytes(a));
      fs.appendFileSync(join(disk, "b"), randomBytes(b));
    };
    grow(MIB, MIB);
    const { checks } = countChecks(disk, () => grow(1, 1));
    expect(countChecks(disk, () => grow(1, 16 * MIB)).checks).toBe(checks);
  },
);

test.skipIf(lacks("root"))(
  "on an overlay, the pause reads no unchanged file, and misses no write to a mapped page",
  async () => {
    await using held = new AsyncDisposableStack();
    const disk = await mounted(
      held,
      "mkdir $0.l $0.u $0.w; mount -t overlay -o lowerdir=$0.l,upperdir=$0.u,workdir=$0.w x $0",
    );
    const table = join(disk, "table");
    fs.writeFileSync(table, randomBytes(16 * MIB));
    const script = `const bytes = Bun.mmap(process.argv[1]);
      for await (const line of console) console.log((bytes[0] = Number(line)));`;
    const writer = held.use(Bun.spawn([process.execPath, "-e", script, table], { stdin: "pipe" }));
    const output = writer.stdout.getReader();
    const write = async (byte: number): Promise<void> => {
      writer.stdin.write(`${byte}\n`);
      await output.read();
    };
    await write(1);
    // Longer than a tick of the kernel's clock. Then the file looks old enough to be trusted.
    await Bun.sleep(15);
    setSystemTime(Date.now() + 60_000);
    held.defer(() => void setSystemTime());
    const context = { scratchDir: tmpdir(), nextId: () => 1 };
    using copy = new VolumeCopy({ hostPath: disk, path: "node/volumes/v" }, context);
    Array.from(copy.precopy());
    await write(2);
    copy.capture({ time: Number.POSITIVE_INFINITY, checkDeadline() {} });
    expect([...copy.changes()].at(-1)).toMatchObject({ type: "data", offset: 0 });
    expect(countChecks(disk, () => {})).toEqual({ checks: 2, changes: [] });
  },
);

test.skipIf(lacks("root"))(
  "a backup stops before it fills the cluster's disk, but no other",
  async () => {
    await using held = new AsyncDisposableStack();
    const disk = await mounted(held, "mount -t tmpfs -o size=100m tmpfs $0");
    async function* endless(): AsyncGenerator<FileChunk> {
      for (;;) yield { type: "data", offset: 0, bytes: Buffer.alloc(MIB) };
    }
    async function backUp(dataDir: string): Promise<void> {
      fs.rmSync(join(disk, "backup"), { force: true });
      for await (const part of leavingRoom(endless(), disk, dataDir))
        fs.appendFileSync(join(disk, "backup"), (part as FileChunk).bytes);
    }
    await expect(backUp(disk)).rejects.toThrow("would fill the disk of the cluster's data");
    expect(fs.statfsSync(disk).bavail).toBeGreaterThan(0);
    await expect(backUp(tmpdir())).rejects.toThrow("ENOSPC");
  },
);
