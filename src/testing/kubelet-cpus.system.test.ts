// The static CPU and memory manager policies, as containers see them.

import { expect, test } from "bun:test";
import { join } from "node:path";
import { pods } from "../client/resources.ts";
import { TestNode } from "../kubelet/testing/node.ts";
import { machineCpus, machineMemory, parseCpus } from "../kubelet/topology/machine.ts";
import { connect, createClient } from "../rpc/client.ts";
import { PodResourcesLister } from "../rpc/gen/kubelet/podresources_pb.ts";
import type { Client } from "../rpc/model/types.ts";
import { startEmbedded } from "./embedded-runtime.ts";
import { containers, lacks } from "./needs.ts";
import { until } from "./until.ts";

const all = machineCpus().map((cpu) => cpu.id);

const PRINT_CPUS =
  "trap exit TERM; while :; do grep Cpus_allowed_list /proc/self/status; sleep 0.1; done";
const sized = (cpu: string) => ({
  resources: { requests: { cpu, memory: "64Mi" }, limits: { cpu, memory: "64Mi" } },
});

async function queryPodResources(
  node: TestNode,
  query: (lister: Client<typeof PodResourcesLister>) => Promise<void>,
): Promise<void> {
  const channel = connect({ unix: join(node.rootDir, "pod-resources/kubelet.sock") });
  await query(createClient(PodResourcesLister, channel)).finally(() => channel.close());
}

test.skipIf(lacks(...containers, ["two CPUs", all.length >= 2]))(
  "a Guaranteed pod keeps its exclusive CPU across a kubelet restart, until it is deleted",
  async () => {
    const [others, last] = [all.slice(0, -1), all.slice(-1)];
    await using runtime = await startEmbedded();
    await using node = await TestNode.start(runtime, {
      cpuManagerPolicy: "static",
      reservedSystemCPUs: others,
      cpuManagerReconcilePeriod: 1000,
    });
    const runsOn = async (name: string, cpus: number[]) => {
      await node.waitForReady(name);
      await until(
        `${name} to run on ${cpus}`,
        async () => parseCpus((await node.logs(name)).split(":").at(-1)!).join() === cpus.join(),
      );
    };
    await node.run("shares", PRINT_CPUS, {
      resources: { requests: { memory: "1Mi" }, limits: { memory: "64Mi" } },
    });
    await runsOn("shares", all);
    await node.run("own", PRINT_CPUS, sized("1"));
    await runsOn("own", last);
    await runsOn("shares", others);
    const summary = await (await node.get("/stats/summary")).json();
    for (const { containers } of summary.pods)
      expect(containers[0].memory.availableBytes).toBeLessThan(64 << 20);

    await node.run("second", PRINT_CPUS, sized("1"));
    expect((await node.waitForCompletion("second")).status).toMatchObject({
      reason: expect.stringMatching(/^(OutOfcpu|UnexpectedAdmissionError)$/),
    });

    await node.restart();
    await node.run("later", PRINT_CPUS);
    await runsOn("later", others);
    await queryPodResources(node, async (lister) => {
      const { podResources } = await lister.list({});
      const cpus = Object.fromEntries(
        podResources.map(({ name, containers }) => [name, containers[0]!.cpuIds.map(Number)]),
      );
      expect(cpus).toEqual({ own: last, shares: [], later: [] });
      expect((await lister.getAllocatableResources({})).cpuIds.map(Number)).toEqual(last);
      await expect(lister.get({ podNamespace: "default", podName: "nobody" })).rejects.toThrow(
        "pod nobody in namespace default not found",
      );
    });
    const { spec } = await node.pod("own");
    await node.api.patch({ ...pods, namespace: "default", name: "own" }, "merge", {
      spec: { containers: [{ ...spec.containers[0], ...sized("500m") }] },
    });
    const pending = await until("the refusal", async () =>
      (await node.pod("own")).status?.conditions?.find((c) => c.type === "PodResizePending"),
    );
    expect(pending.reason).toBe("Infeasible");

    await node.delete("own");
    await runsOn("shares", all);
  },
);

test.skipIf(lacks(...containers, ["two CPUs", all.length >= 2]))(
  "its memory is on its CPU's NUMA node, and it has no CFS quota",
  async () => {
    const last = machineCpus().at(-1)!;
    const nodes = Object.keys(machineMemory().memory!);
    if (nodes.length < 2) console.warn("this machine has one NUMA node: scripts/machine has two");
    await using runtime = await startEmbedded();
    await using node = await TestNode.start(runtime, {
      cpuManagerPolicy: "static",
      reservedSystemCPUs: all.slice(0, -1),
      memoryManagerPolicy: "Static",
      reservedMemory: { memory: { [nodes[0]!]: 2 ** 20 } },
      topologyManagerPolicy: "single-numa-node",
    });
    await node.run("stays", PRINT_CPUS, sized("100m"));
    await node.waitForReady("stays");
    await queryPodResources(node, async (lister) => {
      const { podResources } = await lister.get({ podNamespace: "default", podName: "stays" });
      expect(podResources?.containers[0]?.memory).toMatchObject([
        { memoryType: "memory", size: 64n << 20n, topology: { nodes: [{}] } },
      ]);
      const { memory } = await lister.getAllocatableResources({});
      expect(memory.filter(({ memoryType }) => memoryType === "memory")).toHaveLength(nodes.length);
    });
    await node.delete("stays");
    await node.waitForDeletion("stays");
    const script =
      "grep Mems_allowed_list /proc/self/status; cd /sys/fs/cgroup; cat cpu.max cpu/cpu.cfs_quota_us 2>/dev/null; true";
    await node.run("near", script, sized("1"), { restartPolicy: "Never" });
    await node.waitForCompletion("near");
    expect(await node.logs("near")).toMatch(
      new RegExp(`^Mems_allowed_list:\\t${last.node}\\n(-1|max 100000)\\n$`),
    );
  },
);
