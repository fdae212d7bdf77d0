import { afterEach, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import {
  coreEvents,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  resource,
  storageClasses,
} from "../../client/resources.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { eventually, until } from "../../testing/until.ts";

const running: CheckedManager[] = [];
afterEach(async () => {
  for (const m of running.splice(0)) await m.stop();
});

async function cluster(...controllers: string[]) {
  const api = new MemoryApi();
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers,
    deleteHostPath: removeTree,
  });
  running.push(manager);
  await manager.start();
  return {
    api,
    claims: resource(api, persistentVolumeClaims, "default"),
    volumes: resource(api, persistentVolumes),
    classes: resource(api, storageClasses),
  };
}

const volume = (
  name: string,
  storage: string,
  overrides: Partial<core.PersistentVolumeSpec> = {},
): core.PersistentVolume => ({
  metadata: { name },
  spec: {
    capacity: { storage },
    accessModes: ["ReadWriteOnce"],
    hostPath: { path: `/data/${name}` },
    ...overrides,
  },
});
const claim = (
  name: string,
  storage: string,
  overrides: Partial<core.PersistentVolumeClaimSpec> = {},
): core.PersistentVolumeClaim => ({
  metadata: { name, namespace: "default" },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage } }, ...overrides },
});
const BINDER = "persistentvolume-binder-controller";

test("a PVC and the smallest matching PV are bound to each other", async () => {
  const { claims, volumes } = await cluster(BINDER);
  for (const [name, size] of [
    ["large", "10Gi"],
    ["fitting", "2Gi"],
    ["small", "1Gi"],
  ] as const)
    await volumes.create(volume(name, size));
  await volumes.create(volume("other-class", "2Gi", { storageClassName: "fast" }));
  await until("free volumes", async () =>
    (await volumes.list()).items.every((v) => v.status?.phase === "Available"),
  );
  await claims.create(claim("db", "1500Mi"));
  const bound = await until("the claim", async () => {
    const c = await claims.get("db");
    return c.status?.phase === "Bound" && c;
  });
  expect(bound.spec.volumeName).toBe("fitting");
  expect(bound.status).toMatchObject({
    accessModes: ["ReadWriteOnce"],
    capacity: { storage: "2Gi" },
  });
  const v = await until("the volume", async () => {
    const found = await volumes.get("fitting");
    return found.status?.phase === "Bound" && found;
  });
  expect(v.spec.claimRef).toMatchObject({
    namespace: "default",
    name: "db",
    uid: bound.metadata.uid!,
  });
});

test("a pending PVC is bound to a PV that is created later", async () => {
  const { api, claims, volumes } = await cluster(BINDER);
  await claims.create(claim("db", "1Gi"));
  await until("word of it", async () =>
    (await api.list<core.Event>(coreEvents)).items.some((e) => e.reason === "FailedBinding"),
  );
  await volumes.create(volume("new", "1Gi"));
  await until("the binding", async () => (await claims.get("db")).status?.phase === "Bound");
});

test("two claims never get one volume", async () => {
  const { claims, volumes } = await cluster(BINDER);
  for (let i = 0; i < 20; i++) await claims.create(claim(`c${i}`, "1Gi"));
  for (let i = 0; i < 15; i++) await volumes.create(volume(`v${i}`, "1Gi"));
  const bound = await until("fifteen bindings", async () => {
    const found = (await claims.list()).items.filter((c) => c.status?.phase === "Bound");
    return found.length === 15 && found;
  });
  expect(new Set(bound.map((c) => c.spec.volumeName)).size).toBe(15);
});

test("a PV is released when its PVC is deleted, and fails with a message if no provisioner can delete it", async () => {
  const { claims, volumes } = await cluster(BINDER);
  await volumes.create(volume("kept", "1Gi", { persistentVolumeReclaimPolicy: "Retain" }));
  await volumes.create(volume("deleted", "2Gi", { persistentVolumeReclaimPolicy: "Delete" }));
  await claims.create(claim("a", "1Gi", { volumeName: "kept" }));
  await claims.create(claim("b", "2Gi", { volumeName: "deleted" }));
  const phase = async (name: string) => (await volumes.get(name)).status?.phase;
  await until(
    "both bound",
    async () => (await phase("kept")) === "Bound" && (await phase("deleted")) === "Bound",
  );
  for (const name of ["a", "b"]) await claims.delete(name);
  await until(
    "both released",
    async () => (await phase("kept")) === "Released" && (await phase("deleted")) === "Failed",
  );
  // A recreated PVC must not get the old one's data.
  await claims.create(claim("a", "1Gi"));
  await until(
    "it to be looked at",
    async () => (await claims.get("a")).status?.phase === "Pending",
  );
  await eventually(async () => expect(await phase("kept")).toBe("Released"));
});

