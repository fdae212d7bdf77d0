import { describe, expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import type * as eventsV1 from "../api/gen/events/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { condition } from "../api/rules/conditions.ts";
import { events, podDisruptionBudgets, podGroups, pods, resource } from "../client/resources.ts";
import type { SchedulerPlugin } from "./framework/plugin.ts";
import type { SchedulerOptions } from "./scheduler.ts";
import { groupCluster, node, nodesOf, podGroup, podsNamed } from "./testing.ts";

const high = { priority: 9 };
const whole = { disruptionMode: { all: {} } };

/** The group z, which has a high priority. */
const gang = (
  names: string,
  spec: Partial<core.PodSpec> = {},
  minCount = names.split(" ").length,
) => [...podsNamed(names, { ...high, ...spec }), podGroup("z", minCount, high)];

/** Running pods with the priorities 1, 2 and so on. */
const ascending = (names: string, cpu?: string): core.Pod[] =>
  names.split(" ").flatMap((name, i) => podsNamed(name, { priority: i + 1 }, cpu));

const startedIn = (year: number, names: string): core.Pod[] =>
  podsNamed(names).map((pod) => ({ ...pod, status: { startTime: `${year}-01-01T00:00:00Z` } }));

const nominatedTo = (name: string, nominatedNodeName: string): core.Pod => ({
  ...podsNamed(name, high)[0]!,
  status: { nominatedNodeName },
});

const avoiding = (app: string): Partial<core.PodSpec> => ({
  affinity: {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { topologyKey: "zone", labelSelector: { matchLabels: { app } } },
      ],
    },
  },
});

describe("a gang evicts", () => {
  test.each<[string, KubeObject[], string]>([
    [
      "the pods of lowest priority",
      [...nodesOf(5), ...ascending("p@n3 q@n1 r@n0 s@n4 t@n2"), ...gang("z1 z2")],
      "p q",
    ],
    [
      "a pod whose anti-affinity excludes its members",
      [
        ...nodesOf(2, "2"),
        ...podsNamed("p@n0"),
        ...podsNamed("q@n1", avoiding("z")),
        ...gang("z1 z2"),
      ],
      "q",
    ],
    [
      "only what it lacks beside the free room",
      [...nodesOf(4), ...ascending("p@n2 q@n1"), ...gang("z1 z2 z3")],
      "p",
    ],
    [
      "no less important pod whose room is of no use",
      [
        ...nodesOf(2),
        node("tiny", { cpu: "500m" }),
        ...podsNamed("small@tiny", {}, "500m"),
        ...ascending("p@n0 q@n1"),
        ...gang("z1 z2"),
      ],
      "p q",
    ],
    [
      "only as much of a node as its members need together",
      [
        ...nodesOf(1, "4"),
        ...podsNamed("small@n0", {}, "500m"),
        ...podsNamed("large@n0", { priority: 1 }, "2"),
        ...podsNamed("top@n0", { priority: 2 }, "1500m"),
        ...gang("z1 z2"),
      ],
      "large",
    ],
    [
      "for all members that can fit, beyond minCount",
      [...nodesOf(4), ...ascending("p@n0 q@n1 r@n2 s@n3"), ...gang("z1 z2 z3", {}, 2)],
      "p q r",
    ],
    [
      "for a member that did not fit with the others",
      [...nodesOf(3), ...ascending("p@n0"), ...gang("z1 z2 z3", {}, 2)],
      "p",
    ],
    [
      "a pod on another node, which a member avoids",
      [
        ...nodesOf(1, "2"),
        node("tiny", { cpu: "500m", labels: { zone: "x" } }),
        ...ascending("p@tiny q@tiny", "100m"),
        ...podsNamed("z1", high),
        ...gang("z2", avoiding("q"), 2),
      ],
      "q",
    ],
    [
      "single members of another gang",
      [
        ...nodesOf(2),
        podGroup("a", 2),
        ...startedIn(2021, "a1@n0"),
        ...startedIn(2020, "a2@n1"),
        ...gang("z1"),
      ],
      "a1",
    ],
    [
      "all of a group with the disruptionMode all",
      [...nodesOf(2), podGroup("a", 2, whole), ...podsNamed("a1@n0 a2@n1"), ...gang("z1")],
      "a1 a2",
    ],
    [
      "a single pod before a younger member of a group",
      [
        ...nodesOf(2),
        podGroup("a", 1),
        ...startedIn(2020, "p@n0"),
        ...startedIn(2021, "a1@n1"),
        ...gang("z1"),
      ],
      "p",
    ],
    [
      "a single pod before a younger member of a whole group",
      [
        ...nodesOf(2),
        podGroup("a", 1, whole),
        ...startedIn(2020, "p@n0"),
        ...startedIn(2021, "a1@n1"),
        ...gang("z1"),
      ],
      "p",
    ],
    [
      "a single pod before a younger one whose PodGroup has gone",
      [...nodesOf(2), ...startedIn(2020, "p@n0"), ...startedIn(2021, "a1@n1"), ...gang("z1")],
      "p",
    ],
    [
      "the group whose oldest pod is the younger",
      [
        ...nodesOf(4),
        podGroup("a", 2, whole),
        podGroup("b", 2, whole),
        ...startedIn(2023, "a1@n0"),
        ...startedIn(2020, "a2@n1"),
        ...startedIn(2021, "b1@n2 b2@n3"),
        ...gang("z1"),
      ],
      "b1 b2",
    ],
  ])("%s", async (_, objects, victims) => {
    await using c = await groupCluster(objects);
    expect(c.evicted()).toBe(victims);
    const reported = (await c.events()).filter((text) => text.includes("Preempted"));
    expect(reported).toHaveLength(victims.split(" ").length);
    await c.remove(victims);
    const pending = c.api.all(pods).filter(({ spec }) => !spec.nodeName);
    expect([pending, c.evicted()]).toEqual([[], ""]);
  });

  test("a more important pod, to spare one that a PodDisruptionBudget protects", async () => {
    await using c = await groupCluster([...nodesOf(3), ...ascending("p@n0 q@n1 r@n2")]);
    await c.api.create(
      { ...podDisruptionBudgets, namespace: "default" },
      { metadata: { name: "p" }, spec: { selector: { matchLabels: { app: "p" } } } },
    );
    await c.api.idle();
    await c.add(...gang("z1 z2"));
    expect(c.evicted()).toBe("q r");
  });
});

