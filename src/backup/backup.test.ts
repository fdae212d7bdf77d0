// @integration
import { afterEach, describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { PersistentVolume } from "../api/gen/core/v1.ts";
import { protobufSerializer } from "../apiserver/stored-form.ts";
import type { StoreClient } from "../client/etcd/store-client.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir, ownProcess } from "../cluster/model/data-dir.ts";
import type { StoredObject } from "../cluster/model/stored-object.ts";
import { readPages } from "../cluster/processes/store-pages.ts";
import { mkfifo } from "../platform/ffi.ts";
import { REVISION_BUMP } from "../store/backup/create.ts";
import { offlineSnapshot } from "../store/backup/offline.ts";
import { MemoryStore } from "../store/memory.ts";
import { Store } from "../store/mod.ts";
import { Members } from "../store/testing/members.ts";
import { decodeArchive, encodeArchive } from "./archive.ts";
import { stateOfSnapshot } from "./from-snapshot.ts";
import { backupsToPrune } from "./names.ts";
import { headerOf, readRestorableState, readState } from "./read-state.ts";
import { renumber, swapPodCidrs } from "./renumber.ts";
import { repairStore } from "./repair.ts";
import type { BackupPart, FileEntry } from "./state.ts";
import { Summary } from "./summary.ts";
import { writeState } from "./write-state.ts";

const dirs: string[] = [];
afterEach(() => {
  for (const dir of dirs.splice(0)) fs.rmSync(dir, { recursive: true, force: true });
});

function temporary(): string {
  dirs.push(fs.mkdtempSync(join(tmpdir(), "kubun-backup-")));
  process.env.KUBUN_HOME ??= join(dirs.at(-1)!, "home");
  return dirs.at(-1)!;
}

const bytes = (text: string) => Buffer.from(text);
const put = (client: StoreClient, key: string, value: string) =>
  client.txn([], [{ type: "put", key: bytes(key), value: bytes(value) }]);
const note = () => {};

async function* stream<T>(...items: T[]): AsyncGenerator<T> {
  yield* items;
}

const settings: ClusterFile = {
  format: 1,
  id: "0000000a",
  runDir: "/dev/null/run",
  createdAt: "",
  runtime: "none",
  nodeName: "first",
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/12",
  clusterDomain: "cluster.local",
};

async function withStore<T>(dataDir: string, use: (client: StoreClient) => Promise<T>): Promise<T> {
  const store = new Store({ dataDir, unsafeNoFsync: true });
  await store.start();
  return use(store.client()).finally(() => store.stop());
}

const keysOf = (dir: DataDir): Promise<string[]> =>
  withStore(dir.file("etcd"), async (client) =>
    (await client.range(bytes("/"), { end: bytes("0") })).kvs.map(({ key }) =>
      Buffer.from(key).toString(),
    ),
  );

async function stoppedCluster(): Promise<DataDir> {
  const dir = new DataDir(join(temporary(), "original"));
  for (const path of ["pki/etcd", "node/volumes/pvc-1/deep", "node/kubelet"])
    fs.mkdirSync(dir.file(path), { recursive: true });
  for (const path of [
    "pki/ca.key",
    "pki/etcd/ca.key",
    "node/kubelet/state",
    "node/volumes/pvc-1/deep/table",
  ])
    fs.writeFileSync(dir.file(path), path);
  await withStore(dir.file("etcd"), async (client) => {
    await put(client, "/registry/secrets/default/a", "k8s:enc:aesgcm:v1:key:sealed");
    await put(client, "/registry/configmaps/kube-system/kubun-control-planes", "{}");
  });
  return dir;
}

const backUp = async (dir: DataDir, volumes = true): Promise<Buffer> =>
  Buffer.concat(await Array.fromAsync(encodeArchive(readState(dir, settings, { volumes, note }))));

async function restore(
  file: Uint8Array,
  path: string = join(temporary(), "copy"),
): Promise<DataDir> {
  const dir = new DataDir(path);
  await writeState(decodeArchive(stream(file), "the file"), dir, { note });
  return dir;
}

const tree = (dir: string): string[] =>
  (fs.readdirSync(dir, { recursive: true }) as string[]).sort();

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

test("a backup fails if the cluster is deleted before its last file is read", async () => {
  const dir = new DataDir(temporary());
  await withStore(dir.file("etcd"), (client) => put(client, "/registry/configmaps/a/b", "{}"));
  dir.initialize(settings);
  const parts = readRestorableState(dir, settings, { volumes: true, note });
  await parts.next();
  dir.set({ operation: { kind: "delete", process: ownProcess(), keepsVolumes: false } });
  await expect(Array.fromAsync(parts)).rejects.toThrow("was deleted before it was copied");
});

test("a backup keeps the Kubernetes version, in a format that earlier releases refuse", async () => {
  const dir = await stoppedCluster();
  const parts = readState(
    dir,
    { ...settings, kubernetesVersion: "1.37" },
    { volumes: false, note },
  );
  const file = Buffer.concat(await Array.fromAsync(encodeArchive(parts)));
  expect(
    [await backUp(dir), file].map((archive) => archive.readUInt32LE("kubunbak".length)),
  ).toEqual([1, 2]);
  expect((await restore(file)).read()).toMatchObject({ kubernetesVersion: "1.37", format: 5 });
});

test("without their contents, volumes are restored as empty directories", async () => {
  expect(tree((await restore(await backUp(await stoppedCluster(), false))).file("node"))).toEqual([
    "volumes",
    "volumes/pvc-1",
  ]);
});

test("a volume keeps modes, times, links, holes, pipes and names that are not UTF-8", async () => {
  const original = await stoppedCluster();
  const at = (dir: DataDir, name: string) =>
    Buffer.concat([bytes(dir.file("node/volumes/pvc-1/")), Buffer.from(name, "latin1")]);
  const large = crypto.getRandomValues(Buffer.alloc(3 * 2 ** 20 + 7));
  fs.writeFileSync(at(original, "large\xff"), large);
  fs.chmodSync(at(original, "large\xff"), 0o4750);
  fs.linkSync(at(original, "large\xff"), at(original, "same"));
  fs.symlinkSync("/etc/passwd", at(original, "link"));
  mkfifo(at(original, "pipe"), 0o640);
  const fd = fs.openSync(at(original, "sparse"), "w");
  fs.writeSync(fd, "middle", 5 * 2 ** 30);
  fs.ftruncateSync(fd, 6 * 2 ** 30);
  fs.closeSync(fd);
  fs.utimesSync(at(original, "deep"), 1000, 1000);
  const copy = await restore(await backUp(original));
  const describeAll = (dir: DataDir) =>
    ["large\xff", "same", "link", "pipe", "sparse", "deep"].map((name) => {
      const { mode, uid, nlink, mtimeNs, size } = fs.lstatSync(at(dir, name), { bigint: true });
      return { name, mode, uid, nlink, mtimeNs, size };
    });
  expect(describeAll(copy)).toEqual(describeAll(original));
  expect(fs.readFileSync(at(copy, "same")).equals(large)).toBe(true);
  expect(fs.readlinkSync(at(copy, "link"))).toBe("/etc/passwd");
  expect(fs.statSync(at(copy, "sparse")).blocks).toBeLessThan(10_000);
  expect(
    await Bun.file(at(copy, "sparse").toString())
      .slice(5 * 2 ** 30, 5 * 2 ** 30 + 6)
      .text(),
  ).toBe("middle");
});

test("no damaged byte and no truncation goes unnoticed", async () => {
  const file = await backUp(await stoppedCluster());
  const decode = (damaged: Uint8Array) =>
    Array.fromAsync(decodeArchive(stream(damaged), "the file"));
  for (let at = 0; at < file.length; at++) {
    await expect(decode(file.with(at, file[at]! ^ 1))).rejects.toThrow(/damaged/);
    await expect(decode(file.subarray(0, at))).rejects.toThrow(/damaged/);
  }
  await expect(decode(Buffer.concat([file, file]))).rejects.toThrow("data after its end");
});

test("a truncated file leaves no trace, and existing data is never overwritten", async () => {
  const original = await stoppedCluster();
  const [file, parent] = [await backUp(original), temporary()];
  await expect(restore(file.subarray(0, -1), join(parent, "copy"))).rejects.toThrow("truncated");
  expect(tree(parent)).toEqual([]);
  await expect(restore(file, original.path)).rejects.toThrow("is not empty");
  await expect(restore(file, (await restore(file)).path)).rejects.toThrow(
    "already holds a cluster",
  );
});

describe("a backup can't write outside the data directory", () => {
  const entry = (path: string, content: object = { kind: "directory" }) =>
    ({
      type: "entry",
      path: bytes(path),
      mode: 0o700,
      uid: process.getuid!(),
      gid: process.getgid!(),
      modified: 0n,
      xattrs: [],
      ...content,
    }) as unknown as FileEntry;
  const volume = ["node", "node/volumes", "node/volumes/v"].map((path) => entry(path));
  const file = { kind: "file", size: 0 };
  test.each<[string, BackupPart[]]>([
    ["by ..", [entry("pki"), entry("pki/..")]],
    ["by an absolute path", [entry("/pki")]],
    ["as another file of the cluster", [entry("cluster.json", file)]],
    [
      "through a symbolic link",
      [
        ...volume,
        entry("node/volumes/v/l", { kind: "symlink", target: bytes("..") }),
        entry("node/volumes/v/l/x", file),
      ],
    ],
    [
      "through a hard link",
      [...volume, entry("node/volumes/v/l", { kind: "hardlink", target: bytes("../../other") })],
    ],
  ])("%s", async (_, parts) => {
    await expect(
      writeState(
        stream<BackupPart>(headerOf(settings, true), ...parts),
        new DataDir(join(temporary(), "copy")),
        { note },
      ),
    ).rejects.toThrow("unexpected");
  });
});

test("pages are of one revision, whatever is written meanwhile", async () => {
  const store = new MemoryStore();
  for (let i = 100; i < 200; i++) await put(store, `/registry/${i}`, "before");
  const values: string[] = [];
  for await (const { objects } of readPages(store, "/registry/")) {
    values.push(...objects.map(({ value }) => Buffer.from(value).toString()));
    for (const key of ["199", "200"]) await put(store, `/registry/${key}`, "after");
  }
  expect(values).toEqual(Array(100).fill("before"));
});

test("a page at a past revision does not read the rest of the store", async () => {
  const store = new MemoryStore();
  for (let i = 100; i < 200; i++) await put(store, `/registry/${i}`, "");
  const page = await store.range(bytes("/"), {
    end: bytes("0"),
    limit: 10,
    revision: 90,
    skipCount: true,
  });
  expect([page.kvs.length, page.more, page.count]).toEqual([10, true, 11]);
});

test("an etcd snapshot with only the keys beside it becomes a cluster with the snapshot's node and networks", async () => {
  const original = await stoppedCluster();
  await withStore(original.file("etcd"), async (client) => {
    const status = { nodeInfo: { kubeletVersion: "v1.36.2" } };
    await put(
      client,
      "/registry/minions/old",
      JSON.stringify({ metadata: { name: "old" }, spec: { podCIDR: "10.201.0.0/24" }, status }),
    );
    await put(
      client,
      "/registry/servicecidrs/kubernetes",
      JSON.stringify({ metadata: {}, spec: { cidrs: ["10.202.0.0/16"] } }),
    );
  });
  const snapshot = join(temporary(), "cluster.db");
  await fs.promises.writeFile(snapshot, offlineSnapshot(original.path));
  const copy = new DataDir(join(temporary(), "copy"));
  await writeState(stateOfSnapshot(snapshot, original.path, note), copy, {
    note,
    podCidr: "10.201.0.0/16",
    serviceCidr: "10.202.0.0/16",
  });
  expect(copy.read()).toMatchObject({
    nodeName: "old",
    nodes: 1,
    podCidr: "10.201.0.0/16",
    serviceCidr: "10.202.0.0/16",
  });
  expect(copy.read()?.kubernetesVersion).toBe("1.36");
  expect([tree(copy.file("pki")), (await keysOf(copy)).length]).toEqual([["ca.key"], 3]);
});

describe("renumbering", () => {
  const object = (name: string, value: object | Uint8Array) =>
    ({
      key: bytes(`/r/${name}`),
      value: value instanceof Uint8Array ? value : bytes(JSON.stringify(value)),
    }) as unknown as StoredObject;
  const moved = (objects: StoredObject[], ...moves: [string, string][]) =>
    Object.fromEntries(
      renumber(objects, "/r/", moves).map(({ key, value }) => [
        key.toString(),
        JSON.parse(value.toString()),
      ]),
    );

  test("renumbering keeps offsets, moves addresses that do not fit, and leaves other addresses and user data alone", () => {
    const service = {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "far" },
      spec: { clusterIP: "10.100.0.7" },
    };
    const objects = [
      object("servicecidrs/kubernetes", { cidrs: ["10.96.0.0/12", "fd00:96::/112"] }),
      object("services/specs/default/dns", { ips: ["10.96.0.10", "fd00:96::a", "192.0.2.1"] }),
      object("services/specs/default/last", { ip: "10.96.255.254" }),
      object("services/specs/default/far", protobufSerializer.encode(service)!),
      object("ipaddresses/10.100.0.7", { name: "10.100.0.7" }),
      object("minions/a", { podCIDR: "10.244.1.0/24" }),
      object("networkpolicies/default/p", { cidrs: ["10.0.0.0/8", "10.244.1.5/32"] }),
      object("crd.projectcalico.org/ipamblocks/10-244-0-0-26", {}),
      object("projectcalico.org/ipamblocks/10-244-0-0-26", {}),
      object("projectcalico.org/ippools/default", { cidr: "10.244.0.0/16" }),
      object("configmaps/default/mine", { data: "10.96.0.10" }),
    ];
    expect(
      moved(
        objects,
        ["10.96.0.0/12", "10.112.0.0/16"],
        ["10.244.0.0/16", "10.245.0.0/16"],
        ["fd00:96::/112", "fd01::/112"],
      ),
    ).toEqual({
      "/r/servicecidrs/kubernetes": { cidrs: ["10.112.0.0/16", "fd01::/112"] },
      "/r/services/specs/default/dns": { ips: ["10.112.0.10", "fd01::a", "192.0.2.1"] },
      "/r/services/specs/default/last": { ip: "10.112.255.254" },
      "/r/services/specs/default/far": expect.objectContaining({
        spec: expect.objectContaining({ clusterIP: "10.112.255.253" }),
      }),
      "/r/ipaddresses/10.112.255.253": { name: "10.112.255.253" },
      "/r/minions/a": { podCIDR: "10.245.1.0/24" },
      "/r/networkpolicies/default/p": { cidrs: ["10.0.0.0/8", "10.245.1.5/32"] },
      "/r/projectcalico.org/ippools/default": { cidr: "10.245.0.0/16" },
      "/r/configmaps/default/mine": { data: "10.96.0.10" },
    });
  });

  test("a joined machine swaps pod CIDRs with the first machine", () => {
    const node = (name: string, podCIDR: string) =>
      object(`minions/${name}`, { metadata: { name }, spec: { podCIDR, podCIDRs: [podCIDR] } });
    const nodes = (...thirds: number[]) =>
      ["a", "b", "c"].map((name, i) => node(name, `10.244.${thirds[i]}.0/24`));
    expect(swapPodCidrs(nodes(0, 1, 2), "/r/", "c", ["10.244.0.0/24"])).toEqual(nodes(2, 1, 0));
  });

  test("is refused for objects that are encrypted", () => {
    expect(() =>
      moved([object("pods/default/a", bytes("k8s:enc:x"))], ["10.1.0.0/16", "10.2.0.0/16"]),
    ).toThrow("pods/default/a is encrypted");
  });
});

