// One bad object never stops the sync of the others. Here, admission refuses every write to the bad
// twin of each object, and further objects are valid but cannot work. The other components have
// their cases in kubelet/kubelet.test.ts, proxy/resync.test.ts, dns/handler.test.ts,
// flannel/backend.test.ts and calico/felix/sources.test.ts.
//
// @integration
import { expect, test } from "bun:test";
import { seeded } from "../testing/seed.ts";
import { Cluster } from "./mod.ts";
import { claimSpec, manifest, podSpec, workload } from "./testing/workloads.ts";

const workloads = ["Deployment", "StatefulSet", "DaemonSet", "ReplicationController", "Job"];

const objectsNamed = (name: string): object[] => [
  ...workloads.map((kind) => workload(kind, name)),
  manifest("batch/v1/CronJob", name, {
    schedule: "* * * * *",
    jobTemplate: { spec: { template: { spec: podSpec({ restartPolicy: "Never" }) } } },
  }),
  manifest("v1/Service", name, { selector: { app: "deployment" }, ports: [{ port: 80 }] }),
  manifest("policy/v1/PodDisruptionBudget", name, { minAvailable: 1, selector: {} }),
  manifest("v1/ResourceQuota", name, { hard: { "count/leases.coordination.k8s.io": "1" } }),
  manifest("v1/PersistentVolumeClaim", name, claimSpec),
  manifest(
    "v1/Pod",
    name,
    podSpec({ volumes: [{ name: "v", persistentVolumeClaim: { claimName: name } }] }),
  ),
  manifest("v1/Pod", `${name}-orphan`, podSpec({ nodeName: "deleted" })),
  { ...manifest("v1/Node", name, {}), status: { conditions: [{ type: "Ready", status: "True" }] } },
  manifest("v1/Namespace", name, {}),
  {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: {
      name,
      ownerReferences: [{ apiVersion: "v1", kind: "Secret", name: "gone", uid: "gone" }],
    },
  },
];

const unworkable = [
  manifest(
    "v1/Pod",
    "no-number",
    podSpec({
      affinity: {
        nodeAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: {
            nodeSelectorTerms: [
              { matchExpressions: [{ key: "kubernetes.io/os", operator: "Gt", values: ["x"] }] },
            ],
          },
        },
      },
    }),
  ),
  manifest("v1/Pod", "huge", {
    containers: [
      { name: "c", image: "app:1", resources: { requests: { cpu: "1e30", memory: "8Ei" } } },
    ],
  }),
  manifest(
    "v1/Pod",
    "no-template",
    podSpec({ resourceClaims: [{ name: "c", resourceClaimTemplateName: "absent" }] }),
  ),
  manifest("batch/v1/CronJob", "never", {
    schedule: "0 0 30 2 *",
    jobTemplate: { spec: { template: { spec: podSpec({ restartPolicy: "Never" }) } } },
  }),
  manifest("autoscaling/v2/HorizontalPodAutoscaler", "no-kind", {
    maxReplicas: 1,
    scaleTargetRef: { apiVersion: "absent.test/v1", kind: "A", name: "a" },
  }),
  {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: {
      name: "no-kind",
      ownerReferences: [{ apiVersion: "absent.test/v1", kind: "A", name: "a", uid: "a" }],
    },
  },
];

const rule = (operations: string[], resources: string[]) => ({
  apiGroups: ["*"],
  apiVersions: ["*"],
  operations,
  resources,
});
const refusal = [
  manifest("admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy", "refuse", {
    matchConstraints: {
      resourceRules: [
        rule(["UPDATE", "DELETE"], ["*/*"]),
        rule(
          ["CREATE"],
          [
            "pods/binding",
            "endpointslices",
            "endpoints",
            "jobs",
            "replicasets",
            "controllerrevisions",
          ],
        ),
      ],
    },
    validations: [
      {
        expression:
          "request.kind.kind == 'Job' && request.name == 'bad' && oldObject == null || !(object != null ? object : oldObject).metadata.name.startsWith('bad')",
      },
    ],
  }),
  manifest("admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding", "refuse", {
    policyName: "refuse",
    validationActions: ["Deny"],
  }),
];

test("the controllers and the scheduler serve good objects beside bad ones", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  await cluster.apply(refusal);
  await cluster.clock.advance(1000);
  const random = seeded();
  for (const objects of [[...objectsNamed("bad"), ...unworkable], objectsNamed("good")])
    for (const object of objects.toSorted(() => random() - 0.5)) await cluster.apply(object);
  await cluster.in("v1/Namespace").delete("good");
  await cluster.clock.advance(90_000);

  const get = (kind: string, name = "good") =>
    cluster.in(kind as "v1/Pod", /Node|Namespace/.test(kind) ? undefined : "default").get(name);
  const statuses = {
    "apps/v1/Deployment": { readyReplicas: 1 },
    "apps/v1/StatefulSet": { readyReplicas: 1 },
    "apps/v1/DaemonSet": { numberReady: 1 },
    "v1/ReplicationController": { readyReplicas: 1 },
    "batch/v1/Job": { succeeded: 1 },
    "batch/v1/CronJob": { lastScheduleTime: expect.any(String) },
    "policy/v1/PodDisruptionBudget": { desiredHealthy: 1 },
    "v1/ResourceQuota": { used: {} },
    "v1/PersistentVolumeClaim": { phase: "Bound" },
    "v1/Pod": { phase: "Running" },
    "v1/Node": {
      conditions: expect.arrayContaining([
        expect.objectContaining({ type: "Ready", status: "Unknown" }),
      ]),
    },
  };
  for (const [kind, status] of Object.entries(statuses)) {
    expect((await get(kind)).status, kind).toMatchObject(status);
    expect((await get(kind, "bad")).status ?? {}, kind).not.toMatchObject(status);
  }
  expect(await get("v1/Endpoints")).toMatchObject({ subsets: [{ addresses: [{}] }] });
  for (const [kind, name] of [["v1/ConfigMap"], ["v1/Namespace"], ["v1/Pod", "good-orphan"]])
    await expect(get(kind!, name), kind).rejects.toThrow("not found");
});
