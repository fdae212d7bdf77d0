import { expect, test } from "bun:test";
import { controllerRevisions, daemonSets, nodes, pods } from "../../client/resources.ts";
import { containers, fakeKubelet, labels, start, workload } from "../testing.ts";
import { FailedPodsBackoff } from "./failed-pods.ts";

async function runAgent(podSpec: object = {}) {
  const steps = await start("daemonset");
  const template = { metadata: { labels }, spec: { containers, ...podSpec } };
  await steps.create(nodes, "n1", { metadata: { labels: { disk: "ssd" } }, spec: {} });
  await steps.create(daemonSets, "agent", { spec: { ...workload, template } });
  await steps.pass(0);
  return steps;
}

test("an unscheduled pod is deleted with its node", async () => {
  const { client, names, pass } = await runAgent();
  expect(names(pods)).toHaveLength(1);
  await client(nodes).delete("n1");
  await pass(0);
  expect(names(pods)).toEqual([]);
});

test("a pod tolerates a node that is not ready without the template's time limit", async () => {
  const key = "node.kubernetes.io/not-ready";
  const forever = { key, operator: "Exists", effect: "NoExecute" } as const;
  const { cluster } = await runAgent({ tolerations: [{ ...forever, tolerationSeconds: 5 }] });
  expect(cluster.list(pods)[0]?.spec.tolerations?.filter((t) => t.key === key)).toEqual([forever]);
});

test("a pod's required node affinity is its node's name alone", async () => {
  const affinityOf = (term: object) => ({
    nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [term] } },
  });
  const affinity = affinityOf({ matchExpressions: [{ key: "disk", operator: "Exists" }] });
  const { cluster } = await runAgent({ affinity });
  expect(cluster.list(pods)[0]?.spec.affinity).toEqual(
    affinityOf({ matchFields: [{ key: "metadata.name", operator: "In", values: ["n1"] }] }),
  );
});

test("a failed orphan is adopted and replaced", async () => {
  const { cluster, create, names } = await start("daemonset");
  await create(nodes, "n1", { spec: {} });
  const failed = { spec: { containers, nodeName: "n1" }, status: { phase: "Failed" } };
  await create(pods, "old", { metadata: { labels }, ...failed });
  await create(daemonSets, "agent", { spec: workload });
  await cluster.settle(fakeKubelet());
  expect(names(pods)).toEqual([expect.stringMatching(/^agent-/)]);
});

test("a second ControllerRevision of the same template restarts no pod", async () => {
  const { cluster, create, names } = await runAgent();
  await cluster.settle(fakeKubelet());
  const before = names(pods);
  const { data, metadata } = cluster.list(controllerRevisions)[0]!;
  const copy = {
    labels: { ...labels, "controller-revision-hash": "other" },
    ownerReferences: metadata.ownerReferences,
  };
  await create(controllerRevisions, "restored", { metadata: copy, data, revision: 7 });
  await cluster.settle(fakeKubelet());
  expect(names(pods)).toEqual(before);
});

test("the delay after a failed pod doubles, and starts again after 30 quiet minutes", () => {
  const backoff = new FailedPodsBackoff();
  const delays = [0, 1000, 3000, 1_803_001].map((now) => {
    backoff.recordFailure("n1", now);
    return backoff.remaining("n1", now);
  });
  expect(delays).toEqual([1000, 2000, 4000, 1000]);
});
