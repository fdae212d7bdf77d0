import { expect, test } from "bun:test";
import { deployments, replicaSets } from "../../client/resources.ts";
import { containers, labels, start, workload } from "../testing.ts";

const ROLLBACK_TO = "deprecated.deployment.rollback.to";

test.each([
  ["0", undefined, "first", 'DeploymentRollback: Rolled back deployment "web" to revision 1'],
  ["1", undefined, "first", 'DeploymentRollback: Rolled back deployment "web" to revision 1'],
  ["2", "new", "second", "DeploymentRollbackTemplateUnchanged: "],
  ["9", "new", "second", "DeploymentRollbackRevisionNotFound: "],
])("the rollback annotation with the revision %s", async (revision, hostname, cause, event) => {
  const { client, create, events, pass } = await start("deployment");
  const annotated = (annotations: object) => ({ metadata: { annotations } });
  const spec = { ...workload, replicas: 0 };
  await create(deployments, "web", { ...annotated({ cause: "first" }), spec });
  await pass(0);
  await client(deployments).patch("web", "merge", {
    ...annotated({ cause: "second" }),
    spec: { template: { spec: { hostname: "new" } } },
  });
  await pass(0);
  await client(deployments).patch("web", "merge", annotated({ [ROLLBACK_TO]: revision }));
  await pass(0);
  const after = await client(deployments).get("web");
  expect(after.metadata.annotations).toEqual({
    cause,
    "deployment.kubernetes.io/revision": hostname ? "2" : "3",
  });
  expect(after.spec.template).toEqual({ metadata: { labels }, spec: { containers, hostname } });
  expect(events()).toContainEqual(expect.stringContaining(event));
});

test("a rollout starts although the ReplicaSet was scaled before the Deployment was", async () => {
  const { cluster, client, create, names, pass } = await start("deployment");
  await create(deployments, "web", { spec: { ...workload, replicas: 1 } });
  await pass(0);
  cluster.pauseWatch("replicasets");
  cluster.pauseWatch("deployments");
  await client(replicaSets).patch(names(replicaSets)[0]!, "merge", { spec: { replicas: 2 } });
  const spec = { replicas: 2, template: { spec: { hostname: "new" } } };
  await client(deployments).patch("web", "merge", { spec });
  await cluster.restart();
  await pass(1);
  expect(names(replicaSets)).toHaveLength(2);
});
