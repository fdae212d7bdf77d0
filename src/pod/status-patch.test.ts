import { expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { applyStrategicMergePatch } from "../api/patch/strategic.ts";
import { messageSchema } from "../api/schema.ts";
import { preserveTerminalPhase, preserveTerminatedStates, statusPatch } from "./status-patch.ts";
import { makePod } from "./testing.ts";

const before: coreV1.PodStatus = {
  phase: "Pending",
  message: "old",
  podIPs: [{ ip: "10.0.0.1" }],
  podIP: "10.0.0.1",
  nominatedNodeName: "n",
  conditions: [
    { type: "Ready", status: "False", reason: "ContainersNotReady", message: "x" },
    { type: "PodScheduled", status: "True" },
  ],
  containerStatuses: [
    {
      name: "a",
      ready: false,
      restartCount: 0,
      image: "",
      imageID: "",
      state: { waiting: { reason: "x" } },
    },
  ],
};
const after: coreV1.PodStatus = {
  phase: "Running",
  podIPs: [{ ip: "10.0.0.2" }],
  podIP: "10.0.0.2",
  conditions: [
    { type: "Ready", status: "True" },
    { type: "PodScheduled", status: "True" },
  ],
  containerStatuses: [
    { name: "a", ready: true, restartCount: 0, image: "", imageID: "", state: { running: {} } },
  ],
};

test("a patch holds only the changes, and preserves the fields of other writers", () => {
  const patch = statusPatch(before, after)!;
  expect(patch.conditions).toEqual([
    { reason: null, message: null, type: "Ready", status: "True" },
  ]);
  const live = {
    ...before,
    conditions: [...before.conditions!, { type: "example.com/gate", status: "True" }],
  };
  const result = applyStrategicMergePatch(
    { status: live },
    { status: patch },
    messageSchema("k8s.io.api.core.v1.Pod"),
  ) as {
    status: coreV1.PodStatus;
  };
  expect(result.status).toMatchObject({
    phase: "Running",
    podIP: "10.0.0.2",
    nominatedNodeName: "n",
    podIPs: [{ ip: "10.0.0.2" }],
    containerStatuses: after.containerStatuses,
  });
  expect(result.status.message).toBeUndefined();
  expect(result.status.conditions?.map((c) => `${c.type}=${c.status}`)).toEqual([
    "Ready=True",
    "PodScheduled=True",
    "example.com/gate=True",
  ]);
});

test("nothing is patched where nothing changed", () => {
  expect(statusPatch(after, { ...after })).toBeUndefined();
});

test("the scheduler's evaluation of a resize is removed only on request", () => {
  expect(statusPatch(before, before)).toBeUndefined();
  expect(statusPatch(before, before, true)).toEqual({
    conditions: [{ $patch: "delete", type: "SchedulerEvaluationCompleted" }],
  });
});

test("the kubelet's own condition needs no patch when it comes back from the API server", () => {
  const condition = { type: "Ready", status: "True" };
  const served = JSON.parse(JSON.stringify({ ...condition, lastProbeTime: null }));
  expect(statusPatch({ conditions: [served] }, { conditions: [condition] })).toBeUndefined();
});

/** The status in the API server after it has applied the patch from `from` to `to`. */
function patched(from: coreV1.PodStatus, to: coreV1.PodStatus, live = from): coreV1.PodStatus {
  const patch = { status: statusPatch(from, to) ?? {} };
  const schema = messageSchema("k8s.io.api.core.v1.Pod");
  return (applyStrategicMergePatch({ status: live }, patch, schema) as coreV1.Pod).status!;
}

test.each(["podIPs", "hostIPs"])(
  "an address that is gone leaves %s, and the others stay",
  (key) => {
    const status = (...ips: string[]) => ({ [key]: ips.map((ip) => ({ ip })) });
    const next = status("10.0.0.1", "fd00::2");
    expect(patched(status("10.0.0.1", "fd00::1"), next)).toEqual(next);
  },
);

test("a resource that a resize removes leaves the pod's status", () => {
  const status = (requests: Record<string, string>) => ({
    resources: { requests },
    allocatedResources: requests,
  });
  const next = status({ cpu: "2" });
  expect(patched(status({ cpu: "1", memory: "1Gi" }), next)).toEqual(next);
});

test("a field that is not among those that the kubelet may delete is still written", () => {
  expect(patched({}, { qosClass: "Burstable" })).toEqual({ qosClass: "Burstable" });
});

test("the kubelet removes its own conditions that have ended, and no others", () => {
  const ready = { type: "Ready", status: "True" };
  const scheduled = { type: "PodScheduled", status: "True" };
  const gate = { type: "example.com/gate", status: "True" };
  const conditions = [ready, scheduled, gate, { type: "PodResizePending", status: "True" }];
  expect(patched({ conditions }, { conditions: [ready, scheduled] }).conditions).toEqual([
    ready,
    scheduled,
    gate,
  ]);
});

test.each([
  ["DisruptionTarget", "TerminationByKubelet", true],
  ["DisruptionTarget", "PreemptionByScheduler", false],
  ["example.com/gate", "TerminationByKubelet", false],
])("whether the kubelet writes a condition %s with the reason %s is %p", (type, reason, writes) => {
  const conditions = [{ type, status: "True", reason }];
  expect(patched({}, { conditions })).toEqual(writes ? { conditions } : {});
});

test("only a container that has ended for good keeps its state when it runs again", () => {
  const { spec } = makePod({
    restartPolicy: "OnFailure",
    containers: [{ name: "a" }, { name: "b" }],
  });
  const status = (name: string, state: coreV1.ContainerState) => ({
    ...after.containerStatuses![0]!,
    name,
    state,
  });
  const done = status("a", { terminated: { exitCode: 0 } });
  const again = [status("a", { running: {} }), status("b", { running: {} })];
  expect(
    preserveTerminatedStates(
      spec,
      { containerStatuses: [done, status("b", { terminated: { exitCode: 1 } })] },
      { containerStatuses: again },
    ),
  ).toEqual({ containerStatuses: [done, again[1]!] });
});

test("a pod that another client has failed does not run again, but the kubelet may give its own reason", () => {
  const failed = { phase: "Failed", reason: "Lost", message: "the node is gone" } as const;
  expect(preserveTerminalPhase(failed, after)).toEqual({ ...after, ...failed });
  expect(preserveTerminalPhase(before, after)).toEqual(after);
  const evicted = { phase: "Failed", reason: "Evicted", message: "low on memory" } as const;
  expect(preserveTerminalPhase(failed, evicted)).toEqual(evicted);
});
