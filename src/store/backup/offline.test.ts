// Tests `etcd snapshot save --data-dir`, which reads a stopped store.
//
// @integration
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Store } from "../mod.ts";
import { NO_LEASE, Version } from "../mvcc/types.ts";
import { buildStateMachine } from "../state/build.ts";
import { createStore, singleMemberCluster } from "./create.ts";
import { offlineSnapshot } from "./offline.ts";
import { restoreSnapshot } from "./restore.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-offline-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const bytes = (s: string) => new TextEncoder().encode(s);
const all = { key: Uint8Array.of(0), end: Uint8Array.of(0) };

async function save(file: string, ...flags: string[]): Promise<{ code: number; err: string }> {
  const command = [
    process.execPath,
    join(import.meta.dir, "../../main.ts"),
    "store",
    "snapshot",
    "save",
    file,
    ...flags,
  ];
  const child = Bun.spawn(command, { cwd: dir, stdout: "ignore", stderr: "pipe" });
  const err = await new Response(child.stderr).text();
  return { code: await child.exited, err };
}

test("a stopped cluster's data directory gives the same snapshot as its running store, and a locked one is rejected", async () => {
  const cluster = join(dir, "cluster");
  const store = new Store({ dataDir: join(cluster, "etcd"), name: "kubun" });
  await store.start();
  const client = store.client();
  for (let i = 0; i < 100; i++)
    await client.txn([], [{ type: "put", key: bytes(`k${i % 30}`), value: bytes(`value ${i}`) }]);
  const before = await client.range(all.key, { end: all.end });
  const file = join(dir, "offline.db");
  const running = await save(file, `--data-dir=${cluster}`);
  expect(running.err).toContain(`is in use by process ${process.pid}: stop it first`);
  expect(running.code).toBe(1);
  expect(readdirSync(dir).filter((name) => name.startsWith("offline.db"))).toEqual([]);
  await store.stop();

  expect(await save(file, `--data-dir=${cluster}`)).toEqual({ code: 0, err: "" });
  const options = {
    dataDir: join(dir, "restored"),
    name: "a",
    initialCluster: "a=http://127.0.0.1:1",
    initialClusterToken: "t",
    initialAdvertisePeerUrls: ["http://127.0.0.1:1"],
    skipHashCheck: false,
  };
  expect(await restoreSnapshot(file, options)).toMatchObject({
    revision: before.revision,
    keys: 30,
  });
  const restored = new Store({ dataDir: options.dataDir, name: "a" });
  await restored.start();
  expect(await restored.client().range(all.key, { end: all.end })).toEqual(before);
  await restored.stop();
  // The directory is still usable.
  const again = new Store({ dataDir: join(cluster, "etcd"), name: "kubun" });
  await again.start();
  expect((await again.client().range(all.key, { end: all.end })).kvs).toEqual(before.kvs);
  await again.stop();
});

test("a member of a multi-member cluster and a directory without etcd data are rejected with advice", async () => {
  const initialCluster = ["a", "b", "c"]
    .map((name, i) => `${name}=http://127.0.0.1:${i + 1}`)
    .join(",");
  const file = join(dir, "offline.db");
  const dataDir = join(dir, "one-of-three");
  await restoreSnapshot(file, {
    dataDir,
    name: "a",
    initialCluster,
    initialClusterToken: "t",
    initialAdvertisePeerUrls: ["http://127.0.0.1:1"],
    skipHashCheck: false,
  });
  for (const [flags, message, code] of [
    [
      [`--data-dir=${dataDir}`],
      `${dataDir} belongs to one of 3 members; take the snapshot from a running member`,
      1,
    ],
    [[`--data-dir=${join(dir, "nothing")}`], "contains no etcd data", 1],
    [
      [`--data-dir=${dataDir}`, "--endpoints=127.0.0.1:1"],
      "--data-dir takes an offline snapshot",
      2,
    ],
  ] as const) {
    const r = await save(join(dir, "none.db"), ...flags);
    expect(r.err).toContain(message);
    expect(r.code).toBe(code);
    expect(existsSync(join(dir, "none.db"))).toBe(false);
  }
  expect(existsSync(join(dir, "nothing"))).toBe(false);
});

test("a store that was rebuilt from objects keeps all keys of one transaction in its snapshot", async () => {
  const [source, file] = [join(dir, "rebuilt"), join(dir, "rebuilt.db")];
  const versions = ["a", "b", "c"].map((key) => new Version(key, bytes(key), 5, 5, 1, NO_LEASE, 0));
  await createStore(source, buildStateMachine(versions, 100), singleMemberCluster("kubun"));
  await writeFile(file, offlineSnapshot(source));
  const restored = await restoreSnapshot(file, {
    dataDir: join(dir, "rebuilt-restored"),
    name: "a",
    initialCluster: "a=http://127.0.0.1:1",
    initialClusterToken: "t",
    initialAdvertisePeerUrls: ["http://127.0.0.1:1"],
    skipHashCheck: false,
  });
  expect(restored).toMatchObject({ revision: 100, keys: 3 });
});
