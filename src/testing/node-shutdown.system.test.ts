// Graceful node shutdown.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { TestLogind } from "../kubelet/testing/logind.ts";
import { TestNode, type TestRuntime } from "../kubelet/testing/node.ts";
import { startEmbedded } from "./embedded-runtime.ts";
import { containers, lacks } from "./needs.ts";
import { until } from "./until.ts";

/** Takes a second to exit, and then prints the uptime. */
const SLOW = "trap 'sleep 1; cat /proc/uptime; exit 0' TERM; echo up; while :; do sleep 0.1; done";
const MESSAGE = "Pod was terminated in response to imminent node shutdown.";

const condition = (of: coreV1.Pod | coreV1.Node, type: string) =>
  of.status?.conditions?.find((c) => c.type === type);

describe.skipIf(lacks(...containers, "dbus-daemon"))("a machine that shuts down", () => {
  const before = process.env.DBUS_SYSTEM_BUS_ADDRESS;
  let logind: TestLogind;
  let runtime: TestRuntime;
  let node: TestNode;
  beforeAll(async () => {
    logind = await TestLogind.start();
    logind.maxDelaySeconds = 60;
    process.env.DBUS_SYSTEM_BUS_ADDRESS = `unix:path=${logind.socket}`;
    runtime = await startEmbedded();
    const shutdownGracePeriodByPodPriority = [
      { priority: 0, seconds: 20 },
      { priority: 1000, seconds: 20 },
    ];
    node = await TestNode.start(runtime, { shutdownGracePeriodByPodPriority });
  });
  afterAll(async () => {
    if (before === undefined) delete process.env.DBUS_SYSTEM_BUS_ADDRESS;
    else process.env.DBUS_SYSTEM_BUS_ADDRESS = before;
    await node?.[Symbol.asyncDispose]();
    await runtime?.[Symbol.asyncDispose]();
    await logind?.[Symbol.asyncDispose]();
  });

  test("waits for its pods to exit, in order of priority", async () => {
    await until("the kubelet has its lock", () => logind.inhibitors === 1);
    const spec = { terminationGracePeriodSeconds: 15 };
    await node.run("low", SLOW, {}, spec);
    await node.run("high", SLOW, {}, { ...spec, priority: 5000 });
    for (const name of ["low", "high"]) await node.waitForReady(name);
    for (const name of ["low", "high"]) await node.waitForUp(name);
    logind.emitPrepareForShutdown(true);
    await until("the lock is given back", () => logind.inhibitors === 0);

    const ended = { low: await node.pod("low"), high: await node.pod("high") };
    for (const pod of Object.values(ended)) {
      expect(pod.status).toMatchObject({ phase: "Failed", reason: "Terminated", message: MESSAGE });
      expect(condition(pod, "DisruptionTarget")).toMatchObject({
        status: "True",
        reason: "TerminationByKubelet",
        message: MESSAGE,
      });
    }
    const uptimeAtExit = async (name: string): Promise<number> =>
      Number.parseFloat((await node.logs(name)).replace("up\n", ""));
    expect((await uptimeAtExit("high")) - (await uptimeAtExit("low"))).toBeGreaterThan(0.9);

    const ready = await until("the node is not Ready", async () => {
      const found = condition(await node.node(), "Ready");
      return found?.status === "False" ? found : undefined;
    });
    expect(ready).toMatchObject({ reason: "KubeletNotReady", message: "node is shutting down" });
    await node.run("late", "true");
    expect((await node.waitForCompletion("late")).status).toMatchObject({
      reason: "NodeShutdown",
      message: "Pod was rejected: Pod was rejected as the node is shutting down.",
    });
    const metrics = await (await node.get("/metrics")).text();
    const [begin, end] = ["start", "end"].map((which) =>
      Number(
        new RegExp(`^kubelet_graceful_shutdown_${which}_time_seconds (\\d+)$`, "m").exec(
          metrics,
        )?.[1],
      ),
    );
    expect(end! - begin!).toBeGreaterThanOrEqual(1);
  });

  test("admits pods again if the shutdown is canceled", async () => {
    logind.emitPrepareForShutdown(false);
    await until("the kubelet has its lock", () => logind.inhibitors === 1);
    await until(
      "the node is Ready",
      async () => condition(await node.node(), "Ready")?.status === "True",
    );
    await node.run("after", SLOW);
    await node.waitForReady("after");
  });
});
