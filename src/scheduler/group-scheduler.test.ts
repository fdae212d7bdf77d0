import { describe, expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import {
  persistentVolumeClaims,
  persistentVolumes,
  podGroups,
  pods,
  resource,
  storageClasses,
} from "../client/resources.ts";
import type { SchedulerPlugin } from "./framework/plugin.ts";
import { groupCluster, node, nodesOf, podGroup, podsNamed } from "./testing.ts";

const NO_VICTIMS = "pod group preemption: No preemption victims found for incoming preemptor";
const gated = { schedulingGates: [{ name: "hold" }] };

describe("a group", () => {
  test.each([
    ["a gang that just fits", 3, 3, "a1 a2 a3", "a1 a2 a3"],
    ["a gang with more pods than it needs", 3, 2, "a1 a2 a3", "a1 a2 a3"],
    ["a gang of which minCount pods fit", 2, 2, "a1 a2 a3", "a1 a2"],
    ["a gang that has a pod on a node", 3, 3, "a1@n1 a2 a3", "a1 a2 a3"],
    ["a basic group of which one pod fits", 1, undefined, "a1 a2", "a1"],
  ])("is scheduled: %s", async (_, nodeCount, minCount, names, placed) => {
    await using c = await groupCluster([
      ...nodesOf(nodeCount),
      podGroup("a", minCount),
      ...podsNamed(names),
    ]);
    expect(c.placed()).toBe(placed);
    expect(new Set(c.api.all(pods).flatMap(({ spec }) => spec.nodeName ?? [])).size).toBe(
      nodeCount,
    );
    expect(await c.verdict("a")).toMatchObject({ status: "True", reason: "Scheduled" });
    expect(c.attempts().scheduled).toBe(1);
  });

  test.each([
    [2, 3, "a1 a2 a3", "", "minCount (3) cannot be satisfied: 2 scheduled, 0 remaining"],
    [1, 3, "a1 a2 a3 a4", "", "minCount (3) cannot be satisfied: 1 scheduled, 1 remaining"],
    [2, 3, "a1@n0 a2 a3", "a1", "minCount (3) cannot be satisfied: 2 scheduled, 0 remaining"],
    [1, undefined, "a1@n0 a2", "a1", "pod group is unschedulable"],
  ])(
    "binds nothing on %d nodes, with minCount %p and the pods %s",
    async (nodeCount, minCount, names, placed, why) => {
      await using c = await groupCluster([...nodesOf(nodeCount), ...podsNamed(names)]);
      await c.add(podGroup("a", minCount));
      expect(c.placed()).toBe(placed);
      expect(await c.verdict("a")).toMatchObject({
        status: "False",
        reason: "Unschedulable",
        message: `${why}, ${NO_VICTIMS}`,
      });
      expect(c.attempts()).toEqual({ unschedulable: 1 });
    },
  );

  test("tells each member whether it, an earlier or a later one lacks room", async () => {
    await using c = await groupCluster([...nodesOf(1), podGroup("a", 3), ...podsNamed("a1 a2 a3")]);
    const why = "minCount (3) cannot be satisfied: 1 scheduled, 1 remaining";
    expect(await Promise.all(["a1", "a2", "a3"].map(c.whyPending))).toEqual([
      `pod group is unschedulable, ${why}, ${NO_VICTIMS}`,
      "0/1 nodes are available: 1 Insufficient cpu.",
      why,
    ]);
  });

  test("reserves nothing while it waits, and is tried again when there is more room", async () => {
    await using c = await groupCluster([...nodesOf(2), podGroup("a", 3), ...podsNamed("a1 a2 a3")]);
    await c.add(...podsNamed("web db"));
    expect(c.placed()).toBe("web db");
    await c.add(node("more", { cpu: "1" }));
    await c.remove("web");
    expect(c.placed()).toBe("db");
    await c.remove("db");
    expect(c.placed()).toBe("a1 a2 a3");
    expect((await c.verdict("a"))?.status).toBe("True");
  });

  test("is not tried again after a change that cannot help it", async () => {
    await using c = await groupCluster([...nodesOf(1), podGroup("a", 2), ...podsNamed("a1 a2")]);
    await c.add(...podsNamed("web", {}, "0"));
    await resource(c.api, podGroups, "default").patch("a", "merge", {
      metadata: { labels: { a: "b" } },
    });
    await c.backOff();
    expect(c.attempts()).toEqual({ unschedulable: 1 });
  });

  test("is tried again when its gated member is deleted", async () => {
    await using c = await groupCluster([...nodesOf(2), podGroup("a", 2), ...podsNamed("a1 a2")]);
    await c.add(...podsNamed("a3", gated), ...podsNamed("a4"), node("more"));
    expect(c.placed()).toBe("a1 a2");
    await c.remove("a3");
    expect(c.placed()).toBe("a1 a2 a4");
  });

  test("passes over a member that fits nowhere, and counts the others once", async () => {
    await using c = await groupCluster([
      ...nodesOf(1, "4"),
      podGroup("a", 2),
      ...podsNamed("a1"),
      ...podsNamed("a2", {}, "5"),
      ...podsNamed("a3 a4"),
    ]);
    await c.add(...podsNamed("web db"));
    expect(c.placed()).toBe("a1 a3 a4 web");
    expect(await c.whyPending("a2")).toBe("0/1 nodes are available: 1 Insufficient cpu.");
  });

  test("applies each member's own constraints", async () => {
    const term = { topologyKey: "kubernetes.io/hostname", labelSelector: {} };
    const apart = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
    await using c = await groupCluster([
      node("large", { cpu: "64" }),
      ...nodesOf(2, "2"),
      podGroup("a", 4),
      ...podsNamed("a1 a2", { nodeSelector: { "kubernetes.io/hostname": "n1" } }),
      ...podsNamed("a3 a4", { affinity: apart }),
    ]);
    expect(c.api.all(pods).map(({ spec }) => spec.nodeName)).toEqual(["n1", "n1", "large", "n0"]);
  });

  test("gives the room to the members that have waited longest", async () => {
    await using c = await groupCluster([...nodesOf(2), ...podsNamed("a3")]);
    for (const name of ["a2", "a1"]) {
      await c.backOff();
      await c.add(...podsNamed(name));
    }
    await c.add(podGroup("a", 2));
    expect(c.placed()).toBe("a3 a2");
  });

  test("gives the room to the members that have failed most often", async () => {
    await using c = await groupCluster([podGroup("a", 2), ...podsNamed("a2 a3")]);
    await c.add(...podsNamed("a1"));
    await c.add(...nodesOf(1, "2"));
    expect(c.placed()).toBe("a2 a3");
  });

  test("does not count one volume for two members", async () => {
    await using c = await groupCluster([...nodesOf(2), podGroup("a", 2)]);
    const common = { storageClassName: "local", accessModes: ["ReadWriteOnce" as const] };
    const size = { storage: "1Gi" };
    const volumes = resource(c.api, persistentVolumes);
    const addVolume = async (name: string): Promise<void> => {
      const spec = { ...common, capacity: size };
      await volumes.create({ metadata: { name }, spec, status: { phase: "Available" } });
      await c.api.idle();
    };
    await c.api.create(storageClasses, {
      metadata: { name: "local" },
      provisioner: "kubernetes.io/no-provisioner",
      volumeBindingMode: "WaitForFirstConsumer",
    });
    for (const name of ["a1", "a2"])
      await resource(c.api, persistentVolumeClaims, "default").create({
        metadata: { name },
        spec: { ...common, resources: { requests: size } },
        status: { phase: "Pending" },
      });
    await addVolume("first");
    for (const claimName of ["a1", "a2"])
      await c.add(
        ...podsNamed(claimName, { volumes: [{ name: "v", persistentVolumeClaim: { claimName } }] }),
      );
    const claimed = () => c.api.all(persistentVolumes).map(({ spec }) => spec.claimRef?.name);
    expect(await c.whyPending("a2")).toContain("didn't find available persistent volumes");
    expect(claimed()).toEqual([undefined]);
    await addVolume("second");
    expect(claimed().sort()).toEqual(["a1", "a2"]);
  });
});

describe("members wait, without an attempt,", () => {
  test.each([
    ["for their PodGroup", podsNamed("a1 a2"), podGroup("a", 2)],
    ["for a basic PodGroup", podsNamed("a1 a2"), podGroup("a", undefined)],
    ["for minCount pods", [podGroup("a", 2), ...podsNamed("a1")], podsNamed("a2")[0]!],
  ])("%s", async (_, objects, last) => {
    await using c = await groupCluster([...nodesOf(2), ...objects]);
    expect([c.placed(), c.attempts(), await c.whyPending("a1")]).toEqual(["", {}, undefined]);
    await c.add(last);
    expect(c.placed()).toBe("a1 a2");
    expect(c.scheduler.metrics.text()).toContain("scheduler_pod_scheduling_attempts_sum 2\n");
  });

  test("until minCount is lowered", async () => {
    await using c = await groupCluster([...nodesOf(2), podGroup("a", 3), ...podsNamed("a1 a2")]);
    const { spec } = podGroup("a", 2);
    await resource(c.api, podGroups, "default").patch("a", "merge", { spec });
    await c.api.idle();
    expect([c.placed(), c.attempts()]).toEqual(["a1 a2", { scheduled: 1 }]);
  });

  test("while one of them has a scheduling gate", async () => {
    const members = [...podsNamed("a1 a2"), ...podsNamed("a3", gated)];
    await using c = await groupCluster([...nodesOf(3), podGroup("a", 2), ...members]);
    expect([c.placed(), c.attempts()]).toEqual(["", {}]);
    await c.patch("a3", { spec: { schedulingGates: null } });
    expect(c.placed()).toBe("a1 a2 a3");
  });

  test.each(["finished", "deleted"])("for the replacement of a %s pod", async (how) => {
    await using c = await groupCluster([
      ...nodesOf(3),
      podGroup("a", 3),
      ...podsNamed("a1@n0 a2@n1"),
    ]);
    if (how === "deleted") await c.remove("a1");
    else await c.patch("a1", { status: { phase: "Succeeded" } });
    await c.add(...podsNamed("a3"));
    expect(c.attempts()).toEqual({});
    await c.add(...podsNamed("a4"));
    expect(c.placed()).toEndWith("a2 a3 a4");
  });
});

test("a pending member that is being deleted does not complete a gang", async () => {
  await using c = await groupCluster([...nodesOf(2), ...podsNamed("a1 a2")]);
  await c.patch("a2", { metadata: { finalizers: ["example.com/hold"] } });
  await c.remove("a2");
  await c.add(podGroup("a", 2));
  expect(c.placed()).toBe("");
  expect(await c.whyPending("a1")).toBe(
    "pod group is unschedulable, minCount (2) cannot be satisfied: 0 scheduled, 1 remaining",
  );
});

test.each<[string, Partial<core.PodSpec>, string]>([
  ["a2", { priority: 5 }, "priority as the pod group's priority, got 5 and 0"],
  ["a2", { preemptionPolicy: "Never" }, "preemption policy, got Never and PreemptLowerPriority"],
  [
    "a2@n1",
    { schedulerName: "other" },
    '.spec.schedulerName set, got: "other" and "default-scheduler"',
  ],
])("a group whose member %s has %j is an error, until that has gone", async (name, spec, what) => {
  const schedulerName = "default-scheduler";
  await using c = await groupCluster([
    ...nodesOf(2),
    podGroup("a", undefined),
    ...podsNamed("a1", { schedulerName }),
    ...podsNamed(name, { schedulerName, ...spec }),
  ]);
  const message = `all pods in a single pod group should have the same ${what}`;
  expect(await c.verdict("a")).toMatchObject({
    status: "False",
    reason: "SchedulerError",
    message,
  });
  expect([await c.whyPending("a1"), c.attempts()]).toEqual([message, { error: 1 }]);
  await c.remove("a2");
  await c.backOff();
  expect(c.placed()).toBe("a1");
});

test.each([
  ["the feature gate", { featureGates: {} }],
  [
    "the plugin GangScheduling",
    {
      configuration: {
        profiles: [{ plugins: { multiPoint: { disabled: [{ name: "GangScheduling" }] } } }],
      },
    },
  ],
])("without %s, members of a gang are bound as they fit", async (_, options) => {
  const objects = [...nodesOf(1), podGroup("a", 3), ...podsNamed("a1 a2")];
  await using c = await groupCluster(objects, options);
  expect(c.placed()).toBe("a1");
});

test.each([
  ["goes before", 2, "a1@n0 a2", "a1 a2"],
  ["with enough pods on nodes goes after", 1, "a1@n0 a2", "a1 web"],
  ["without a pod on a node goes after", 2, "a1 a2", "web"],
])("at the start, a gang %s a pod of higher priority", async (_, minCount, names, placed) => {
  await using c = await groupCluster([
    ...nodesOf(2),
    podGroup("a", minCount),
    ...podsNamed(names),
    ...podsNamed("web", { priority: 1, preemptionPolicy: "Never" }),
  ]);
  expect(c.placed()).toBe(placed);
});

describe("with a custom plugin,", () => {
  /** Starts a gang of the pods a1 to a3, which all have room. */
  async function start(minCount: number, plugin: SchedulerPlugin) {
    const reserved = new Set<string | undefined>();
    const create = (): SchedulerPlugin => ({
      ...plugin,
      reserve(attempt, name) {
        reserved.add(attempt.pod.metadata.name);
        return plugin.reserve?.(attempt, name);
      },
      unreserve: ({ pod }) => void reserved.delete(pod.metadata.name),
    });
    const c = await groupCluster([...nodesOf(3), ...podsNamed("a1 a2 a3")], {
      plugins: [{ name: "Custom", create }],
    });
    await c.add(podGroup("a", minCount));
    return { ...c, reserved: () => [...reserved].join(" ") };
  }

  const refusesA2 = ({ pod }: { pod: core.Pod }) =>
    pod.metadata.name === "a2" ? "no license" : undefined;

  test.each<[string, SchedulerPlugin, string]>([
    ["preFilter", { preFilter: refusesA2 }, "0/3 nodes are available: no license."],
    ["filter", { filter: refusesA2 }, "0/3 nodes are available: 1 Insufficient cpu, 2 no license."],
    ["reserve", { reserve: refusesA2 }, "no license"],
  ])("a member that %s rejects does not count towards minCount", async (_, plugin, why) => {
    await using strict = await start(3, plugin);
    expect([strict.placed(), strict.reserved()]).toEqual(["", ""]);
    expect([await strict.whyPending("a2"), strict.attempts()]).toEqual([why, { unschedulable: 1 }]);
    await using lax = await start(2, plugin);
    expect([lax.placed(), lax.reserved()]).toEqual(["a1 a3", "a1 a3"]);
    await lax.add(...podsNamed("web"));
    expect(lax.placed()).toBe("a1 a3 web");
  });

  test("each member's state lasts from its one preFilter to its binding", async () => {
    let calls = 0;
    const states: unknown[] = [];
    await using _ = await start(3, {
      preFilter: ({ state }) => void state.set("call", ++calls),
      postBind: ({ state }) => void states.push(state.get("call")),
    });
    expect(states.sort()).toEqual([1, 2, 3]);
  });

  test("a refused gang asks the plugin once about each member", async () => {
    const asked: unknown[] = [];
    await using _ = await start(3, {
      preFilter(attempt) {
        asked.push(attempt.pod.metadata.name);
        return refusesA2(attempt);
      },
    });
    expect(asked).toEqual(["a1", "a2", "a3"]);
  });

  test("an exception frees the members' room, and the gang is tried after a backoff", async () => {
    let isBroken = true;
    await using c = await start(3, {
      preFilter(attempt) {
        if (isBroken && refusesA2(attempt)) throw new Error("broken");
        return undefined;
      },
    });
    expect([c.placed(), c.reserved(), c.attempts()]).toEqual(["", "", { error: 1 }]);
    expect((await c.verdict("a"))?.message).toBe('running PreFilter plugin "Custom": broken');
    isBroken = false;
    await c.backOff();
    expect(c.placed()).toBe("a1 a2 a3");
  });

  test.each(["a1", "a2", "a3"])(
    "no pod is bound during a cycle, nor after one in which %s is deleted",
    async (name) => {
      const answer = Promise.withResolvers<undefined>();
      await using c = await start(3, {
        preFilter: (attempt) => (refusesA2(attempt) ? answer.promise : undefined),
      });
      await c.add(...podsNamed("web", {}, "0"));
      await c.remove(name);
      const during = c.placed();
      answer.resolve(undefined);
      await c.api.idle();
      expect([during, c.placed(), c.reserved()]).toEqual(["", "web", "web"]);
      expect(c.attempts()).toEqual({ error: 1 });
      await c.backOff();
      expect(c.scheduler.metrics.text()).toContain('scheduler_pending_pods{queue="gated"} 2');
      await c.add(...podsNamed(name));
      expect(c.placed().split(" ").sort()).toEqual(["a1", "a2", "a3", "web"]);
    },
  );
});

test("the durations of a group's attempts are measured, but only with the feature gate", async () => {
  await using c = await groupCluster(nodesOf(1));
  const algorithm = "scheduler_podgroup_scheduling_algorithm_duration_seconds";
  expect(c.scheduler.metrics.text()).toContain(`${algorithm}_count 0`);
  await c.add(podGroup("a", 1), ...podsNamed("a1"));
  const text = c.scheduler.metrics.text();
  expect(text).toContain(`${algorithm}_count 1`);
  expect(text).toContain(
    'scheduler_podgroup_scheduling_attempt_duration_seconds_count{profile="default-scheduler",result="scheduled"} 1',
  );
  await using plain = await groupCluster([], { featureGates: {} });
  expect(plain.scheduler.metrics.text()).not.toContain("scheduler_podgroup");
});
