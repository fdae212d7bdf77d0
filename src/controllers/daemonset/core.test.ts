import { describe, expect, test } from "bun:test";
import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { reconcileDaemonSet } from "./core.ts";
import { getTargetNodeName } from "./placement.ts";

const phases: Record<string, coreV1.PodPhase> = { x: "Failed", s: "Succeeded", h: "Failed" };

/**
 * "a:v1" is a pod on node a of template v1, ready; with "!" it is not ready, with "-" it is being
 * deleted, with "x" it has failed, with "s" it has succeeded, and with "h" a finalizer holds it
 * after its end.
 */
function pod(text: string): coreV1.Pod {
  const [, node = "", revision = "", state = ""] = /^(\w):(v\d)(.?)$/.exec(text)!;
  return {
    metadata: {
      name: text,
      labels: { "controller-revision-hash": revision },
      ...(state === "-" || state === "h" ? { deletionTimestamp: "2026-01-01T00:00:00Z" } : {}),
    },
    spec: { containers: [], nodeName: node },
    status: {
      phase: phases[state] ?? "Running",
      conditions: [{ type: "Ready", status: state === "" ? "True" : "False" }],
    },
  };
}

const set = (rollingUpdate: appsV1.RollingUpdateDaemonSet): appsV1.DaemonSet => ({
  metadata: { name: "agent", namespace: "n", generation: 1 },
  spec: {
    selector: {},
    template: { spec: { containers: [] } },
    updateStrategy: { type: "RollingUpdate", rollingUpdate },
  },
});

/** A pod should run on a, b and c. It may keep running on d, but not on e. */
const nodes: coreV1.Node[] = ["a", "b", "c", "d", "e"].map((name) => ({
  metadata: { name },
  spec:
    name < "d" ? {} : { taints: [{ key: "k", effect: name === "d" ? "NoSchedule" : "NoExecute" }] },
}));

function sync(of: appsV1.DaemonSet, pods: string, mayReplace = true) {
  const plan = reconcileDaemonSet({
    set: of,
    pods: pods.split(" ").map(pod),
    nodes,
    hash: "v2",
    now: 0,
    canReplaceFailedPod: () => mayReplace,
  });
  const todo = [
    ...plan.create.map((p) => `+${getTargetNodeName(p)}`),
    ...plan.remove.map((p) => `-${p.metadata.name}`),
  ].join(" ");
  return { todo, status: plan.status };
}

const one = set({ maxUnavailable: 1 });
const surge = set({ maxSurge: 1, maxUnavailable: 0 });

describe("a DaemonSet", () => {
  const cases: [name: string, appsV1.DaemonSet, pods: string, todo: string][] = [
    ["creates a missing pod", one, "a:v2", "+b +c"],
    ["waits for a terminating pod", one, "a:v2 b:v2 c:v2-", ""],
    ["does not wait for a finished pod that a finalizer holds", one, "a:v2 b:v2 c:v2h", "+c"],
    [
      "deletes finished pods, and pods that may not keep running",
      one,
      "a:v2s b:v2 c:v2 e:v2",
      "-a:v2s -e:v2",
    ],
    ["replaces one at a time", one, "a:v1 b:v1 c:v2", "-a:v1"],
    ["replaces none while another is not ready", one, "a:v1 b:v1 c:v2!", ""],
    ["replaces unavailable pods at once", one, "a:v1! b:v1 c:v1!", "-a:v1! -c:v1!"],
    [
      "replaces a pod that may keep running but would not be scheduled there again",
      one,
      "a:v2 b:v2 c:v2 d:v1",
      "-d:v1",
    ],
    [
      "with maxSurge creates replacements first, even for unavailable pods",
      surge,
      "a:v1! b:v1 c:v1",
      "+a +b",
    ],
    [
      "with maxSurge deletes the old pod when the new one is available",
      surge,
      "a:v1 a:v2 b:v1 c:v1",
      "-a:v1",
    ],
    [
      "with maxSurge deletes the old pod when it becomes unready",
      surge,
      "a:v1! a:v2! b:v1 c:v1",
      "-a:v1!",
    ],
    ["with maxSurge does not wait for a terminating pod", surge, "a:v2- b:v2 c:v2", "+a"],
    [
      "with maxSurge keeps a misscheduled pod until enough others are available",
      surge,
      "a:v2 b:v2! c:v2! d:v1",
      "",
    ],
    [
      "with maxSurge deletes a misscheduled pod once enough others are available",
      surge,
      "a:v2 b:v2 c:v2 d:v1",
      "-d:v1",
    ],
  ];
  for (const [name, of, pods, todo] of cases)
    test(name, () => expect(sync(of, pods).todo).toBe(todo));

  test("backs off on a node whose kubelet rejects its pods", () => {
    expect([sync(one, "a:v2x b:v2 c:v2", false).todo, sync(one, "a:v2x b:v2 c:v2").todo]).toEqual([
      "",
      "-a:v2x",
    ]);
  });

  test("counts one pod per node", () => {
    expect(sync(surge, "a:v1 a:v2! b:v2 c:v2! d:v1").status).toEqual({
      currentNumberScheduled: 3,
      desiredNumberScheduled: 3,
      numberMisscheduled: 1,
      numberReady: 2,
      numberAvailable: 2,
      numberUnavailable: 1,
      updatedNumberScheduled: 2,
      observedGeneration: 1,
    });
  });
});
