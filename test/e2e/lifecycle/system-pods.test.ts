// `up --system-pods`: the mirror pods in kube-system show the components' real health and logs.
//
// @slow-variants containerd
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { isReady } from "../../../src/api/rules/conditions.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { TestCluster, until } from "../support/cluster.ts";

const SYSTEM = "--namespace=kube-system";

const podsOf = async (cluster: TestCluster, ...args: string[]): Promise<core.Pod[]> =>
  (await cluster.json<{ items: core.Pod[] }>(["get", "pods", SYSTEM, ...args])).items;

const readyPods = (cluster: TestCluster, count: number): Promise<string[]> =>
  until(`${count} ready pods`, async () => {
    const ready = (await podsOf(cluster)).filter(isReady);
    return ready.length === count && ready.map(({ metadata }) => metadata.name!);
  });

describe("on two nodes", () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.up(["--system-pods", "--nodes=2", "--node-name=a", "-v=2"]);
  });
  afterAll(() => cluster?.[Symbol.asyncDispose]());

  const dnsPod = (what: string, matches: (pod: core.Pod) => boolean): Promise<core.Pod> =>
    until(`a DNS pod that is ${what}`, async () =>
      (await podsOf(cluster, "--selector=k8s-app=kube-dns")).find(matches),
    );
  const logs = (...args: string[]): Promise<string> => cluster.kubectl(["logs", SYSTEM, ...args]);

  test("each component has a pod, and is still one endpoint of its metrics Service", async () => {
    expect((await readyPods(cluster, 9)).join(" ")).toBe(
      "coredns-a etcd-a kindnet-a kindnet-a-2 kube-apiserver-a kube-controller-manager-a kube-proxy-a kube-proxy-a-2 kube-scheduler-a",
    );
    const { subsets } = await cluster.json<core.Endpoints>([
      "get",
      "endpoints",
      "kube-scheduler",
      SYSTEM,
    ]);
    expect(subsets?.flatMap(({ addresses }) => addresses)).toHaveLength(1);
  });

  test("kubectl logs prints the component's own lines", async () => {
    const all = await logs("etcd-a");
    expect(all).toContain(" etcd] ");
    expect(all.match(/Health check passed/g)).toHaveLength(1);
    expect(
      (await cluster.kubun(["logs", "etcd", `--data-dir=${cluster.dataDir}`])).stdout,
    ).toStartWith(all);
    expect(await logs("etcd-a", "--limit-bytes=10", "--follow")).toBe(all.slice(0, 10));
    expect(await logs("etcd-a", "--tail=1", "--timestamps")).toMatch(/^\S+Z [IW].*\n?$/);
    const [worker] = await podsOf(
      cluster,
      "--selector=k8s-app=kube-proxy",
      "--field-selector=spec.nodeName=a-2",
    );
    expect(await logs("kube-proxy-a-2")).toContain(` ${pidOf(worker!)} kube-proxy] `);
  });

  test("a component that hangs is not ready, and its restart is counted", async () => {
    const pid = pidOf(await dnsPod("ready", isReady));
    process.kill(pid, "SIGSTOP");
    await dnsPod("not ready", (pod) => !isReady(pod)).finally(() => process.kill(pid, "SIGKILL"));
    expect((await dnsPod("ready again", isReady)).status?.containerStatuses).toMatchObject([
      { restartCount: 1 },
    ]);
  });

  test("deleted pods come back, and do not block a drain", async () => {
    const deleted = new Set((await podsOf(cluster)).map(({ metadata }) => metadata.uid));
    // kubectl waits forever if a pod of the same name appears between its list and its watch.
    await cluster.kubectl(["delete", "pods", "--all", "--wait=false", SYSTEM]);
    await until("the deleted pods to be gone", async () =>
      (await podsOf(cluster)).every(({ metadata }) => !deleted.has(metadata.uid)),
    );
    await readyPods(cluster, 9);
    expect(await cluster.kubectl(["drain", "a-2"])).toContain("drained");
  });

  test("turning the add-on off removes the pods", async () => {
    await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`]);
    cluster.flags.push("--system-pods=false");
    await cluster.start();
    expect(await podsOf(cluster)).toEqual([]);
  });
});

test.skipIf(lacks(exhaustive)).each([
  ["flannel", "kube-flannel-ds-a"],
  ["calico", "calico-node-a"],
])("each control plane replica has its pods, and so has %s", async (network, pod) => {
  await using cluster = await TestCluster.up([
    "--system-pods",
    "--control-planes=3",
    "-v=2",
    "--node-name=a",
    `--network=${network}`,
  ]);
  expect(await readyPods(cluster, 15)).toContain(pod);
  expect(await cluster.kubectl(["logs", SYSTEM, "etcd-control-plane-3"])).toContain(" etcd] ");
});

function pidOf({ status }: core.Pod): number {
  return Number(status!.containerStatuses![0]!.containerID!.replace("process://", ""));
}
