import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { persistentVolumes } from "../../client/resources.ts";
import { event, update, updateStatus } from "../framework/write.ts";
import { failVolume, hostPathToDelete, syncVolume } from "./volume.ts";

type Volume = core.PersistentVolume;
type Spec = core.PersistentVolumeSpec;
type Phase = core.PersistentVolumePhase;

const reserved = { namespace: "default", name: "data" };
const provisioned = { "pv.kubernetes.io/provisioned-by": "example.com/disks" };
const boundByController = { "pv.kubernetes.io/bound-by-controller": "yes" };
const csi = { driver: "example.com/disks", volumeHandle: "1" };

/** By default, it refers to the PVC with the UID `claim`, and has the policy Delete. */
const volume = (phase: Phase, spec: Spec = {}, annotations?: Record<string, string>): Volume => ({
  metadata: { name: "pv", uid: "volume", annotations },
  spec: {
    claimRef: { ...reserved, uid: "claim" },
    persistentVolumeReclaimPolicy: "Delete",
    ...spec,
  },
  status: { phase },
});

const claim = (volumeName?: string, uid = "claim"): core.PersistentVolumeClaim => ({
  metadata: { ...reserved, uid },
  spec: { volumeName },
});

const moveTo = (phase: Phase, pv: Volume) => [
  updateStatus(persistentVolumes, { ...pv, status: { phase } }),
];

const failure = (pv: Volume, reason: string, message: string) => [
  updateStatus(persistentVolumes, { ...pv, status: { phase: "Failed", message } }),
  event(persistentVolumes, pv, "Warning", reason, message),
];

test.each<[string, Phase, Volume, core.PersistentVolumeClaim | undefined]>([
  ["without a claimRef", "Available", volume("Pending", { claimRef: undefined }), undefined],
  ["reserved by name", "Available", volume("Released", { claimRef: reserved }), claim("pv")],
  ["that its PVC uses", "Bound", volume("Available"), claim("pv")],
  ["that its PVC uses after all", "Bound", volume("Released"), claim("pv")],
  ["whose PVC is gone", "Released", volume("Bound", {}, provisioned), undefined],
  ["whose PVC was recreated", "Released", volume("Bound", { csi }), claim("pv", "new")],
  ["provisioned in vain", "Released", volume("Bound", {}, provisioned), claim("other")],
])("a PV %s becomes %s, and stays so", (_, phase, pv, pvc) => {
  expect(syncVolume(pv, pvc)).toStrictEqual(moveTo(phase, pv));
  expect(syncVolume({ ...pv, status: { phase } }, pvc)).toEqual([]);
});

test("a PV waits for its PVC to complete the binding", () => {
  expect(syncVolume(volume("Available", {}, provisioned), claim())).toEqual([]);
});

test.each<[core.PersistentVolumeReclaimPolicy, Record<string, string>]>([
  ["Delete", { note: "kept" }],
  ["Retain", provisioned],
])("a PV with %s and %p is unbound, not released, if its PVC took another", (policy, rest) => {
  const spec = { persistentVolumeReclaimPolicy: policy };
  expect(syncVolume(volume("Bound", spec, { ...rest, ...boundByController }), claim("b"))).toEqual([
    update(persistentVolumes, volume("Bound", { ...spec, claimRef: undefined }, rest)),
  ]);
  // A user's reservation stays.
  expect(syncVolume(volume("Bound", spec, rest), claim("b"))).toEqual([
    update(persistentVolumes, volume("Bound", { ...spec, claimRef: reserved }, rest)),
  ]);
});

test("a released PV with Retain is left alone", () => {
  const pv = volume("Released", { persistentVolumeReclaimPolicy: "Retain" });
  expect(syncVolume(pv, undefined)).toEqual([]);
});

test("a released PV with Recycle fails, even if it has a provisioner", () => {
  const pv = volume("Released", { persistentVolumeReclaimPolicy: "Recycle" }, provisioned);
  expect(syncVolume(pv, undefined)).toEqual(
    failure(pv, "VolumeFailedRecycle", "No recycler plugin found for the volume!"),
  );
});

const NO_PLUGIN = 'error getting deleter volume plugin for volume "pv": no';

test.each<[Spec, string]>([
  [
    { hostPath: { path: "/srv" } },
    "host_path deleter only supports /tmp/.+ but received provided /srv",
  ],
  [{ nfs: { server: "nfs", path: "/" } }, `${NO_PLUGIN} deletable volume plugin matched`],
  [{ local: { path: "/srv" } }, `${NO_PLUGIN} deletable volume plugin matched`],
  [{ fc: {} }, `${NO_PLUGIN} volume plugin matched`],
])("a released PV of %j that nothing can delete fails, once", (spec, message) => {
  const pv = volume("Released", spec);
  expect(syncVolume(pv, undefined)).toEqual(failure(pv, "VolumeFailedDelete", message));
  expect(syncVolume(volume("Failed", spec), undefined)).toEqual([]);
  expect(failVolume(volume("Failed", spec), "VolumeFailedDelete", "again")).toEqual([]);
});

const hostPath = { path: "/tmp/data" };

test.each<[string, Volume, core.PersistentVolumeClaim | undefined]>([
  ["is released", volume("Released", { hostPath }), undefined],
  ["has failed", volume("Failed", { hostPath }), undefined],
  ["belonged to an earlier PVC", volume("Released", { hostPath }), claim("pv", "new")],
])("the directory of a hostPath PV that %s is deleted", (_, pv, pvc) => {
  expect(hostPathToDelete(pv, pvc)).toBe("/tmp/data");
});

test.each<[string, Volume, core.PersistentVolumeClaim | undefined]>([
  ["still has its PVC", volume("Released", { hostPath }), claim("pv")],
  ["is not yet released", volume("Bound", { hostPath }), undefined],
  ["has no claimRef", volume("Released", { hostPath, claimRef: undefined }), undefined],
  ["is reserved for a PVC", volume("Released", { hostPath, claimRef: reserved }), claim()],
  ["has a provisioner", volume("Released", { hostPath }, provisioned), undefined],
  ["is no hostPath", volume("Released", { local: hostPath }), undefined],
  [
    "is retained",
    volume("Released", { hostPath, persistentVolumeReclaimPolicy: "Retain" }),
    undefined,
  ],
])("the directory of a PV that %s is kept", (_, pv, pvc) => {
  expect(hostPathToDelete(pv, pvc)).toBeUndefined();
});

test("only directories below /tmp are deleted", () => {
  const below = ["/tmp/a", "/tmp/.a", "/tmp//a/"];
  const others = ["/", "/tmp", "/tmp/", "/tmp/.", "/tmp/.//", "/tmpfs/a", "/var/tmp/a"];
  const deleted = [...below, ...others].flatMap(
    (path) => hostPathToDelete(volume("Released", { hostPath: { path } }), undefined) ?? [],
  );
  expect(deleted).toEqual(below);
});
