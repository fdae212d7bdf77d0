import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { volumeAnnotations } from "../../api/rules/volumes.ts";
import { syncClaim } from "./claim.ts";

const own = { namespace: "default", name: "c", uid: "1" };
const volume = (claimRef?: core.ObjectReference, storage = "1Gi"): core.PersistentVolume => ({
  metadata: { name: "v" },
  spec: { claimRef, capacity: { storage } },
});

test.each<
  [
    reason: string,
    when: string,
    wasBound: boolean,
    core.PersistentVolumeClaimSpec,
    core.PersistentVolume[],
  ]
>([
  [
    "ClaimMisbound",
    "its PV belongs to an earlier PVC of that name",
    true,
    { volumeName: "v" },
    [volume({ ...own, uid: "0" })],
  ],
  ["ClaimLost", "its PV is gone", true, { volumeName: "v" }, []],
  ["ClaimLost", "it names no PV", true, {}, [volume(own)]],
  [
    "VolumeMismatch",
    "the PV that it names is too small",
    false,
    { volumeName: "v" },
    [volume(undefined, "1Mi")],
  ],
  [
    "FailedBinding",
    "the PV that it names is taken",
    false,
    { volumeName: "v" },
    [volume({ ...own, name: "other" })],
  ],
  ["FailedBinding", "there is no PV and no class", false, {}, []],
  ["ProvisioningFailed", "its class is missing", false, { storageClassName: "fast" }, []],
])("a PVC gets %s if %s", (reason, _, wasBound, spec, volumes) => {
  const claim = {
    metadata: {
      ...own,
      ...(wasBound && { annotations: { [volumeAnnotations.bindCompleted]: "yes" } }),
    },
    spec: { resources: { requests: { storage: "1Gi" } }, ...spec },
  };
  const writes = syncClaim({ claim, volumes, classes: [], unscheduledPods: [] });
  expect(Object.groupBy(writes, ({ op }) => op)).toMatchObject({
    event: [{ reason }],
    update: [{ object: { status: { phase: wasBound ? "Lost" : "Pending" } } }],
  });
});
