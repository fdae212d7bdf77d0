// What the scheduler reports for a pod whose PVC or ResourceClaim cannot be used.
import { expect, test } from "bun:test";
import { volumeAnnotations } from "../api/rules/volumes.ts";
import {
  persistentVolumeClaims,
  persistentVolumes,
  resourceClaims,
  storageClasses,
} from "../client/resources.ts";
import { eventually } from "../testing/until.ts";
import { cluster, node, pod } from "./testing.ts";

interface Claim {
  metadata?: object;
  spec?: object;
  status?: object;
}

const deleted = { deletionTimestamp: "2026-01-01T00:00:00Z" };
const boundTo = (volumeName: string): Claim => ({
  metadata: { annotations: { [volumeAnnotations.bindCompleted]: "yes" } },
  spec: { volumeName },
});
const inZone = (zone: string) => ({ "topology.kubernetes.io/zone": zone });

test.each<[string, Claim]>([
  ["bound to non-existent persistentvolume", { status: { phase: "Lost" } }],
  ["is being deleted", { metadata: deleted }],
  ["pod is not owner", { metadata: { ownerReferences: [{ uid: "other", controller: true }] } }],
  ["unbound immediate", { spec: { volumeName: "far" } }],
  ["bound to non-existent pv(s)", boundTo("absent")],
  ["had no available volume zone", boundTo("far")],
  [
    "didn't find available persistent volumes",
    { metadata: { annotations: { [volumeAnnotations.selectedNode]: "other" } } },
  ],
])("a pod waits for its PVC: %s", async (message, { metadata, spec, status }) => {
  await using c = await cluster(node("n1", { labels: inZone("a") }));
  await c.api.create(storageClasses, {
    metadata: { name: "late" },
    provisioner: "a.test/b",
    volumeBindingMode: "WaitForFirstConsumer",
  });
  await c.api.create(persistentVolumes, {
    metadata: { name: "far", labels: inZone("b") },
    spec: {},
  });
  const { uid } = (await c.create(pod("p", { spec: { volumes: [{ name: "v", ephemeral: {} }] } })))
    .metadata;
  await c.api.create(
    { ...persistentVolumeClaims, namespace: "default" },
    {
      metadata: { name: "p-v", ownerReferences: [{ uid, controller: true }], ...metadata },
      spec: { storageClassName: "late", ...spec },
      status,
    },
  );
  await eventually(async () => expect((await c.refused("p")).message).toContain(message));
});

const elsewhere = {
  nodeSelector: {
    nodeSelectorTerms: [{ matchExpressions: [{ key: "absent", operator: "Exists" }] }],
  },
};

async function startWithClaim({ spec = { devices: {} }, status }: Claim) {
  const c = await cluster(node("n1"));
  await c.api.create(
    { ...resourceClaims, namespace: "default" },
    { metadata: { name: "c" }, spec, status },
  );
  await c.create(pod("p", { spec: { resourceClaims: [{ name: "a", resourceClaimName: "c" }] } }));
  return c;
}

test.each<[string, Claim]>([
  [
    "device class absent does not exist",
    { spec: { devices: { requests: [{ name: "r", exactly: { deviceClassName: "absent" } }] } } },
  ],
  [
    "resourceclaim not available on the node",
    { status: { allocation: elsewhere, reservedFor: [{ resource: "pods", name: "u", uid: "u" }] } },
  ],
])("a pod waits for its ResourceClaim: %s", async (message, claim) => {
  await using c = await startWithClaim(claim);
  await eventually(async () => expect((await c.refused("p")).message).toContain(message));
  expect(c.api.all(resourceClaims)[0]!.status).toEqual(claim.status);
});

test("an unused claim that is allocated out of reach is allocated again", async () => {
  await using c = await startWithClaim({ status: { allocation: elsewhere } });
  expect(await c.bound("p")).toBe("n1");
  expect(c.api.all(resourceClaims)[0]!.status?.reservedFor).toMatchObject([{ name: "p" }]);
});
