import { expect, test } from "bun:test";
import {
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  storageClasses,
} from "../../client/resources.ts";
import { containers, start } from "../testing.ts";

const RWO = "ReadWriteOnce";
const RWX = "ReadWriteMany";
const volume = (accessModes = [RWO], storage = "1Gi", rest = {}) => ({
  spec: { accessModes, capacity: { storage }, hostPath: { path: "/data" }, ...rest },
});
const claim = (accessModes = [RWO], rest = {}) => ({
  spec: { accessModes, resources: { requests: { storage: "1Gi" } }, ...rest },
});
const claimRef = { namespace: "default", name: "c" };

async function binder() {
  const steps = await start("persistentvolume-binder");
  return { ...steps, current: () => steps.cluster.list(persistentVolumeClaims)[0]! };
}

test("a reserved PV that lacks the PVC's access mode is not bound", async () => {
  const { create, current, pass } = await binder();
  await create(persistentVolumes, "v", volume([RWO], "1Gi", { claimRef }));
  await create(persistentVolumeClaims, "c", claim([RWX]));
  await pass(20);
  expect(current().status?.phase).toBe("Pending");
});

test("fewer access modes count for more than a closer size", async () => {
  const { create, current, pass } = await binder();
  await create(persistentVolumes, "shared", volume([RWO, RWX]));
  await create(persistentVolumes, "large", volume([RWO], "5Gi"));
  await pass(0);
  await create(persistentVolumeClaims, "c", claim());
  await pass(0);
  expect(current().spec.volumeName).toBe("large");
});

test("a PVC is not Bound until its PV is", async () => {
  const { cluster, create, current, pass } = await binder();
  await create(persistentVolumes, "v", volume());
  await pass(0);
  cluster.api.beforeWrite = (_, { resource, subresource }) => {
    if (resource === "persistentvolumes" && subresource === "status") throw new Error("refused");
  };
  await create(persistentVolumeClaims, "c", claim());
  await pass(1);
  expect(current().status?.phase).not.toBe("Bound");
});

test.each([
  ["1024Mi", "1Gi"],
  ["large", "2Gi"],
])("with the pre-resize-capacity %s, the PVC's capacity is %s", async (before, storage) => {
  const { create, current, pass } = await binder();
  const annotations = { "volume.alpha.kubernetes.io/pre-resize-capacity": before };
  await create(persistentVolumes, "v", { metadata: { annotations }, ...volume([RWO], "2Gi") });
  await create(persistentVolumeClaims, "c", claim());
  await pass(0);
  expect(current().status?.capacity).toEqual({ storage });
});

test("the beta annotations name a default class, and opt a PVC out of it", async () => {
  const { cluster, create, pass } = await binder();
  const noClass = { annotations: { "volume.beta.kubernetes.io/storage-class": "" } };
  const isDefault = { annotations: { "storageclass.beta.kubernetes.io/is-default-class": "true" } };
  await create(persistentVolumeClaims, "a", claim());
  await create(persistentVolumeClaims, "b", { metadata: noClass, ...claim() });
  await create(storageClasses, "fast", { metadata: isDefault, provisioner: "example.com/p" });
  await pass(20);
  const classes = cluster.list(persistentVolumeClaims).map(({ spec }) => spec.storageClassName);
  expect(classes).toEqual(["fast", undefined]);
});

test("a PV that is reserved for a PVC of another volumeMode is reported on both", async () => {
  const { create, events, pass } = await binder();
  const { uid } = (await create(persistentVolumeClaims, "c", claim())).metadata;
  const block = { volumeMode: "Block", claimRef: { ...claimRef, uid } };
  await create(persistentVolumes, "v", volume([RWO], "1Gi", block));
  await pass(1);
  expect(events().filter((e) => e.startsWith("VolumeMismatch"))).toHaveLength(2);
});

test("a lost PVC keeps what the resizer wrote in its status", async () => {
  const { client, create, current, pass } = await binder();
  await create(persistentVolumes, "v", volume());
  await create(persistentVolumeClaims, "c", claim());
  await pass(0);
  const allocatedResources = { storage: "3Gi" };
  const status = { ...current().status, allocatedResources };
  await client(persistentVolumeClaims).updateStatus({ ...current(), status });
  await client(persistentVolumes).delete("v");
  await pass(1);
  expect(current().status).toEqual({ phase: "Lost", allocatedResources });
});

test("a waiting PVC names a pod that is created later and stays unscheduled", async () => {
  const { create, events, pass } = await binder();
  const late = { provisioner: "example.com/p", volumeBindingMode: "WaitForFirstConsumer" };
  await create(storageClasses, "late", late);
  await create(persistentVolumeClaims, "c", claim([RWO], { storageClassName: "late" }));
  await pass(20);
  const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "c" } }];
  await create(pods, "p", { spec: { containers, volumes } });
  await pass(5);
  expect(events()).toContain("WaitForPodScheduled: waiting for pod p to be scheduled");
});

test("a PVC of a class without a provisioner says so", async () => {
  const { create, events, pass } = await binder();
  await create(storageClasses, "local", { provisioner: "kubernetes.io/no-provisioner" });
  await create(persistentVolumeClaims, "c", claim([RWO], { storageClassName: "local" }));
  await pass(20);
  expect(events()).toContain(
    "ProvisioningFailed: no volume plugin matched name: kubernetes.io/no-provisioner",
  );
});
