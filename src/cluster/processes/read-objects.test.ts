// @integration
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Store } from "../../store/mod.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { readObjects } from "./read-objects.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-read-objects-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const server = "https://127.0.0.1:1";

async function count(
  keys: string[],
  isExternal: boolean,
  settings: Partial<ClusterFile>,
): Promise<number> {
  const path = mkdtempSync(join(root, "cluster-"));
  const store = new Store({
    dataDir: join(path, "etcd"),
    unsafeNoFsync: true,
    listen: [{ host: "127.0.0.1", port: 0 }],
  });
  await store.start();
  try {
    for (const key of keys)
      await store
        .client()
        .txn([], [{ type: "put", key: Buffer.from(`/registry/${key}`), value: Buffer.from("{}") }]);
    if (!isExternal) await store.stop();
    const etcd = isExternal ? { servers: [store.address!], prefix: "/registry" } : undefined;
    const cluster = { runDir: "/dev/null/run", etcd, ...settings } as ClusterFile;
    const batches = await Array.fromAsync(readObjects({ path }, cluster, () => {}));
    return batches.flatMap(({ objects }) => objects).length;
  } finally {
    if (isExternal) await store.stop();
  }
}

test.each([
  ["an empty external etcd", [], true],
  [
    "an external etcd with only what a running cluster wrote since",
    ["leases/kube-node-lease/a"],
    true,
  ],
  ["an empty built-in etcd", [], false],
])("%s can't be copied", async (_, keys, isExternal) => {
  await expect(count(keys, isExternal, { server })).rejects.toThrow(
    "has lost the cluster's objects",
  );
});

test("a store that has its objects, or whose cluster has never started, can be copied", async () => {
  expect(await count(["clusterroles/admin", "leases/kube-node-lease/a"], true, { server })).toBe(2);
  expect(await count(["configmaps/default/a"], false, { server })).toBe(1);
  expect(await count([], true, {})).toBe(0);
});
