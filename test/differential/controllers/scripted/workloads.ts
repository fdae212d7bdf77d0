// Failing writes for the controllers whose decisions the generated scenarios compare.
import { type Kind, SCOPE } from "../scenario.ts";
import { claimSpec, nodeOf, podSpec, runningPod, template } from "./objects.ts";
import type { Script } from "./script.ts";
import type { Suite } from "./suite.ts";
import type { View } from "./view.ts";

const POD = "v1/Pod";
const CLAIM = "v1/PersistentVolumeClaim";
const VOLUME = "v1/PersistentVolume";
const BUDGET = "policy/v1/PodDisruptionBudget";
const SLICE = "discovery.k8s.io/v1/EndpointSlice";

const selector = { matchLabels: { app: "web" } };
const has = (kind: Kind, count: number) => (view: View) => view.all(kind).length === count;

/** The controller cannot create the first of its pods, nor delete the last. */
const ownerOfPods =
  (controller: string, kind: Kind, spec: object, withoutPods: object) =>
  async (t: Script): Promise<void> => {
    const creation = t.fail(controller, { verbs: ["create"], resources: ["pods"] });
    await t.create(kind, "web", { spec: { selector, template: template(), ...spec } });
    await t.compare("the creation fails", (view) => view.hasEvent("FailedCreate"));
    await creation.end();
    await t.compare("the creation is retried", has(POD, 1));
    const deletion = t.fail(controller, { verbs: ["delete"], resources: ["pods"] });
    await t.patch(kind, "web", { spec: withoutPods });
    await deletion.hit();
    await t.compare("the deletion fails", has(POD, 1));
    await deletion.end();
    await t.compare("the deletion is retried", has(POD, 0));
  };

const onNodes = (pool: string): object => ({ template: template({ nodeSelector: { pool } }) });

