// Bugs that Kubernetes has fixed in its controllers and scheduler since the version of the
// differential tests.
//
// @integration
import { expect, test } from "bun:test";
import type { KubernetesVersion } from "../api/version.ts";
import { Cluster } from "./mod.ts";
import { claimSpec, manifest, podSpec, workload } from "./testing/workloads.ts";

async function start(manifests: object[], kubernetesVersion: KubernetesVersion = "1.38") {
  const cluster = await Cluster.start({
    nodes: 2,
    simulated: true,
    strict: true,
    kubernetesVersion,
  });
  const settle = () => cluster.clock.advance(3000);
  const apply = (...objects: object[]) => cluster.apply(objects).then(settle);
  await apply(...manifests);
  const pods = async () => (await cluster.in("v1/Pod", "default").list()).items;
  return { cluster, settle, apply, pods, [Symbol.asyncDispose]: () => cluster.stop() };
}

const unschedulable = { nodeSelector: { never: "scheduled" } };

test.each([
  ["1.37", 2],
  ["1.38", 1],
] as const)(
  "in %s, an empty spread selector lets %d pods onto a node (kubernetes#141340)",
  async (version, count) => {
    const constraint = {
      maxSkew: 1,
      topologyKey: "kubernetes.io/hostname",
      whenUnsatisfiable: "DoNotSchedule",
      labelSelector: {},
      nodeAffinityPolicy: "Ignore",
    };
    const pod = {
      topologySpreadConstraints: [constraint],
      nodeSelector: { "kubernetes.io/hostname": "simulated-0" },
    };
    await using c = await start([workload("ReplicaSet", "w", { replicas: 2 }, pod)], version);
    expect((await c.pods()).filter(({ spec }) => spec.nodeName)).toHaveLength(count);
  },
);

test("a Job resumes after it was started and suspended (kubernetes#134769)", async () => {
  const job = (suspend: boolean) => workload("Job", "w", { suspend }, unschedulable);
  await using c = await start([job(false)]);
  await c.apply(job(true));
  await c.apply(job(false));
  expect((await c.cluster.in("batch/v1/Job", "default").get("w")).status).toMatchObject({
    active: 1,
    conditions: [{ type: "Suspended", status: "False" }],
  });
});

test("a Job counts its active pods during a backoff (kubernetes#139457)", async () => {
  await using c = await start([workload("Job", "w", { parallelism: 2 }, unschedulable)]);
  const [pod] = await c.pods();
  await c.cluster
    .in("v1/Pod", "default")
    .updateStatus({ ...pod!, status: { ...pod!.status, phase: "Failed" } });
  await c.settle();
  expect((await c.cluster.in("batch/v1/Job", "default").get("w")).status).toMatchObject({
    active: 1,
    failed: 1,
  });
});

test("a Job that is recreated at once gets its pod (kubernetes#142247)", async () => {
  await using c = await start([workload("Job", "w", { parallelism: 1 }, unschedulable)]);
  await c.cluster.apply(workload("Job", "w", { parallelism: 20 }, unschedulable));
  await c.cluster.in("batch/v1/Job", "default").delete("w", { propagationPolicy: "Background" });
  await c.apply(workload("Job", "w"));
  await c.cluster.waitFor("batch/v1/Job", "w", "Complete");
});

test("a Parallel StatefulSet scales down while a quota refuses its pods (kubernetes#141057)", async () => {
  const set = (replicas: number) =>
    workload("StatefulSet", "w", { replicas, podManagementPolicy: "Parallel" });
  await using c = await start([set(3)]);
  await c.apply(manifest("v1/ResourceQuota", "q", { hard: { pods: "0" } }));
  await c.cluster.in("v1/Pod", "default").delete("w-0");
  await c.apply(set(2));
  expect((await c.pods()).map(({ metadata }) => metadata.name)).toEqual(["w-1"]);
});

test("a Parallel StatefulSet replaces broken pods, and counts them on time (kubernetes#137666, #137904, #135428)", async () => {
  const set = (pod: object) =>
    workload(
      "StatefulSet",
      "w",
      { replicas: 2, minReadySeconds: 1, podManagementPolicy: "Parallel" },
      pod,
    );
  await using c = await start([set(unschedulable)]);
  await c.apply(set({}));
  await c.settle();
  expect(
    (await c.cluster.in("apps/v1/StatefulSet", "default").get("w")).status?.availableReplicas,
  ).toBe(2);
});

