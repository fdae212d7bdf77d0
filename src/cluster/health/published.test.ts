import { expect, test } from "bun:test";
import type * as coordination from "../../api/gen/coordination/v1.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { judgePublished, type PublishedObjects, publishedHealth } from "./published.ts";

const NOW = Date.parse("2026-01-01T12:00:00Z");
const ago = (seconds: number): string => new Date(NOW - seconds * 1000).toISOString();

const lease = (name: string, age: number, metadata = {}, spec = {}): coordination.Lease => ({
  metadata: { name, ...metadata },
  spec: { holderIdentity: "a_1", leaseDurationSeconds: 15, renewTime: ago(age), ...spec },
});

function judge(name: string, objects: Partial<PublishedObjects>) {
  const all = { systemLeases: [], nodeLeases: [], nodes: [], pods: [], ...objects };
  const { ready, components, problems } = judgePublished(all, [], NOW);
  const { healthy, node } = components.find((row) => row.name === name)!;
  return { ready, healthy, node, problems: problems.map(({ message }) => message) };
}

const scheduler = (...systemLeases: coordination.Lease[]) =>
  judge("kube-scheduler", { systemLeases });

test("a leader is healthy until its Lease expires or is released", () => {
  expect(scheduler(lease("kube-scheduler", 15))).toEqual({
    ready: true,
    healthy: true,
    node: "a",
    problems: [],
  });
  expect(scheduler(lease("kube-scheduler", 16))).toMatchObject({
    ready: false,
    problems: ["kube-scheduler on a is not healthy: it has not renewed its Lease for 16 s"],
  });
  expect(scheduler(lease("kube-scheduler", 0, {}, { holderIdentity: "" })).healthy).toBe(false);
});

test("a component without a Lease is unknown, and no error", () => {
  for (const name of [
    "kube-scheduler",
    "kube-controller-manager",
    "kube-proxy",
    "kube-dns",
    "pod network",
  ])
    expect(judge(name, {})).toEqual({ ready: true, healthy: undefined, node: "", problems: [] });
});

test("the holder's wrong clock neither raises nor hides an alarm", () => {
  const written = (age: number) => ({
    managedFields: [
      { time: ago(0), fieldsV1: { "f:metadata": { "f:labels": {} } } },
      { time: ago(age), fieldsV1: { "f:spec": { "f:renewTime": {} } } },
    ],
  });
  expect(scheduler(lease("kube-scheduler", 3600, written(1))).healthy).toBe(true);
  expect(scheduler(lease("kube-scheduler", -3600, written(60))).healthy).toBe(false);
});

test("a stopped kubelet is named while its Node is still Ready", () => {
  const nodes = [
    {
      metadata: { name: "n" },
      spec: {},
      status: { conditions: [{ type: "Ready", status: "True" }] },
    },
  ];
  expect(judge("kubelet", { nodes, nodeLeases: [lease("n", 50)] }).problems).toEqual([
    "kubelet on n is not healthy: it has not renewed its Lease for 50 s",
  ]);
});

test("a silent API server is unknown, because another may have replaced it", () => {
  const labels = {
    "apiserver.kubernetes.io/identity": "kube-apiserver",
    "kubernetes.io/hostname": "b",
  };
  const after = (age: number) =>
    judge("kube-apiserver", { systemLeases: [lease("x", age, { labels })] });
  expect(after(20)).toMatchObject({ healthy: true, node: "b" });
  expect(after(60)).toMatchObject({ ready: true, healthy: undefined, node: "b" });
});

test.each([
  ["etcdserver: no leader", "start a majority"],
  ["memberID:1 alarm:NOSPACE", "alarm disarm"],
])("an etcd member that answers with %p is the first error", async (error, remedy) => {
  const member = { id: "1", name: "a", role: "follower", urls: [], error } as const;
  const { ready, problems } = await publishedHealth(new MemoryApi(), {
    members: async () => [member],
  });
  expect(ready).toBe(false);
  expect(problems[0]!.message).toBe(`etcd on a is not healthy: ${error}`);
  expect(problems[0]!.remedy).toContain(remedy);
});
