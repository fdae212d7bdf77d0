import { describe, expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { nodes, podDisruptionBudgets, pods } from "../client/resources.ts";
import type { Target } from "../client/transport.ts";
import { until } from "../testing/until.ts";
import { MAX_BINDINGS, MAX_REPORTS } from "./result-handler.ts";
import { cluster, clusterWith, node, pod } from "./testing.ts";

describe("Scheduler", () => {
  test("binds a pod and records an event", async () => {
    await using c = await cluster(node("a"));
    await c.create(pod("web"));
    await c.bound("web");
    await until("the event", async () =>
      (await c.events()).includes("Normal Scheduled Successfully assigned default/web to a"),
    );
  });

  test("unschedulable pods wait in the queue while too many reports are unanswered", async () => {
    await using c = await cluster(node("a", { cpu: "1" }));
    const answer = Promise.withResolvers<void>();
    let reports = 0;
    c.api.patch = async <T>(target: Target): Promise<T> => {
      if (target.resource === "pods") reports++;
      await answer.promise;
      return {} as T;
    };
    const count = MAX_REPORTS + MAX_BINDINGS + 1;
    for (let i = 0; i < count; i++) await c.create(pod(`big-${i}`, { requests: { cpu: "2" } }));
    await until("the Events", async () => (await c.events()).length >= MAX_REPORTS);
    const unanswered = reports;
    answer.resolve();
    expect(unanswered).toBeLessThan(count);
    await until("every Event", async () => (await c.events()).length === count);
  });

  test("keeps a pod from nodes that do not declare a feature that it needs, until one does", async () => {
    await using c = await cluster(node("a"));
    const restarting = pod("web");
    restarting.spec.containers[0]!.restartPolicyRules = [
      { action: "RestartAllContainers", exitCodes: { operator: "In", values: [42] } },
    ];
    await c.create(restarting);
    expect((await c.refused("web")).message).toContain(
      "1 node(s) didn't match Pod's required features.",
    );
    const status = { declaredFeatures: ["RestartAllContainersOnContainerExits"] };
    await c.api.patch({ ...nodes, name: "a", subresource: "status" }, "merge", { status });
    await c.bound("web");
  });

  test("reports why a pod is unschedulable with upstream's message", async () => {
    await using c = await cluster(
      node("small", { cpu: "1" }),
      node("gpu", { taints: [{ key: "gpu", value: "true", effect: "NoSchedule" }] }),
      node("cordoned", { unschedulable: true }),
    );
    await c.create(pod("big", { requests: { cpu: "2" } }));
    const condition = await c.refused("big");
    expect(condition.reason).toBe("Unschedulable");
    expect(condition.message).toBe(
      "0/3 nodes are available: 1 Insufficient cpu, 1 node(s) had untolerated taint(s), 1 node(s) were unschedulable. " +
        "preemption: 0/3 nodes are available: 3 Preemption is not helpful for scheduling.",
    );
    await until("the event", async () =>
      (await c.events()).includes(`Warning FailedScheduling ${condition.message}`),
    );
  });

  test("evaluates only the nodes that a pod names, as DaemonSet pods do", async () => {
    await using c = await cluster(
      node("a", { cpu: "1" }),
      node("b", { unschedulable: true }),
      node("c"),
    );
    const named = (...terms: string[][]): Partial<coreV1.PodSpec> => {
      const matchFields = terms.map((values) => ({
        key: "metadata.name",
        operator: "In" as const,
        values,
      }));
      return {
        affinity: {
          nodeAffinity: {
            requiredDuringSchedulingIgnoredDuringExecution: {
              nodeSelectorTerms: [{ matchFields }],
            },
          },
        },
      };
    };
    await c.create(pod("agent", { requests: { cpu: "2" }, spec: named(["a"]) }));
    expect((await c.refused("agent")).message).toStartWith(
      "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) didn't satisfy plugin(s) [NodeAffinity]. ",
    );
    await c.create(pod("torn", { spec: named(["a"], ["c"]) }));
    expect((await c.refused("torn")).message).toBe(
      "0/3 nodes are available: pod affinity terms conflict. not found",
    );
  });

  test("schedules pinned pods only to their nodes, also in a batch", async () => {
    await using c = await cluster(
      node("a"),
      node("b", { cpu: "1" }),
      node("c", { taints: [{ key: "x", effect: "NoSchedule" }] }),
      node("d"),
    );
    const at = (name: string): Partial<coreV1.PodSpec> => {
      const nodeSelectorTerms = [
        { matchFields: [{ key: "metadata.name", operator: "In" as const, values: [name] }] },
      ];
      return {
        affinity: {
          nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } },
        },
      };
    };
    await Promise.all(
      ["d", "a", "b", "c", "gone"].map((name) =>
        c.create(pod(`on-${name}`, { requests: { cpu: "2" }, spec: at(name) })),
      ),
    );
    expect([await c.bound("on-a"), await c.bound("on-d")]).toEqual(["a", "d"]);
    const rejectionOf = async (name: string) => (await c.refused(name)).message?.split(". ")[0];
    expect(await rejectionOf("on-b")).toBe(
      "0/4 nodes are available: 1 Insufficient cpu, 3 node(s) didn't satisfy plugin(s) [NodeAffinity]",
    );
    expect(await rejectionOf("on-c")).toContain("1 node(s) had untolerated taint(s)");
    expect(await rejectionOf("on-gone")).toContain("4 node(s) didn't satisfy");
  });

  test("reports what is still insufficient after all possible victims are removed", async () => {
    await using c = await cluster(node("a", { cpu: "2" }));
    await c.create(pod("equal", { requests: { cpu: "1" }, spec: { priority: 5 } }));
    await c.create(pod("lesser", { requests: { cpu: "500m" } }));
    await Promise.all([c.bound("equal"), c.bound("lesser")]);
    await c.create(pod("big", { requests: { cpu: "1500m" }, spec: { priority: 5 } }));
    expect((await c.refused("big")).message).toEndWith(
      "preemption: 0/1 nodes are available: 1 Insufficient cpu.",
    );
  });

  test("reports that there are no nodes, and binds when one is added", async () => {
    await using c = await cluster();
    await c.create(pod("web"));
    expect((await c.refused("web")).message).toBe("no nodes available to schedule pods");
    await c.api.create(nodes, node("late"));
    expect(await c.bound("web")).toBe("late");
  });

  test("spreads equal pods over nodes and never overcommits one", async () => {
    await using c = await cluster(node("a"), node("b"), node("c"));
    for (let i = 0; i < 12; i++) await c.create(pod(`p${i}`, { requests: { cpu: "1" } }));
    const at = await Promise.all(Array.from({ length: 12 }, (_, i) => c.bound(`p${i}`)));
    expect(["a", "b", "c"].map((n) => at.filter((x) => x === n).length)).toEqual([4, 4, 4]);
    await c.create(pod("thirteenth", { requests: { cpu: "1" } }));
    expect((await c.refused("thirteenth")).message).toStartWith(
      "0/3 nodes are available: 3 Insufficient cpu.",
    );
  });

  test("follows node selectors, required and preferred affinity", async () => {
    await using c = await cluster(
      node("a", { labels: { disk: "hdd" } }),
      node("b", { labels: { disk: "ssd", zone: "1" } }),
      node("c", { labels: { disk: "ssd", zone: "2" } }),
    );
    await c.create(pod("selected", { spec: { nodeSelector: { disk: "hdd" } } }));
    expect(await c.bound("selected")).toBe("a");
    const term = (key: string, ...values: string[]) => ({
      matchExpressions: [{ key, operator: "In" as const, values }],
    });
    const affinity: coreV1.Affinity = {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: [term("disk", "ssd")],
        },
        preferredDuringSchedulingIgnoredDuringExecution: [
          { weight: 50, preference: term("zone", "2") },
        ],
      },
    };
    await c.create(pod("preferring", { spec: { affinity } }));
    expect(await c.bound("preferring")).toBe("c");
    await c.create(pod("nowhere", { spec: { nodeSelector: { disk: "tape" } } }));
    expect((await c.refused("nowhere")).message).toStartWith(
      "0/3 nodes are available: 3 node(s) didn't match Pod's node affinity/selector.",
    );
  });

  test("lets a tolerating pod onto tainted nodes, and others as soon as the taint is gone", async () => {
    const taint: coreV1.Taint = { key: "dedicated", value: "db", effect: "NoSchedule" };
    await using c = await cluster(node("a", { taints: [taint] }));
    await c.create(
      pod("db", { spec: { tolerations: [{ key: "dedicated", operator: "Exists" }] } }),
    );
    expect(await c.bound("db")).toBe("a");
    await c.create(pod("web"));
    await c.refused("web");
    await c.updateNode(node("a"));
    expect(await c.bound("web")).toBe("a");
  });

  test("avoids PreferNoSchedule taints while it can", async () => {
    await using c = await cluster(
      node("a", { taints: [{ key: "x", effect: "PreferNoSchedule" }] }),
      node("b"),
    );
    await c.create(pod("web"));
    expect(await c.bound("web")).toBe("b");
  });

  test("gives a host port to one pod of a node, and to the next when it is free", async () => {
    await using c = await cluster(node("a"));
    await c.create(pod("first", { hostPort: 8080 }));
    await c.bound("first");
    await c.create(pod("second", { hostPort: 8080 }));
    expect((await c.refused("second")).message).toStartWith(
      "0/1 nodes are available: 1 node(s) didn't have free ports for the requested pod ports.",
    );
    await c.remove("first");
    expect(await c.bound("second")).toBe("a");
  });

  test("counts extended resources, also more kinds than the kernel has columns", async () => {
    const names = Array.from({ length: 25 }, (_, i) => `example.com/r${i}`);
    await using c = await cluster(
      node("a", { extraAllocatable: Object.fromEntries(names.map((n) => [n, "1"])) }),
    );
    const all = Object.fromEntries(names.map((n) => [n, "1"]));
    await c.create(pod("first", { requests: all }));
    await c.bound("first");
    for (const [i, name] of [names[0]!, names[24]!].entries()) {
      await c.create(pod(`next${i}`, { requests: { [name]: "1" } }));
      expect((await c.refused(`next${i}`)).message).toStartWith(
        `0/1 nodes are available: 1 Insufficient ${name}.`,
      );
    }
  });

  test("leaves gated pods alone until the last gate is gone", async () => {
    await using c = await cluster(node("a"));
    const gated = await c.create(
      pod("gated", { spec: { schedulingGates: [{ name: "example.com/wait" }] } }),
    );
    await c.create(pod("other"));
    await c.bound("other");
    expect((await c.get("gated")).spec.nodeName).toBeUndefined();
    await c.api.update(
      { ...pods, namespace: "default", name: "gated" },
      { ...gated, spec: { ...gated.spec, schedulingGates: [] } },
    );
    expect(await c.bound("gated")).toBe("a");
  });

  test("preempts the least important pods that make room, and nominates the node", async () => {
    await using c = await cluster(node("a", { cpu: "2" }), node("b", { cpu: "2" }));
    await c.create(
      pod("low", { requests: { cpu: "1500m" }, spec: { priority: 5, nodeName: "a" } }),
    );
    await c.create(
      pod("lower", { requests: { cpu: "1500m" }, spec: { priority: 1, nodeName: "b" } }),
    );
    await until("both to be seen", () => c.api.drained);
    await c.create(pod("important", { requests: { cpu: "1" }, spec: { priority: 100 } }));
    await until("a deletion", async () => (await c.get("lower")).metadata.deletionTimestamp);
    expect((await c.get("low")).metadata.deletionTimestamp).toBeUndefined();
    await until(
      "the nomination",
      async () => (await c.get("important")).status?.nominatedNodeName === "b",
    );
    // Simulate what the kubelet does at the end of the grace period.
    const refused = (await c.get("important")).spec.nodeName;
    expect(refused).toBeUndefined();
  });

  test("keeps pods of lower priority from using a nominated pod's capacity", async () => {
    await using c = await cluster(node("a", { cpu: "2" }));
    await c.create(pod("old", { requests: { cpu: "2" }, spec: { nodeName: "a" } }));
    await until("it to be seen", () => c.api.drained);
    await c.create(pod("important", { requests: { cpu: "2" }, spec: { priority: 100 } }));
    await until(
      "the nomination",
      async () => (await c.get("important")).status?.nominatedNodeName === "a",
    );
    await c.create(pod("meek", { requests: { cpu: "1" } }));
    await c.refused("meek");
    c.api.beforeWrite = undefined;
    const old = await c.get("old");
    await c.api.update(
      { ...pods, namespace: "default", name: "old", subresource: "status" },
      { ...old, status: { phase: "Failed" } },
    );
    expect(await c.bound("important")).toBe("a");
    expect((await c.get("meek")).spec.nodeName).toBeUndefined();
  });

  test("frees a nomination when its pod is bound elsewhere", async () => {
    await using c = await cluster(node("a", { cpu: "3" }));
    await c.create(pod("old", { requests: { cpu: "2" }, spec: { nodeName: "a" } }));
    await until("it to be seen", () => c.api.drained);
    await c.create(pod("important", { requests: { cpu: "2" }, spec: { priority: 100 } }));
    await until(
      "the nomination",
      async () => (await c.get("important")).status?.nominatedNodeName === "a",
    );
    await c.create(
      pod("meek", {
        requests: { cpu: "1" },
        spec: { nodeSelector: { "kubernetes.io/hostname": "a" } },
      }),
    );
    await c.refused("meek");
    await c.api.create(nodes, node("b", { cpu: "2" }));
    expect([await c.bound("important"), await c.bound("meek")]).toEqual(["b", "a"]);
  });

  test("counts a nominated pod once while it is being bound", async () => {
    await using c = await clusterWith(
      { backoff: { initialBackoff: 0, maxBackoff: 0 } },
      node("a", { cpu: "3" }),
    );
    await c.create(pod("old", { requests: { cpu: "3" }, spec: { nodeName: "a" } }));
    await until("it to be seen", () => c.api.drained);
    await c.create(pod("important", { requests: { cpu: "2" }, spec: { priority: 100 } }));
    await until(
      "the nomination",
      async () => (await c.get("important")).status?.nominatedNodeName === "a",
    );
    await c.create(pod("meek", { requests: { cpu: "1" } }));
    await c.refused("meek");
    await c.remove("old");
    expect([await c.bound("important"), await c.bound("meek")]).toEqual(["a", "a"]);
  });

  describe("preempts", () => {
    const on = (
      name: string,
      at: string,
      cpu: string,
      priority: number,
      labels?: Record<string, string>,
    ) => {
      const p = pod(name, { requests: { cpu }, spec: { priority, nodeName: at } });
      return { ...p, metadata: { ...p.metadata, ...(labels ? { labels } : {}) } };
    };
    type Cluster = Awaited<ReturnType<typeof cluster>>;
    const budget = (c: Cluster, app: string, disruptionsAllowed: number) =>
      c.api.create(
        { ...podDisruptionBudgets, namespace: "default" },
        {
          metadata: { name: app },
          spec: { minAvailable: 1, selector: { matchLabels: { app } } },
          status: { disruptionsAllowed },
        },
      );
    const leaving = async (c: Cluster) =>
      (await c.api.list<coreV1.Pod>(pods)).items
        .filter((p) => p.metadata.deletionTimestamp)
        .map((p) => p.metadata.name);
    const podRequesting = (name: string, cpu: string, priority: number) =>
      pod(name, { requests: { cpu }, spec: { priority } });

    test("where no budget is violated, also when that costs more important pods", async () => {
      await using c = await cluster(node("a", { cpu: "2" }), node("b", { cpu: "2" }));
      await budget(c, "precious", 0);
      await c.create(on("precious", "a", "2", 0, { app: "precious" }));
      await c.create(on("cheap", "b", "2", 10));
      await until("all to be seen", () => c.api.drained);
      await c.create(podRequesting("boss", "2", 1000));
      await until("a victim", async () => (await leaving(c)).length > 0);
      expect(await leaving(c)).toEqual(["cheap"]);
    });

    test("the pods of a node whose PDBs still allow a disruption", async () => {
      await using c = await cluster(node("a", { cpu: "3" }));
      await budget(c, "db", 1);
      await c.create(on("db-0", "a", "1", 5, { app: "db" }));
      await c.create(on("db-1", "a", "1", 0, { app: "db" }));
      await c.create(on("web", "a", "1", 9));
      await until("all to be seen", () => c.api.drained);
      await c.create(podRequesting("boss", "2", 1000));
      await until("the victims", async () => (await leaving(c)).length === 2);
      expect((await leaving(c)).sort()).toEqual(["db-0", "web"]);
    });

    test("no pod for capacity that is nominated to another, and leaves free capacity to pods that fit", async () => {
      await using c = await cluster(node("a", { cpu: "2" }));
      await c.create(on("old1", "a", "1", 0));
      await c.create(on("old2", "a", "500m", 0));
      await until("all to be seen", () => c.api.drained);
      await c.create(podRequesting("boss", "1400m", 1000));
      await until(
        "its nomination",
        async () => (await c.get("boss")).status?.nominatedNodeName === "a",
      );
      await c.create(podRequesting("late", "650m", 10));
      await c.refused("late");
      expect(await leaving(c)).toEqual(["old1"]);
      expect((await c.get("late")).status?.nominatedNodeName).toBeUndefined();
      await c.remove("old1");
      await c.bound("boss");
      await until(
        "its nomination to be over",
        async () => !(await c.get("boss")).status?.nominatedNodeName,
      );
      await c.create(podRequesting("tiny", "50m", 0));
      expect(await c.bound("tiny")).toBe("a");
    });

    test("and clears a nomination that can no longer succeed", async () => {
      await using c = await cluster(node("a", { cpu: "2" }));
      await c.create(on("old", "a", "2", 0));
      await until("it to be seen", () => c.api.drained);
      await c.create(podRequesting("important", "2", 100));
      await until(
        "its nomination",
        async () => (await c.get("important")).status?.nominatedNodeName === "a",
      );
      await c.api.update({ ...nodes, name: "a", subresource: "status" }, node("a", { cpu: "1" }));
      await until("it to be seen", () => c.api.drained);
      await c.remove("old");
      await until(
        "the end of that",
        async () => !(await c.get("important")).status?.nominatedNodeName,
      );
      await c.create(podRequesting("small", "1", 0));
      expect(await c.bound("small")).toBe("a");
    });

    test("and clears the nominations of lower-priority pods", async () => {
      await using c = await cluster(node("a", { cpu: "2" }));
      await c.create(on("old", "a", "2", 0));
      await until("it to be seen", () => c.api.drained);
      await c.create(podRequesting("first", "2", 10));
      await until(
        "its nomination",
        async () => (await c.get("first")).status?.nominatedNodeName === "a",
      );
      await c.create(podRequesting("second", "2", 20));
      await until(
        "the other's",
        async () => (await c.get("second")).status?.nominatedNodeName === "a",
      );
      await until(
        "the end of the first",
        async () => !(await c.get("first")).status?.nominatedNodeName,
      );
      await c.remove("old");
      expect(await c.bound("second")).toBe("a");
    });
  });

  test("reports a failed binding, and retries it", async () => {
    await using c = await cluster(node("a"));
    let failures = 2;
    c.api.beforeWrite = (_verb, target) => {
      if (target.subresource === "binding" && failures-- > 0) throw new Error("etcd is away");
    };
    await c.create(pod("web"));
    expect(await c.bound("web")).toBe("a");
    expect(failures).toBeLessThan(0);
    expect(
      (await c.events()).some(
        (e) => e === 'Warning FailedScheduling running Bind plugin "DefaultBinder": etcd is away',
      ),
    ).toBe(true);
  });

  test("prefers the node that has the image", async () => {
    const images = [{ names: ["example/big:latest"], sizeBytes: 900 * 2 ** 20 }];
    await using c = await cluster(node("a"), node("b", { images }), node("c"));
    await c.create(pod("web", { image: "example/big" }));
    expect(await c.bound("web")).toBe("b");
  });

  test("leaves pods of other schedulers, and those that have ended, alone", async () => {
    await using c = await cluster(node("a", { pods: "1" }));
    await c.create(pod("theirs", { spec: { schedulerName: "other" } }));
    await c.create({ ...pod("done", { spec: { nodeName: "a" } }), status: { phase: "Succeeded" } });
    await c.create(pod("ours"));
    expect(await c.bound("ours")).toBe("a");
    expect((await c.get("theirs")).spec.nodeName).toBeUndefined();
  });
});
