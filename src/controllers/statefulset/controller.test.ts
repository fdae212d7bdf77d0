import { expect, test } from "bun:test";
import { persistentVolumeClaims, pods, resource, statefulSets } from "../../client/resources.ts";
import { Cluster } from "../testing.ts";

const TASKS = 50;

test("a Parallel StatefulSet whose pods are rejected gets the PVC of only its first pod", async () => {
  const cluster = new Cluster(["statefulset"]);
  await using resources = new AsyncDisposableStack();
  resources.defer(() => cluster.stop());
  cluster.api.beforeWrite = (_, target) => {
    if (target.resource === "pods") throw new Error("exceeded quota");
  };
  await cluster.start();
  const labels = { app: "web" };
  await resource(cluster.api, statefulSets, "default").create({
    metadata: { name: "web" },
    spec: {
      replicas: 5,
      podManagementPolicy: "Parallel",
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [{ name: "c" }] } },
      volumeClaimTemplates: [{ metadata: { name: "data" }, spec: {} }],
    },
  });
  await cluster.runMacrotasks(TASKS);
  expect(cluster.list(persistentVolumeClaims).map(({ metadata }) => metadata.name)).toEqual([
    "data-web-0",
  ]);

  cluster.api.beforeWrite = undefined;
  await cluster.settle();
  expect(cluster.list(pods)).toHaveLength(5);
});
