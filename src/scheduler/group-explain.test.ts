import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { explainPod } from "./explain-pod.ts";
import { createAll, nodesOf, podGroup, podsNamed } from "./testing.ts";

const withStatus = (name: string, status: core.PodStatus): core.Pod => ({
  ...podsNamed(name)[0]!,
  status,
});

const tried = (name: string, message: string, status: "True" | "False" = "False"): core.Pod =>
  withStatus(name, { conditions: [{ type: "PodScheduled", status, message }] });

async function waitOf(pod: core.Pod, others: readonly KubeObject[], GenericWorkload = true) {
  const transport = new MemoryApi();
  await createAll(transport, [...nodesOf(3), pod, ...others]);
  const features = { kubernetesVersion: DEFAULT_VERSION, featureGates: { GenericWorkload } };
  return (await explainPod(pod, { transport, ...features })).nowhere;
}

const FULL = "0/3 nodes are available: 3 Insufficient cpu.";

test.each<[string, KubeObject[], string | undefined]>([
  ["its PodGroup", [podGroup("b", 1)], "the PodGroup default/a does not exist"],
  [
    "more pods, of which finished ones and other groups' are none",
    [podGroup("a", 3), ...podsNamed("a2 b1 web"), withStatus("a3", { phase: "Failed" })],
    "the PodGroup default/a has 2 of the 3 pods that it needs",
  ],
  [
    "another member's gate",
    [
      podGroup("a", 2),
      ...podsNamed("a2"),
      ...podsNamed("a3", { schedulingGates: [{ name: "g" }] }),
    ],
    "the PodGroup default/a waits for the scheduling gates of default/a3",
  ],
  [
    "members that agree with their group",
    [podGroup("a", 2), ...podsNamed("a2", { priority: 5 })],
    "in the PodGroup default/a, all pods in a single pod group should have the same priority as the pod group's priority, got 5 and 0",
  ],
  [
    "room for the members that have no node",
    [podGroup("a", 3), ...podsNamed("a2@n0"), tried("a3", "pod group is unschedulable")],
    "the PodGroup default/a needs room for 2 pods at once",
  ],
  [
    "room for the member that did not fit",
    [podGroup("a", 3), tried("a2", "pod group is unschedulable"), tried("a3", FULL)],
    `the PodGroup default/a needs room for 3 pods at once; after the pods before it, default/a3 finds ${FULL}`,
  ],
  [
    "nothing before the first attempt",
    [podGroup("a", 3), ...podsNamed("a2"), tried("a3", "", "True")],
    undefined,
  ],
  [
    "nothing if one more pod is enough",
    [podGroup("a", 2), ...podsNamed("a2@n0"), tried("a3", FULL)],
    undefined,
  ],
  [
    "nothing because of a finished member or another group",
    [
      podGroup("a", 1),
      ...podsNamed("b1", { priority: 5 }),
      { ...podsNamed("a2", { priority: 5 })[0]!, status: { phase: "Failed" } } as core.Pod,
    ],
    undefined,
  ],
])("explain-scheduling says that a member waits for %s", async (_, others, expected) => {
  expect(await waitOf(podsNamed("a1")[0]!, others)).toBe(expected);
});

test.each([
  ["a bound member", "a1@n0", true],
  ["a pod without a group", "web", true],
  ["a member without the feature gate", "a1", false],
])("%s waits for no PodGroup", async (_, name, isEnabled) => {
  expect(await waitOf(podsNamed(name)[0]!, [], isEnabled)).toBeUndefined();
});
