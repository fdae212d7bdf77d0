// What the controllers and the scheduler do in each Kubernetes version, through a whole control
// plane.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { KubeObject } from "../api/object.ts";
import { condition } from "../api/rules/conditions.ts";
import { resourceClaims } from "../client/resources.ts";
import { until } from "../testing/until.ts";
import { Cluster } from "./cluster.ts";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ kubernetesVersion: "1.37", nodes: 1, simulated: true });
});
afterAll(() => cluster?.stop());

const NODE = "simulated-0";
const create = (apiVersion: string, kind: string, name: string, body: object) =>
  cluster.apply({ apiVersion, kind, metadata: { name }, ...body } as KubeObject);
const createDra = (kind: string, name: string, spec: object) =>
  create("resource.k8s.io/v1", kind, name, { spec });
const createPod = (name: string, spec: object, container: object = {}) =>
  create("v1", "Pod", name, {
    spec: { containers: [{ name: "c", image: "i", ...container }], ...spec },
  });
const pods = () => cluster.in("v1/Pod", "default");
const claims = () => cluster.in("resource.k8s.io/v1/ResourceClaim", "default");
const refusal = async (name: string) =>
  condition(
    await cluster.waitFor(
      "v1/Pod",
      name,
      (pod) => condition(pod, "PodScheduled")?.status === "False",
    ),
    "PodScheduled",
  )!.message;
const isGone = (name: string) =>
  until(
    `${name} to be gone`,
    async () => !(await pods().list()).items.some((pod) => pod.metadata.name === name),
  );

/** A driver and a DeviceClass of this name, with devices d0, d1 and so on. */
async function offer(
  name: string,
  devices: readonly object[],
  classSpec: object = {},
): Promise<void> {
  const pool = { name: "pool", generation: 1, resourceSliceCount: 1 };
  await createDra("ResourceSlice", name, {
    driver: name,
    nodeName: NODE,
    pool,
    devices: devices.map((d, i) => ({ name: `d${i}`, ...d })),
  });
  await createDra("DeviceClass", name, {
    selectors: [{ cel: { expression: `device.driver == "${name}"` } }],
    ...classSpec,
  });
}

async function podWithClaim(
  name: string,
  deviceClassName: string,
  request: object = {},
): Promise<void> {
  await createDra("ResourceClaim", name, {
    devices: { requests: [{ name: "r", exactly: { deviceClassName, ...request } }] },
  });
  await createPod(name, { resourceClaims: [{ name: "c", resourceClaimName: name }] });
}

