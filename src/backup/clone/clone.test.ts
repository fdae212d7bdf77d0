// @integration
import { afterEach, describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { MACHINE_ADDRESS_ANNOTATION } from "../../api/rules/node-join.ts";
import { HistoryRecorder } from "../../apiserver/history/recorder.ts";
import { AUTHOR_KEY, authorOp } from "../../apiserver/storage/author.ts";
import { Codec } from "../../apiserver/storage/codec.ts";
import { protobufSerializer } from "../../apiserver/stored-form.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { DataDir, newIdentity } from "../../cluster/model/data-dir.ts";
import { relativeKeyOf } from "../../cluster/model/stored-object.ts";
import { prepareEncryptionForEmptyStore } from "../../cluster/spec/encryption.ts";
import { Store } from "../../store/mod.ts";
import { untilTrue } from "../../testing/until.ts";
import { openClusterEncryption } from "../encryption.ts";
import { Survey } from "../inventory.ts";
import { readState } from "../read-state.ts";
import { writeState } from "../write-state.ts";
import { type CloneOptions, cloneCluster } from "./clone.ts";
import { copyImages, copyVolumes } from "./node-files.ts";
import { cloneSettings } from "./settings.ts";
import { readSource } from "./source.ts";

const roots: string[] = [];
afterEach(() => {
  for (const root of roots.splice(0)) fs.rmSync(root, { recursive: true, force: true });
});

function newDir(): DataDir {
  roots.push(fs.mkdtempSync(join(tmpdir(), "kubun-clone-")));
  process.env.KUBUN_HOME ??= join(roots.at(-1)!, "home");
  return new DataDir(join(roots.at(-1)!, "cluster"));
}

const note = (): void => {};
const settings: ClusterFile = {
  format: 1,
  id: "0000000a",
  runDir: "/dev/null/run",
  createdAt: "",
  runtime: "none",
  port: 6443,
  kubernetesVersion: "1.36",
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/12",
  clusterDomain: "cluster.local",
};

/** Writes an object, or deletes the key if no object is given. */
type Write = (path: string, object?: object) => Promise<unknown>;

/** Runs the store and the history of a cluster for a while. */
async function run(
  dir: DataDir,
  cluster: ClusterFile,
  work: (write: Write) => Promise<unknown>,
  records = true,
): Promise<void> {
  const store = new Store({ dataDir: dir.file("etcd"), unsafeNoFsync: true });
  await store.start();
  if (!dir.read()) dir.initialize(cluster);
  const [client, encryption, codec] = [
    store.client(),
    await openClusterEncryption(cluster, dir.path),
    new Codec(protobufSerializer, "application/json"),
  ];
  const recorder = new HistoryRecorder({
    store: client,
    dir: dir.file("history"),
    maxBytes: 2 ** 20,
    codec,
    encryption,
  });
  if (records) await recorder.start((await client.status()).revision);
  await work((path, object) => {
    const [key, plain] = [
      Buffer.from(`/registry/${path}`),
      Buffer.from(JSON.stringify(object ?? {})),
    ];
    const value = encryption?.seal("/registry/", path, plain) ?? plain;
    return client.txn(
      [],
      [
        object ? { type: "put", key, value } : { type: "delete", key },
        authorOp(Buffer.from(`/registry/${AUTHOR_KEY}`)),
      ],
    );
  });
  await recorder.stop();
  await store.stop();
}

async function objectsIn(dir: DataDir): Promise<Record<string, unknown>> {
  const { objects, prefix } = await readSource(dir.path, dir.read()!, { note });
  return Object.fromEntries(
    objects.map((o) => [relativeKeyOf(o, prefix), JSON.parse(Buffer.from(o.value).toString())]),
  );
}

async function cloneOf(
  source: DataDir,
  cluster = settings,
  options: Partial<CloneOptions> = {},
  dir = newDir(),
): Promise<DataDir> {
  await cloneCluster(source, cluster, dir, { note, ...options });
  return dir;
}

function write(dir: DataDir, files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    fs.mkdirSync(dirname(dir.file(path)), { recursive: true });
    fs.writeFileSync(dir.file(path), text);
  }
}

