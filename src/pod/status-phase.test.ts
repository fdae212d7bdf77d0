// The expected phases are those of upstream's getPhase and generateAPIPodStatus.
import { describe, expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { CONFIG_SOURCE_ANNOTATION } from "./labels.ts";
import { podPhase, podStatus, withoutTerminalPhase } from "./status.ts";
import { container, exited, makePod, runtimePod, sandbox, statusInput } from "./testing.ts";

/** What a container's status says; undefined if it has none. */
type State = Partial<coreV1.ContainerStatus> | undefined;

const waiting: State = { state: { waiting: {} } };
const starting: State = { state: { running: {} }, started: false };
const running: State = { state: { running: {} }, started: true };
const ended = (exitCode: number): State => ({ state: { terminated: { exitCode } } });
const after = (exitCode: number, state: State): State => ({
  ...state,
  lastState: { terminated: { exitCode } },
});

interface Case {
  init?: State[];
  sidecars?: State[];
  regular: State[];
  restartPolicy?: coreV1.RestartPolicy;
  terminal?: boolean;
  /** Whether the runtime has a regular container. The default is true. */
  initialized?: boolean;
}

function phaseOf({ init = [], sidecars = [], regular, ...pod }: Case): coreV1.PodPhase {
  const specs = (prefix: string, states: State[], rest?: object) =>
    states.map((_, i) => ({ name: `${prefix}${i}`, ...rest }));
  const statuses = (prefix: string, states: State[]) =>
    states.flatMap((state, i) =>
      state
        ? { name: `${prefix}${i}`, image: "", imageID: "", ready: false, restartCount: 0, ...state }
        : [],
    );
  return podPhase(
    makePod({
      restartPolicy: pod.restartPolicy ?? "Always",
      initContainers: [...specs("i", init), ...specs("s", sidecars, { restartPolicy: "Always" })],
      containers: specs("c", regular),
    }),
    [...statuses("i", init), ...statuses("s", sidecars)],
    statuses("c", regular),
    pod.terminal ?? false,
    pod.initialized ?? true,
  );
}

const never = { restartPolicy: "Never" } as const;
/** The regular container has ended, and the runtime no longer has it. */
const lost = { regular: [ended(1)], initialized: false };

test.each<[coreV1.PodPhase, string, Case]>([
  ["Running", "after its init containers", { ...never, init: [ended(0)], regular: [running] }],
  [
    "Failed",
    "if a later init container fails",
    { ...never, init: [ended(0), ended(1)], regular: [waiting] },
  ],
  [
    "Failed",
    "if a failed init container is reported as waiting",
    { ...never, init: [after(1, waiting)], regular: [waiting] },
  ],
  ["Pending", "if a failed init container will restart", { init: [ended(1)], regular: [waiting] }],
  [
    "Pending",
    "while an init container runs again",
    { init: [after(0, running)], regular: [ended(1)] },
  ],
  ["Running", "beside its sidecar", { sidecars: [running], regular: [running] }],
  [
    "Running",
    "until its sidecar has stopped too",
    { ...never, sidecars: [ended(0), running], regular: [ended(0)] },
  ],
  [
    "Succeeded",
    "however its sidecar ended",
    { ...never, sidecars: [ended(137)], regular: [ended(0)] },
  ],
  [
    "Running",
    "while its sidecar is in a crash loop",
    { sidecars: [after(1, waiting)], regular: [running] },
  ],
  ["Running", "while its sidecar starts again", { sidecars: [starting], regular: [running] }],
  [
    "Pending",
    "while a sidecar has never run",
    { sidecars: [running, waiting], regular: [running] },
  ],
  [
    "Pending",
    "while a sidecar starts before the regular containers",
    { ...lost, sidecars: [starting] },
  ],
  ["Running", "once that sidecar has started", { ...lost, sidecars: [running] }],
  ["Running", "if that sidecar has exited", { ...lost, sidecars: [ended(1)] }],
  ["Running", "if that sidecar is in a crash loop", { ...lost, sidecars: [after(1, waiting)] }],
  ["Pending", "while a sidecar has no status", { sidecars: [undefined], regular: [running] }],
  [
    "Pending",
    "while a container has no status and another runs",
    { regular: [running, undefined] },
  ],
  [
    "Pending",
    "while a container has no status and another has ended",
    { ...never, regular: [ended(0), undefined] },
  ],
  ["Pending", "while a restarted container has no state", { regular: [after(1, {})] }],
  ["Running", "while its only container is in a crash loop", { regular: [after(1, waiting)] }],
  [
    "Failed",
    "if it ends while a container waits for its restart",
    { regular: [after(0, waiting)], terminal: true },
  ],
])("a pod is %s %s", (phase, _, pod) => expect(phaseOf(pod)).toBe(phase));

test("a static pod that is stopped stays Running, because it can start again with the same UID", () => {
  const pod = makePod({}, { annotations: { [CONFIG_SOURCE_ANNOTATION]: "file" } });
  const rt = runtimePod([], [exited("a", 0)]);
  expect(podStatus(pod, rt, statusInput({ terminal: true })).phase).toBe("Running");
});

describe("the reason of a phase", () => {
  const up = runtimePod([sandbox()], [container("a")]);
  const stopped = runtimePod([sandbox({ ready: false })], [exited("a", 137)]);
  const statusAfter = (status: coreV1.PodStatus, rt = stopped) =>
    podStatus({ ...makePod(), status }, rt, statusInput());

  test("outlasts a restart of the kubelet, as do the containers' statuses", () => {
    const termination = { reason: "Evicted", message: "low on memory" };
    const evicted = podStatus(makePod(), stopped, statusInput({ termination }));
    expect(statusAfter(evicted)).toEqual(evicted);
  });

  test("of a rejected pod outlasts a restart of the kubelet, with the conditions of others", () => {
    const gate = { type: "example.com/gate", status: "True" };
    const conditions = [{ type: "PodScheduled", status: "True" }, gate];
    const termination = { reason: "OutOfcpu", message: "no room", rejected: true };
    const nothing = runtimePod([], []);
    const pod = { ...makePod(), status: { conditions } };
    const rejected = podStatus(pod, nothing, statusInput({ termination }));
    expect(rejected.conditions).toEqual([gate]);
    expect(statusAfter(rejected, nothing)).toEqual(rejected);
  });

  test("ends with that phase", () => {
    const status = statusAfter({ phase: "Pending", reason: "NodeLost", message: "gone" }, up);
    expect([status.phase, status.reason, status.message]).toEqual([
      "Running",
      undefined,
      undefined,
    ]);
  });

  test("is not needed for the containers of a pod that another client has failed to be reported", () => {
    expect(statusAfter({ phase: "Failed" }, up)).toMatchObject({
      phase: "Failed",
      containerStatuses: [{ state: { running: {} } }],
    });
  });
});

describe("a pod whose containers may still run", () => {
  const evicted: coreV1.PodStatus = {
    phase: "Failed",
    reason: "Evicted",
    message: "low",
    podIP: "10.0.0.2",
  };

  test("keeps its phase, so that no controller replaces it yet", () => {
    expect(withoutTerminalPhase(evicted, { phase: "Running" })).toEqual({
      phase: "Running",
      podIP: "10.0.0.2",
    });
    expect(withoutTerminalPhase(evicted, undefined).phase).toBe("Pending");
  });

  test("can start to run, and stays terminal if it was", () => {
    expect(withoutTerminalPhase({ phase: "Running" }, { phase: "Pending" }).phase).toBe("Running");
    expect(withoutTerminalPhase(evicted, { phase: "Failed" })).toEqual(evicted);
  });
});
