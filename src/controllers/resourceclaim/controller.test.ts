// Tests ResourceClaims against the in-memory API. The test acts as the scheduler.
import { afterEach, expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import type * as dra from "../../api/gen/resource/v1.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { pods, resource, resourceClaims, resourceClaimTemplates } from "../../client/resources.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";

const running: CheckedManager[] = [];
afterEach(async () => {
  for (const m of running.splice(0)) await m.stop();
});

async function cluster() {
  const api = new MemoryApi();
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["resourceclaim-controller"],
    log: { info() {}, warn() {}, error() {} },
  });
  running.push(manager);
  await manager.start();
  const claims = resource(api, resourceClaims, "n");
  return {
    api,
    claims,
    pods: resource(api, pods, "n"),
    all: async () => (await claims.list()).items,
  };
}

const withClaims = (...resourceClaimsOf: core.PodResourceClaim[]): core.Pod => ({
  metadata: { name: "p", namespace: "n" },
  spec: { containers: [{ name: "c" }], resourceClaims: resourceClaimsOf },
});
const allocated = (claim: dra.ResourceClaim, ...users: core.Pod[]): dra.ResourceClaim => ({
  ...claim,
  status: {
    allocation: { devices: { results: [] } } as dra.AllocationResult,
    reservedFor: users.map(({ metadata: m }) => ({ resource: "pods", name: m.name!, uid: m.uid! })),
  },
});

test("a pod gets one claim from its template, which is deleted when the pod finishes", async () => {
  const c = await cluster();
  await c.pods.create(withClaims({ name: "gpu", resourceClaimTemplateName: "one" }));
  const template: dra.ResourceClaimTemplate = {
    metadata: { name: "one" },
    spec: { metadata: { labels: { a: "b" } }, spec: { devices: {} } },
  };
  await resource(c.api, resourceClaimTemplates, "n").create(template);
  const pod = await until("a claim in the status", async () => {
    const p = await c.pods.get("p");
    return p.status?.resourceClaimStatuses?.[0]?.resourceClaimName !== undefined && p;
  });
  const [claim, ...more] = await c.all();
  expect(more).toEqual([]);
  expect(pod.status!.resourceClaimStatuses).toEqual([
    { name: "gpu", resourceClaimName: claim!.metadata.name! },
  ]);
  expect(claim!.metadata).toMatchObject({
    generateName: "p-gpu-",
    labels: { a: "b" },
    ownerReferences: [{ kind: "Pod", uid: pod.metadata.uid }],
  });
  await c.claims.updateStatus(allocated(claim!, pod));
  await c.pods.updateStatus({ ...pod, status: { ...pod.status, phase: "Succeeded" } });
  await until("its end", async () => (await c.all()).length === 0);
});

test("a claim that several pods share frees its devices when the last of them has left", async () => {
  const c = await cluster();
  const finalizers = ["resource.kubernetes.io/delete-protection"];
  const claim = await c.claims.create({
    metadata: { name: "shared", finalizers },
    spec: { devices: {} },
  });
  const users = await Promise.all(
    ["a", "b"].map((name) =>
      c.pods.create({
        ...withClaims({ name: "gpu", resourceClaimName: "shared" }),
        metadata: { name, namespace: "n" },
      }),
    ),
  );
  await c.claims.updateStatus(allocated(claim, ...users));
  const consumers = async () =>
    (await c.claims.get("shared")).status?.reservedFor?.map((r) => r.name).join();
  await c.pods.delete("a");
  await until("one consumer", async () => (await consumers()) === "b");
  expect((await c.claims.get("shared")).status?.allocation).toBeDefined();
  await c.pods.delete("b");
  const free = await until("no finalizer", async () => {
    const now = await c.claims.get("shared");
    return !now.metadata.finalizers?.length && now;
  });
  expect(free.status).toEqual({});
});

test("a pod that bypassed the scheduler is added to its claim's reservedFor", async () => {
  const c = await cluster();
  const claim = await c.claims.create({ metadata: { name: "shared" }, spec: { devices: {} } });
  await c.claims.updateStatus(allocated(claim));
  const pod = withClaims({ name: "gpu", resourceClaimName: "shared" });
  await c.pods.create({ ...pod, spec: { ...pod.spec, nodeName: "n1" } });
  await until(
    "a consumer",
    async () => (await c.claims.get("shared")).status?.reservedFor?.[0]?.name === "p",
  );
});