const listing = (dir: DataDir): string[] =>
  (fs.readdirSync(dir.path, { recursive: true }) as string[]).sort();

/** A time after all earlier writes and before all later ones. */
async function instant(): Promise<number> {
  const time = Date.now();
  await untilTrue(() => Date.now() !== time);
  return time;
}

test("a clone has the objects and the version, and none of the source's keys and tokens; the source is not written to", async () => {
  const source = newDir();
  const cluster: ClusterFile = { ...settings, secretsEncryption: true };
  cluster.encryptionKey = prepareEncryptionForEmptyStore(cluster, source);
  write(source, { "pki/ca.key": "key", "pki/sa.key": "key" });
  await run(source, cluster, async (put) => {
    await put("secrets/default/login", { data: { password: "aHVudGVy" } });
    await put("secrets/default/robot", {
      type: "kubernetes.io/service-account-token",
      data: { token: "dA==", namespace: "ZA==" },
    });
    for (const path of [
      "secrets/kube-system/bootstrap-token-abcdef",
      "configmaps/default/kube-root-ca.crt",
    ])
      await put(path, {});
  });
  const times = () => listing(source).map((path) => [path, fs.statSync(source.file(path)).mtimeMs]);
  const before = times();
  const [clone] = await Promise.all([cloneOf(source, cluster), cloneOf(source, cluster)]);
  expect(times()).toEqual(before);
  expect(await objectsIn(clone)).toEqual({
    "secrets/default/login": { data: { password: "aHVudGVy" } },
    "secrets/default/robot": {
      type: "kubernetes.io/service-account-token",
      data: { namespace: "ZA==" },
    },
  });
  expect(clone.read()).toMatchObject({
    kubernetesVersion: "1.36",
    port: 0,
    secretsEncryption: true,
  });
  expect(fs.readdirSync(clone.file("pki"))).toEqual(["encryption.json"]);
  await expect(
    readSource(
      clone.path,
      {
        ...clone.read()!,
        encryptionKey: undefined,
        apiServerArgs: [`encryption-provider-config=${source.file("pki/encryption.json")}`],
      },
      { note },
    ),
  ).rejects.toThrow("can't be decrypted");
});

test("--at undoes later creates, updates and deletes, also across a restart, and refuses what the history does not cover", async () => {
  const source = newDir();
  const early = await instant();
  let at = 0;
  await run(source, settings, async (put) => {
    for (const name of ["kept", "changed", "deleted"])
      await put(`configmaps/default/${name}`, { v: 1 });
    at = await instant();
    await put("configmaps/default/changed", { v: 2 });
    await put("events/default/later", {});
  });
  await run(source, settings, async (put) => {
    await put("configmaps/default/changed", { v: 3 });
    await put("configmaps/default/created", { v: 1 });
    await put("configmaps/default/deleted");
  });
  expect(await objectsIn(await cloneOf(source, settings, { at }))).toEqual({
    "configmaps/default/changed": { v: 1 },
    "configmaps/default/deleted": { v: 1 },
    "configmaps/default/kept": { v: 1 },
  });
  const target = newDir();
  await expect(cloneOf(source, settings, { at: early }, target)).rejects.toThrow(
    "complete only since",
  );
  await expect(cloneOf(source, settings, { at: Date.now() + 60_000 }, target)).rejects.toThrow(
    "in the future",
  );
  await run(source, settings, (put) => put("configmaps/default/kept"), false);
  await expect(cloneOf(source, settings, { at }, target)).rejects.toThrow(
    "lacks the cluster's last changes",
  );
  const unrecorded = await instant();
  await run(source, settings, (put) => put("configmaps/default/created"));
  expect(Object.keys(await objectsIn(await cloneOf(source, settings, { at: unrecorded })))).toEqual(
    ["configmaps/default/changed", "configmaps/default/created", "events/default/later"],
  );
  fs.rmSync(source.file("history/000000000002.history"));
  await expect(cloneOf(source, settings, { at }, target)).rejects.toThrow("complete only since");
  expect(fs.existsSync(target.path)).toBe(false);
});