test("a headless Service without ports keeps its slice, and gets one when recreated (kubernetes#136502, #141593)", async () => {
  const service = manifest("v1/Service", "w", {
    clusterIP: "None",
    selector: { app: "replicaset" },
  });
  await using c = await start([workload("ReplicaSet", "w"), service]);
  const services = c.cluster.in("v1/Service", "default");
  const slices = async () =>
    (
      await c.cluster
        .in("discovery.k8s.io/v1/EndpointSlice", "default")
        .list({ labelSelector: "kubernetes.io/service-name=w" })
    ).items;
  const before = await slices();
  await services.patch("w", "merge", { metadata: { annotations: { a: "b" } } });
  await c.settle();
  expect(await slices()).toEqual(before);
  await services.delete("w");
  await c.apply(service);
  expect(await slices()).toMatchObject([{ endpoints: before[0]!.endpoints }]);
});

const volume = (storage: string) =>
  manifest("v1/PersistentVolume", "v", {
    accessModes: ["ReadWriteOnce"],
    capacity: { storage },
    csi: { driver: "example.com", volumeHandle: "v" },
  });
const claim = (storage: string) =>
  manifest("v1/PersistentVolumeClaim", "c", {
    ...claimSpec,
    resources: { requests: { storage } },
    storageClassName: "",
    volumeName: "v",
  });

async function startWithAttachment() {
  const volumes = [{ name: "a", persistentVolumeClaim: { claimName: "c" } }];
  const c = await start([volume("1Gi"), claim("1Gi")]);
  const annotations = { "volumes.kubernetes.io/controller-managed-attach-detach": "true" };
  await c.cluster.in("v1/Node").patch("simulated-0", "merge", { metadata: { annotations } });
  await c.apply(manifest("v1/Pod", "p", podSpec({ volumes, nodeName: "simulated-0" })));
  const attachments = c.cluster.in("storage.k8s.io/v1/VolumeAttachment");
  expect((await attachments.list()).items).toHaveLength(1);
  return { ...c, attachments };
}

test("an attachment is deleted when its driver stops needing it (kubernetes#129664)", async () => {
  await using c = await startWithAttachment();
  await c.apply(manifest("storage.k8s.io/v1/CSIDriver", "example.com", { attachRequired: false }));
  expect((await c.attachments.list()).items).toEqual([]);
});

test("a PVC is not bound to a smaller PV beyond int64 (kubernetes#141618, #140833)", async () => {
  await using c = await start([volume("18446744073709551616"), claim("18446744073709551617")]);
  expect((await c.cluster.in("v1/PersistentVolumeClaim", "default").get("c")).status).toEqual({
    phase: "Pending",
  });
});

test("pods that share a claim each get their own devices too (kubernetes#139017, #136269, #138408, #141276)", async () => {
  const spec = { devices: { requests: [{ name: "r", exactly: { deviceClassName: "any" } }] } };
  const resourceClaims = [
    { name: "shared", resourceClaimName: "shared" },
    { name: "a", resourceClaimTemplateName: "own" },
    { name: "b", resourceClaimTemplateName: "own" },
  ];
  await using c = await start([
    manifest("resource.k8s.io/v1/DeviceClass", "any", {}),
    manifest("resource.k8s.io/v1/ResourceSlice", "s", {
      driver: "example.com",
      allNodes: true,
      pool: { name: "p", generation: 1, resourceSliceCount: 1 },
      devices: [..."abcdefghi"].map((name) => ({ name })),
    }),
    manifest("resource.k8s.io/v1/ResourceClaim", "shared", spec),
    manifest("resource.k8s.io/v1/ResourceClaimTemplate", "own", { spec }),
    workload("Deployment", "w", { replicas: 3 }, { resourceClaims }),
    workload("Job", "w", {}, { resourceClaims }),
  ]);
  await c.cluster.waitFor("apps/v1/Deployment", "w", "Available");
  await c.cluster.waitFor("batch/v1/Job", "w", "Complete");
  await c.settle();
  const { items } = await c.cluster.in("resource.k8s.io/v1/ResourceClaim", "default").list();
  const devices = items.flatMap(({ status }) => status?.allocation?.devices?.results ?? []);
  expect(new Set(devices.map(({ device }) => device)).size).toBe(7);
  expect(items[0]!.status?.reservedFor).toHaveLength(3);
  for (const { status } of await c.pods()) expect(status?.resourceClaimStatuses).toHaveLength(2);
});

