// A write that did not happen is retried, and holds up no work that does not depend on it.
import { expect, test } from "bun:test";
import type * as batch from "../api/gen/batch/v1.ts";
import {
  configMaps,
  controllerRevisions,
  cronJobs,
  daemonSets,
  deployments,
  jobs,
  namespaces,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  podDisruptionBudgets,
  pods,
  replicaSets,
  statefulSets,
  volumeAttachments,
} from "../client/resources.ts";
import { controllerReference } from "./framework/controller-ref-manager.ts";
import { containers, fakeKubelet, labels, start, workload } from "./testing.ts";

test("a StatefulSet gets its pod as soon as that of its predecessor is gone", async () => {
  const { cluster, client, create, pass } = await start("statefulset");
  await create(statefulSets, "db", { spec: workload });
  await cluster.settle(fakeKubelet());
  await client(statefulSets).delete("db");
  await client(pods).delete("db-0");
  const { metadata } = await create(statefulSets, "db", { spec: workload });
  await pass(600);
  await client(pods).delete("db-0", { gracePeriodSeconds: 0 });
  await pass(0);
  expect(cluster.list(pods)[0]?.metadata.ownerReferences?.[0]?.uid).toBe(metadata.uid!);
  // The predecessor's ControllerRevision has the same name, and is no hash collision.
  expect(cluster.list(statefulSets)[0]?.status?.collisionCount).toBe(0);
  await client(controllerRevisions).delete(cluster.list(controllerRevisions)[0]!.metadata.name!);
  await pass(0);
  expect(cluster.list(controllerRevisions)).toMatchObject([
    { metadata: { ownerReferences: [{ uid: metadata.uid }] } },
  ]);
});

test("a StatefulSet creates its other PVCs if one is refused", async () => {
  const { create, names, refuse, pass } = await start("statefulset");
  refuse(/create persistentvolumeclaims a-/);
  const volumeClaimTemplates = ["a", "b"].map((name) => ({ metadata: { name }, spec: {} }));
  await create(statefulSets, "db", { spec: { ...workload, volumeClaimTemplates } });
  await pass(1);
  expect([names(persistentVolumeClaims), names(pods)]).toEqual([["b-db-0"], []]);
});

test("a DaemonSet whose pods are refused has a status, and keeps the conditions of others", async () => {
  const { cluster, create, refuse, pass } = await start("daemonset");
  refuse(/create pods/);
  await create(nodes, "n1", { spec: {} });
  const conditions = [{ type: "Audited", status: "True" }];
  await create(daemonSets, "agent", { spec: workload, status: { conditions } });
  await pass(1);
  expect(cluster.list(daemonSets)[0]?.status).toMatchObject({
    desiredNumberScheduled: 1,
    conditions,
  });
});

test("a ReplicaSet adopts the other pods if one cannot be patched", async () => {
  const { cluster, create, refuse, pass } = await start("replicaset");
  refuse(/patch pods a/);
  for (const name of ["a", "b"]) await create(pods, name, workload.template);
  await create(replicaSets, "web", { spec: { ...workload, replicas: 2 } });
  await pass(1);
  expect(cluster.list(pods).map((p) => p.metadata.ownerReferences?.length)).toEqual([undefined, 1]);
});

test("a Deployment reports lost pods while an old ReplicaSet cannot be deleted", async () => {
  const { cluster, client, create, names, refuse, pass } = await start("deployment", "replicaset");
  refuse(/delete replicasets/);
  const spec = {
    ...workload,
    replicas: 1,
    revisionHistoryLimit: 0,
    strategy: { type: "Recreate" },
  };
  await create(deployments, "web", { spec });
  await cluster.settle(fakeKubelet());
  await client(deployments).patch("web", "merge", {
    spec: { template: { spec: { hostname: "new" } } },
  });
  await cluster.settle(fakeKubelet());
  expect(names(replicaSets)).toHaveLength(2);
  await client(pods).delete(names(pods)[0]!);
  await pass(1);
  expect(cluster.list(deployments)[0]?.status?.unavailableReplicas).toBe(1);
});

