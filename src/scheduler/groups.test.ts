// What kubun does better than upstream's scheduler, so that the comparison cannot check it.
import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { nodes, podGroups, pods, resource } from "../client/resources.ts";
import { until } from "../testing/until.ts";
import { Scheduler } from "./scheduler.ts";
import { BindingApi, node, pod } from "./testing.ts";

interface Gang {
  size: number;
  priority?: number;
  /** The nodes of its first members. */
  boundTo?: readonly number[];
}

/** Starts a scheduler on these objects. Each pod fills a node. */
async function start(nodeCount: number, gangs: Readonly<Record<string, Gang>>) {
  const api = new BindingApi();
  for (let i = 0; i < nodeCount; i++) await api.create(nodes, node(`n${i}`, { cpu: "1" }));
  for (const [name, { size, priority = 0, boundTo = [] }] of Object.entries(gangs)) {
    await resource(api, podGroups, "default").create({
      metadata: { name },
      spec: {
        schedulingPolicy: { gang: { minCount: size } },
        priority,
        disruptionMode: { all: {} },
      },
    });
    for (let i = 0; i < size; i++) {
      const spec: Partial<core.PodSpec> = {
        priority,
        schedulingGroup: { podGroupName: name },
        ...(i < boundTo.length && { nodeName: `n${boundTo[i]}` }),
      };
      const member = pod(`${name}${i}`, { requests: { cpu: "1" }, spec });
      await api.create({ ...pods, namespace: "default" }, member);
    }
  }
  const scheduler = new Scheduler({
    transport: api,
    kubernetesVersion: DEFAULT_VERSION,
    featureGates: { GenericWorkload: true },
    backoff: { initialBackoff: 20, maxBackoff: 100 },
  });
  await scheduler.start();
  return {
    /** The group of each pod that matches. */
    async groupsOf(matches: (pod: core.Pod) => unknown): Promise<string> {
      const { items } = await api.list<core.Pod>(pods);
      return items.flatMap((each) => (matches(each) ? each.metadata.name![0]! : [])).join("");
    },
    /** The results for which the metrics have counted an attempt. */
    results: (): string[] =>
      Array.from(
        scheduler.metrics
          .text()
          .matchAll(/^scheduler_podgroup_schedule_attempts_total.*result="(\w+)"/gm),
        ([, result]) => result!,
      ),
    [Symbol.asyncDispose]: () => scheduler.stop(),
  };
}

test("a gang that a killed scheduler left partly bound goes before an older rival", async () => {
  await using c = await start(4, { a: { size: 3 }, b: { size: 3, boundTo: [0] } });
  const bound = () => c.groupsOf(({ spec }) => spec.nodeName);
  await until("three pods are bound", async () => (await bound()).length >= 3);
  expect(await bound()).toBe("bbb");
  await until("the rival is tried", () => c.results().length > 1);
  expect(c.results()).toEqual(["scheduled", "unschedulable"]);
});

test("a gang preempts no more groups than it needs", async () => {
  const running = Array.from("abcdef", (name, i): [string, Gang] => [
    name,
    { size: 3, boundTo: [i, i + 6, i + 12] },
  ]);
  await using c = await start(19, { ...Object.fromEntries(running), z: { size: 4, priority: 9 } });
  const placed = () => c.groupsOf(({ spec, status }) => spec.nodeName ?? status?.nominatedNodeName);
  await until("the gang has nodes", async () => (await placed()).endsWith("zzzz"));
  const spared = () =>
    c.groupsOf(({ metadata }) => !metadata.deletionTimestamp && metadata.name![0] !== "z");
  await until("a group has gone", async () => (await spared()).length <= 15);
  expect(await spared()).toHaveLength(15);
  expect(c.results()).toContain("waiting_on_preemption");
});