test("deleting a hostPath PV removes its directory only below /tmp", async () => {
  const { api, claims, volumes } = await cluster(BINDER);
  const directory = mkdtempSync("/tmp/kubun-volume-");
  try {
    writeFileSync(join(directory, "data"), "x");
    const given = { persistentVolumeReclaimPolicy: "Delete" as const };
    await volumes.create(volume("below", "1Gi", { ...given, hostPath: { path: directory } }));
    await volumes.create(
      volume("elsewhere", "1Gi", { ...given, hostPath: { path: "/nosuch/folder" } }),
    );
    await volumes.create(
      volume("csi", "1Gi", {
        ...given,
        hostPath: undefined,
        csi: { driver: "d", volumeHandle: "h" },
      }),
    );
    const names = ["below", "elsewhere", "csi"];
    for (const name of names) await claims.create(claim(name, "1Gi", { volumeName: name }));
    const phase = async (name: string) => (await volumes.get(name)).status?.phase;
    await until("all bound", async () =>
      (await Promise.all(names.map(phase))).every((p) => p === "Bound"),
    );
    expect(existsSync(directory)).toBe(true);
    for (const name of names) await claims.delete(name);
    await until("one to go", async () => (await volumes.list()).items.length === 2);
    expect(existsSync(directory)).toBe(false);
    const reported = await until("word of the other", async () =>
      (await api.list<core.Event>(coreEvents)).items.find((e) => e.reason === "VolumeFailedDelete"),
    );
    expect(reported.message).toBe(
      "host_path deleter only supports /tmp/.+ but received provided /nosuch/folder",
    );
    // The CSI driver's provisioner deletes that volume, so it is only released here.
    await until("the release of the CSI volume", async () => (await phase("csi")) === "Released");
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});

test("a WaitForFirstConsumer PVC waits for a node, then names its provisioner", async () => {
  const { api, claims, classes } = await cluster(BINDER);
  await classes.create({
    metadata: {
      name: "local",
      annotations: { "storageclass.kubernetes.io/is-default-class": "true" },
    },
    provisioner: "example.com/disk",
    volumeBindingMode: "WaitForFirstConsumer",
  });
  await claims.create(claim("db", "1Gi"));
  await until("its class", async () => (await claims.get("db")).spec.storageClassName === "local");
  await until("word of it", async () =>
    (await api.list<core.Event>(coreEvents)).items.some((e) => e.reason === "WaitForFirstConsumer"),
  );
  await claims.patch("db", "merge", {
    metadata: { annotations: { "volume.kubernetes.io/selected-node": "one" } },
  });
  const annotated = await until("its provisioner", async () => {
    const { annotations } = (await claims.get("db")).metadata;
    return annotations?.["volume.kubernetes.io/storage-provisioner"];
  });
  expect(annotated).toBe("example.com/disk");
});

test("a bound claim whose volume is gone is lost", async () => {
  const { claims, volumes } = await cluster(BINDER);
  await volumes.create(volume("v", "1Gi"));
  await claims.create(claim("db", "1Gi"));
  await until("the binding", async () => (await claims.get("db")).status?.phase === "Bound");
  await volumes.delete("v");
  await until("its loss", async () => (await claims.get("db")).status?.phase === "Lost");
});

test("a claim stays while a pod uses it, and its volume while the claim does", async () => {
  const { api, claims, volumes } = await cluster(
    BINDER,
    "persistentvolumeclaim-protection-controller",
    "persistentvolume-protection-controller",
  );
  const finalizers = async (object: Promise<KubeObject>) => (await object).metadata.finalizers;
  await volumes.create(volume("v", "1Gi"));
  await claims.create(claim("db", "1Gi"));
  await until("its protection", async () =>
    (await finalizers(claims.get("db")))?.includes("kubernetes.io/pvc-protection"),
  );
  await until("the volume's", async () =>
    (await finalizers(volumes.get("v")))?.includes("kubernetes.io/pv-protection"),
  );
  await until("the binding", async () => (await volumes.get("v")).status?.phase === "Bound");
  const all = resource(api, pods, "default");
  const spec = {
    nodeName: "one",
    containers: [],
    volumes: [{ name: "data", persistentVolumeClaim: { claimName: "db" } }],
  };
  await all.create({ metadata: { name: "p", namespace: "default" }, spec });
  await claims.delete("db");
  await volumes.delete("v");
  await until("both to be seen", async () => api.drained);
  expect((await claims.get("db")).metadata.deletionTimestamp).toBeDefined();
  await all.delete("p", { gracePeriodSeconds: 0 });
  await until(
    "both to go",
    async () => (await claims.list()).items.length + (await volumes.list()).items.length === 0,
  );
});

test("a generic ephemeral volume has a claim that its pod owns", async () => {
  const { api, claims } = await cluster("ephemeral-volume-controller");
  const template = { spec: claim("", "1Gi").spec, metadata: { labels: { app: "cache" } } };
  const pod = await resource(api, pods, "default").create({
    metadata: { name: "p", namespace: "default" },
    spec: {
      containers: [],
      volumes: [{ name: "scratch", ephemeral: { volumeClaimTemplate: template as never } }],
    },
  });
  const created = await until("the claim", async () => (await claims.list()).items[0]);
  expect(created.metadata).toMatchObject({
    name: "p-scratch",
    labels: { app: "cache" },
    ownerReferences: [{ uid: pod.metadata.uid! }],
  });
});
