// Run it with: bun test ./examples/teams/teams.test.ts
import { expect, test } from "bun:test";
import { Cluster, operate } from "kubun";
import { manifests } from "./manifests.ts";
import { teamOperator, teams, teamsV1alpha1 } from "./teams.ts";

test("a Team gets a namespace, and only its members may change it", async () => {
  await using cluster = await Cluster.start();
  void operate(await cluster.install(manifests), teamOperator);

  await cluster.client.apply(teams, { metadata: { name: "blue" } });
  const { spec } = await cluster.waitFor(
    teamsV1alpha1,
    "blue",
    ({ status }) => !!status?.namespace,
  );
  expect(spec).toEqual({ owner: "kubernetes-admin", pods: 10 });
  await cluster.in("rbac.authorization.k8s.io/v1/RoleBinding", "team-blue").get("team");

  const outsider = cluster.clientOf("system:serviceaccount:default:teams");
  await expect(outsider.in(teams).patch("blue", { spec: { pods: 99 } })).rejects.toThrow(
    "only its members may change it",
  );
});