test("a Job does not count refused pods as active, and still meets activeDeadlineSeconds", async () => {
  const { cluster, create, refuse, pass } = await start("job");
  refuse(/create pods/);
  await create(jobs, "job", { spec: { ...workload, activeDeadlineSeconds: 200 } });
  await pass(199);
  expect(cluster.list(jobs)[0]?.status).not.toHaveProperty("active");
  await pass(1);
  expect(cluster.list(jobs)[0]?.status?.conditions?.at(-1)?.type).toBe("Failed");
});

test("a Job goes on while one pod's finalizer cannot be removed", async () => {
  const { cluster, create, names, refuse, pass } = await start("job");
  await create(jobs, "job", { spec: { ...workload, parallelism: 1, completions: 3 } });
  await pass(0);
  refuse(new RegExp(`patch pods ${names(pods)[0]}`));
  await cluster.settle(fakeKubelet(() => "Succeeded"));
  expect(cluster.list(jobs)[0]?.status?.succeeded).toBe(2);
});

const everyMinute = (spec: Partial<batch.CronJobSpec>) => ({
  spec: { schedule: "* * * * *", jobTemplate: { spec: { ...workload, completions: 1 } }, ...spec },
});

test("a CronJob keeps its schedule while old Jobs cannot be deleted", async () => {
  const { cluster, client, create, names, refuse, pass } = await start("cronjob");
  refuse(/delete jobs/);
  await create(cronJobs, "tick", everyMinute({ successfulJobsHistoryLimit: 0 }));
  await pass(61);
  const conditions = [{ type: "Complete" as const, status: "True" as const }];
  await client(jobs).updateStatus({ ...cluster.list(jobs)[0]!, status: { conditions } });
  for (let minute = 0; minute < 10; minute++) await pass(60);
  expect(names(jobs)).toHaveLength(11);
});

test("with concurrencyPolicy Replace, no Job starts until the running one is deleted", async () => {
  const { cluster, create, names, refuse, pass } = await start("cronjob");
  refuse(/delete jobs/);
  await create(cronJobs, "tick", everyMinute({ concurrencyPolicy: "Replace" }));
  await pass(61);
  await pass(60);
  expect(names(jobs)).toHaveLength(1);
  expect(cluster.list(cronJobs)[0]?.status?.active).toHaveLength(1);
});

test("a PodDisruptionBudget recovers when the controller of its pods appears", async () => {
  const { cluster, client, create, pass } = await start("disruption");
  const set = await create(replicaSets, "web", { spec: { ...workload, replicas: 3 } });
  await pass(0);
  cluster.pauseWatch("statefulsets");
  const owner = await create(statefulSets, "db", { spec: set.spec });
  const metadata = { labels, ownerReferences: [controllerReference(statefulSets, owner)] };
  await create(pods, "db-0", { metadata, spec: { containers } });
  await create(podDisruptionBudgets, "db", {
    spec: { selector: workload.selector, maxUnavailable: 1 },
  });
  await pass(0);
  cluster.resumeWatches();
  await pass(0);
  expect((await client(podDisruptionBudgets).get("db")).status?.expectedPods).toBe(3);
});

test("a node gets its other volumes while one cannot be attached, and that one later", async () => {
  const { cluster, create, pass } = await start("attachdetach");
  const attached = () =>
    cluster.list(volumeAttachments).map(({ spec }) => spec.source.persistentVolumeName);
  cluster.api.beforeWrite = (_, target, object) => {
    if (target.resource === "volumeattachments" && JSON.stringify(object).includes('"a"'))
      throw new Error("refused");
  };
  await create(nodes, "n1", { spec: {} });
  for (const name of ["a", "b"]) {
    const bound = { spec: { volumeName: name }, status: { phase: "Bound" } };
    const { metadata: claimRef } = await create(persistentVolumeClaims, name, bound);
    const csi = { driver: "d", volumeHandle: name };
    await create(persistentVolumes, name, { spec: { csi, claimRef } });
  }
  const volumes = ["a", "b"].map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
  await create(pods, "p", { spec: { nodeName: "n1", containers, volumes } });
  await pass(1);
  expect(attached()).toEqual(["b"]);
  cluster.api.beforeWrite = undefined;
  await pass(1);
  expect(attached()).toEqual(["b", "a"]);
});

