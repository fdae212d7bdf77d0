import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import type * as storage from "../api/gen/storage/v1.ts";
import {
  isOnNode,
  isProvisionedUnder,
  quotaProjectId,
  shouldProvision,
  unsupportedReason,
  volumeFor,
} from "./core.ts";
import { localPathVolumes, localVolumes, sharedPathVolumes } from "./volume-types.ts";

const storageClass: storage.StorageClass = {
  metadata: { name: "standard" },
  provisioner: localVolumes.provisioner,
  reclaimPolicy: "Retain",
};
const node: core.Node = {
  metadata: { name: "one", labels: { "kubernetes.io/hostname": "host" } },
  spec: {},
};
const unlabeledNode: core.Node = { metadata: { name: "one" }, spec: {} };

const claim = (
  spec: core.PersistentVolumeClaimSpec = {},
  annotations?: Record<string, string>,
): core.PersistentVolumeClaim => ({
  metadata: { namespace: "shop", name: "data", uid: "1", annotations },
  spec,
});

test("a PVC is provisioned by its own provisioner, on its selected node unless the files are shared", () => {
  const annotations = {
    "volume.kubernetes.io/storage-provisioner": localPathVolumes.provisioner,
    "volume.kubernetes.io/selected-node": "one",
  };
  const waiting = claim({}, annotations);
  expect(shouldProvision(waiting, "one", localPathVolumes)).toBe(true);
  expect(shouldProvision(waiting, "two", localPathVolumes)).toBe(false);
  expect(shouldProvision(waiting, "two", sharedPathVolumes)).toBe(true);
  expect(shouldProvision(waiting, "one", localVolumes)).toBe(false);
  const bound = claim({ volumeName: "pv" }, annotations);
  expect(shouldProvision(bound, "one", localPathVolumes)).toBe(false);
});

const source = { kind: "PersistentVolumeClaim", name: "original" };

test.each<[core.PersistentVolumeClaimSpec, string]>([
  [{ accessModes: ["ReadWriteOnce", "ReadWriteMany"] }, "not ReadWriteOnce, ReadWriteMany"],
  [{ accessModes: ["ReadOnlyMany"] }, "not ReadOnlyMany"],
  [{ volumeMode: "Block" }, "block volumes are not supported"],
  [{ selector: {} }, "claim Selector is not supported"],
  [{ dataSource: source }, "data sources are not supported"],
  [{ dataSourceRef: source }, "data sources are not supported"],
  [{ volumeAttributesClassName: "fast" }, "VolumeAttributesClasses are not supported"],
])("a PVC with %j is refused", (spec, reason) => {
  expect(unsupportedReason(claim(spec), storageClass, localVolumes)).toContain(reason);
});

test("a volume can be used by one node, and a shared one by many", () => {
  const once = claim({ accessModes: ["ReadWriteOnce", "ReadWriteOncePod"] });
  const many = claim({ accessModes: ["ReadWriteMany", "ReadOnlyMany"] });
  expect(unsupportedReason(once, storageClass, localVolumes)).toBeUndefined();
  expect(unsupportedReason(many, storageClass, sharedPathVolumes)).toBeUndefined();
});

test("a volume's project ID is the same in every release, and at least 2^30", () => {
  // The SHA-256 of "abc" starts with ba 78 16 bf.
  expect(quotaProjectId("abc")).toBe(0x7f16_78ba);
});

test("a volume is bound to its PVC, and tied to the node's hostname", () => {
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: ["host"] }];
  expect(volumeFor(claim(), storageClass, node, "/volumes/pvc-1")).toMatchObject({
    metadata: { name: "pvc-1" },
    spec: {
      claimRef: { namespace: "shop", name: "data", uid: "1" },
      persistentVolumeReclaimPolicy: "Retain",
      local: { path: "/volumes/pvc-1" },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  });
});

test("a volume is on the node with its hostname, or name, and a shared one on every node", () => {
  const nodesOf = (volume: core.PersistentVolume) =>
    [node, unlabeledNode].filter((candidate) => isOnNode(volume, candidate));
  for (const own of [node, unlabeledNode])
    expect(nodesOf(volumeFor(claim(), storageClass, own, "/a"))).toEqual([own]);
  const shared = volumeFor(claim(), storageClass, node, "/a", sharedPathVolumes);
  expect(nodesOf(shared)).toEqual([node, unlabeledNode]);
  expect(shared.spec.hostPath).toEqual({ path: "/a", type: "DirectoryOrCreate" });
});

test.each([
  ["is its own", "pvc-1", "data", "/volumes/pvc-1_shop_data", true],
  ["is below another directory", "pvc-1", "data", "/other/pvc-1_shop_data", false],
  ["is another volume's", "pvc-1", "data", "/volumes/pvc-2_shop_data", false],
  ["has no generated name", "backup", "data", "/volumes/backup_shop_data", false],
  ["is reached through the claimRef", "pvc-1", "x/../../etc", "/etc", false],
])("a PV whose directory %s is only then the provisioner's", (_, name, claimName, path, isOwn) => {
  const provisionedBy = (provisioner: string): core.PersistentVolume => ({
    metadata: { name, annotations: { "pv.kubernetes.io/provisioned-by": provisioner } },
    spec: { claimRef: { namespace: "shop", name: claimName }, hostPath: { path } },
  });
  const isUnder = (volume: core.PersistentVolume) =>
    isProvisionedUnder(volume, "/volumes", localPathVolumes);
  expect(isUnder(provisionedBy(localPathVolumes.provisioner))).toBe(isOwn);
  expect(isUnder(provisionedBy("example.com/disks"))).toBe(false);
});
