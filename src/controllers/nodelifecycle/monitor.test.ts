import { describe, expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { countNode, monitorNodeHealth, type NodeMonitorState, type Zones } from "./monitor.ts";

const now = Date.UTC(2026, 0, 1);
const settings = {
  nodeMonitorGracePeriod: 50_000,
  nodeStartupGracePeriod: 60_000,
  nodeEvictionRate: 0.1,
  secondaryNodeEvictionRate: 0.01,
  largeClusterSizeThreshold: 50,
  unhealthyZoneThreshold: 0.55,
};

const node = (
  ready: "True" | "False" | "Unknown",
  name = "n",
  taints: coreV1.Taint[] = [],
): coreV1.Node => ({
  metadata: { name, creationTimestamp: new Date(now).toISOString() },
  spec: { taints },
  status: {
    conditions: ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"].map((type) => ({
      type: type as coreV1.NodeCondition["type"],
      status: type === "Ready" ? ready : ready === "Unknown" ? "Unknown" : "False",
      lastHeartbeatTime: "t0",
      lastTransitionTime: "t0",
    })),
  },
});
const pod = (
  ready: "True" | "False",
  phase: coreV1.PodStatus["phase"] = "Running",
): coreV1.Pod => ({
  metadata: { name: `${phase}-${ready}`, uid: "u" },
  spec: { containers: [] },
  status: { phase, conditions: [{ type: "Ready", status: ready }] },
});

const none: NodeMonitorState = { health: undefined, evictionAllowed: false, limiter: undefined };
const sync = (
  state: NodeMonitorState,
  n: coreV1.Node,
  overrides: { at?: number; others?: coreV1.Node[]; pods?: coreV1.Pod[]; isNew?: true } = {},
) => {
  const { at = 0, others = [], pods = [] } = overrides;
  const wallTime = now + at * 1000;
  const zones: Zones = new Map();
  for (const each of [n, ...others]) countNode(zones, each, 1);
  return monitorNodeHealth(
    state,
    {
      node: n,
      renewTime: "r",
      monotonicTime: wallTime,
      wallTime,
      zones,
      wasUnreadyAtCheck: !overrides.isNew,
      podsOfNode: () => pods,
    },
    settings,
  );
};
/** The taints that a sync writes, or "-" for none. */
const taints = ({ writes }: ReturnType<typeof sync>) =>
  writes.flatMap((w) =>
    w.op === "patch"
      ? (((w.patch as coreV1.Node).spec!.taints ?? []) as coreV1.Taint[]).map(
          (t) => `${t.key.replace("node.kubernetes.io/", "")}:${t.effect}`,
        )
      : [],
  );

describe("a node", () => {
  const healthy = [node("True", "a"), node("True", "b")];

  test("that sends heartbeats is left alone", () => {
    const first = sync(none, node("True"));
    expect([first.writes, first.podWrites]).toEqual([[], []]);
    expect(sync(first.state, node("True"), { at: 50 }).writes).toEqual([]);
  });

  test("also gets the beta labels", () => {
    const labelled = (labels: Record<string, string>) => {
      const n = node("True");
      return sync(none, { ...n, metadata: { ...n.metadata, labels } }).writes.map(
        (w) => w.op === "patch" && w.patch,
      );
    };
    const os = { "kubernetes.io/os": "linux" };
    const both = { ...os, "beta.kubernetes.io/os": "linux" };
    expect(labelled({ ...os, "beta.kubernetes.io/os": "x" })).toEqual([
      { metadata: { labels: { "beta.kubernetes.io/os": "linux" } } },
    ]);
    expect([labelled(os).length, labelled(both).length, labelled({}).length]).toEqual([1, 0, 0]);
  });

  test("that stops reporting gets Unknown conditions first, and taints in the next sync", () => {
    const { state } = sync(none, node("True"));
    const silent = sync(state, node("True"), { at: 51, others: healthy, pods: [pod("True")] });
    expect(silent.writes).toMatchObject([{ op: "update", subresource: "status" }]);
    expect(silent.podWrites).toEqual([]);
    const after = sync(silent.state, node("Unknown"), {
      at: 51,
      others: healthy,
      pods: [pod("True")],
    });
    expect(taints(after)).toEqual(["unreachable:NoSchedule", "unreachable:NoExecute"]);
    expect(after.podWrites).toHaveLength(1);
  });

  test.each<[what: string, others: coreV1.Node[], taints: string[]]>([
    [
      "has its pods evicted if other nodes are ready",
      healthy,
      ["not-ready:NoSchedule", "not-ready:NoExecute"],
    ],
    ["keeps its pods if no node is ready", [node("False", "a")], ["not-ready:NoSchedule"]],
    [
      "keeps its pods in a small, partially disrupted zone",
      [node("True", "a"), node("False", "b"), node("False", "c")],
      ["not-ready:NoSchedule"],
    ],
  ])("that is not ready %s", (_, others, wanted) => {
    expect(taints(sync(none, node("False"), { others }))).toEqual(wanted);
  });

  test("keeps its pods until a periodic check has found it unready", () => {
    const plan = sync(none, node("False"), { others: healthy, isNew: true });
    expect(taints(plan)).toEqual(["not-ready:NoSchedule"]);
  });

  const withLabel = (key: string, each: coreV1.Node): coreV1.Node => ({
    ...each,
    metadata: { ...each.metadata, labels: { [key]: "a" } },
  });

  test("has its pods evicted if all nodes are excluded from the disruption checks", () => {
    const excluded = withLabel("node.kubernetes.io/exclude-disruption", node("False"));
    expect(taints(sync(none, excluded))).toContain("not-ready:NoExecute");
  });

  test("is in the zone of its beta label", () => {
    const zone = [node("False"), node("False", "x"), node("False", "y"), node("True", "z")];
    const [first, ...rest] = zone.map((each) =>
      withLabel("failure-domain.beta.kubernetes.io/zone", each),
    );
    const plan = sync(none, first!, { others: [...rest, ...healthy] });
    expect(taints(plan)).toEqual(["not-ready:NoSchedule"]);
  });

  test("gets its NoExecute taint when the rate limit allows, and keeps it until it is ready", () => {
    const first = sync(none, node("False", "x"), { others: healthy });
    const { limiter } = first.state;
    const second = sync({ ...none, limiter }, node("False", "y"), { at: 5, others: healthy });
    expect([first.state.evictionAllowed, second.state.evictionAllowed]).toEqual([true, false]);
    expect(second.requeueAfter).toBe(5000);
    expect(
      sync(second.state, node("False", "y"), { at: 10, others: healthy }).state.evictionAllowed,
    ).toBe(true);
    expect(sync(first.state, node("False", "x"), { at: 5, others: healthy }).state).toMatchObject({
      evictionAllowed: true,
      limiter,
    });
    expect(
      sync(first.state, node("True", "x"), { at: 5, others: healthy }).state.evictionAllowed,
    ).toBe(false);
  });

  test("has its pods marked unready if it is unreachable, but not if it reports NotReady itself", () => {
    const pods = [pod("True"), pod("False"), pod("True", "Succeeded")];
    expect(sync(none, node("False"), { others: healthy, pods }).podWrites).toEqual([]);
    const { podWrites } = sync(none, node("Unknown"), { others: healthy, pods });
    expect(podWrites).toMatchObject([
      [
        { op: "patch", subresource: "status", target: { metadata: { name: "Running-True" } } },
        { op: "event", reason: "NodeNotReady" },
      ],
    ]);
  });
});