test("an OnDelete StatefulSet's revision becomes current (kubernetes#136833)", async () => {
  const set = (pod: object) =>
    workload("StatefulSet", "w", { updateStrategy: { type: "OnDelete" } }, pod);
  await using c = await start([set(unschedulable)]);
  await c.apply(set({}));
  await c.cluster.in("v1/Pod", "default").delete("w-0");
  await c.settle();
  const { status } = await c.cluster.in("apps/v1/StatefulSet", "default").get("w");
  expect(status).toMatchObject({ readyReplicas: 1, currentRevision: status!.updateRevision });
});

test("a new autoscaler is reconciled at once (kubernetes#138294)", async () => {
  const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name: "w" };
  await using c = await start([
    workload("Deployment", "w"),
    manifest("autoscaling/v2/HorizontalPodAutoscaler", "w", {
      scaleTargetRef,
      minReplicas: 2,
      maxReplicas: 2,
    }),
  ]);
  expect(await c.pods()).toHaveLength(2);
});

test("an attachment that never completed is deleted with its pod (kubernetes#141385)", async () => {
  await using c = await startWithAttachment();
  await c.cluster.in("v1/Pod", "default").delete("p", { gracePeriodSeconds: 0 });
  await c.settle();
  expect((await c.attachments.list()).items).toEqual([]);
});

const devices = (...list: object[]) =>
  manifest("resource.k8s.io/v1/ResourceSlice", "s", {
    driver: "example.com",
    allNodes: true,
    pool: { name: "p", generation: 1, resourceSliceCount: 1 },
    devices: list,
  });

test("an extended resource moves to the remaining class, is shared with init containers, and is freed (kubernetes#141110, #134882, #134312, #133363, #134956)", async () => {
  const classes = ["a", "b"].map((name) =>
    manifest("resource.k8s.io/v1/DeviceClass", name, { extendedResourceName: "example.com/gpu" }),
  );
  await using c = await start([...classes, devices({ name: "only" })]);
  await c.cluster.in("resource.k8s.io/v1/DeviceClass").delete("a");
  const using = (name: string, resource: string) => [
    { name, image: "app:1", resources: { limits: { [resource]: "1" } } },
  ];
  await c.apply(
    workload(
      "Job",
      "w",
      {},
      {
        initContainers: using("init", "example.com/gpu"),
        containers: using("c", "example.com/gpu"),
      },
    ),
  );
  await c.cluster.waitFor("batch/v1/Job", "w", "Complete");
  await c.apply(
    manifest("v1/Pod", "next", { containers: using("c", "deviceclass.resource.kubernetes.io/b") }),
  );
  await c.cluster.waitFor("v1/Pod", "next", "Ready");
  const { items } = await c.cluster.in("resource.k8s.io/v1/ResourceClaim", "default").list();
  expect(items[0]!.metadata.ownerReferences![0]!.blockOwnerDeletion).toBeUndefined();
});

test("an allocation has its class's configuration once, and its tolerations (kubernetes#139732, #134793, #134479)", async () => {
  const taints = [{ key: "hot", effect: "NoExecute" }];
  const tolerations = [{ ...taints[0], operator: "Exists" }];
  const request = (name: string, deviceClassName: string) => ({
    name,
    exactly: { deviceClassName, tolerations },
  });
  await using c = await start([
    manifest("resource.k8s.io/v1/DeviceClass", "plain", {}),
    manifest("resource.k8s.io/v1/DeviceClass", "tuned", {
      config: [{ opaque: { driver: "example.com", parameters: { a: 1 } } }],
    }),
    devices(...[..."xyz"].map((name) => ({ name, taints }))),
    manifest("resource.k8s.io/v1/ResourceClaim", "c", {
      devices: { requests: [request("a", "tuned"), request("b", "tuned"), request("c", "plain")] },
    }),
  ]);
  await c.apply(
    manifest("v1/Pod", "p", podSpec({ resourceClaims: [{ name: "c", resourceClaimName: "c" }] })),
  );
  const { status } = await c.cluster.in("resource.k8s.io/v1/ResourceClaim", "default").get("c");
  expect(status?.allocation?.devices?.config).toMatchObject([
    { source: "FromClass", requests: ["a", "b"] },
  ]);
  expect(await c.pods()).toMatchObject([{ status: { phase: "Running" } }]);
});

test("a storage version migration finishes, and one of a missing resource fails (kubernetes#140586)", async () => {
  const kind = "storagemigration.k8s.io/v1/StorageVersionMigration";
  await using c = await start(
    ["absent", "configmaps"].map((resource) =>
      manifest(kind, resource, { resource: { group: "", resource } }),
    ),
  );
  await c.cluster.waitFor(kind, "configmaps", "Succeeded");
  await c.cluster.clock.advance(65_000);
  await c.cluster.waitFor(kind, "absent", "Failed");
});