test("retention deletes only this cluster's oldest backups, and its leftovers", () => {
  const name = (id: string, day: number) => `dev-${id}-2030010${day}T000000Z.backup`;
  const names = [3, 1, 4, 2].map((day) => name("0000000a", day));
  const others = [name("0000000b", 1), "notes.backup", `${names[1]}.0123abcd.partial`];
  expect(backupsToPrune([...names, ...others], settings, name("0000000a", 4), 2)).toEqual([
    names[3],
    names[1],
    others[2],
  ] as string[]);
});

describe("with several members", () => {
  /**
   * Three stopped members as the control planes of a cluster, of which the first has a damaged log.
   */
  async function damagedReplicas(): Promise<DataDir> {
    const dir = new DataDir(temporary());
    await using members = await Members.start(["a", "b", "c"], { unsafeNoFsync: true });
    for (const store of members.stores.values()) await store.joined;
    await put(members.stores.get("a")!.client(), "/registry/a", "DAMAGED");
    for (const store of members.stores.values()) await put(store.client(), "/registry/b", "1");
    for (const [i, name] of ["a", "b", "c"].entries()) {
      await members.stop(name);
      fs.cpSync(members.dataDir(name), dir.file(`control-plane${i + 1}/etcd`), { recursive: true });
    }
    const log = dir.file("control-plane1/etcd/wal", tree(dir.file("control-plane1/etcd/wal"))[0]!);
    fs.writeFileSync(log, fs.readFileSync(log, "latin1").replace("DAMAGED", "damaged"), "latin1");
    return dir;
  }
  const options = { forceNewCluster: false };

  test("a single member is not repaired alone; a backup or a cluster-wide repair uses the other members' data", async () => {
    const dir = await damagedReplicas();
    const before = tree(dir.path);
    await expect(repairStore(dir.file("control-plane1/etcd"), options)).rejects.toThrow(
      "belongs to one of 3 members, and was not changed",
    );
    expect(tree(dir.path)).toEqual(before);
    expect(await keysOf(await restore(await backUp(dir)))).toEqual(["/registry/a", "/registry/b"]);
    dir.initialize({ ...settings, controlPlanes: 3 });
    expect(await repairStore(dir.path, options)).toMatchObject({ keys: 2, losses: [] });
    expect(await keysOf(new DataDir(dir.file("control-plane1")))).toEqual([
      "/registry/a",
      "/registry/b",
    ]);
    expect(await repairStore(dir.path, options)).toBeUndefined();
  });
});

test("the summary names the volumes whose data is elsewhere, but no simulated one", async () => {
  const volume = (name: string, path: string): StoredObject => ({
    key: bytes(`/registry/persistentvolumes/${name}`),
    value: protobufSerializer.encode({
      apiVersion: "v1",
      kind: "PersistentVolume",
      metadata: { name },
      spec: { hostPath: { path } },
    } as PersistentVolume)!,
    createRevision: 1,
    modRevision: 1,
    version: 1,
    isLeased: false,
  });
  const objects = [volume("pvc-a", "/simulated-volumes/pvc-a"), volume("photos", "/srv/photos")];
  const summary = new Summary();
  await Array.fromAsync(
    summary.count(
      stream<BackupPart>(headerOf(settings, true), { type: "objects", revision: 1, objects }),
    ),
  );
  const notes = [
    expect.stringMatching(/^The data of 1 volume is not in the backup, .*: photos\.$/),
  ];
  expect(summary.backupNotes(false)).toEqual(notes);
  expect(summary.restoreNotes()).toEqual(notes);
});