const scripts: Suite["scripts"] = {
  "a ReplicaSet": ownerOfPods("replicaset-controller", "apps/v1/ReplicaSet", {}, { replicas: 0 }),
  "a ReplicationController": ownerOfPods(
    "replicationcontroller-controller",
    "v1/ReplicationController",
    { selector: selector.matchLabels },
    { replicas: 0 },
  ),
  "a StatefulSet": ownerOfPods(
    "statefulset-controller",
    "apps/v1/StatefulSet",
    {},
    { replicas: 0 },
  ),
  "a Job": ownerOfPods(
    "job-controller",
    "batch/v1/Job",
    { selector: undefined, template: template({ restartPolicy: "Never" }) },
    { parallelism: 0 },
  ),
  async "a DaemonSet"(t) {
    await t.create("v1/Node", nodeOf("a"), { metadata: { labels: { pool: SCOPE } } });
    await ownerOfPods(
      "daemonset-controller",
      "apps/v1/DaemonSet",
      onNodes(SCOPE),
      onNodes("none"),
    )(t);
  },
  async "a ReplicationController adopts and releases a pod"(t) {
    await t.create(POD, "stray", template());
    await t.setStatus(POD, "stray", runningPod);
    await t.create("v1/ReplicationController", "web", { spec: { template: template() } });
    await t.compare("it is adopted", (view) => view.get(POD, "stray")?.metadata.ownerReferences);
    await t.patch(POD, "stray", { metadata: { labels: null } });
    await t.compare("it is replaced", has(POD, 2));
  },
  async "a Deployment"(t) {
    const failure = t.fail("deployment-controller", {
      verbs: ["create"],
      resources: ["replicasets"],
    });
    await t.create("apps/v1/Deployment", "web", { spec: { selector, template: template() } });
    await t.compare("it fails", (view) => view.hasEvent("ReplicaSetCreateError"));
    await failure.end();
    await t.compare("it is retried", has(POD, 1));
  },
  async "a Service"(t) {
    await t.create(POD, "web", template());
    const failures = [
      t.fail("endpoints-controller", { resources: ["endpoints"] }),
      t.fail("endpointslice-controller", { resources: ["endpointslices"] }),
    ];
    await t.create("v1/Service", "web", {
      spec: { selector: { app: "web" }, ports: [{ port: 80 }] },
    });
    await t.compare("it fails", (view) => view.hasEvent("FailedToUpdateEndpointSlices"));
    for (const failure of failures) await failure.end();
    await t.compare("it is retried", (view) => has(SLICE, 1)(view) && has("v1/Endpoints", 1)(view));
  },
  async "a PodDisruptionBudget and a ResourceQuota"(t) {
    await t.create(POD, "web", template());
    const failures = [
      t.fail("disruption-controller", { resources: ["poddisruptionbudgets/status"] }),
      t.fail("resourcequota-controller", { resources: ["resourcequotas/status"] }),
    ];
    await t.create(BUDGET, "web", { spec: { selector, minAvailable: 1 } });
    await t.create("v1/ResourceQuota", "web", { spec: { hard: { pods: "5" } } });
    for (const failure of failures) await failure.end();
    await t.compare(
      "they are retried",
      (view) =>
        view.get(BUDGET, "web")?.status?.expectedPods &&
        view.get("v1/ResourceQuota", "web")?.status?.used,
    );
  },
  async "an owner is deleted"(t) {
    await t.create("v1/ConfigMap", "owner", {});
    await t.create(POD, "web", (view) => {
      const { uid } = view.get("v1/ConfigMap", "owner")!.metadata;
      const ownerReferences = [{ apiVersion: "v1", kind: "ConfigMap", name: "owner", uid }];
      return { metadata: { ownerReferences }, spec: podSpec() };
    });
    const failure = t.fail("garbage-collector-controller", { resources: ["pods"] });
    await t.delete("v1/ConfigMap", "owner", { propagationPolicy: "Foreground" });
    await failure.end();
    await t.compare("it is retried", (view) => has(POD, 0)(view) && has("v1/ConfigMap", 0)(view));
  },
  async "a volume is bound and deleted"(t) {
    const binding = t.fail("persistentvolume-binder-controller", {
      resources: ["persistentvolumeclaims"],
    });
    const spec = {
      capacity: { storage: "1Gi" },
      accessModes: ["ReadWriteOnce"],
      hostPath: { path: "/a" },
    };
    await t.create(VOLUME, SCOPE, { spec });
    await t.until(
      "it is available",
      (view) => view.get(VOLUME, SCOPE)?.status?.phase === "Available",
    );
    await t.create(CLAIM, "data", { spec: claimSpec() });
    await binding.end();
    await t.compare("it is bound", (view) => view.get(CLAIM, "data")?.status?.phase === "Bound");
    const failures = [
      t.fail("persistentvolumeclaim-protection-controller", {}),
      t.fail("persistentvolume-protection-controller", { names: [SCOPE] }),
    ];
    await t.delete(VOLUME, SCOPE);
    await t.delete(CLAIM, "data");
    for (const failure of failures) await failure.end();
    await t.compare("both are gone", (view) => has(CLAIM, 0)(view) && has(VOLUME, 0)(view));
  },
  async "a node is tainted"(t) {
    await t.create("v1/Node", nodeOf("a"), {});
    await t.create(POD, "web", { spec: podSpec({ nodeName: nodeOf("a") }) });
    const failure = t.fail("taint-eviction-controller", { verbs: ["delete"], times: 2 });
    await t.patch("v1/Node", nodeOf("a"), {
      spec: { taints: [{ key: "a", effect: "NoExecute" }] },
    });
    await t.compare("it is retried", (view) => view.get(POD, "web")?.metadata.deletionTimestamp);
    await failure.end();
  },
  async "a pod has a claim template"(t) {
    const requests = [{ name: "gpu", exactly: { deviceClassName: "gpu" } }];
    await t.create("resource.k8s.io/v1/ResourceClaimTemplate", "gpu", {
      spec: { spec: { devices: { requests } } },
    });
    await t.compare("the template is known", has(POD, 0));
    const failure = t.fail("resourceclaim-controller", { resources: ["resourceclaims"] });
    const resourceClaims = [{ name: "gpu", resourceClaimTemplateName: "gpu" }];
    await t.create(POD, "web", { spec: podSpec({ resourceClaims }) });
    await failure.end();
    await t.compare("it is retried", (view) => view.get(POD, "web")?.status?.resourceClaimStatuses);
  },
};

export const workloads: Suite = {
  name: "workloads",
  controllers: [
    "daemonset",
    "deployment",
    "disruption",
    "endpoints",
    "endpointslice",
    "garbage-collector",
    "job",
    "persistentvolume-binder",
    "persistentvolume-protection",
    "persistentvolumeclaim-protection",
    "replicaset",
    "replicationcontroller",
    "resourceclaim",
    "resourcequota",
    "statefulset",
    "taint-eviction",
  ].map((name) => `${name}-controller`),
  kinds: [
    POD,
    CLAIM,
    VOLUME,
    BUDGET,
    SLICE,
    "v1/ConfigMap",
    "v1/Endpoints",
    "v1/ReplicationController",
    "v1/ResourceQuota",
    "apps/v1/ControllerRevision",
    "apps/v1/DaemonSet",
    "apps/v1/Deployment",
    "apps/v1/ReplicaSet",
    "apps/v1/StatefulSet",
    "batch/v1/Job",
    "resource.k8s.io/v1/ResourceClaim",
  ],
  scripts,
};