const withoutPreemption = {
  configuration: {
    profiles: [{ plugins: { postFilter: { disabled: [{ name: "DefaultPreemption" }] } } }],
  },
};

test.each<[string, KubeObject[], string, Partial<SchedulerOptions>]>([
  [
    "all of it would not fit then",
    [...ascending("p@n0 q@n1"), ...gang("z1 z2 z3")],
    "preemption: minCount (3) cannot be satisfied: 2 scheduled, 0 remaining",
    {},
  ],
  [
    "the other pods have its priority",
    [...podsNamed("p@n0 q@n1", high), ...gang("z1 z2")],
    "preemption: No preemption victims found for incoming preemptor",
    {},
  ],
  [
    "the other pods' groups have its priority",
    [
      podGroup("a", 1, high),
      podGroup("b", 1, { ...high, ...whole }),
      ...podsNamed("a1@n0 b1@n1"),
      ...gang("z1"),
    ],
    "preemption: No preemption victims found for incoming preemptor",
    {},
  ],
  [
    "its preemptionPolicy is Never",
    [...ascending("p@n0 q@n1"), ...gang("z1 z2", { preemptionPolicy: "Never" })],
    "preemption: not eligible due to preemptionPolicy=Never.",
    {},
  ],
  [
    "its profile lacks DefaultPreemption",
    [...ascending("p@n0 q@n1"), ...gang("z1 z2")],
    "cannot be satisfied: 0 scheduled, 1 remaining",
    withoutPreemption,
  ],
])("a gang evicts nothing if %s", async (_, objects, why, options) => {
  await using c = await groupCluster([...nodesOf(2), ...objects], options);
  await c.add(...podsNamed("web"));
  expect([c.evicted(), c.nominated(), c.attempts()]).toEqual(["", "", { unschedulable: 1 }]);
  expect((await c.verdict("z"))?.message).toEndWith(why);
  expect(c.placed()).not.toContain("web");
});