describe("devices", () => {
  test("a DeviceTaintRule previews its effect, then evicts pods and keeps new ones away", async () => {
    await offer("tainted", [{}, {}]);
    await podWithClaim("hasty", "tainted");
    await podWithClaim("patient", "tainted", {
      tolerations: [{ operator: "Exists", effect: "NoExecute", tolerationSeconds: 60 }],
    });
    for (const name of ["hasty", "patient"]) await cluster.waitFor("v1/Pod", name, "Ready");
    const progress = async (reason: string) => {
      const rule = await cluster.waitFor(
        "resource.k8s.io/v1/DeviceTaintRule",
        "rule",
        (r) => r.status?.conditions?.[0]?.reason === reason,
      );
      return rule.status!.conditions![0]!.message;
    };
    await createDra("DeviceTaintRule", "rule", {
      deviceSelector: { driver: "tainted" },
      taint: { key: "broken", effect: "None" },
    });
    expect(await progress("NoEffect")).toStartWith(
      "2 published devices selected. 2 allocated devices selected. 2 pods would be evicted in 1 namespace if the effect was NoExecute.",
    );

    await cluster
      .in("resource.k8s.io/v1/DeviceTaintRule")
      .patch("rule", "merge", { spec: { taint: { effect: "NoExecute" } } });
    await isGone("hasty");
    await progress("PodsPendingEviction");
    expect((await pods().get("patient")).metadata.deletionTimestamp).toBeUndefined();
    await cluster.clock.advance(90_000);
    await isGone("patient");
    await cluster.clock.advance(20_000);
    expect(await progress("Completed")).toBe("2 pods evicted since starting the controller.");

    await podWithClaim("late", "tainted");
    expect(await refusal("late")).toStartWith(
      "0/1 nodes are available: 1 cannot allocate all claims. preemption:",
    );
    await cluster.in("resource.k8s.io/v1/DeviceTaintRule").delete("rule");
    await cluster.waitFor("v1/Pod", "late", "Ready");
  });

  test("ResourceSlices can be selected by pool, and a DeviceTaintRule is validated", async () => {
    await offer("listed", [{}]);
    const inPool = async (name: string) => {
      const { items } = await cluster
        .in("resource.k8s.io/v1/ResourceSlice")
        .list({ fieldSelector: `spec.pool.name=${name},spec.driver=listed` });
      return items.length;
    };
    expect([await inPool("pool"), await inPool("other")]).toEqual([1, 0]);
    const wrong = createDra("DeviceTaintRule", "wrong", {
      deviceSelector: { device: "A" },
      taint: { key: "k", effect: "Evict" },
    });
    await expect(wrong).rejects.toThrow(
      /spec.deviceSelector.device: Invalid value.*spec.taint.effect: Unsupported value/,
    );
  });

  test("an extended resource comes from a DeviceClass, and counts once against a quota (kubernetes#135434)", async () => {
    const gpus = (count: string) => ({ resources: { limits: { "example.com/gpu": count } } });
    await create("v1", "ResourceQuota", "gpus", {
      spec: { hard: { "requests.example.com/gpu": "4" } },
    });
    await cluster.waitFor("v1/ResourceQuota", "gpus", ({ status }) => status?.used !== undefined);
    await createPod(
      "gpu",
      { initContainers: [{ name: "init", image: "i", ...gpus("3") }] },
      gpus("2"),
    );
    expect(await refusal("gpu")).toContain("Insufficient example.com/gpu");
    await offer("extended", [{}, {}, {}], { extendedResourceName: "example.com/gpu" });
    const { resourceClaimName, requestMappings } = (await cluster.waitFor("v1/Pod", "gpu", "Ready"))
      .status!.extendedResourceClaimStatus!;
    expect(requestMappings!.map((m) => `${m.containerName} ${m.requestName}`)).toEqual([
      "c container-1-request-0",
      "init container-1-request-0",
      "init container-0-request-0",
    ]);
    expect(
      (await claims().get(resourceClaimName)).status!.allocation!.devices!.results,
    ).toHaveLength(3);

    const tooMany = {
      devices: { requests: [{ name: "r", exactly: { deviceClassName: "extended", count: 2 } }] },
    };
    await expect(createDra("ResourceClaim", "too-many", tooMany)).rejects.toThrow(
      "used: requests.example.com/gpu=3",
    );
    await createPod("next", {}, gpus("1"));
    expect(await refusal("next")).toContain("cannot allocate all claims");
    await pods().delete("gpu");
    await cluster.waitFor("v1/Pod", "next", "Ready");
  });

  test("a pod is bound once its device meets its binding conditions, and gets it again after a failure or a timeout", async () => {
    await offer("attached", [
      { bindingConditions: ["Attached"], bindingFailureConditions: ["Failed"] },
    ]);
    await podWithClaim("waiting", "attached");
    const allocatedAfter = async (before: string) => {
      const isNew = (claim: { status?: { allocation?: { allocationTimestamp?: string } } }) =>
        (claim.status?.allocation?.allocationTimestamp ?? "") > before;
      const claim = await until("a new allocation", async () => {
        await cluster.clock.advance(2000);
        return [await claims().get("waiting")].find(isNew);
      });
      return claim.status!.allocation!.allocationTimestamp!;
    };
    const report = (type: string) => {
      const conditions = [
        {
          type,
          status: "True",
          reason: type,
          message: "",
          lastTransitionTime: "2026-01-01T00:00:00Z",
        },
      ];
      const status = { devices: [{ driver: "attached", pool: "pool", device: "d0", conditions }] };
      return cluster.client.transport.patch(
        { ...resourceClaims, namespace: "default", name: "waiting", subresource: "status" },
        "merge",
        {
          status,
        },
      );
    };
    const first = await allocatedAfter("");
    await cluster.clock.advance(2000);
    await report("Failed");
    const second = await allocatedAfter(first);
    await cluster.clock.advance(600_000);
    await allocatedAfter(second);
    expect((await pods().get("waiting")).spec.nodeName).toBeUndefined();
    await report("Attached");
    await cluster.waitFor("v1/Pod", "waiting", "Ready");
  });

  test("writing a claim's status takes permissions for its binding, and for each driver", async () => {
    await createDra("ResourceClaim", "guarded", {
      devices: { requests: [{ name: "r", exactly: { deviceClassName: "none" } }] },
    });
    const grant = async (name: string, rule: object) => {
      await create("rbac.authorization.k8s.io/v1", "ClusterRole", name, {
        rules: [{ apiGroups: ["resource.k8s.io"], ...rule }],
      });
      const [roleRef, subjects] = [
        { kind: "ClusterRole", name },
        [{ kind: "User", name: "driver" }],
      ];
      await create("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", name, {
        roleRef,
        subjects,
      });
    };
    const write = (status: object) =>
      cluster
        .clientOf("driver")
        .transport.patch(
          { ...resourceClaims, namespace: "default", name: "guarded", subresource: "status" },
          "merge",
          { status },
        );
    const devices = ["a", "b"].map((driver) => ({ driver, pool: "pool", device: "d0" }));
    const allocation = {
      devices: { results: devices.map((device) => ({ request: "r", ...device })) },
    };

    await grant("status", { resources: ["resourceclaims/status"], verbs: ["patch"] });
    await expect(write({ allocation })).rejects.toThrow(
      'requires resource="resourceclaims/binding", verb="patch" permission',
    );
    await grant("binding", { resources: ["resourceclaims/binding"], verbs: ["patch"] });
    await write({ allocation });
    await grant("local", {
      resources: ["resourceclaims/driver"],
      verbs: ["associated-node:patch"],
    });
    await grant("a", {
      resources: ["resourceclaims/driver"],
      resourceNames: ["a"],
      verbs: ["arbitrary-node:patch"],
    });
    await write({ devices: devices.slice(0, 1) });
    await expect(write({ devices })).rejects.toThrow(
      'resourceclaims.resource.k8s.io "b" is forbidden: User "driver" cannot arbitrary-node:patch',
    );
  });
});

