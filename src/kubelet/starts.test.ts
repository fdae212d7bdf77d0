// What watchers see of a pod's start, at the kubelet's default pace.
//
// @needs linux
import { afterAll, beforeAll, expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import { isReady } from "../api/rules/conditions.ts";
import { InformerFactory } from "../client/informer.ts";
import { pods } from "../client/resources.ts";
import { UNPROBED_READY_DELAY } from "../pod/probe-results.ts";
import { impossibleStates } from "../testing/pod-states.ts";
import { until } from "../testing/until.ts";
import { type MemoryNode, startMemoryNode } from "./testing/memory-runtime.ts";
import { container, IMAGE } from "./testing/node.ts";

let fixture: MemoryNode;
let informers: InformerFactory;
const seen: core.Pod[] = [];

beforeAll(async () => {
  fixture = await startMemoryNode({ unprobedReadyDelay: UNPROBED_READY_DELAY });
  informers = new InformerFactory(fixture.node.api);
  informers.for(pods).on({ update: (_, pod) => void seen.push(pod) });
  informers.start();
});
afterAll(async () => {
  await informers[Symbol.asyncDispose]();
  await fixture[Symbol.asyncDispose]();
});

const historyOf = (name: string): core.Pod[] => seen.filter((pod) => pod.metadata.name === name);
const untilSeen = (name: string, matches: (pod: core.Pod) => unknown): Promise<core.Pod> =>
  until(`a status of ${name}`, () => historyOf(name).find(matches));
const sidecar: core.Container = { name: "side", image: IMAGE, restartPolicy: "Always" };

test.each<[string, Partial<core.PodSpec>]>([
  ["plain", {}],
  ["two", { containers: [{ name: "other", image: IMAGE }] }],
  ["sidecar", { initContainers: [sidecar] }],
])("the first status of the pod '%s' that is Running is Ready", async (name, spec) => {
  await fixture.node.run(name, "", {}, spec);
  expect(isReady(await untilSeen(name, (pod) => pod.status?.phase === "Running"))).toBe(true);
  expect(historyOf(name).flatMap(impossibleStates)).toEqual([]);
});

test("a container that crashes at once is never ready", async () => {
  const { node, runtime } = fixture;
  runtime.exitsAtOnce.add("crash/c");
  await node.run("crash", "");
  await untilSeen("crash", (pod) => container(pod)?.state?.waiting?.reason === "CrashLoopBackOff");
  expect(historyOf("crash").filter(isReady)).toEqual([]);
  expect(historyOf("crash").flatMap(impossibleStates)).toEqual([]);
});

test("a pod is unready between a crash and the restart", async () => {
  const { node, runtime } = fixture;
  await node.run("again", "");
  await untilSeen("again", isReady);
  runtime.exit("again/c", 1);
  const restarted = await untilSeen(
    "again",
    (pod) => container(pod)?.restartCount === 1 && container(pod).state?.running,
  );
  expect(isReady(restarted)).toBe(true);
  const exited = historyOf("again").filter((pod) => container(pod)?.state?.terminated);
  expect(exited.map(isReady)).toContain(false);
});

test("a sidecar is shown as running while the next container's image is pulled", async () => {
  const { node, runtime } = fixture;
  const release = runtime.hold("pull docker.io/library/large:1");
  await node.run(
    "pulling",
    "",
    { image: "docker.io/library/large:1" },
    { initContainers: [sidecar] },
  );
  await untilSeen("pulling", (pod) => pod.status?.initContainerStatuses?.[0]?.ready);
  release();
});

test("a container's end is counted once, however many statuses show it", async () => {
  const { node, runtime } = fixture;
  const count = async (): Promise<number> => {
    const text = await (await node.get("/metrics")).text();
    return Number(
      /^kubelet_terminated_containers_total.*exit_code="77".* (\d+)$/m.exec(text)?.[1] ?? 0,
    );
  };
  const before = await count();
  const containers = [{ name: "other", image: IMAGE }];
  await node.run("ends", "", {}, { restartPolicy: "Never", containers });
  await untilSeen("ends", isReady);
  runtime.exit("ends/c", 77);
  await untilSeen("ends", (pod) => container(pod)?.state?.terminated);
  runtime.exit("ends/other", 0);
  await untilSeen("ends", (pod) => pod.status?.phase === "Failed");
  expect(await count()).toBe(before + 1);
});
