// Runs the CSI controller together with the controller manager.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import {
  coreEvents,
  csiNodes,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  resource,
  secrets,
  storageClasses,
  volumeAttachments,
} from "../../client/resources.ts";
import { ControllerManager } from "../../controllers/mod.ts";
import { TestCsiDriver } from "../../testing/csi-driver.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";
import { CsiController } from "./mod.ts";
import { parametersOf } from "./parameters.ts";

const variable = (name: string) => `\${${name}}`;
const api = new MemoryApi();
const dir = mkdtempSync(join(tmpdir(), "kubun-csi-"));
const controllers = [
  "persistentvolume-binder-controller",
  "persistentvolume-attach-detach-controller",
];
const manager = new ControllerManager({
  kubernetesVersion: DEFAULT_VERSION,
  transport: api,
  controllers,
});
const claims = resource(api, persistentVolumeClaims, "default");
let driver: TestCsiDriver;
let subject: CsiController;

const missing = (get: Promise<unknown>) =>
  get.then(
    () => false,
    () => true,
  );

beforeAll(async () => {
  driver = await TestCsiDriver.start(join(dir, "driver"));
  await api.create(nodes, { metadata: { name: "one" } });
  await api.create(csiNodes, {
    metadata: { name: "one" },
    spec: { drivers: [{ name: driver.name, nodeID: "node-id", topologyKeys: [] }] },
  });
  await api.create(
    { ...secrets, namespace: "default" },
    { metadata: { name: "data" }, data: { key: "dmFsdWU=" } },
  );
  await api.create(storageClasses, {
    metadata: { name: "disk" },
    provisioner: driver.name,
    reclaimPolicy: "Delete",
    allowVolumeExpansion: true,
    parameters: {
      kind: "fast",
      "csi.storage.k8s.io/fstype": "xfs",
      "csi.storage.k8s.io/node-stage-secret-name": variable("pvc.name"),
      "csi.storage.k8s.io/node-stage-secret-namespace": variable("pvc.namespace"),
    },
  });
  subject = new CsiController({ transport: api, endpoint: driver.socket });
  await manager.start();
  await subject.start();
});
afterAll(async () => {
  await subject.stop();
  await manager.stop();
  await driver[Symbol.asyncDispose]();
  rmSync(dir, { recursive: true });
});

test("the driver provisions, attaches, expands, detaches and deletes a PVC's volume", async () => {
  const spec: core.PersistentVolumeClaimSpec = {
    storageClassName: "disk",
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "1Gi" } },
  };
  await claims.create({ metadata: { name: "data", namespace: "default" }, spec });
  const claim = await until("a bound claim", async () => {
    const found = await claims.get("data");
    return found.status?.phase === "Bound" && found;
  });
  const name = `pvc-${claim.metadata.uid}`;
  const volume = await resource(api, persistentVolumes).get(name);
  expect(volume.spec.csi).toEqual({
    driver: driver.name,
    volumeHandle: name,
    fsType: "xfs",
    volumeAttributes: { kind: "fast" },
    nodeStageSecretRef: { name: "data", namespace: "default" },
  });
  expect(volume.spec.capacity).toEqual({ storage: "1Gi" });

  await api.create(
    { ...pods, namespace: "default" },
    {
      metadata: { name: "p" },
      spec: {
        nodeName: "one",
        containers: [{ name: "c" }],
        volumes: [{ name: "v", persistentVolumeClaim: { claimName: "data" } }],
      },
    },
  );
  const attachments = async () => (await resource(api, volumeAttachments).list()).items;
  const [attachment] = await until("an attachment", async () => {
    const all = await attachments();
    return all[0]?.status?.attached && all;
  });
  expect(attachment!.status?.attachmentMetadata).toEqual({ device: `/dev/${name}` });

  await claims.patch("data", "merge", { spec: { resources: { requests: { storage: "2Gi" } } } });
  const grown = await until("a larger volume", async () => {
    const found = await resource(api, persistentVolumes).get(name);
    return found.spec.capacity?.storage === "2Gi" && claims.get("data");
  });
  expect(grown.status?.conditions?.map((c) => c.type)).toEqual(["FileSystemResizePending"]);

  await resource(api, pods, "default").delete("p", { gracePeriodSeconds: 0 });
  await until("nothing attached", async () => (await attachments()).length === 0);
  await claims.delete("data");
  await until("no volume", () => missing(resource(api, persistentVolumes).get(name)));
  expect(driver.calls.map((call) => call.split(" ")[0])).toEqual([
    "CreateVolume",
    "ControllerPublishVolume",
    "ControllerExpandVolume",
    "ControllerUnpublishVolume",
    "DeleteVolume",
  ]);
});

test("a driver's error is reported in an event on the PVC, and retried", async () => {
  driver.failures.set("CreateVolume", "the shelf is full");
  const spec: core.PersistentVolumeClaimSpec = {
    storageClassName: "disk",
    accessModes: ["ReadWriteMany"],
    resources: { requests: { storage: "1Gi" } },
  };
  await claims.create({ metadata: { name: "late", namespace: "default" }, spec });
  await until("a bound claim", async () => (await claims.get("late")).status?.phase === "Bound");
  const text =
    'failed to provision volume with StorageClass "disk": rpc error: code = Internal desc = the shelf is full';
  await until("the event", async () =>
    (await resource(api, coreEvents).list()).items.some((e) => e.message === text),
  );
});

describe("invalid StorageClass parameters are rejected", () => {
  const claim = { metadata: { name: "c", namespace: "n" }, spec: {} };
  const cases: [parameters: Record<string, string>, message: string][] = [
    [
      { "csi.storage.k8s.io/colour": "red" },
      'found unknown parameter key "csi.storage.k8s.io/colour"',
    ],
    [
      { "csi.storage.k8s.io/node-publish-secret-name": "s" },
      "either name and namespace for node-publish secrets specified",
    ],
    [
      {
        "csi.storage.k8s.io/provisioner-secret-name": variable("pod.name"),
        "csi.storage.k8s.io/provisioner-secret-namespace": "n",
      },
      'invalid tokens: ["pod.name"]',
    ],
  ];
  for (const [parameters, message] of cases)
    test(message, () => expect(() => parametersOf(parameters, claim, "v")).toThrow(message));
});
