// The expected conditions are those of upstream's pkg/kubelet/status.
import { describe, expect, test } from "bun:test";
import { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { timestamp } from "../api/rules/time.ts";
import type { RuntimeContainer } from "./runtime-pod.ts";
import { podStatus, type StatusInput, withProbeResults } from "./status.ts";
import { container, exited, makePod, runtimePod, sandbox, statusInput } from "./testing.ts";

const { now } = statusInput();
const sidecar: coreV1.Container = { name: "side", restartPolicy: "Always" };
const two = [{ name: "a" }, { name: "b" }];

/** Returns the pod with its next status. */
const sync = (pod: coreV1.Pod, containers: RuntimeContainer[], input?: Partial<StatusInput>) => ({
  ...pod,
  status: podStatus(pod, runtimePod([sandbox()], containers), statusInput(input)),
});

const conditionOf = ({ status }: Pick<coreV1.Pod, "status">, type: string) =>
  status?.conditions?.find((c) => c.type === type);

/** The status, reason and message of a condition. */
function summary(pod: Pick<coreV1.Pod, "status">, type: string): string | undefined {
  const c = conditionOf(pod, type);
  return c && [c.status, c.reason, c.message].filter((x) => x !== undefined).join(": ");
}

describe("Initialized", () => {
  const pod = makePod({ initContainers: [{ name: "i" }, sidecar], containers: two });
  const incomplete = "False: ContainersNotInitialized: containers with incomplete status:";
  const done = exited("i", 0);

  test("waits for init containers to complete, and for sidecars to start but not to be ready", () => {
    const initialized = (containers: RuntimeContainer[], input?: Partial<StatusInput>) =>
      summary(sync(pod, containers, input), "Initialized");
    expect(initialized([container("i")])).toBe(`${incomplete} [i side]`);
    const both = [done, container("side")];
    expect(initialized(both, { started: () => false })).toBe(`${incomplete} [side]`);
    expect(initialized(both, { ready: () => false })).toBe("True");
  });

  test.each([container("a"), exited("a", 1)])(
    "stays True when a sidecar exits beside a container that is $state",
    (regular) => {
      expect(summary(sync(pod, [done, exited("side", 1), regular]), "Initialized")).toBe("True");
    },
  );

  test.each([
    ["1.35", "False"],
    ["1.36", "True"],
  ] as const)(
    "in %s is %s after a sidecar exits before the regular containers",
    (version, status) => {
      const gates = new FeatureGates({}, version);
      const before = sync(pod, [done, container("side")], { gates });
      const later = sync(before, [done, exited("side", 1)], { gates });
      expect(conditionOf(later, "Initialized")?.status).toBe(status);
    },
  );

  test("in 1.36 stays False while an init container runs", () => {
    const gates = new FeatureGates({}, "1.36");
    const before = sync(pod, [container("i")], { gates });
    expect(summary(sync(before, [container("i")], { gates }), "Initialized")).toBe(
      `${incomplete} [i side]`,
    );
  });
});

test.each([
  [0, "True: PodCompleted", "False: PodCompleted"],
  [1, "True", "False: PodFailed"],
])("the conditions of a pod that ended with %d say how it ended", (code, initialized, others) => {
  const restartPolicyRules: coreV1.ContainerRestartRule[] = [
    { action: "RestartAllContainers", exitCodes: { operator: "In", values: [42] } },
  ];
  const spec = { containers: [{ name: "a", restartPolicy: "Never", restartPolicyRules }] };
  const pod = sync(makePod(spec as coreV1.PodSpec), [exited("a", code)]);
  expect(summary(pod, "Initialized")).toBe(initialized);
  for (const type of ["Ready", "ContainersReady", "AllContainersRestarting"])
    expect(summary(pod, type)).toBe(others);
});

test("Ready names a readiness gate that is not True", () => {
  const pod = makePod({ readinessGates: [{ conditionType: "example.com/gate" }] });
  const conditions = [
    { type: "PodScheduled", status: "True" },
    { type: "example.com/gate", status: "False" },
  ];
  expect(summary(sync({ ...pod, status: { conditions } }, [container("a")]), "Ready")).toBe(
    'False: ReadinessGatesNotReady: the status of pod readiness gate "example.com/gate" is not "True", but False',
  );
});

test.each([
  ["1.36", "False"],
  ["1.37", "False: PodSandboxNotReady: no pod sandbox exists"],
] as const)("in %s, PodReadyToStartContainers without a sandbox is %s", (version, expected) => {
  const gates = new FeatureGates({}, version);
  const status = podStatus(makePod(), runtimePod([], []), statusInput({ gates }));
  expect(summary({ status }, "PodReadyToStartContainers")).toBe(expected);
});

test("the status and its conditions name the generation that the kubelet has seen", () => {
  const { status } = sync(makePod({}, { generation: 3 }), [container("a")]);
  expect([status, ...status.conditions!].map((x) => x.observedGeneration)).toEqual(
    Array(6).fill(3),
  );
});

describe("a resize", () => {
  const running = [container("a")];
  const deferred = { reason: "Deferred", message: "no room" } as const;

  test("is reported while it is pending, in progress or failing, and no longer", () => {
    let pod = makePod();
    const next = (input: Partial<StatusInput>) => {
      pod = sync(pod, running, input);
      return [summary(pod, "PodResizePending"), summary(pod, "PodResizeInProgress")];
    };
    expect(next({ pendingResize: deferred })).toEqual(["True: Deferred: no room", undefined]);
    expect(next({ resizing: true })).toEqual([undefined, "True"]);
    expect(next({ resizing: true, failedResize: "busy" })).toEqual([
      undefined,
      "True: Error: busy",
    ]);
    expect(next({})).toEqual([undefined, undefined]);
  });

  test("is pending since its reason last changed", () => {
    const pod = sync(makePod(), running, { pendingResize: deferred });
    const since = (pendingResize: StatusInput["pendingResize"]) =>
      conditionOf(sync(pod, running, { pendingResize, now: now + 5000 }), "PodResizePending")
        ?.lastTransitionTime;
    expect(since({ ...deferred, message: "still no room" })).toBe(timestamp(now));
    expect(since({ reason: "Infeasible", message: "too large" })).toBe(timestamp(now + 5000));
  });
});

describe("DisruptionTarget", () => {
  const evicted = { reason: "Evicted", message: "low on memory" };
  const gate = { type: "example.com/gate", status: "True" };
  const conditions = [{ type: "DisruptionTarget", status: "False" }, gate];
  const pod = { ...makePod(), status: { conditions } };

  test("is set when the kubelet evicts a pod, in place of an earlier one", () => {
    const { status } = sync(pod, [], { termination: { ...evicted, disruption: true } });
    expect(status.conditions?.filter((c) => c.type === "DisruptionTarget")).toMatchObject([
      { status: "True", reason: "TerminationByKubelet", message: "low on memory" },
    ]);
    expect(status.conditions).toContainEqual(gate);
  });

  test("is not set for a pod that is itself at fault", () => {
    expect(summary(sync(pod, [], { termination: evicted }), "DisruptionTarget")).toBe("False");
  });
});

describe("a transition time", () => {
  test("stays when only the reason changes", () => {
    const pod = makePod({ restartPolicy: "Never" });
    const later = sync(sync(pod, []), [exited("a", 1)], { now: now + 5000 });
    expect(conditionOf(later, "Ready")).toMatchObject({
      reason: "PodFailed",
      lastTransitionTime: timestamp(now),
    });
  });

  test("is added to a condition that has none", () => {
    const status = { conditions: [{ type: "PodScheduled", status: "True" }] };
    const pod = sync({ ...makePod(), status }, []);
    expect(conditionOf(pod, "PodScheduled")?.lastTransitionTime).toBe(timestamp(now));
  });

  test("stays when the clock is set back a little", () => {
    const before = sync(makePod(), [container("a")]);
    const pod = sync(before, [container("a")], { now: now - 60_000 });
    expect(pod.status.conditions).toEqual(before.status.conditions);
  });
});

describe("a probe's result", () => {
  const passing = { started: () => true, ready: () => true };
  const failing = { started: () => true, ready: () => false };
  const pod = makePod({ initContainers: [sidecar] });
  const containers = [container("side"), container("a")];

  test.each([
    ["ready", failing, passing],
    ["unready", passing, { ...passing, ready: (id: string) => id !== "side-0" }],
    [
      "unready until it has started",
      passing,
      { ...passing, started: (id: string) => id !== "a-0" },
    ],
  ])("makes a pod %s at once, as the next sync would", (_, first, second) => {
    const before = sync(pod, containers, first);
    const status = withProbeResults(before, second, now + 5000);
    expect(status).toEqual(sync(before, containers, { ...second, now: now + 5000 }).status);
    expect(conditionOf({ status }, "Ready")?.lastTransitionTime).toBe(timestamp(now + 5000));
  });

  test.each([
    ["a container that has exited", makePod(), exited("a", 1)],
    ["an init container", makePod({ initContainers: [{ name: "i" }] }), container("i")],
  ])("does not make %s ready", (_, pod, run) => {
    const before = sync(pod, [run]);
    expect(withProbeResults(before, passing, now + 5000)).toEqual(before.status);
  });

  test("does not make a pod ready while a container has no status", () => {
    const { status } = sync(makePod(), [container("a")]);
    const ready = (probes: typeof passing) =>
      summary(
        { status: withProbeResults({ ...makePod({ containers: two }), status }, probes, now) },
        "Ready",
      );
    const unknown = "False: ContainersNotReady: containers with unknown status: [b]";
    expect(ready(passing)).toBe(unknown);
    expect(ready(failing)).toBe(`${unknown}, containers with unready status: [a]`);
  });
});
