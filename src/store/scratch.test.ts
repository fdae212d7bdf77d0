// A member's real scratch file, which has no name and is therefore reached through /proc.
import { describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import {
  mkdtempSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { copyBytes } from "../platform/bytes.ts";
import { connect, createClient } from "../rpc/client.ts";
import { Maintenance } from "../rpc/gen/etcd/rpc_pb.ts";
import { lacks } from "../testing/needs.ts";
import { eventually } from "../testing/until.ts";
import { Store } from "./mod.ts";
import { Block } from "./mvcc/block.ts";
import { UnnamedFile } from "./scratch/file.ts";

const key = Buffer.from("key");
const VALUE_BYTES = 200_000;

class Fixture implements AsyncDisposable {
  readonly dataDir = mkdtempSync(join(tmpdir(), "kubun-scratch-"));
  readonly values = new Map<number, Uint8Array>();
  readonly store = new Store({
    dataDir: this.dataDir,
    unsafeNoFsync: true,
    listen: [{ host: "127.0.0.1", port: 0 }],
  });
  readonly client = this.store.client();

  async write(count: number, length: number = VALUE_BYTES): Promise<void> {
    for (let i = 0; i < count; i++) {
      const value = new Uint8Array(randomBytes(length));
      const { revision } = await this.client.txn([], [{ type: "put", key, value }]);
      this.values.set(revision, value);
    }
  }

  /** The revisions whose values read back differently. */
  async wrongRevisions(): Promise<number[]> {
    const wrong: number[] = [];
    for (const [revision, value] of this.values) {
      const { kvs } = await this.client.range(key, { revision });
      if (Buffer.compare(kvs[0]!.value, value) !== 0) wrong.push(revision);
    }
    return wrong;
  }

  /** The size of all buffers that the values keep in memory. */
  get heapBytes(): number {
    const { mvcc } = this.store.member.state;
    const buffers = new Set<ArrayBufferLike | undefined>();
    mvcc.visitEvents(2, mvcc.revision, { start: "", end: undefined }, ({ kv: { source } }) =>
      buffers.add((source instanceof Block ? source.compressed : source)?.buffer),
    );
    return [...buffers].reduce((sum, buffer) => sum + (buffer?.byteLength ?? 0), 0);
  }

  get scratchFile(): string | undefined {
    const isScratch = (path: string): boolean => {
      try {
        return readlinkSync(path).endsWith(`${this.dataDir}/scratch.tmp (deleted)`);
      } catch {
        return false;
      }
    };
    return readdirSync("/proc/self/fd")
      .map((fd) => `/proc/self/fd/${fd}`)
      .find(isScratch);
  }

  /** The first 4 MiB of a store and its last batch of 2 MiB stay in the heap. */
  untilSpilled(): Promise<unknown> {
    return eventually(() => expect(this.heapBytes).toBeLessThan(7 * 2 ** 20));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.store.stop();
    rmSync(this.dataDir, { recursive: true });
  }
}

describe.skipIf(lacks(["Linux", process.platform === "linux"]))("a member's scratch file", () => {
  test("takes old revisions, also after a restart, and is private, emptied and closed", async () => {
    await using fixture = new Fixture();
    await fixture.store.start();
    await fixture.write(100);
    await fixture.untilSpilled();
    await fixture.store.reopen(() => {});
    await fixture.untilSpilled();
    expect(await fixture.wrongRevisions()).toEqual([]);
    expect(statSync(fixture.scratchFile!).mode & 0o777).toBe(0o600);
    expect(readdirSync(fixture.dataDir)).not.toContain("scratch.tmp");
    await fixture.client.compact(fixture.store.member.state.mvcc.revision, { physical: true });
    await eventually(() => expect(statSync(fixture.scratchFile!).size).toBe(0));
    await fixture.store.stop();
    await eventually(() => expect(fixture.scratchFile).toBeUndefined());
  });

  test.each([
    ["truncated", (file: string) => truncateSync(file, 1_000_000)],
    ["overwritten", (file: string) => writeFileSync(file, randomBytes(statSync(file).size))],
  ])("is replaced from the snapshot and the WAL once it is %s", async (_, damage) => {
    await using fixture = new Fixture();
    await fixture.store.start();
    await fixture.write(50);
    await fixture.store.member.snapshot();
    await fixture.write(50);
    await fixture.untilSpilled();
    damage(fixture.scratchFile!);
    expect(await fixture.wrongRevisions()).toEqual([]);
    await eventually(() => expect(fixture.scratchFile).toBeUndefined());
    await fixture.write(1);
    await fixture.store.member.snapshot();
    await fixture.store.reopen(() => {});
    expect(await fixture.wrongRevisions()).toEqual([]);
  });

  test("passes no damage on to a snapshot", async () => {
    await using fixture = new Fixture();
    await fixture.store.start();
    await fixture.write(100);
    await fixture.untilSpilled();
    truncateSync(fixture.scratchFile!);
    await fixture.store.member.snapshot();
    await fixture.store.reopen(() => {});
    expect(await fixture.wrongRevisions()).toEqual([]);
  });

  test("keeps the revisions that a backup is sending past their compaction, and then frees them", async () => {
    await using fixture = new Fixture();
    await fixture.store.start();
    await fixture.write(150);
    await fixture.untilSpilled();
    using channel = connect({
      host: "127.0.0.1",
      port: Number(new URL(fixture.store.address!).port),
    });
    const blobs: Uint8Array[] = [];
    for await (const { blob } of createClient(Maintenance, channel).snapshot({})) {
      if (blobs.push(copyBytes(blob)) > 1) continue;
      await fixture.client.compact(fixture.store.member.state.mvcc.revision, { physical: true });
    }
    const backup = Buffer.concat(blobs);
    expect(backup.includes(Buffer.from([...fixture.values.values()][120]!))).toBe(true);
    await eventually(() => expect(statSync(fixture.scratchFile!).size).toBe(0));
  });

  test("leaves the last free space of a disk to the WAL", async () => {
    await using fixture = new Fixture();
    const file = new UnnamedFile(fixture.dataDir, Number.MAX_SAFE_INTEGER);
    expect(() => file.resize(1)).toThrow("is almost full");
    expect(fixture.scratchFile).toBeUndefined();
  });
});

test("a restarted store keeps its values' bytes, and no WAL segment", async () => {
  await using fixture = new Fixture();
  await fixture.store.start();
  await fixture.write(200, 50);
  await fixture.store.reopen(() => {});
  expect(fixture.heapBytes).toBe(200 * 50);
});
