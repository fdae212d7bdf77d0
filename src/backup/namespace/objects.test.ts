import { expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { finishingPatch, forCreation, formsOf, inCreationOrder, statusFor } from "./objects.ts";

const versions: Record<string, string> = {
  CronJob: "batch/v1",
  Deployment: "apps/v1",
  EndpointSlice: "discovery.k8s.io/v1",
  Job: "batch/v1",
  ReplicaSet: "apps/v1",
  Shop: "example.com/v1",
};

/** @param title KIND/NAME, which is also its UID */
function object(
  title: string,
  owner?: string,
  rest: object = {},
  metadata: object = {},
): KubeObject {
  const reference = (uid: string) => {
    const [kind, name] = uid.split("/") as [string, string];
    return { apiVersion: versions[kind] ?? "v1", kind, name, uid, controller: true };
  };
  const { apiVersion, kind, name, uid } = reference(title);
  const ownerReferences = owner === undefined ? undefined : [reference(owner)];
  return { apiVersion, kind, metadata: { name, uid, ownerReferences, ...metadata }, ...rest };
}

const orderOf = (...objects: KubeObject[]): string[] =>
  inCreationOrder(objects).map((group) => group.map(({ metadata }) => metadata.uid).join(" "));

test("configuration precedes pods, dependents their owners, and quotas come last", () => {
  expect(
    orderOf(
      object("ResourceQuota/q", "Shop/s"),
      object("Shop/s"),
      object("Deployment/d", "Shop/s"),
      object("ReplicaSet/r", "Deployment/d"),
      object("Pod/own", "Shop/s"),
      object("Secret/s", "Shop/s"),
      object("NetworkPolicy/n"),
      object("ServiceAccount/a"),
    ),
  ).toEqual([
    "ServiceAccount/a",
    "Secret/s NetworkPolicy/n",
    "Pod/own",
    "ReplicaSet/r",
    "Deployment/d",
    "Shop/s",
    "ResourceQuota/q",
  ]);
});

test("objects that own each other are created too", () => {
  expect(orderOf(object("Shop/a", "Shop/b"), object("Shop/b", "Shop/a"))).toHaveLength(2);
});

test("what the cluster makes itself, has finished or was being deleted is left out", () => {
  const managedBy = (name: string) => ({
    labels: { "endpointslice.kubernetes.io/managed-by": name },
  });
  expect(
    orderOf(
      object("Pod/replaced", "ReplicaSet/r"),
      object("PersistentVolumeClaim/ephemeral", "Pod/replaced"),
      object("Pod/done", undefined, { status: { phase: "Succeeded" } }),
      object("Secret/deleted", undefined, {}, { deletionTimestamp: "2030-01-01T00:00:00Z" }),
      object("ConfigMap/kube-root-ca.crt"),
      object("Service/a", undefined, { spec: { selector: { app: "a" } } }),
      object("Service/b", undefined, { spec: {} }),
      object("Endpoints/a"),
      object("Endpoints/b"),
      object("EndpointSlice/a", undefined, {}, managedBy("endpointslice-controller.k8s.io")),
      object("EndpointSlice/b", undefined, {}, managedBy("staff")),
    ),
  ).toEqual(["Service/a Service/b Endpoints/b EndpointSlice/b"]);
});

test("a Job is created suspended and without its former UID, and resumed with its owner", () => {
  const labels = { "batch.kubernetes.io/controller-uid": "1", "controller-uid": "1", app: "a" };
  const spec = { selector: { matchLabels: labels }, template: { metadata: { labels } } };
  const job = object("Job/j", "CronJob/c", { spec }, { labels, resourceVersion: "7" });
  expect<unknown>(forCreation(job)).toEqual({
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: { name: "j", labels: { app: "a", "kubun.dev/restoring": "true" } },
    spec: { suspend: true, template: { metadata: { labels: { app: "a" } } } },
  });
  expect(finishingPatch(job, [])).toEqual({
    metadata: { labels: { "kubun.dev/restoring": null }, ownerReferences: [] },
    spec: { suspend: false },
  });
  const manual = object("Job/j", undefined, {
    spec: { ...spec, manualSelector: true, suspend: true },
  });
  expect(forCreation(manual)).toMatchObject({ spec });
  expect(finishingPatch(manual, undefined)).toMatchObject({ spec: { suspend: true } });
});

test("a Job's pods keep their own labels", () => {
  const template = { metadata: { labels: { of: "pod" } } };
  const job = object("Job/j", undefined, { spec: { template } }, { labels: { of: "job" } });
  expect(forCreation(job)).toHaveProperty("spec.template", template);
});

test("a Job keeps its record of finished pods, and a CronJob has none", () => {
  const statusOf = (kind: string, status: object, isCustom = false) =>
    statusFor(
      object(`${kind}/a`, undefined, { status }, { generation: 5 }),
      { metadata: { generation: 1 } },
      isCustom,
    );
  const running = {
    active: 1,
    succeeded: 2,
    startTime: "1",
    uncountedTerminatedPods: { failed: ["x"] },
  };
  expect(statusOf("Job", { ...running, conditions: [{ type: "Suspended" }] })).toEqual({
    succeeded: 2,
    failed: 1,
  });
  const done = {
    succeeded: 1,
    startTime: "1",
    completionTime: "2",
    conditions: [{ type: "Complete" }],
  };
  expect(statusOf("Job", done)).toEqual({ ...done, failed: 0 });
  expect(statusOf("CronJob", { lastScheduleTime: "1" })).toBeUndefined();
  expect(
    [5, 4].map((observedGeneration) => statusOf("Shop", { observedGeneration }, true)),
  ).toEqual([{ observedGeneration: 1 }, { observedGeneration: 0 }]);
});

test("a pod keeps its node only if its author chose that", () => {
  const pod = (fields: object) =>
    forCreation(
      object(
        "Pod/a",
        undefined,
        { spec: { nodeName: "n" } },
        { managedFields: [{ fieldsV1: fields }] },
      ),
    );
  expect([pod({}), pod({ "f:spec": { "f:nodeName": {} } })]).toMatchObject([
    { spec: { nodeName: undefined } },
    { spec: { nodeName: "n" } },
  ]);
});

test("a Service gives up its addresses and node ports in turn, but stays headless", () => {
  const formsFor = (clusterIP: string): string[] =>
    formsOf(
      object("Service/a", undefined, { spec: { clusterIP, ports: [{ nodePort: 30001 }] } }),
    ).map(
      (form) =>
        JSON.stringify(form)
          .match(/None|10\.0\.0\.1|30001/g)
          ?.join() ?? "",
    );
  expect(formsFor("10.0.0.1")).toEqual(["10.0.0.1,30001", "30001", "10.0.0.1", ""]);
  expect(formsFor("None").at(-1)).toBe("None");
});

test("an object comes back if it has an owner that does, or one that the backup lacks", () => {
  const ownedByBoth = {
    ownerReferences: ["Pod/done", "Secret/kept"].map((uid) => ({ uid })),
  };
  const ofOperator = { apiVersion: "example.com/v1", kind: "Job", uid: "?", controller: true };
  expect(
    orderOf(
      object("Pod/done", undefined, { status: { phase: "Failed" } }),
      object("ConfigMap/shared", undefined, {}, ownedByBoth),
      object("ConfigMap/orphan", "Shop/gone"),
      object("Secret/kept"),
      object("Pod/custom", undefined, {}, { ownerReferences: [ofOperator] }),
      object("Pod/bare"),
      object("Deployment/db", undefined, { spec: { selector: {} } }),
      object("Endpoints/db"),
    ),
  ).toEqual([
    "ConfigMap/shared ConfigMap/orphan Endpoints/db",
    "Secret/kept Pod/custom Pod/bare",
    "Deployment/db",
  ]);
});

test("a chain of owners is created from its end, and a late owner stays late", () => {
  const chain = [object("Shop/top"), object("Shop/mid", "Shop/top"), object("Job/j", "Shop/mid")];
  expect(orderOf(...chain)).toEqual(["Job/j", "Shop/mid", "Shop/top"]);
  expect(orderOf(object("Secret/s", "CronJob/c"), object("CronJob/c"), object("Job/j"))).toEqual([
    "Secret/s",
    "Job/j",
    "CronJob/c",
  ]);
});

test("a PVC is bound anew, and a token Secret gets a new token", () => {
  const annotationsOf = (...keys: string[]) => ({
    annotations: Object.fromEntries(["own", ...keys].map((key) => [key, "yes"])),
  });
  const bound = annotationsOf(
    "pv.kubernetes.io/bind-completed",
    "pv.kubernetes.io/bound-by-controller",
    "volume.kubernetes.io/selected-node",
  );
  const claim = forCreation(object("PersistentVolumeClaim/a", undefined, {}, bound));
  const token = { type: "kubernetes.io/service-account-token", data: { token: "1", a: "2" } };
  const secret = forCreation(
    object("Secret/a", undefined, token, annotationsOf("kubernetes.io/service-account.uid")),
  );
  expect([claim, secret].map(({ metadata }) => metadata.annotations)).toEqual([
    { own: "yes" },
    { own: "yes" },
  ]);
  expect(secret).toHaveProperty("data", { a: "2" });
});

test("a Job counts the pods that had just ended, and a custom status comes back as it was", () => {
  const statusOf = (title: string, rest: object) =>
    statusFor(object(title, undefined, rest), { metadata: { generation: 1 } }, true);
  const indexes = { completedIndexes: "0-2", failedIndexes: "3,4" };
  const uncountedTerminatedPods = { succeeded: ["x"], failed: ["y"] };
  const status = { ...indexes, succeeded: 2, failed: 1, uncountedTerminatedPods };
  expect(statusOf("Job/a", { status })).toEqual({ ...indexes, succeeded: 3, failed: 2 });
  expect(statusOf("Shop/a", { status: { phase: "Open" } })).toEqual({ phase: "Open" });
  expect(statusOf("Shop/a", {})).toBeUndefined();
});

test("only a Service has other forms, and only a Job is resumed", () => {
  const managedFields = [{ manager: "helm" }];
  const cronJob = object("CronJob/a", undefined, { spec: { suspend: true } }, { managedFields });
  expect(formsOf(cronJob)).toEqual([cronJob]);
  expect(finishingPatch(cronJob, undefined)).toEqual({
    metadata: { labels: { "kubun.dev/restoring": null }, managedFields },
  });
});
