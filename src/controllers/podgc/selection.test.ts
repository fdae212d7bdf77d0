import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { makePod } from "../../pod/testing.ts";
import { type PodGcInput, QUARANTINE_TIME, selectPodsToDelete } from "./core.ts";

const deletionTimestamp = "2026-01-01T00:00:00Z";
const node = (status: "True" | "False", key = "node.kubernetes.io/out-of-service"): core.Node => ({
  metadata: { name: "n" },
  spec: { taints: [{ key, effect: "NoExecute" }] },
  status: { conditions: [{ type: "Ready", status }] },
});
const pod = (name: string, metadata: object = {}, phase: core.PodPhase = "Running"): core.Pod => ({
  ...makePod({ nodeName: "n" }, { name, ...metadata }),
  status: { phase },
});
const selected = (input: Partial<PodGcInput>) =>
  selectPodsToDelete({
    pods: [],
    nodes: [],
    threshold: 0,
    nodeMissingSince: new Map(),
    now: 0,
    ...input,
  }).toDelete.map(({ pod }) => pod.metadata.name);

test("only terminating pods of an unready node that is out of service are force-deleted", () => {
  const pods = [pod("running"), pod("terminating", { deletionTimestamp })];
  expect(
    [node("False"), node("True"), node("False", "other")].map((one) =>
      selected({ pods, nodes: [one] }),
    ),
  ).toEqual([["terminating"], [], []]);
});

test("the quarantine of a missing node starts again after it came back", () => {
  const input = { pods: [pod("a")], nodeMissingSince: new Map([["n", -QUARANTINE_TIME]]) };
  expect(selected({ ...input, nodes: [node("True")] })).toEqual([]);
  expect(
    [0, QUARANTINE_TIME - 1, QUARANTINE_TIME].map((now) => selected({ ...input, now })),
  ).toEqual([[], [], ["a"]]);
});

test("finished pods beyond the threshold go by name at equal age, and all stay with 0", () => {
  const pods = [
    pod("c", {}, "Failed"),
    pod("b", {}, "Failed"),
    pod("d", {}, "Failed"),
    pod("a", { deletionTimestamp }, "Failed"),
  ];
  expect([2, 0].map((threshold) => selected({ pods, threshold }))).toEqual([["b"], []]);
});
