import { expect, test } from "bun:test";
import { LOCAL_PROVISIONER, RECLAIM_FINALIZER } from "../../api/rules/local-volumes.ts";
import { migrated } from "./testing.ts";

const KEY = "persistentvolumes/pvc-1";
const PROTECTION = "kubernetes.io/pv-protection";

const volume = ({ by = LOCAL_PROVISIONER, policy = "Delete", path = "/volumes/pvc-1" }) => ({
  apiVersion: "v1",
  kind: "PersistentVolume",
  metadata: {
    name: "pvc-1",
    annotations: { "pv.kubernetes.io/provisioned-by": by },
    finalizers: [PROTECTION],
  },
  spec: { local: { path }, persistentVolumeReclaimPolicy: policy },
});

const after = async (before: object) => (await migrated({ [KEY]: before }))[KEY]!;

test("a local PV with the reclaim policy Delete gets the provisioner's finalizer, once", async () => {
  const repaired = await after(volume({}));
  expect(repaired.metadata.finalizers).toEqual([RECLAIM_FINALIZER, PROTECTION]);
  expect(await after(repaired)).toEqual(repaired);
});

test.each([
  { policy: "Retain" },
  { by: "example.com/other" },
  { path: "/simulated-volumes/pvc-1" },
])("a PV with %j gets no finalizer", async (fields) => {
  expect((await after(volume(fields))).metadata.finalizers).toEqual([PROTECTION]);
});

test("a PV that is not local gets no finalizer", async () => {
  const stored = { ...volume({}), spec: { persistentVolumeReclaimPolicy: "Delete" } };
  expect<unknown>(await after(stored)).toEqual(stored);
});
