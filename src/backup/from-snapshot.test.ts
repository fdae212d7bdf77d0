import { afterEach, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { kubernetesVersions, UNRECORDED_VERSION } from "../api/version.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir } from "../cluster/model/data-dir.ts";
import { offlineSnapshot } from "../store/backup/offline.ts";
import { isSnapshot, stateOfSnapshot } from "./from-snapshot.ts";
import type { BackupHeader } from "./state.ts";
import {
  keysOf,
  note,
  put,
  removeTemporaries,
  settings,
  temporary,
  tree,
  withStore,
  write,
} from "./testing.ts";
import { writeState } from "./write-state.ts";

afterEach(removeTemporaries);

/** @param objects by their keys below /registry/ */
async function snapshotOf(objects: Record<string, object> = {}): Promise<string> {
  const dir = temporary();
  await withStore(join(dir, "etcd"), async (client) => {
    for (const [path, object] of Object.entries(objects))
      await put(client, `/registry/${path}`, JSON.stringify(object));
  });
  await writeFile(join(dir, "cluster.db"), offlineSnapshot(dir));
  return join(dir, "cluster.db");
}

async function read(snapshot: string, files?: string) {
  const notes: string[] = [];
  const parts = await Array.fromAsync(stateOfSnapshot(snapshot, files, (line) => notes.push(line)));
  const types = parts.map(({ type }) => type);
  return { cluster: (parts[0] as BackupHeader).cluster, types, notes };
}

const node = (name: string, podCIDR?: string, kubeletVersion?: string, annotations = {}) => ({
  [`minions/${name}`]: {
    metadata: { name, annotations },
    spec: { podCIDR },
    status: { nodeInfo: { kubeletVersion } },
  },
});
const services = (...cidrs: string[]) => ({
  "servicecidrs/kubernetes": { metadata: {}, spec: { cidrs } },
});

test("the objects of a snapshot are restored with the keys and volumes beside it", async () => {
  const snapshot = await snapshotOf({ "configmaps/default/a": {} });
  const [files, copy] = [temporary(), new DataDir(join(temporary(), "copy"))];
  write(join(files, "pki/ca.key"));
  write(join(files, "node/volumes/pvc-1/table"));
  await writeState(stateOfSnapshot(snapshot, files, note), copy, { note });
  expect(await keysOf(copy)).toEqual(["/registry/configmaps/default/a"]);
  expect(tree(copy.path)).toEqual(expect.arrayContaining(tree(files)));
});

const oldest = kubernetesVersions[0]!;

test.each<[string, Record<string, object>, Partial<ClusterFile>]>([
  [
    "no nodes has no runtime, and the default networks",
    {},
    {
      runtime: "none",
      podCidr: "10.244.0.0/16",
      serviceCidr: "10.96.0.0/12",
      kubernetesVersion: UNRECORDED_VERSION,
    },
  ],
  [
    "several nodes is named after the first, and has the version of the newest",
    {
      ...node("a-joined", "10.9.0.0/24", "v1.36.1"),
      ...node("dev", "10.201.3.0/24", "v1.34.0"),
      ...node("dev-2"),
    },
    { nodeName: "dev", nodes: 3, podCidr: "10.201.0.0/16", kubernetesVersion: "1.36" },
  ],
  [
    "simulated nodes runs only the real ones",
    {
      ...node("k", "10.9.0.0/24", "fake", { "kwok.x-k8s.io/node": "fake" }),
      ...node("real", "10.201.0.0/24", `v${oldest}.0`),
    },
    { nodeName: "real", nodes: 1, podCidr: "10.201.0.0/16", kubernetesVersion: oldest },
  ],
  [
    "an IPv6 node gets the /56 of its pods",
    { ...node("dev", "fd00:1:2:3::/64"), ...services("fd00:5::/112") },
    { podCidr: "fd00:1:2::/56", serviceCidr: "fd00:5::/112" },
  ],
  [
    "IPv6 Services and no nodes gets IPv6 pods",
    services("fd00:5::/112"),
    { podCidr: "fd00:10:244::/56" },
  ],
])("a snapshot with %s", async (_, objects, expected) =>
  expect((await read(await snapshotOf(objects))).cluster).toMatchObject(expected),
);

test("a dual-stack snapshot needs its cluster.json, which is then used as it is", async () => {
  const snapshot = await snapshotOf(services("10.96.0.0/12", "fd00:5::/112"));
  await expect(read(snapshot)).rejects.toThrow("dual-stack cluster: add --files");
  const files = temporary();
  write(join(files, "cluster.json"), JSON.stringify(settings));
  expect((await read(snapshot, files)).cluster).toEqual(settings);
});

test("the user is told which files are missing, and a directory with neither is refused", async () => {
  const snapshot = await snapshotOf();
  const [noRecord, noKeys] = ["Without cluster.json", "Without pki/"].map(expect.stringContaining);
  expect(await read(snapshot)).toMatchObject({
    types: ["header", "objects"],
    notes: [noRecord, noKeys],
  });
  const [withRecord, withKeys] = [temporary(), temporary()];
  await expect(read(snapshot, withKeys)).rejects.toThrow("has neither cluster.json nor pki/");
  write(join(withRecord, "cluster.json"), JSON.stringify(settings));
  write(join(withKeys, "pki/ca.key"));
  expect((await read(snapshot, withRecord)).notes).toEqual([noKeys]);
  expect((await read(snapshot, withKeys)).notes).toEqual([noRecord]);
});

test("a snapshot with a damaged value is refused", async () => {
  const snapshot = await snapshotOf({ "configmaps/default/a": { data: "DAMAGED" } });
  writeFileSync(snapshot, readFileSync(snapshot, "latin1").replace("DAMAGED", "damaged"), "latin1");
  await expect(read(snapshot)).rejects.toThrow("expected sha256");
});

test("a snapshot is recognized by its first 20 bytes", async () => {
  const file = readFileSync(await snapshotOf());
  const starts = [file.subarray(0, 20), file.subarray(0, 19), Buffer.alloc(20)];
  expect(starts.map(isSnapshot)).toEqual([true, false, false]);
});