test("a bound PVC reports whether a pod uses it", async () => {
  const [accessModes, storage] = [["ReadWriteOnce"], { storage: "1Gi" }];
  await create("v1", "PersistentVolume", "data", {
    spec: { accessModes, capacity: storage, hostPath: { path: "/data" } },
  });
  await create("v1", "PersistentVolumeClaim", "data", {
    spec: { accessModes, resources: { requests: storage }, storageClassName: "" },
  });
  const unused = (reason: string) =>
    cluster.waitFor(
      "v1/PersistentVolumeClaim",
      "data",
      (claim) => condition(claim, "Unused")?.reason === reason,
    );
  await unused("NoPodsUsingPVC");
  await createPod("reader", {
    volumes: [{ name: "v", persistentVolumeClaim: { claimName: "data" } }],
  });
  expect(condition(await unused("PodUsingPVC"), "Unused")!.status).toBe("False");
  await pods().delete("reader");
  expect(condition(await unused("NoPodsUsingPVC"), "Unused")!.status).toBe("True");
});

test("a Job that ran and was suspended can be given other resources and nodes, but no other image", async () => {
  const jobs = cluster.in("batch/v1/Job", "default");
  const template = {
    spec: {
      restartPolicy: "Never",
      nodeSelector: { pool: "none" },
      containers: [{ name: "c", image: "i" }],
    },
  };
  await create("batch/v1", "Job", "queued", { spec: { template } });
  await cluster.waitFor("batch/v1/Job", "queued", ({ status }) => status?.active === 1);
  const change = (container: object) =>
    jobs.patch("queued", "strategic", {
      spec: {
        template: { spec: { nodeSelector: null, containers: [{ name: "c", ...container }] } },
      },
    });
  const smaller = { resources: { requests: { cpu: "1" } } };
  await expect(change(smaller)).rejects.toThrow("field is immutable");
  await jobs.patch("queued", "merge", { spec: { suspend: true } });
  expect(
    (await cluster.waitFor("batch/v1/Job", "queued", "Suspended")).status!.startTime,
  ).toBeUndefined();
  await expect(change({ image: "other" })).rejects.toThrow("spec.template.spec: Invalid value");
  await change(smaller);
  await jobs.patch("queued", "merge", { spec: { suspend: false } });
  await until("the Job to complete", async () => {
    await cluster.clock.advance(5000);
    return condition(await jobs.get("queued"), "Complete");
  });
});