test("the remains of a killed clone are replaced, unless the user has added files", async () => {
  const [source, target] = [newDir(), newDir()];
  await run(source, settings, (put) => put("configmaps/default/a", {}));
  write(target, {
    ".kubun-restoring/.keep": "",
    "etcd.restoring-a1B2c3/wal/x": "",
    "node/volumes/pvc-1/half": "",
    "notes.txt": "mine",
  });
  expect(target.read()).toBeUndefined();
  await expect(cloneOf(source, settings, {}, target)).rejects.toThrow("is not empty (notes.txt)");
  fs.rmSync(target.file("notes.txt"));
  expect(fs.readdirSync((await cloneOf(source, settings, {}, target)).path).sort()).toEqual([
    ".gitignore",
    "cluster.json",
    "etcd",
  ]);
  await expect(cloneOf(source, settings, {}, target)).rejects.toThrow("already holds a cluster");
});

test("layers and volumes are copies", async () => {
  const [source, clone] = [newDir(), newDir()];
  const store = "node/runtime/images";
  const [aa, bb, c1, c2] = ["a", "b", "c", "d"].map((digit) => digit.repeat(64)) as [
    string,
    string,
    string,
    string,
  ];
  const image = (id: string, layer: string) => ({
    id: `sha256:${id}`,
    layers: [`sha256:${layer}`],
  });
  write(source, {
    [`${store}/images.json`]: JSON.stringify({
      version: 1,
      images: [image(c1, aa), image(c2, bb)],
    }),
    ...Object.fromEntries(
      [
        `blobs/sha256/${c1}`,
        `blobs/sha256/${c2}`,
        `layers/${aa}/size`,
        `layers/${aa}/diff/bin/sh`,
        `layers/${bb}/diff/half`,
        "tmp/w-1/x",
      ].map((p) => [`${store}/${p}`, "1"]),
    ),
    "node/volumes/pvc-1/table": "rows",
    "node/kubelet/image_manager/pulled/x": "",
    "node/kubelet/pods/a": "",
    "node/pki/key": "",
  });
  fs.symlinkSync("/etc", source.file(store, `layers/${aa}/diff/link`));
  fs.chmodSync(source.file(store, `layers/${aa}/diff/bin`), 0o1750);
  fs.mkdirSync(clone.path);
  expect([
    await copyVolumes(source, settings, clone, new Survey(source, settings), note),
    await copyImages(source, clone),
  ]).toEqual([["pvc-1"], 1]);
  const isShared = (path: string) =>
    fs.statSync(source.file(path)).ino === fs.statSync(clone.file(path)).ino;
  expect(
    [`${store}/layers/${aa}/diff/bin/sh`, `${store}/images.json`, "node/volumes/pvc-1/table"].map(
      isShared,
    ),
  ).toEqual([false, false, false]);
  fs.rmSync(source.path, { recursive: true });
  const files = [`layers/${aa}/diff/bin/sh`, `layers/${bb}`, "tmp/w-1"].map(
    (path) => `${store}/${path}`,
  );
  const others = ["node/kubelet/image_manager/pulled/x", "node/kubelet/pods", "node/pki"];
  expect([...files, ...others].map((path) => fs.existsSync(clone.file(path)))).toEqual([
    true,
    false,
    false,
    true,
    false,
    false,
  ]);
  expect(fs.readlinkSync(clone.file(store, `layers/${aa}/diff/link`))).toBe("/etc");
  expect(fs.statSync(clone.file(store, `layers/${aa}/diff/bin`)).mode & 0o7777).toBe(0o1750);
  expect(fs.readFileSync(clone.file("node/volumes/pvc-1/table"), "utf8")).toBe("rows");
});

