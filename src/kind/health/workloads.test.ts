import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import type { ComponentStatus } from "../../platform/component.ts";
import { BUILT_IN_ANNOTATION } from "../kubeadm/images.ts";
import { systemWorkloads } from "../kubeadm/workloads.ts";
import { absentRows, type Workload } from "./workloads.ts";

const IMAGE = "registry.k8s.io/kube-proxy:v1";

interface Situation {
  /** The nodes with a Ready pod, and those on which the component reports. */
  ready?: string[];
  reporting?: string[];
  image?: string;
  replicas?: number;
  nodeSelector?: Record<string, string>;
  taints?: core.Taint[];
}

/** Nodes a and b have kubelets. */
function judge(name: string, situation: Situation): string[] {
  const {
    ready = [],
    reporting = ready,
    image = IMAGE,
    replicas,
    nodeSelector,
    taints,
  } = situation;
  const workload = systemWorkloads.find(({ target }) => target.name === name)!;
  const metadata = {
    namespace: "kube-system",
    annotations: { [BUILT_IN_ANNOTATION]: IMAGE },
    ownerReferences: [{ name }],
  };
  const spec = { containers: [{ name, image }], nodeSelector };
  const status = { conditions: [{ type: "Ready", status: "True" }] };
  const live = { spec: { replicas, template: { metadata, spec } } } as unknown as Workload;
  const rows = absentRows(workload, live, {
    nodes: ["a", "b", "simulated"].map((name) => ({ metadata: { name }, spec: { taints } })),
    pods: ready.map(
      (nodeName) => ({ metadata, spec: { ...spec, nodeName }, status }) as unknown as core.Pod,
    ),
    components: [
      ...["a", "b"].map((node) => ({ name: "kubelet", node })),
      ...reporting.map((node) => ({ name: workload.rowNames[0], node })),
    ] as ComponentStatus[],
  });
  return rows.map(({ absence, node, healthy }) =>
    `${healthy ? "ok" : "error"} ${absence} ${node}`.trim(),
  );
}

test.each<[string, string, Situation, string[]]>([
  ["kube-proxy", "on every real node is complete", { ready: ["a", "b"] }, []],
  ["kube-proxy", "is missing on a node without a pod", { ready: ["a"] }, ["error missing b"]],
  [
    "kube-proxy",
    "is missing despite a stale Ready pod",
    { ready: ["a", "b"], reporting: ["b"] },
    ["error missing a"],
  ],
  [
    "kube-proxy",
    "is removed by a nodeSelector",
    { nodeSelector: { no: "node" } },
    ["ok removed a", "ok removed b"],
  ],
  [
    "kube-proxy",
    "with another image is judged by its pods",
    { image: "own", ready: ["a"], reporting: [] },
    ["ok replaced a", "error replaced b"],
  ],
  ["coredns", "needs only one pod", { ready: ["b"] }, []],
  ["coredns", "is missing without a pod", {}, ["error missing"]],
  ["coredns", "is removed by scaling to 0", { replicas: 0 }, ["ok removed"]],
  [
    "coredns",
    "is unschedulable on tainted nodes",
    { taints: [{ key: "team", effect: "NoSchedule" }] },
    ["error unschedulable"],
  ],
])("%s %s", (name, _, situation, expected) => {
  expect(judge(name, situation)).toEqual(expected);
});
