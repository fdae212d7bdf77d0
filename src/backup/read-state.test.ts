import { afterEach, expect, test } from "bun:test";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir, ownProcess } from "../cluster/model/data-dir.ts";
import { chooseDistributionsBy } from "../cluster/model/distribution.ts";
import {
  editsFileOf,
  type ManifestEdits,
  nodeFileCopyOf,
} from "../cluster/model/manifest-edits.ts";
import { ENCRYPTION_ARGUMENT, ENCRYPTION_FILE } from "../cluster/model/spec.ts";
import { copyOf } from "../components/model/paths.ts";
import { kindDistribution } from "../kind/mod.ts";
import { REVISION_BUMP } from "../store/backup/create.ts";
import { readFiles, readRestorableState } from "./read-state.ts";
import {
  backUp,
  bytes,
  keysOf,
  note,
  put,
  removeTemporaries,
  restore,
  settings,
  stoppedCluster,
  temporary,
  textOf,
  tree,
  withStore,
  write,
} from "./testing.ts";

afterEach(removeTemporaries);

test("a restored cluster has the objects, keys and volumes, a new ID, and a higher revision than clients have seen", async () => {
  const copy = await restore(await backUp(await stoppedCluster()));
  expect(copy.read()).toMatchObject({
    nodeName: "first",
    serviceCidr: "10.96.0.0/12",
    restoredFrom: "0000000a",
  });
  expect(copy.read()!.id).not.toBe("0000000a");
  expect([tree(copy.file("pki")), tree(copy.file("node"))]).toEqual([
    ["ca.key"],
    ["volumes", "volumes/pvc-1", "volumes/pvc-1/deep", "volumes/pvc-1/deep/table"],
  ]);
  expect(readFileSync(copy.file("pki/ca.key"), "utf8")).toBe("pki/ca.key");
  expect(await keysOf(copy)).toEqual(["/registry/secrets/default/a"]);
  await withStore(copy.file("etcd"), async (client) => {
    const { kvs, revision } = await client.range(bytes("/registry/secrets/default/a"));
    expect([Buffer.from(kvs[0]!.value).toString(), kvs[0]!.modRevision]).toEqual([
      "k8s:enc:aesgcm:v1:key:sealed",
      2,
    ]);
    expect(revision).toBeGreaterThanOrEqual(REVISION_BUMP + 3);
    await expect(client.range(bytes("/"), { revision: 3 })).rejects.toThrow("compacted");
  });
});

test("a volume that the backup lacks is restored empty only on request", async () => {
  const file = await backUp(await stoppedCluster(), false);
  expect(tree((await restore(file)).file("node"))).toEqual(["volumes"]);
  const requested = await restore(file, undefined, true);
  expect(tree(requested.file("node"))).toEqual(["volumes", "volumes/pvc-1"]);
});

test("a backup has the last valid Corefile, and the registry without its uploads", async () => {
  const original = await stoppedCluster();
  for (const path of ["corefile.json", "registry/blobs/a", "registry/port", "registry/uploads/b"])
    write(original.file(path), path);
  const copy = await restore(await backUp(original));
  expect(readFileSync(copy.file("corefile.json"), "utf8")).toBe("corefile.json");
  expect(tree(copy.file("registry"))).toEqual(["blobs", "blobs/a", "port"]);
});

test("a backup has no logs, and nothing of a node without volumes", () => {
  const dir = temporary();
  for (const path of ["log/kubun.log", "node/kubelet/state", "node2/volumes/pvc-1/table"])
    write(join(dir, path));
  const paths = [...readFiles(dir)].flatMap((part) =>
    part.type === "entry" ? textOf(part.path) : [],
  );
  expect(paths).toEqual([
    "node2",
    "node2/volumes",
    "node2/volumes/pvc-1",
    "node2/volumes/pvc-1/table",
  ]);
});

async function clusterWith(cluster: ClusterFile): Promise<DataDir> {
  const dir = new DataDir(temporary());
  await withStore(dir.file("etcd"), (client) => put(client, "/registry/configmaps/a/b", "{}"));
  dir.initialize(cluster);
  return dir;
}

const options = { volumes: true, images: true, note };

test.each<[string, (dir: DataDir) => unknown]>([
  [
    "is being deleted",
    (dir) => dir.set({ operation: { kind: "delete", process: ownProcess(), keepsVolumes: false } }),
  ],
  ["is gone", (dir) => rmSync(dir.file("cluster.json"))],
  ["has been replaced", (dir) => dir.set({ id: "0000000b" })],
])("a backup fails if the cluster %s before its last file is read", async (_, remove) => {
  const dir = await clusterWith(settings);
  const parts = readRestorableState(dir, settings, options);
  await parts.next();
  remove(dir);
  await expect(Array.fromAsync(parts)).rejects.toThrow("was deleted before it was copied");
});

test("a backup fails before its first object if a restore could not decrypt one", async () => {
  const parts = readRestorableState(await stoppedCluster(), settings, options);
  await expect(parts.next()).rejects.toThrow("could not decrypt secrets/default/a");
});

test.each<[string, boolean, Partial<ManifestEdits>, string]>([
  [
    "takes the keys that a kind node has read from a mount",
    true,
    { encryptionConfig: "/keys" },
    "new",
  ],
  [
    "keeps the spec's keys if their file is not mounted",
    false,
    { encryptionConfig: "/keys" },
    "old",
  ],
  [
    "keeps the spec's keys if the node uses none",
    true,
    { removedFlags: [ENCRYPTION_ARGUMENT] },
    "old",
  ],
])("a backup %s", async (_, isMounted, edits, expected) => {
  chooseDistributionsBy(async (spec) => kindDistribution(spec));
  const mount = temporary();
  const file = join(mount, "keys.json");
  const cluster = {
    ...settings,
    apiServerArgs: [`${ENCRYPTION_ARGUMENT}=${file}`],
    nodeMounts: isMounted ? [{ hostPath: mount, nodePath: "/mount" }] : [],
  };
  const dir = await clusterWith(cluster);
  write(copyOf(file, dir.path), "old");
  write(nodeFileCopyOf(dir.path, "kube-apiserver", "/keys"), "new");
  write(
    editsFileOf(dir.path, "kube-apiserver"),
    JSON.stringify({ version: 1, removedFlags: [], ...edits }),
  );
  await Array.fromAsync(readRestorableState(dir, cluster, options));
  expect(readFileSync(copyOf(file, dir.path), "utf8")).toBe(expected);
});

test("a cluster with --secrets-encryption is backed up with its own keys", async () => {
  const cluster = { ...settings, encryptionKey: "key" };
  const dir = await clusterWith(cluster);
  write(dir.file(ENCRYPTION_FILE), "keys");
  const parts = await Array.fromAsync(readRestorableState(dir, cluster, options));
  expect(parts.at(-1)).toMatchObject({ type: "data", bytes: new TextEncoder().encode("keys") });
});
