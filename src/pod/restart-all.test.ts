import { expect, test } from "bun:test";
import { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { computePodActions } from "./actions.ts";
import type { RuntimeContainer } from "./runtime-pod.ts";
import { podStatus } from "./status.ts";
import {
  container,
  exited,
  makePod,
  probeResults,
  runtimePod,
  sandbox,
  statusInput,
} from "./testing.ts";

const restartPolicyRules: coreV1.ContainerRestartRule[] = [
  { action: "RestartAllContainers", exitCodes: { operator: "In", values: [42] } },
];
const watched = makePod({
  restartPolicy: "Never",
  initContainers: [
    { name: "init", image: "img:1" },
    { name: "watcher", image: "img:1", restartPolicy: "Always", restartPolicyRules },
  ],
});

const inputs = {
  runtimeName: "r",
  reasons: new Map(),
  started: () => true,
  ready: () => true,
  now: 0,
  hostIPs: [],
  terminal: false,
};

/** Runs one sync. Returns the pod with its new status, and the actions. */
function sync(pod: coreV1.Pod, ...containers: RuntimeContainer[]) {
  const rt = runtimePod([sandbox()], containers);
  const status = podStatus(pod, rt, {
    ...inputs,
    probeResults: probeResults(),
    gates: new FeatureGates({}, "1.36"),
  });
  const condition = (type: string) => status.conditions?.find((c) => c.type === type)?.status;
  const next = { ...pod, status };
  return { pod: next, status, condition, actions: computePodActions(next, rt, probeResults()) };
}

test("an exit that matches the rule removes all containers, its own last, and the pod starts over", () => {
  const running = sync(watched, container("a"), container("watcher"), exited("init", 0));
  expect([running.condition("AllContainersRestarting"), running.actions.containersToReset]).toEqual(
    ["False", undefined],
  );

  const due = sync(running.pod, container("a"), exited("watcher", 42), exited("init", 0));
  expect(due.condition("AllContainersRestarting")).toBe("True");
  expect(due.actions.containersToReset?.map((c) => c.name)).toEqual(["a", "init", "watcher"]);

  const killed = sync(due.pod, exited("a", 137), exited("watcher", 42), exited("init", 0));
  expect(killed.status.phase).toBe("Running");

  const halfway = sync(killed.pod, exited("a", 137), exited("watcher", 42));
  expect(halfway.status.initContainerStatuses?.[0]).toMatchObject({
    restartCount: 1,
    state: { waiting: { reason: "RestartingAllContainers" } },
  });

  const removed = sync(halfway.pod);
  expect([
    removed.status.phase,
    removed.condition("AllContainersRestarting"),
    removed.condition("Initialized"),
  ]).toEqual(["Running", "False", "True"]);
  expect(removed.status.containerStatuses).toMatchObject([
    {
      restartCount: 1,
      state: { waiting: { reason: "RestartingAllContainers" } },
      lastState: { terminated: { exitCode: 137 } },
    },
  ]);
  expect(removed.actions).toMatchObject({
    createSandbox: false,
    initContainers: [{ name: "init" }],
    containers: [],
  });
  expect(sync(removed.pod).status.containerStatuses?.[0]?.restartCount).toBe(1);
});

test("another exit code restarts the sidecar alone", () => {
  const { actions } = sync(watched, container("a"), exited("watcher", 1), exited("init", 0));
  expect([actions.containersToReset, actions.initContainers.map((c) => c.name)]).toEqual([
    undefined,
    ["watcher"],
  ]);
});

test("with the feature gate of 1.35, a pod also stays initialized while it starts over", () => {
  const gates = new FeatureGates(
    { RestartAllContainersOnContainerExits: true, NodeDeclaredFeatures: true },
    "1.35",
  );
  const due = sync(watched, container("a"), exited("watcher", 42), exited("init", 0));
  const { conditions } = podStatus(due.pod, runtimePod([sandbox()], []), statusInput({ gates }));
  expect(conditions?.find((c) => c.type === "Initialized")?.status).toBe("True");
});

test("a pod whose containers have all started is Running, even if its restart is already due", () => {
  const pending = sync(watched, container("init"));
  const due = sync(pending.pod, container("a"), exited("watcher", 42), exited("init", 0));
  expect([pending.status.phase, due.status.phase]).toEqual(["Pending", "Running"]);
});

test("the condition of the restart names no generation, as upstream", () => {
  const { status } = sync({ ...watched, metadata: { ...watched.metadata, generation: 2 } });
  const without = status.conditions?.filter((c) => c.observedGeneration === undefined);
  expect(without?.map((c) => c.type)).toEqual(["AllContainersRestarting"]);
});
