import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { nodeEvents, rebootEvent } from "./events.ts";

function node(pressure: readonly string[], spec: coreV1.NodeSpec = {}): coreV1.Node {
  const conditions = ["MemoryPressure", "DiskPressure", "PIDPressure"].map((type) => ({
    type,
    status: pressure.includes(type) ? "True" : "False",
  }));
  const status = { conditions, nodeInfo: { bootID: "first" } } as coreV1.NodeStatus;
  return { metadata: { name: "n1" }, spec, status };
}

const reasons = (before: coreV1.Node | undefined, after: coreV1.Node): string[] =>
  nodeEvents(before, after).map(([, reason]) => reason);

test("a kubelet records each pressure condition at its start, and then only changes", () => {
  expect(reasons(undefined, node([]))).toEqual([
    "NodeHasSufficientMemory",
    "NodeHasNoDiskPressure",
    "NodeHasSufficientPID",
  ]);
  expect(reasons(node([]), node([]))).toEqual([]);
  expect(reasons(node(["PIDPressure"]), node(["MemoryPressure", "DiskPressure"]))).toEqual([
    "NodeHasInsufficientMemory",
    "NodeHasDiskPressure",
    "NodeHasSufficientPID",
  ]);
});

test("cordon and uncordon have events", () => {
  const cordoned = node([], { unschedulable: true });
  expect(reasons(node([]), cordoned)).toEqual(["NodeNotSchedulable"]);
  expect(reasons(cordoned, node([]))).toEqual(["NodeSchedulable"]);
});

test("a new boot ID is recorded as Rebooted", () => {
  expect(rebootEvent(node([]), "first")).toBeUndefined();
  expect(rebootEvent(node([]), "second")).toEqual([
    "Warning",
    "Rebooted",
    "Node n1 has been rebooted, boot id: second",
  ]);
});
