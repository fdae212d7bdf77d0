// Preemption, nominations and extenders, where something fails or several choices are open.
import { expect } from "bun:test";
import { until } from "../../../src/testing/until.ts";
import { type Stage, status } from "./stage.ts";

const high = { priorityClassName: "high", cpu: "2" };

const untilNominated = (stage: Stage, pod: string): Promise<string> =>
  until("a nomination", async () => (await stage.get(pod)).status?.nominatedNodeName);

export const preemptionCases: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  async "a pod goes to its nominated node, although another has a better score"(stage) {
    await stage.node("small", "2");
    await stage.node("large", "64");
    await stage.untilSeen();
    await stage.pod("web", { schedulingGates: [{ name: "example.com/wait" }] });
    const pods = stage.cluster.in("v1/Pod", stage.name);
    await pods.patch("web", { status: { nominatedNodeName: stage.global("small") } }, status);
    await pods.patch("web", { spec: { schedulingGates: null } });
    expect(await stage.nodeOf("web")).toBe("small");
  },

  async "a victim is not deleted before it has the condition DisruptionTarget"(stage) {
    await stage.node("a");
    await stage.pod("victim", { node: "a" });
    const rule = { resources: ["pods/status"], names: ["victim"], code: 403, times: 1 };
    await stage.cluster.faults.add({ type: "error", namespaces: [stage.name], ...rule });
    await stage.pod("urgent", high);
    await stage.victims();
    expect((await stage.get("victim")).status?.conditions).toMatchObject([
      { type: "DisruptionTarget", reason: "PreemptionByScheduler" },
    ]);
  },

  async "a pod that has not started is preempted before a younger one that has"(stage) {
    await stage.node("a");
    await stage.pod("waiting", { node: "a" });
    const { metadata } = await stage.pod("started", { node: "a" });
    const startTime = new Date(Date.parse(metadata.creationTimestamp!) + 1000).toISOString();
    await until("the start time", () => Date.now() > Date.parse(startTime) + 1000);
    await stage.cluster
      .in("v1/Pod", stage.name)
      .patch("started", { status: { startTime } }, status);
    await stage.pod("urgent", { ...high, cpu: "1" });
    expect(await stage.victims()).toEqual(["waiting"]);
  },

  async "the search for victims goes on until one violates no PodDisruptionBudget"(stage) {
    const pods = stage.cluster.in("v1/Pod", stage.name);
    for (let i = 0; i < 30; i++) {
      await stage.node(`n${i}`);
      await stage.pod(`p${i}`, { node: `n${i}` });
      if (i !== 17) await pods.patch(`p${i}`, { metadata: { labels: { app: "db" } } });
    }
    await stage.cluster.in("policy/v1/PodDisruptionBudget", stage.name).create({
      metadata: { name: "db" },
      spec: { maxUnavailable: 0, selector: { matchLabels: { app: "db" } } },
    });
    await stage.untilSeen();
    await stage.pod("urgent", high);
    expect(await stage.victims()).toEqual(["p17"]);
  },

  async "an extender can add a victim"(stage) {
    await stage.node("a", "3");
    const kept = await stage.pod("holds-the-device", { node: "a", cpu: "100m" });
    const large = await stage.pod("large", { node: "a", cpu: "2" });
    const Pods = [kept, large].map(({ metadata }) => ({ UID: metadata.uid }));
    stage.extender = () => ({ NodeNameToMetaVictims: { [stage.global("a")]: { Pods } } });
    await stage.pod("urgent", { ...high, isManaged: true });
    await untilNominated(stage, "urgent");
    expect(await stage.victims(2)).toEqual(["holds-the-device", "large"]);
  },

  async "a node for which an extender names no victim is not nominated"(stage) {
    await stage.node("a");
    await stage.pod("low", { node: "a" });
    stage.extender = () => ({ NodeNameToMetaVictims: { [stage.global("a")]: {} } });
    await stage.untilSeen();
    await stage.pod("urgent", { ...high, isManaged: true });
    expect(await stage.outcomeOf("urgent", "Unschedulable")).toEndWith(
      "preemption: no candidate node for preemption",
    );
    expect((await stage.get("urgent")).status?.nominatedNodeName).toBeUndefined();
  },

  async "the default binder takes over from an ignorable extender that fails"(stage) {
    await stage.node("a");
    stage.extender = () => ({ Error: "out of order" });
    await stage.pod("web", { isManaged: true });
    expect(await stage.outcomeOf("web", "SchedulerError")).toBe("bound");
  },

  async "a refused binding is reported with the plugin's name"(stage) {
    await stage.node("a");
    const rule = { resources: ["pods/binding"], code: 403, message: "not today" };
    await stage.cluster.faults.add({ type: "error", namespaces: [stage.name], ...rule });
    await stage.pod("web");
    expect(await stage.outcomeOf("web", "SchedulerError")).toMatch(
      /^running Bind plugin "DefaultBinder": .*not today/,
    );
  },
};
