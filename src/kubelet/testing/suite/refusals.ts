// Tests of pods that are rejected or fail to start.

import { expect, test } from "bun:test";
import type * as coreV1 from "../../../api/gen/core/v1.ts";
import { nodes, pods } from "../../../client/resources.ts";
import { eventually, until } from "../../../testing/until.ts";
import { container } from "../node.ts";
import { FOREVER, type KubeletFixture } from "./subject.ts";

export function rejectionTests(subject: () => KubeletFixture): void {
  test("offers an extended resource that a user has added to the capacity, and rejects a pod that wants more", async () => {
    const { node } = subject();
    const dongle = "example.com/dongle";
    await node.api.patch({ ...nodes, name: "n1", subresource: "status" }, "merge", {
      status: { capacity: { [dongle]: "1" } },
    });
    await node.restart();
    await until(
      "the resource is allocatable",
      async () => (await node.node()).status?.allocatable?.[dongle] === "1",
    );
    await node.run("dongles", "true", {
      resources: { requests: { [dongle]: "2" }, limits: { [dongle]: "2" } },
    });
    expect((await node.waitForCompletion("dongles")).status?.reason).toBe(`OutOf${dongle}`);
    await node.delete("dongles");
  });

  test("preempts a pod to admit a critical one", async () => {
    const { node } = subject();
    const resources = { requests: { cpu: (await node.node()).status!.allocatable!.cpu! } };
    await node.run("filler", FOREVER, { resources });
    await node.until("filler", "runs", (p) => p.status?.phase === "Running");
    const spec = { priorityClassName: "system-node-critical", priority: 2_000_001_000 };
    await node.run("critical", FOREVER, { resources }, spec);
    await node.until("critical", "runs", (p) => p.status?.phase === "Running");
    const { status } = await node.waitForCompletion("filler");
    expect(status).toMatchObject({ phase: "Failed", reason: "Preempting" });
    expect(status?.conditions).toContainEqual(
      expect.objectContaining({ type: "DisruptionTarget", reason: "TerminationByKubelet" }),
    );
    for (const name of ["filler", "critical"]) await node.delete(name);
    await node.waitForDeletion("critical");
  });

  test("reports image pull failures", async () => {
    const { node } = subject();
    await node.run("noimage", FOREVER, { image: "127.0.0.1:1/none:1" });
    await node.until(
      "noimage",
      "shows the failure",
      (p) => container(p)?.state?.waiting?.reason === "ErrImagePull",
    );
    const pod = await node.until(
      "noimage",
      "backs off",
      (p) => container(p)?.state?.waiting?.reason === "ImagePullBackOff",
    );
    expect(container(pod).state?.waiting?.message).toStartWith(
      'Back-off pulling image "127.0.0.1:1/none:1"',
    );
    const events = await node.events("noimage");
    expect(events).toContain('Pulling: Pulling image "127.0.0.1:1/none:1"');
    expect(
      events.some((e) => e.startsWith('Failed: Failed to pull image "127.0.0.1:1/none:1": ')),
    ).toBe(true);
    expect((await node.logs("noimage")).trim()).toBe(
      'container "c" in pod "noimage" is waiting to start: trying and failing to pull image',
    );
    await node.delete("noimage");
    await node.waitForDeletion("noimage");
  });

  test("reports container config errors with upstream's messages", async () => {
    const { node } = subject();
    await node.configMap("keyless", {});
    await node.run("badenv", FOREVER, {
      env: [{ name: "X", valueFrom: { configMapKeyRef: { name: "keyless", key: "none" } } }],
    });
    const pod = await node.until(
      "badenv",
      "is refused",
      (p) => container(p)?.state?.waiting?.reason === "CreateContainerConfigError",
    );
    expect(container(pod).state?.waiting?.message).toBe(
      "couldn't find key none in ConfigMap default/keyless",
    );
    await node.run("badroot", FOREVER, { securityContext: { runAsNonRoot: true } });
    const other = await node.until(
      "badroot",
      "is refused",
      (p) => container(p)?.state?.waiting?.reason === "CreateContainerConfigError",
    );
    expect(container(other).state?.waiting?.message).toContain(
      "container has runAsNonRoot and image will run as root",
    );
    await Promise.all(["badenv", "badroot"].map((n) => node.delete(n)));
  });

  test("rejects a pod that does not fit, without starting it", async () => {
    const { node } = subject();
    await node.run("huge", FOREVER, { resources: { requests: { cpu: "1000" } } });
    const pod = await node.waitForCompletion("huge");
    expect(pod.status).toMatchObject({ phase: "Failed", reason: "OutOfcpu" });
    expect(pod.status?.message).toStartWith(
      "Pod was rejected: Node didn't have enough resource: cpu, requested: 1000000, used: ",
    );
    expect(pod.status?.containerStatuses).toBeUndefined();
    await eventually(async () =>
      expect(
        (await node.events("huge")).filter((e) =>
          e.startsWith("OutOfcpu: Node didn't have enough resource: cpu"),
        ),
      ).toHaveLength(1),
    );
    await node.delete("huge");
    await node.waitForDeletion("huge");
  });

  test("resizes a pod only if the new resources fit", async () => {
    const { node } = subject();
    const resources = (cpu: string): coreV1.ResourceRequirements => ({
      requests: { cpu },
      limits: { cpu },
    });
    await node.run("grows", FOREVER, { resources: resources("50m") });
    await node.waitForReady("grows");
    const resize = async (cpu: string) => {
      const pod = structuredClone(await node.pod("grows"));
      pod.spec.containers[0]!.resources = resources(cpu);
      await node.api.update({ ...pods, namespace: "default", name: "grows" }, pod);
    };
    await resize("1000");
    const pending = (pod: coreV1.Pod) =>
      pod.status?.conditions?.find((c) => c.type === "PodResizePending");
    const pod = await node.until("grows", "can't grow", pending);
    expect(pending(pod)).toMatchObject({ status: "True", reason: "Infeasible" });
    expect(container(pod).resources).toEqual(resources("50m"));
    expect(container(pod).allocatedResources).toEqual({ cpu: "50m" });
    await resize("60m");
    const grown = await node.until(
      "grows",
      "has grown",
      (p) => !pending(p) && container(p).resources?.limits?.cpu === "60m",
    );
    expect(container(grown).restartCount).toBe(0);
    await node.delete("grows");
  });

  test("allows namespaced sysctls and rejects node-level ones", async () => {
    const { node } = subject();
    const sysctls = (name: string, value: string) => ({
      securityContext: { sysctls: [{ name, value }] },
      restartPolicy: "Never" as const,
    });
    await node.run(
      "tuned",
      "cat /proc/sys/net/ipv4/ip_local_port_range",
      {},
      sysctls("net/ipv4/ip_local_port_range", "40000 40100"),
    );
    expect((await node.waitForCompletion("tuned")).status?.phase).toBe("Succeeded");
    expect((await node.logs("tuned")).trim().split(/\s+/)).toEqual(["40000", "40100"]);
    // Use a nonexistent sysctl, so that the host is unchanged even if the kubelet wrongly admits
    // the pod.
    await node.run("tuner", FOREVER, {}, sysctls("vm.kubun_test", "1"));
    const message = 'Pod was rejected: forbidden sysctl: "vm.kubun_test" not allowlisted';
    expect((await node.waitForCompletion("tuner")).status).toMatchObject({
      phase: "Failed",
      reason: "SysctlForbidden",
      message,
    });
    await Promise.all(["tuned", "tuner"].map((n) => node.delete(n)));
  });

  test("gives a pod a user namespace, or reports that the runtime lacks support", async () => {
    const { node } = subject();
    await node.configMap("mapped", { file: "content" });
    const volumes = [
      { name: "map", configMap: { name: "mapped" } },
      { name: "work", emptyDir: {} },
    ];
    const volumeMounts = [
      { name: "map", mountPath: "/map" },
      { name: "work", mountPath: "/work" },
    ];
    const script =
      "stat -c %u /map/file /work /etc/hosts; cat /map/file; echo; cat /proc/self/uid_map; echo done > /dev/termination-log; touch /work/file";
    const { status } = await node.node();
    await node.run(
      "mapped",
      script,
      { volumeMounts },
      { hostUsers: false, restartPolicy: "Never", volumes },
    );
    if (status?.runtimeHandlers?.some((h) => h.features?.userNamespaces)) {
      expect(container(await node.waitForCompletion("mapped")).state?.terminated).toMatchObject({
        exitCode: 0,
        message: "done\n",
      });
      expect((await node.logs("mapped")).trim().split(/\s+/)).toEqual([
        "0",
        "0",
        "0",
        "content",
        "0",
        expect.any(String),
        "65536",
      ]);
    } else
      await until("the refusal", async () =>
        (await node.events("mapped")).some((e) => e.includes("does not support user namespaces")),
      );
    await node.delete("mapped");
  });

  test("refuses a pod that selects other nodes, by the labels and taints that the node has now", async () => {
    const { node } = subject();
    const selects = { nodeSelector: { disk: "ssd" } };
    const change = (patch: object) => node.api.patch({ ...nodes, name: "n1" }, "merge", patch);
    await change({ spec: { taints: [{ key: "repair", effect: "NoExecute" }] } });
    await node.run("elsewhere", FOREVER, {}, selects);
    expect((await node.waitForCompletion("elsewhere")).status).toMatchObject({
      phase: "Failed",
      reason: "NodeAffinity",
    });
    await change({ spec: { taints: null } });
    await node.run("after-repair", FOREVER);
    await node.waitForReady("after-repair");
    await change({ metadata: { labels: { disk: "ssd" } } });
    await node.run("here", FOREVER, {}, selects);
    await node.waitForReady("here");
    await Promise.all(["elsewhere", "after-repair", "here"].map((n) => node.delete(n)));
  });
}