test("each pod of a whole group is counted as one victim", async () => {
  const running = [podGroup("a", 2, whole), ...podsNamed("a1@n0 a2@n1")];
  await using c = await groupCluster([...nodesOf(2), ...running, ...gang("z1 z2")]);
  expect((await c.verdict("z"))?.message).toEndWith("preempting 2 victims");
});

test.each([
  ["one member of a gang", {}, "a1"],
  ["all of a group with the disruptionMode all", whole, "a1 a2"],
])("a single pod evicts %s", async (_, spec, victims) => {
  await using c = await groupCluster([
    ...nodesOf(2),
    podGroup("a", 2, spec),
    ...podsNamed("a1@n0 a2@n1"),
    ...podsNamed("web", { ...high, nodeSelector: { "kubernetes.io/hostname": "n0" } }),
  ]);
  expect([c.evicted(), c.nominated()]).toEqual([victims, "web"]);
  expect(condition(await c.get("a1"), "DisruptionTarget")?.message).toEndWith("priority pod");
});

describe("a gang that has preempted", () => {
  /** The gang needs the free node n0, and one more. */
  const running = [...nodesOf(3), ...ascending("p@n1 q@n2")];

  test("is named in its victims' conditions and events", async () => {
    await using c = await groupCluster([...running, ...gang("z1 z2")]);
    const { uid } = c.api.all(podGroups)[0]!.metadata;
    expect(condition(await c.get("p"), "DisruptionTarget")).toMatchObject({
      reason: "PreemptionByScheduler",
      message: "default-scheduler: preempting to accommodate a higher priority podgroup",
    });
    expect(c.api.all<eventsV1.Event>(events).filter((e) => e.reason === "Preempted")).toMatchObject(
      [
        {
          note: `Preempted by podgroup ${uid} on node cluster`,
          regarding: { name: "p" },
          related: { kind: "PodGroup", name: "z" },
        },
      ],
    );
    const message =
      "minCount (2) cannot be satisfied: 1 scheduled, 0 remaining, pod group preemption: found a placement for podgroup, preempting 1 victims";
    expect([(await c.verdict("z"))?.message, await c.whyPending("z1")]).toEqual([message, message]);
    expect(c.attempts()).toEqual({ waiting_on_preemption: 1 });
  });

  test("keeps its nodes, and evicts no more, while its victims terminate", async () => {
    await using c = await groupCluster([...running, ...gang("z1 z2")]);
    const nominations = c.api.all(pods).map(({ status }) => status?.nominatedNodeName);
    expect(nominations.slice(2).sort()).toEqual(["n0", "n1"]);
    await c.add(...podsNamed("web"));
    await c.add(node("tiny", { cpu: "1m" }), ...podsNamed("z3", high));
    await c.add(...podsNamed("db"));
    expect((await c.verdict("z"))?.message).toEndWith("ongoing preemption on nominated nodes");
    expect([c.evicted(), c.nominated(), c.placed()]).toEqual(["p", "z1 z2", "p q"]);
    await c.remove("z3 p");
    const nodeOf = async (name: string) => (await c.get(name)).spec.nodeName;
    expect([await nodeOf("z1"), await nodeOf("z2")]).toEqual(nominations.slice(2));
  });

  test("goes to its nominated nodes, although a better one has come", async () => {
    await using c = await groupCluster([
      ...nodesOf(2),
      node("large"),
      podGroup("z", 2, high),
      nominatedTo("z1", "n1"),
      nominatedTo("z2", "n0"),
    ]);
    expect(c.api.all(pods).map(({ spec }) => spec.nodeName)).toEqual(["n1", "n0"]);
  });

  test("preempts again if a more important pod has taken its room", async () => {
    await using c = await groupCluster([...running, ...gang("z1 z2")]);
    await c.add(...podsNamed("top", { priority: 10 }));
    await c.remove("p");
    expect([c.evicted(), c.nominated()]).toEqual(["q", "z1 z2"]);
    await c.remove("q");
    expect(c.placed()).toBe("z1 z2 top");
  });

  test("gives up its nodes when it can no longer fit", async () => {
    await using c = await groupCluster([...nodesOf(2), ...ascending("p@n1"), ...gang("z1 z2")]);
    await c.add(...podsNamed("top", { priority: 10 }), ...podsNamed("web"));
    await c.remove("p");
    expect([c.nominated(), c.placed()]).toEqual(["", "top web"]);
  });

  test("lets a waiting pod have the node that it gives up", async () => {
    await using c = await groupCluster([
      ...nodesOf(1),
      nominatedTo("z1", "n0"),
      ...podsNamed("web"),
    ]);
    expect(c.placed()).toBe("");
    await c.add(...gang("z2", {}, 2));
    expect([c.nominated(), c.placed()]).toEqual(["", "web"]);
  });

  test("does not wait for a more important pod that is preempted on its node", async () => {
    const conditions = [
      { type: "DisruptionTarget", status: "True", reason: "PreemptionByScheduler" },
    ];
    await using c = await groupCluster([
      ...nodesOf(2),
      ...podsNamed("top@n0", high),
      ...podsNamed("p@n1"),
    ]);
    await c.patch("top", { status: { conditions } });
    await resource(c.api, pods, "default").delete("top");
    await c.add(nominatedTo("z1", "n0"), podGroup("z", 1, high));
    expect(c.evicted()).toBe("top p");
  });

  test("tries again after an eviction that was refused", async () => {
    await using c = await groupCluster(running);
    c.api.beforeWrite = (verb) => {
      if (verb === "delete") throw new Error("admission webhook denied the request");
    };
    await c.add(...gang("z1 z2"));
    expect(c.evicted()).toBe("");
    c.api.beforeWrite = undefined;
    await c.backOff();
    expect(c.evicted()).toBe("p");
  });

  test("chooses no more victims before the API server has answered, unless it is a new group", async () => {
    await using c = await groupCluster(running);
    const answer = Promise.withResolvers<void>();
    using _ = { [Symbol.dispose]: answer.resolve };
    const deleted: string[] = [];
    const remove = c.api.delete.bind(c.api);
    c.api.delete = async (target, options) => {
      if (target.resource === "pods") {
        deleted.push(target.name);
        await answer.promise;
      }
      return remove(target, options);
    };
    await c.add(...gang("z1 z2"));
    await c.add(...podsNamed("z3", high));
    await c.add(...podsNamed("web"));
    expect([deleted, c.placed(), c.attempts()]).toEqual([
      ["p"],
      "p q",
      { waiting_on_preemption: 2 },
    ]);
    await resource(c.api, podGroups, "default").delete("z");
    await c.add(podGroup("z", 3, high));
    expect(deleted).toContain("q");
  });
});

