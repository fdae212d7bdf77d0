import { expect, test } from "bun:test";
import { persistentVolumeClaims, pods, statefulSets } from "../../client/resources.ts";
import { controllerReference } from "../framework/controller-ref-manager.ts";
import { containers, fakeKubelet, labels, start, startWith, workload } from "../testing.ts";

const withClaim = { ...workload, volumeClaimTemplates: [{ metadata: { name: "data" }, spec: {} }] };

test("a failed orphan that holds a pod's name is adopted and replaced", async () => {
  const { cluster, create } = await start("statefulset");
  await create(pods, "db-0", { ...workload.template, status: { phase: "Failed" } });
  await create(statefulSets, "db", { spec: workload });
  await cluster.settle(fakeKubelet());
  expect(cluster.list(pods).map((pod) => pod.status?.phase)).toEqual(["Running"]);
});

test("a pod whose name is not the set's is released", async () => {
  const { client, create, pass } = await start("statefulset");
  const set = await create(statefulSets, "db", { spec: workload });
  const metadata = { labels, ownerReferences: [controllerReference(statefulSets, set)] };
  await create(pods, "other", { metadata, spec: { containers } });
  await pass(0);
  expect((await client(pods).get("other")).metadata.ownerReferences ?? []).toEqual([]);
});

test("a scale-down deletes a pending pod whose PVC is being deleted", async () => {
  const { client, create, names, pass } = await start("statefulset");
  await create(statefulSets, "db", { spec: withClaim });
  await pass(0);
  await client(pods).patch(
    "db-0",
    "merge",
    { status: { phase: "Pending" } },
    { subresource: "status" },
  );
  const metadata = { finalizers: ["kubernetes.io/pvc-protection"] };
  await client(persistentVolumeClaims).patch("data-db-0", "merge", { metadata });
  await client(persistentVolumeClaims).delete("data-db-0");
  await pass(0);
  await client(statefulSets).patch("db", "merge", { spec: { replicas: 0 } });
  await pass(1);
  expect(names(pods)).toEqual([]);
});

test("without a serviceName, a pod has no subdomain", async () => {
  const { cluster, create, pass } = await start("statefulset");
  const template = { metadata: { labels }, spec: { containers, subdomain: "own" } };
  await create(statefulSets, "db", { spec: { ...workload, template } });
  await pass(0);
  expect(cluster.list(pods)[0]?.spec).not.toHaveProperty("subdomain");
});

test.each([
  ["1.34", "create"],
  ["1.35", "Create"],
] as const)("in %s, the Events of a refused PVC begin with %s", async (kubernetesVersion, verb) => {
  const { create, events, refuse, pass } = await startWith({ kubernetesVersion }, "statefulset");
  refuse(/create persistentvolumeclaims/);
  await create(statefulSets, "db", { spec: withClaim });
  await pass(0);
  const failed = "in StatefulSet db failed error:";
  expect(events()).toEqual([
    `FailedCreate: ${verb} Claim data-db-0 for Pod db-0 ${failed} refused`,
    `FailedCreate: ${verb} Pod db-0 ${failed} failed to create PVC data-db-0: refused`,
  ]);
});

test("a pod whose name ends in a timestamp is not scaled away", async () => {
  const { create, names, pass } = await start("statefulset");
  await create(pods, "db-20270104180000", workload.template);
  await create(statefulSets, "db", { spec: { ...workload, replicas: 0 } });
  await pass(1);
  expect(names(pods)).toEqual(["db-20270104180000"]);
});
