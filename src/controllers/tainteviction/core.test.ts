import { describe, expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { type Eviction, nextEviction, processPodOnNode } from "./core.ts";

const now = Date.UTC(2026, 0, 1);

describe("a NoExecute taint", () => {
  const taint = (key: string, overrides: Partial<coreV1.Taint> = {}): coreV1.Taint => ({
    key,
    effect: "NoExecute",
    ...overrides,
  });
  const pod = (uid: string, ...tolerations: coreV1.Toleration[]): coreV1.Pod => ({
    metadata: { uid },
    spec: { containers: [], tolerations },
  });
  const for300 = { key: "a", operator: "Exists" as const, tolerationSeconds: 300 };
  const seconds = (before: Eviction | undefined, p: coreV1.Pod, taints: coreV1.Taint[], at = 0) => {
    const next = nextEviction(before, p, taints, now + at * 1000);
    return next && (next.fireAt - now) / 1000;
  };

  test("evicts a pod at once, after tolerationSeconds or never, depending on its tolerations", () => {
    expect(seconds(undefined, pod("p"), [taint("a")])).toBe(0);
    expect(seconds(undefined, pod("p", for300), [taint("a")])).toBe(300);
    expect(seconds(undefined, pod("p", { ...for300, tolerationSeconds: -5 }), [taint("a")])).toBe(
      0,
    );
    expect(seconds(undefined, pod("p", { operator: "Exists" }), [taint("a")])).toBeUndefined();
    // The first toleration that matches decides.
    expect(
      seconds(undefined, pod("p", { operator: "Exists" }, for300), [taint("a")]),
    ).toBeUndefined();
    expect(
      seconds(undefined, pod("p", for300, { ...for300, tolerationSeconds: 5 }), [taint("a")]),
    ).toBe(300);
    expect(seconds(undefined, pod("p"), [taint("a", { effect: "NoSchedule" })])).toBeUndefined();
  });

  test("counts tolerationSeconds from when pod and taint are first seen together, whatever the taint's age", () => {
    const old = taint("a", { timeAdded: new Date(now - 3_600_000).toISOString() });
    const first = nextEviction(undefined, pod("p", for300), [old], now);
    expect(seconds(first, pod("p", for300), [old])).toBe(300);
    // Neither further syncs nor a replaced taint postpone the eviction.
    expect(seconds(first, pod("p", for300), [old], 200)).toBe(300);
    expect(seconds(first, pod("p", for300, { ...for300, key: "b" }), [taint("b")], 200)).toBe(300);
    expect(
      seconds(
        first,
        pod("p", for300, { ...for300, key: "b", tolerationSeconds: 10 }),
        [old, taint("b")],
        200,
      ),
    ).toBe(300);
    // Only a taint that is not tolerated makes the eviction earlier.
    expect(seconds(first, pod("p", for300), [old, taint("b")], 200)).toBe(200);
    // The period restarts for a recreated pod.
    expect(seconds(first, pod("q", for300), [old], 200)).toBe(500);
  });
});

describe("syncing a pod", () => {
  const taint = { key: "a", effect: "NoExecute" as const };
  const node: coreV1.Node = { metadata: { name: "n" }, spec: { taints: [taint] } };
  const pod = (overrides: Partial<coreV1.Pod["metadata"]> = {}, seconds = 300): coreV1.Pod => ({
    metadata: { name: "p", namespace: "ns", uid: "u", ...overrides },
    spec: {
      containers: [],
      nodeName: "n",
      tolerations: [{ key: "a", operator: "Exists", tolerationSeconds: seconds }],
    },
  });
  const due = (fireAt: number): Eviction => ({ uid: "u", fireAt });
  const terminating = (reason: string): coreV1.Pod => ({
    ...pod({ deletionTimestamp: "t" }),
    status: { conditions: [{ type: "DisruptionTarget", status: "True", reason }] },
  });

  test.each<
    [
      what: string,
      before: Eviction | undefined,
      pod: coreV1.Pod | undefined,
      on: coreV1.Node | undefined,
      next: object,
    ]
  >([
    ["is gone", due(9), undefined, node, { due: undefined, writes: [] }],
    [
      "has been evicted",
      due(9),
      terminating("DeletionByTaintManager"),
      node,
      { due: undefined, writes: [] },
    ],
    [
      "terminates for another reason",
      due(9),
      terminating("EvictionByEvictionAPI"),
      node,
      { writes: [{ op: "event" }, { op: "patch", subresource: "status" }, { op: "delete" }] },
    ],
    ["is on an unknown node", due(9), pod(), undefined, { due: undefined, writes: [] }],
    [
      "has time left",
      undefined,
      pod(),
      node,
      { due: due(301_000), writes: [], requeueAfter: 300_000 },
    ],
    [
      "keeps its earlier deadline",
      due(5000),
      pod(),
      node,
      { due: due(5000), writes: [], requeueAfter: 4000 },
    ],
    [
      "no longer needs eviction",
      due(5000),
      pod(),
      { ...node, spec: {} },
      { due: undefined, writes: [{ message: "Cancelling deletion of Pod ns/p" }] },
    ],
    [
      "has completed",
      undefined,
      { ...pod({}, 0), status: { phase: "Succeeded" } },
      node,
      { writes: [{ op: "event" }, { op: "patch" }, { op: "delete" }] },
    ],
    [
      "has reached its deadline",
      due(1000),
      pod(),
      node,
      {
        due: undefined,
        writes: [
          { message: "Marking for deletion Pod ns/p" },
          { op: "patch", subresource: "status" },
          { op: "delete" },
        ],
      },
    ],
  ])("that %s", (_, before, p, on, next) => {
    expect(processPodOnNode(before, { pod: p, node: on, elapsed: 1000, now })).toMatchObject(next);
  });
});