test("a HorizontalPodAutoscaler counts its generations", async () => {
  const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name: "web" };
  const apply = async (maxReplicas: number) =>
    (
      await create("autoscaling/v2", "HorizontalPodAutoscaler", "web", {
        spec: { scaleTargetRef, maxReplicas },
      })
    )[0]!.metadata.generation;
  expect([await apply(2), await apply(2), await apply(3)]).toEqual([1, 1, 2]);
});

test("1.33 schedules and runs pods without the APIs of devices and volume attributes", async () => {
  await using old = await Cluster.start({ kubernetesVersion: "1.33", nodes: 1, simulated: true });
  const spec = { containers: [{ name: "c", image: "i" }] };
  await old.apply({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "fits" },
    spec,
  } as KubeObject);
  await old.apply({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "lost" },
    spec: { ...spec, nodeSelector: { a: "a" } },
  } as KubeObject);
  expect((await old.waitFor("v1/Pod", "fits", "Ready")).status?.observedGeneration).toBeUndefined();
  const lost = await old.waitFor(
    "v1/Pod",
    "lost",
    (pod) => condition(pod, "PodScheduled")?.status === "False",
  );
  expect(condition(lost, "PodScheduled")!.message).toContain("selector. preemption:");
});

test.each(["1.33", "1.34"])(
  "%s allocates devices, without their tolerations, and a generated claim blocks its pod's deletion",
  async (kubernetesVersion) => {
    const featureGates = { DynamicResourceAllocation: true };
    await using old = await Cluster.start({
      kubernetesVersion,
      featureGates,
      nodes: 1,
      simulated: true,
    });
    const apply = (apiVersion: string, kind: string, spec: object) =>
      old.apply({ apiVersion, kind, metadata: { name: "a" }, spec } as KubeObject);
    const pool = { name: "pool", generation: 1, resourceSliceCount: 1 };
    await apply("resource.k8s.io/v1", "ResourceSlice", {
      driver: "a",
      nodeName: NODE,
      pool,
      devices: [{ name: "d" }],
    });
    await apply("resource.k8s.io/v1", "DeviceClass", {});
    await apply("resource.k8s.io/v1", "ResourceClaimTemplate", {
      spec: {
        devices: {
          requests: [
            { name: "r", exactly: { deviceClassName: "a", tolerations: [{ operator: "Exists" }] } },
          ],
        },
      },
    });
    await apply("v1", "Pod", {
      containers: [{ name: "c", image: "i" }],
      resourceClaims: [{ name: "c", resourceClaimTemplateName: "a" }],
    });
    await old.waitFor("v1/Pod", "a", "Ready");
    const { items } = await old.in("resource.k8s.io/v1/ResourceClaim", "default").list();
    expect(items).toMatchObject([
      { metadata: { ownerReferences: [{ blockOwnerDeletion: true }] }, status: { allocation: {} } },
    ]);
    expect(items[0]!.status!.allocation!.devices!.results![0]).not.toHaveProperty("tolerations");
  },
);
