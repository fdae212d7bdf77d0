import { expect, test } from "bun:test";
import { BUILT_IN_ANNOTATION, noRequests } from "../../kind/kubeadm/images.ts";
import type { Manifest } from "../../kind/kubeadm/objects.ts";
import { CONVERTED } from "./10-admission-exemption.ts";
import {
  completeConversion,
  hasKindnetStandIn,
  removeStandIns,
  withinMaxPods,
} from "./10-system-pods.ts";
import { recordingApi, type Write } from "./testing.ts";

test("the ConfigMap that stood for kindnet is found, and deleted", async () => {
  const { api, writes } = recordingApi({ "configmaps/kindnet": {} });
  expect([await hasKindnetStandIn(api), await hasKindnetStandIn(recordingApi({}).api)]).toEqual([
    true,
    false,
  ]);
  await removeStandIns(api);
  expect(writes.map(([request]) => request)).toContain("delete configmaps/kindnet");
});

test.each([
  [8, 2],
  [7, 1],
])(
  "with one pod of a user and a maxPods of %d, CoreDNS gets %d replicas",
  async (pods, replicas) => {
    const pod = (name: string, owner = name) => ({
      metadata: { name, namespace: "kube-system", ownerReferences: [{ name: owner }] },
    });
    const { api } = recordingApi({
      "nodes/first": { status: { allocatable: { pods } } },
      "pods/a": pod("etcd-first"),
      "pods/b": pod("kube-proxy-b", "kube-proxy"),
      "pods/c": pod("users"),
    });
    const workloads = (count: number) =>
      [
        { metadata: { name: "coredns" }, spec: { replicas: count } },
        { metadata: { name: "kube-proxy" }, spec: {} },
      ] as unknown as Manifest[];
    expect(await withinMaxPods(api, "first", workloads(2))).toEqual(workloads(replicas));
  },
);

const image = "registry.k8s.io/kube-proxy:v1";
const taint = { key: "dedicated", effect: "NoSchedule" };
const toleration = { ...taint, operator: "Exists" };
const mark: Write = [
  "patch namespaces/kube-system",
  { metadata: { annotations: { [CONVERTED]: "true" } } },
];

async function writesFor(objects: Record<string, object>, hasDns = false): Promise<Write[]> {
  const { api, writes } = recordingApi({
    "namespaces/kube-system": {
      metadata: { annotations: { "kubun.dev/kind-objects-created": "" } },
    },
    "nodes/first": { spec: { taints: [taint, { ...taint, key: "node.kubernetes.io/not-ready" }] } },
    ...objects,
  });
  await completeConversion(api, "first", hasDns);
  return writes;
}

test("a cluster that always had system pods is not written to", async () => {
  expect(await writesFor({ "namespaces/kube-system": { metadata: {} } }, true)).toEqual([]);
});

test.each<[string, string, object[], object[] | undefined]>([
  [image, "100m", [toleration], [{ name: "a", resources: { requests: noRequests } }]],
  [image, "1", [], []],
  [image, "1", [toleration], undefined],
  ["the user's", "100m", [], undefined],
])(
  "a workload of %s with the request %s and %j gets %j",
  async (own, cpu, tolerations, containers) => {
    const template = {
      metadata: { annotations: { [BUILT_IN_ANNOTATION]: image } },
      spec: {
        tolerations,
        containers: [{ name: "a", image: own, resources: { requests: { cpu } } }],
      },
    };
    const patch = { spec: { template: { spec: { containers, tolerations: [toleration] } } } };
    expect(await writesFor({ "daemonsets/kube-proxy": { spec: { template } } })).toEqual(
      containers ? [["patch daemonsets/kube-proxy", patch], mark] : [mark],
    );
  },
);

test("DNS loses its failed pods, and gets a NetworkPolicy only beside others", async () => {
  const failed = { labelSelector: "k8s-app=kube-dns", fieldSelector: "status.phase=Failed" };
  const rest: Write[] = [["deleteCollection pods/", failed], mark];
  expect(await writesFor({}, true)).toEqual(rest);
  expect(await writesFor({ "networkpolicies/deny": {} }, true)).toEqual([
    ["create networkpolicies/", expect.objectContaining({ kind: "NetworkPolicy" })],
    ...rest,
  ]);
});