test("a pod gets its other ephemeral PVCs if one is refused", async () => {
  const { cluster, create, names, refuse, pass } = await start("ephemeral-volume");
  refuse(/create persistentvolumeclaims p-a/);
  const ephemeral = { volumeClaimTemplate: { spec: {} } };
  const volumes = ["a", "b"].map((name) => ({ name, ephemeral }));
  await create(pods, "p", { spec: { containers, volumes } });
  await pass(1);
  expect(names(persistentVolumeClaims)).toEqual(["p-b"]);
  expect(cluster.api.writes.map(({ object }) => object)).toContainEqual(
    expect.objectContaining({
      reason: "FailedBinding",
      message: "ephemeral volume a: create PVC p-a: refused",
    }),
  );
});

test("a CIDR that a node gets while the controller's write fails goes to no other node", async () => {
  const { cluster, create, refuse, pass } = await start("node-ipam-controller");
  refuse(/patch nodes a/);
  await create(nodes, "a", { spec: {} });
  await pass(1);
  await cluster.edit(nodes, "a", (node) => ({ ...node, spec: { podCIDR: "10.0.1.0/24" } }));
  for (const name of ["b", "c", "d"]) await create(nodes, name, { spec: {} });
  await pass(1);
  expect(cluster.list(nodes).map(({ spec }) => spec?.podCIDR)).toEqual(
    [1, 2, 3, 0].map((third) => `10.0.${third}.0/24`),
  );
});

test("the pods of an unreachable node become unready although it cannot be tainted", async () => {
  const { cluster, create, refuse, pass } = await start("node-lifecycle-controller");
  refuse(/patch nodes/);
  const ready = (status: string) => ({ conditions: [{ type: "Ready", status }] });
  await create(pods, "p", { spec: { nodeName: "a", containers }, status: ready("True") });
  await create(nodes, "a", { spec: {}, status: ready("Unknown") });
  await pass(10);
  expect(cluster.list(pods)[0]!.status).toMatchObject(ready("False"));
});

test("PodGC goes on while one node cannot be read", async () => {
  const { cluster, create, names, pass } = await start("podgc");
  const get = cluster.api.get.bind(cluster.api);
  cluster.api.get = async (target) => {
    if (target.name === "unreadable") throw new Error("timeout");
    return get(target);
  };
  for (const nodeName of ["unreadable", "gone"])
    await create(pods, nodeName, { spec: { nodeName, containers } });
  await pass(120);
  expect(names(pods)).toEqual(["unreadable"]);
});

test("kube-root-ca.crt is corrected if another client creates it first", async () => {
  const { cluster, create, pass } = await start("root-ca-cert-publisher");
  cluster.pauseWatch("configmaps");
  await create(configMaps, "kube-root-ca.crt", { data: { "ca.crt": "wrong" } });
  await create(namespaces, "default");
  await pass(0);
  cluster.resumeWatches();
  await pass(1);
  expect(cluster.list(configMaps)[0]?.data).toEqual({ "ca.crt": "PEM" });
});

test("the binder does not loop on a write that a webhook undoes", async () => {
  const { cluster, create, pass } = await start("persistentvolume-binder");
  const update = cluster.api.update.bind(cluster.api);
  let updates = 0;
  cluster.api.update = (target) => {
    updates++;
    return cluster.api.get(target);
  };
  await create(persistentVolumes, "a", { spec: {} });
  await pass(1);
  expect(updates).toBe(1);
  cluster.api.update = update;
});
