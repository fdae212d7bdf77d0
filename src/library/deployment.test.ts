// A whole control plane at work: the store, the API server, the controllers and the scheduler.
import { expect, test } from "bun:test";
import { Cluster } from "kubun";
import { web } from "./testing/manifests.ts";

test("a Deployment runs on simulated nodes, and follows applied changes", async () => {
  await using cluster = await Cluster.start({ nodes: 3, simulated: true });
  await cluster.apply(web(3));
  await cluster.waitFor("apps/v1/Deployment", "web", "Available");
  const { items } = await cluster.in("v1/Pod").list();
  expect(items.map((pod) => pod.spec.nodeName).sort()).toEqual([
    "simulated-0",
    "simulated-1",
    "simulated-2",
  ]);
  await cluster.apply(web(1));
  await cluster.waitFor("apps/v1/Deployment", "web", ({ status }) => status?.replicas === 1);
});
