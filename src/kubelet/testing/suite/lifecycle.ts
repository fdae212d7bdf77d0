// Tests of container probes, restarts and termination.
import { expect, spyOn, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { pods } from "../../../client/resources.ts";
import { dialPortForward } from "../../../rpc/remotecommand/mod.ts";
import { eventually, until } from "../../../testing/until.ts";
import * as criClient from "../../cri/client.ts";
import { container, type TestNode } from "../node.ts";
import { FOREVER, type KubeletFixture } from "./subject.ts";

interface StopTimeouts {
  containerId?: string | undefined;
  /** In seconds. */
  requested: bigint[];
}

/**
 * Restarts the kubelet so that the runtime gets 30 times the stop timeout for one container, which
 * a busy machine then cannot use up. Records what the kubelet requested.
 */
async function stretchStopTimeouts(node: TestNode): Promise<StopTimeouts> {
  const timeouts: StopTimeouts = { requested: [] };
  const { dial } = criClient;
  using _ = spyOn(criClient, "dial").mockImplementation(async (...args) => {
    const cri = await dial(...args);
    const { stopContainer } = cri.runtime;
    cri.runtime.stopContainer = (request, options) => {
      const { containerId, timeout = 0n } = request;
      if (containerId !== timeouts.containerId) return stopContainer(request, options);
      timeouts.requested.push(timeout);
      return stopContainer({ containerId, timeout: 30n * timeout }, options);
    };
    return cri;
  });
  await node.restart();
  return timeouts;
}

export function lifecycleTests(subject: () => KubeletFixture): void {
  test("restarts an exited container with backoff, and keeps the previous log", async () => {
    const { node } = subject();
    await node.run("crash", "echo run; echo oh no > /dev/termination-log; exit 3");
    const pod = await node.until(
      "crash",
      "backs off",
      (p) => container(p)?.state?.waiting?.reason === "CrashLoopBackOff",
    );
    const status = container(pod);
    expect(status.restartCount).toBe(1);
    expect(status.lastState?.terminated).toMatchObject({
      exitCode: 3,
      reason: "Error",
      message: "oh no\n",
    });
    expect(status.state?.waiting?.message).toBe(
      `back-off 10s restarting failed container=c pod=crash_default(${pod.metadata.uid})`,
    );
    expect(pod.status?.phase).toBe("Running");
    expect(await node.logs("crash", "?previous=true")).toBe("run\n");
    await node.delete("crash");
    await node.waitForDeletion("crash");
  });

  test("runs the preStop hook, sends the stop signal, then deletes the pod", async () => {
    const { node } = subject();
    await node.configMap("hook", {});
    const afterTrap = "until [ -e /tmp/up ]; do sleep 0.02; done; echo post > /proc/1/fd/1";
    await node.run(
      "hooked",
      "trap 'echo term; sleep 0.1; exit 0' TERM; touch /tmp/up; while true; do sleep 0.05; done",
      {
        lifecycle: {
          postStart: { exec: { command: ["sh", "-c", afterTrap] } },
          preStop: { exec: { command: ["sh", "-c", "echo pre > /proc/1/fd/1"] } },
        },
      },
      { terminationGracePeriodSeconds: 30 },
    );
    await node.waitForReady("hooked");
    // Wait for the postStart hook's output first, because deleting the pod would interrupt the
    // hook.
    await until("the hook has written", async () => (await node.logs("hooked")) === "post\n");
    const log = (await node.get("/containerLogs/default/hooked/c?follow=true")).text();
    await node.delete("hooked");
    await node.waitForDeletion("hooked");
    expect(await log).toBe("post\npre\nterm\n");
    await eventually(async () =>
      expect(await node.events("hooked")).toContain("Killing: Stopping container c"),
    );
    expect(existsSync(join(node.rootDir, "pods", "hooked"))).toBe(false);
  });

  test("lets a program save its work, though its deletion gives it only a second", async () => {
    const { node } = subject();
    const timeouts = await stretchStopTimeouts(node);
    await node.run(
      "saver",
      "trap 'sleep 1.1; echo saved; exit 0' TERM; echo up; while true; do sleep 0.05; done",
    );
    const { containerID } = container(await node.waitForReady("saver"));
    timeouts.containerId = containerID!.split("//")[1];
    await node.waitForUp("saver");
    const log = (await node.get("/containerLogs/default/saver/c?follow=true")).text();
    await node.api.delete(
      { ...pods, namespace: "default", name: "saver" },
      { gracePeriodSeconds: 1 },
    );
    await node.waitForDeletion("saver");
    expect(await log).toBe("up\nsaved\n");
    expect(timeouts.requested[0]).toBe(2n);
  });

  test("restarts a container whose liveness probe fails", async () => {
    const { node } = subject();
    await node.run("sick", `touch /tmp/ok; ${FOREVER}`, {
      livenessProbe: {
        exec: { command: ["cat", "/tmp/sick"] },
        periodSeconds: 1,
        failureThreshold: 1,
        timeoutSeconds: 20,
      },
    });
    const pod = await node.until(
      "sick",
      "was restarted",
      (p) => (container(p)?.restartCount ?? 0) > 0,
    );
    expect(pod.status?.phase).toBe("Running");
    const events = await node.events("sick");
    expect(
      events.some((e) =>
        e.startsWith("Unhealthy: Liveness probe failed: cat: can't open '/tmp/sick'"),
      ),
    ).toBe(true);
    expect(events).toContain("Killing: Container c failed liveness probe, will be restarted");
    await node.delete("sick");
  });

  test("finds a server ready by the name of its port", async () => {
    const { node } = subject();
    await node.run(
      "web",
      "mkdir /tmp/w; echo hello > /tmp/w/index.html; httpd -f -p 8080 -h /tmp/w",
      {
        ports: [{ name: "http", containerPort: 8080 }],
        readinessProbe: {
          httpGet: { path: "/", port: "http" },
          periodSeconds: 1,
          timeoutSeconds: 20,
        },
      },
    );
    await node.waitForReady("web");
    const forward = await dialPortForward({
      url: node.url("/portForward/default/web"),
      tls: await node.clientTls(),
      method: "POST",
    });
    const connection = await forward.connect(8080);
    connection.write(Buffer.from("GET / HTTP/1.0\r\n\r\n"));
    let page = "";
    for await (const chunk of connection.readable) page += Buffer.from(chunk).toString();
    forward.close();
    expect(page).toEndWith("hello\n");
    await node.delete("web");
  });

  test("ends a container sooner when a shorter grace period comes meanwhile", async () => {
    const { node } = subject();
    await node.run(
      "stubborn",
      "trap '' TERM; while true; do sleep 0.05; done",
      { livenessProbe: { exec: { command: ["false"] }, failureThreshold: 1, periodSeconds: 1 } },
      // Longer than the test may take.
      { terminationGracePeriodSeconds: 3600 },
    );
    await until("the kill", async () =>
      (await node.events("stubborn")).some((e) => e.startsWith("Killing")),
    );
    await node.api.delete(
      { ...pods, namespace: "default", name: "stubborn" },
      { gracePeriodSeconds: 1 },
    );
    await node.waitForDeletion("stubborn");
  });

  test("terminates a pod at its deadline, and reports that only after its containers exit", async () => {
    const { node } = subject();
    const slow = "trap 'sleep 1; exit 0' TERM; while :; do sleep 0.1; done";
    await node.run(
      "late",
      slow,
      {},
      { activeDeadlineSeconds: 1, terminationGracePeriodSeconds: 10 },
    );
    const pod = await node.waitForCompletion("late");
    expect(pod.status).toMatchObject({ phase: "Failed", reason: "DeadlineExceeded" });
    expect(container(pod).state?.terminated).toBeDefined();
    await node.delete("late");
  });
}