describe("a custom plugin", () => {
  const start = (plugin: SchedulerPlugin) =>
    groupCluster([...nodesOf(3), ...ascending("p@n0 q@n1 r@n2"), ...gang("z1 z2")], {
      plugins: [{ name: "Custom", create: () => plugin }],
    });

  test("keeps a gang from evicting on a node that it rejects", async () => {
    await using c = await start({
      filter: (_, { node }) => (node.metadata.name === "n0" ? "no license" : undefined),
    });
    expect([c.evicted(), c.nominated()]).toEqual(["q r", "z1 z2"]);
  });

  test("keeps a gang from evicting if it rejects a member", async () => {
    await using c = await start({
      preFilter: ({ pod }) => (pod.metadata.name === "z2" ? "no license" : undefined),
    });
    expect([c.evicted(), c.attempts()]).toEqual(["", { unschedulable: 1 }]);
  });

  test("makes a gang evict the pod because of which it rejects a node", async () => {
    const filter: SchedulerPlugin["filter"] = (_, state) =>
      state.pods.some(({ metadata }) => metadata.name === "q") ? "too noisy" : undefined;
    await using c = await groupCluster(
      [...nodesOf(1, "8"), ...ascending("p@n0 q@n0 r@n0"), ...gang("z1 z2")],
      { plugins: [{ name: "Custom", create: () => ({ filter }) }] },
    );
    expect(c.evicted()).toBe("q");
  });
});