test("a clone shares no runtime, etcd, port, log or directory of manifests with its source", () => {
  const clone = cloneSettings(
    {
      ...settings,
      runtime: "external",
      runtimeEndpoint: "/run/x.sock",
      etcd: { servers: ["http://127.0.0.1:1"], prefix: "/a" },
      manifests: "/",
      registryPort: 5000,
      ingressHttpPort: 8080,
      ingressHttpsPort: 0,
      backupSchedule: "* * * * *",
      apiServerArgs: ["audit-log-path=/var/log/audit.log"],
      kubeletArgs: ["healthz-port=1", "max-pods=9"],
    },
    "copy",
    note,
  );
  expect(clone).toMatchObject({ runtime: "embedded", storePrefix: "/a", ingressHttpsPort: 0 });
  expect([clone.apiServerArgs, clone.kubeletArgs]).toEqual([
    ["audit-log-path=log/audit.log"],
    ["max-pods=9"],
  ]);
  for (const key of [
    "etcd",
    "runtimeEndpoint",
    "manifests",
    "registryPort",
    "ingressHttpPort",
    "backupSchedule",
  ])
    expect(clone).not.toHaveProperty(key);
});

async function restoreOf(
  source: DataDir,
  cluster = settings,
  options: Partial<CloneOptions> = {},
): Promise<DataDir> {
  const dir = newDir();
  await writeState(readState(source, cluster, { volumes: false, images: true, note }), dir, {
    note,
    ...options,
  });
  return dir;
}

describe.each([
  ["clone", cloneOf],
  ["restore", restoreOf],
])("a %s", (_, copy) => {
  test.each(["plain", "encrypted"])(
    "cannot delete shared storage or reach other machines, with %s objects",
    async (form) => {
      const source = newDir();
      const providers = [{ aesgcm: { keys: [{ name: "key", secret: btoa("k".repeat(32)) }] } }];
      const resources = [{ resources: [form === "plain" ? "secrets" : "*.*"], providers }];
      write(source, {
        "own.json": JSON.stringify({
          apiVersion: "apiserver.config.k8s.io/v1",
          kind: "EncryptionConfiguration",
          resources,
        }),
      });
      const cluster = {
        ...settings,
        nodeName: "one",
        apiServerArgs: [`encryption-provider-config=${source.file("own.json")}`],
      };
      const volume = (policy: string, annotations = {}) => ({
        metadata: { annotations },
        spec: { persistentVolumeReclaimPolicy: policy },
      });
      const node = {
        metadata: { annotations: { [MACHINE_ADDRESS_ANNOTATION]: "192.0.2.2" } },
        status: { addresses: [{ address: "192.0.2.2" }] },
      };
      const unchanged = {
        "persistentvolumes/own": volume("Delete", {
          "pv.kubernetes.io/provisioned-by": "kubun.dev/local",
        }),
        "minions/one": node,
      };
      const snapshot = "snapshot.storage.k8s.io/volumesnapshotcontents/a";
      const objects = {
        ...unchanged,
        "persistentvolumes/shared": volume("Delete"),
        "minions/two": node,
        [snapshot]: { spec: { deletionPolicy: "Delete" } },
      };
      await run(
        source,
        cluster,
        (put) => Promise.all(Object.entries(objects).map(([path, object]) => put(path, object))),
        false,
      );
      const notes: string[] = [];
      expect(
        await objectsIn(await copy(source, cluster, { note: (line) => void notes.push(line) })),
      ).toEqual({
        ...unchanged,
        "persistentvolumes/shared": volume("Retain"),
        "minions/two": { metadata: { annotations: {}, labels: {} }, status: {} },
        [snapshot]: { spec: { deletionPolicy: "Retain" } },
      });
      expect(notes.join()).toContain("shared");
    },
  );

  test("a restored cluster does not take the port, runtime or audit log of its stopped original", async () => {
    const source = newDir();
    const apiServerArgs = ["audit-log-path=/var/log/audit.log"];
    const cluster = source.create({
      ...settings,
      ...newIdentity(),
      runtime: "external",
      runtimeEndpoint: "/run/cri.sock",
      apiServerArgs,
    });
    await run(source, cluster, (put) => put("configmaps/default/a", {}), false);
    expect((await copy(source, cluster)).read()).toMatchObject({
      port: 0,
      runtime: "embedded",
      apiServerArgs: ["audit-log-path=log/audit.log"],
    });
  });

  test("beside its source has neither its manifests nor its backup schedule, and says so", async () => {
    const source = newDir();
    const own = { manifests: tmpdir(), backupSchedule: "@every 1h" };
    const cluster = source.create({ ...settings, ...newIdentity(), ...own });
    const policy = { spec: { egress: [{ ports: [{ port: 6443 }] }] } };
    await run(source, cluster, (put) => put("networkpolicies/shop/api", policy), false);
    const notes: string[] = [];
    const dir = await copy(source, cluster, { note: (line) => void notes.push(line) });
    for (const key of Object.keys(own)) expect(dir.read()).not.toHaveProperty(key);
    for (const words of ["does not follow that directory", "no scheduled backups", "shop/api"])
      expect(notes.join()).toContain(words);
  });
});

