import { expect, spyOn, test } from "bun:test";
import { PROXY_MODE_ANNOTATION } from "../../api/rules/proxy-mode.ts";
import { SERVICE_NAME_LABEL } from "../../api/rules/well-known.ts";
import { type ClusterObjects, findBlockedPorts } from "./blocked-ports.ts";
import { Graph } from "./graph/graph.ts";

const NODE = "192.0.2.1";

const pod = (name: string, podIP: string) => ({
  metadata: { name, namespace: "x", labels: { app: name } },
  spec: { nodeName: "n", containers: [] },
  status: { phase: "Running", podIP, hostIP: NODE },
});

const slice = (label: string, address: string, name: string) => ({
  metadata: { name, namespace: "x", labels: { [label]: name } },
  addressType: "IPv4",
  endpoints: [{ addresses: [address], targetRef: { name } }],
  ports: [{ port: 80 }],
});

const gateway = {
  ...pod("", "10.0.0.4"),
  metadata: {
    name: "kubun-gateway-n",
    namespace: "kube-system",
    labels: { "k8s-app": "kubun-gateway" },
  },
};

async function closedTo(
  ingress: object[],
  { others = [] as object[], mode = "" } = {},
): Promise<string[]> {
  const objects = {
    namespaces: [],
    serviceAccounts: [],
    nodes: [{ metadata: { name: "n", annotations: { [PROXY_MODE_ANNOTATION]: mode } } }],
    pods: [pod("web", "10.0.0.2"), pod("client", "10.0.0.3"), gateway],
    templates: [{ ...pod("backup", ""), status: undefined }],
    endpointSlices: [slice(SERVICE_NAME_LABEL, "10.0.0.2", "web")],
    networkPolicies: [
      { metadata: { name: "p", namespace: "x" }, spec: { podSelector: {}, ingress } },
      ...others,
    ],
  };
  return (await findBlockedPorts("x", objects as unknown as ClusterObjects))
    .flatMap(({ closedToPods, closedToGateway }) => [
      closedToPods && "pods",
      closedToGateway && "gateway",
    ])
    .filter(Boolean);
}

const fromApp = (app: string): object[] => [{ from: [{ podSelector: { matchLabels: { app } } }] }];

test.each<[string, object[], string[]]>([
  ["nothing", [], ["pods", "gateway"]],
  ["another port", [{ ports: [{ port: 81 }] }], ["pods", "gateway"]],
  ["a misspelled label", fromApp("cleint"), ["pods", "gateway"]],
  ["a running pod", fromApp("client"), ["gateway"]],
  ["a CronJob between its runs", fromApp("backup"), ["gateway"]],
  ["the pod's own replicas", fromApp("web"), ["gateway"]],
  ["an outside network", [{ from: [{ ipBlock: { cidr: "198.51.100.0/24" } }] }], ["gateway"]],
  ["the gateway's node", [{ from: [{ ipBlock: { cidr: `${NODE}/32` } }] }], ["gateway"]],
  [
    "the gateway's pod",
    [{ from: [{ namespaceSelector: {}, podSelector: { matchLabels: gateway.metadata.labels } }] }],
    [],
  ],
  ["the port", [{ ports: [{ port: 80 }] }], []],
])("a policy that allows %s closes the port to the other clients", async (_, ingress, expected) => {
  expect(await closedTo(ingress)).toEqual(expected);
});

test("an egress policy of kube-system closes the port to the gateway", async () => {
  const denyEgress = {
    metadata: { name: "p", namespace: "kube-system" },
    spec: { podSelector: {}, policyTypes: ["Egress"] },
  };
  expect(await closedTo([{}], { others: [denyEgress] })).toEqual(["gateway"]);
});

test("a closed port is not tried from each kind of pod", async () => {
  const names = Array.from({ length: 200 }, (_, i) => `app${i}`);
  const objects = {
    namespaces: [],
    serviceAccounts: [],
    nodes: [],
    pods: names.map((name, i) => pod(name, `10.0.1.${i}`)),
    endpointSlices: names.map((name, i) => slice(SERVICE_NAME_LABEL, `10.0.1.${i}`, name)),
    networkPolicies: [
      {
        metadata: { name: "p", namespace: "x" },
        spec: { podSelector: {}, ingress: fromApp("none") },
      },
    ],
  };
  using lookups = spyOn(Graph.prototype, "membersAt");
  expect(await findBlockedPorts("x", objects as unknown as ClusterObjects)).toHaveLength(
    names.length,
  );
  expect(lookups.mock.calls.length).toBeLessThan(20 * names.length);
});

test("a node in userspace mode blocks nothing", async () => {
  expect(await closedTo([], { mode: "userspace" })).toEqual([]);
});
