// Tests the scores and reasons that changed between Kubernetes versions.
import { expect, test } from "bun:test";
import { clusterWith, node, pod } from "./testing.ts";

test.each([
  ["1.35", "even"],
  ["1.36", "lopsided"],
] as const)(
  "in %s, the balance of resources puts a pod on the %s node (kubernetes#135573)",
  async (kubernetesVersion, wanted) => {
    const profiles = [{ plugins: { score: { disabled: [{ name: "NodeResourcesFit" }] } } }];
    await using c = await clusterWith(
      { kubernetesVersion, configuration: { profiles } },
      node("even"),
      node("lopsided"),
    );
    await c.create(pod("hungry", { requests: { memory: "6Gi" }, spec: { nodeName: "lopsided" } }));
    // The pod changes the balance of "even" from 100 to 87, and that of "lopsided" from 62 to 75.
    await c.create(pod("busy", { requests: { cpu: "1" } }));
    expect(await c.bound("busy")).toBe(wanted);
  },
);

test.each([
  ["1.35", "small"],
  ["1.36", "large"],
] as const)(
  "in %s, a pod with an image volume goes to the node with the %s image (kubernetes#138951)",
  async (kubernetesVersion, wanted) => {
    const holding = (name: string, sizeBytes: number) =>
      node(name, { images: [{ names: [`example/${name}:1`], sizeBytes }] });
    await using c = await clusterWith(
      { kubernetesVersion },
      holding("small", 2e8),
      holding("large", 2e9),
    );
    await c.create(
      pod("p", {
        image: "example/small:1",
        spec: { volumes: [{ name: "v", image: { reference: "example/large:1" } }] },
      }),
    );
    expect(await c.bound("p")).toBe(wanted);
  },
);

test.each([
  ["1.33", "No preemption victims found"],
  ["1.34", "Preemption is not helpful"],
] as const)(
  "in %s, a pod that is larger than a node is told '%s'",
  async (kubernetesVersion, wanted) => {
    await using c = await clusterWith({ kubernetesVersion }, node("a"));
    await c.create(pod("p", { requests: { cpu: "1000" } }));
    expect(JSON.stringify(await c.refused("p"))).toContain(wanted);
  },
);

test.each([
  ["1.36", "UnschedulablePodAdd"],
  ["1.37", "UnscheduledPodAdd"],
] as const)(
  "in %s, a new pod enters the queue by the event %s",
  async (kubernetesVersion, event) => {
    await using c = await clusterWith({ kubernetesVersion }, node("a"));
    await c.create(pod("p"));
    await c.bound("p");
    expect(c.scheduler.metrics.text()).toContain(
      `scheduler_queue_incoming_pods_total{event="${event}",queue="active"} 1`,
    );
  },
);
