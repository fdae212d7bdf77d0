// @integration
import { expect, test } from "bun:test";
import { Cluster } from "../../library/cluster.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { controllerProblems, schedulingProblems } from "./unattended.ts";

const fastClock: Clock = {
  now: realClock.now,
  elapsed: () => realClock.elapsed() * 100,
  after: (ms, run) => realClock.after(ms / 100, run),
};
const containers = [{ name: "main", image: "app:1" }];
const labels = { app: "web" };
const deployment = {
  metadata: { name: "web" },
  spec: {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers } },
  },
};

test("status fails for a pod and a Deployment that nothing attends to", async () => {
  await using cluster = await Cluster.start({
    schedulerConfig: { profiles: [{ schedulerName: "thrifty" }] },
    controllerManagerArgs: ["controllers=serviceaccount-controller"],
  });
  const api = cluster.client.transport;
  const pods = cluster.in("v1/Pod", "default");
  await pods.create({ metadata: { name: "other" }, spec: { containers, schedulerName: "absent" } });
  const schedulingGates = [{ name: "example.com/wait" }];
  await pods.create({ metadata: { name: "gated" }, spec: { containers, schedulingGates } });
  expect(await schedulingProblems(api, fastClock)).toEqual([]);

  await pods.create({ metadata: { name: "plain" }, spec: { containers } });
  await cluster.in("apps/v1/Deployment", "default").create(deployment);
  expect(await schedulingProblems(api, fastClock)).toMatchObject([
    { severity: "error", message: expect.stringContaining("default/plain") },
  ]);
  expect(await controllerProblems(api, fastClock)).toMatchObject([
    { severity: "error", message: expect.stringContaining("default/web") },
  ]);
});

test("a new Deployment whose pod fits no node is no problem", async () => {
  await using cluster = await Cluster.start();
  await cluster.in("apps/v1/Deployment", "default").create(deployment);
  expect(await controllerProblems(cluster.client.transport)).toEqual([]);
  expect(await schedulingProblems(cluster.client.transport)).toEqual([]);
});
