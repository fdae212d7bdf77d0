import { expect, test } from "bun:test";
import type * as coreV1 from "../gen/core/v1.ts";
import { condition, isReady } from "./conditions.ts";
import { isActive, isTerminal, longRunningContainers, sidecarsOf } from "./pods.ts";

const pod = (
  phase: coreV1.PodPhase,
  metadata: Partial<coreV1.Pod["metadata"]> = {},
): coreV1.Pod => ({
  metadata: { name: "p", ...metadata },
  spec: {
    initContainers: [{ name: "init" }, { name: "side", restartPolicy: "Always" }],
    containers: [{ name: "main", restartPolicy: "Always" }],
  },
  status: {
    phase,
    conditions: [{ type: "Ready", status: phase === "Running" ? "True" : "False" }],
  },
});

test("a pod is terminal once it has succeeded or failed, and active until then unless it is being deleted", () => {
  const phases: coreV1.PodPhase[] = ["Pending", "Running", "Succeeded", "Failed", "Unknown"];
  expect(phases.map((phase) => isTerminal(pod(phase)))).toEqual([false, false, true, true, false]);
  expect(phases.map((phase) => isActive(pod(phase)))).toEqual([true, true, false, false, true]);
  expect(isActive(pod("Running", { deletionTimestamp: "2026-01-01T00:00:00Z" }))).toBe(false);
});

test("a sidecar is an init container that restarts, and lasts as long as the containers", () => {
  const { spec } = pod("Running");
  expect(sidecarsOf(spec).map((c) => c.name)).toEqual(["side"]);
  expect(longRunningContainers(spec).map((c) => c.name)).toEqual(["side", "main"]);
});

test("pods and nodes are ready when their condition says so", () => {
  expect(
    [pod("Running"), pod("Pending"), { status: {} }, {}].map((object) => isReady(object)),
  ).toEqual([true, false, false, false]);
  expect(condition(pod("Pending"), "Ready")?.status).toBe("False");
});