test("a restore that replaces its original keeps the schedule, and names a missing S3 settings file", async () => {
  const source = newDir();
  const own = {
    backupSchedule: "@every 1h",
    backupTo: "s3://backups/dev/",
    backupS3Config: source.file("nope.env"),
  };
  const cluster = source.create({ ...settings, ...newIdentity(), ...own });
  await run(source, cluster, (put) => put("configmaps/default/a", {}), false);
  const parts = await Array.fromAsync(
    readState(source, cluster, { volumes: false, images: true, note }),
  );
  await source.purge();
  const [dir, notes] = [newDir(), [] as string[]];
  const state = (async function* () {
    yield* parts;
  })();
  await writeState(state, dir, { note: (line) => void notes.push(line) });
  expect(dir.read()).toMatchObject(own);
  expect(notes.join()).toContain("nope.env does not exist");
});

test("a clone names the network policies that allow the source's API port", async () => {
  const source = newDir();
  const rules = (port: number): object[] => [{ ports: [{ port: 53 }, { port }] }, {}];
  await run(
    source,
    settings,
    async (put) => {
      await put("networkpolicies/shop/api", { spec: { egress: rules(6443) } });
      await put("networkpolicies/shop/web", { spec: { egress: rules(80), ingress: rules(6443) } });
      await put("networkpolicies/shop/deny", { spec: {} });
    },
    false,
  );
  const notes: string[] = [];
  await cloneOf(source, settings, { note: (line) => void notes.push(line) });
  expect(notes.filter((line) => line.includes("6443"))).toEqual([
    expect.stringMatching(/network policies.*: shop\/api\.$/),
  ]);
});

test("a clone onto its source is refused without advice to delete it", async () => {
  const source = newDir();
  await expect(cloneOf(source, settings, {}, source)).rejects.toThrow("cloned onto itself");
});

test("each restore is a newer generation than the one before, and a clone is another cluster", async () => {
  const source = newDir();
  await run(source, settings, (put) => put("configmaps/default/a", {}), false);
  const [first, second] = [await restoreOf(source), await instant().then(() => restoreOf(source))];
  expect(second.read()!.generation).toBeGreaterThan(first.read()!.generation!);
  const ahead = Date.now() * 2;
  expect((await restoreOf(source, { ...settings, generation: ahead })).read()!.generation).toBe(
    ahead + 1,
  );
  expect((await cloneOf(first, first.read())).read()!.generation).toBeUndefined();
});
