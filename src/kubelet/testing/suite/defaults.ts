// Tests that pod defaults match upstream's kubelet on containerd 2.
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import type * as coreV1 from "../../../api/gen/core/v1.ts";
import { pods } from "../../../client/resources.ts";
import { cgroupDir, cgroups } from "../../../platform/linux/cgroup.ts";
import { limitFiles } from "../../../platform/linux/cgroup-limits.ts";
import { DEADLINE, until } from "../../../testing/until.ts";
import { qosCgroup } from "../../model/cgroup-names.ts";
import { container } from "../node.ts";
import type { KubeletFixture } from "./subject.ts";

export function defaultsTests(subject: () => KubeletFixture): void {
  test("gives a pod low ports, ping, sysctls of eth0, and resolv.conf inside a volume at /etc", async () => {
    const { node } = subject();
    const script = [
      "busybox httpd -p 80 && echo listens",
      "cd /proc/sys/net/ipv4; cat ping_group_range conf/eth0/arp_ignore",
      "grep -c nameserver /etc/resolv.conf",
      // The pod's PID 1 (the pause process) must be in the pod's network namespace, not the host's,
      // and must not run as root.
      "busybox cmp /proc/1/net/route /proc/self/net/route && echo same network",
    ].join("; ");
    const securityContext = {
      runAsUser: 1000,
      capabilities: { drop: ["ALL"] },
      seLinuxOptions: { type: "spc_t" },
    };
    await node.run(
      "defaults",
      script,
      { securityContext, volumeMounts: [{ name: "etc", mountPath: "/etc" }] },
      {
        restartPolicy: "Never",
        shareProcessNamespace: true,
        volumes: [{ name: "etc", emptyDir: {} }],
        securityContext: { sysctls: [{ name: "net.ipv4.conf.eth0.arp_ignore", value: "1" }] },
      },
    );
    await node.waitForCompletion("defaults");
    expect(await node.logs("defaults")).toBe("listens\n0\t2147483647\n1\n1\nsame network\n");
    await until("an event about SELinux", async () =>
      (await node.events("defaults")).some((e) => e.startsWith("SELinuxOptionsIgnored")),
    );
    await node.delete("defaults");
  });

  test("weighs QoS classes by their requests, and never reports a resize as done before it is", async () => {
    const { node, runtime } = subject();
    const waitForCpuShares = (qos: coreV1.PodQOSClass, cpuShares: number) =>
      until(`${qos} has ${cpuShares} shares`, () =>
        [...limitFiles({ cpuShares }, cgroups().version)].every(
          ([file, value]) =>
            readFileSync(`${cgroupDir("cpu", qosCgroup(runtime, qos))}/${file}`, "utf8").trim() ===
            value,
        ),
      );
    const resources = (cpu: string) => ({ requests: { cpu }, limits: { cpu } });
    await node.run("weighed", "sleep 600", { resources: resources("250m") });
    await node.waitForReady("weighed");
    await waitForCpuShares("BestEffort", 2);
    await waitForCpuShares("Burstable", 256);

    const ref = { ...pods, namespace: "default" };
    const pod = await node.pod("weighed");
    const watch = node.api.watch<coreV1.Pod>(
      ref,
      { resourceVersion: pod.metadata.resourceVersion! },
      AbortSignal.timeout(DEADLINE),
    );
    const spec = {
      ...pod.spec,
      containers: [{ ...pod.spec.containers[0]!, resources: resources("500m") }],
    };
    const { generation } = (
      await node.api.update<coreV1.Pod>({ ...ref, name: "weighed" }, { ...pod, spec })
    ).metadata;
    let done = pod;
    for await (const event of watch) {
      const seen = event.object as coreV1.Pod;
      if (seen.metadata.name !== "weighed" || seen.status?.observedGeneration !== generation)
        continue;
      if (seen.status?.conditions?.some((c) => c.type.startsWith("PodResize"))) continue;
      done = seen;
      break;
    }
    expect(container(done).resources).toEqual(resources("500m"));
    await waitForCpuShares("Burstable", 512);
    await node.delete("weighed");
    await waitForCpuShares("Burstable", 2);
  });
}
