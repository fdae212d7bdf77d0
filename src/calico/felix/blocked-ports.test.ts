import { expect, test } from "bun:test";
import { PROXY_MODE_ANNOTATION } from "../../api/rules/proxy-mode.ts";
import { GATEWAY_SERVICE_LABEL, SERVICE_NAME_LABEL } from "../../api/rules/well-known.ts";
import { type ClusterObjects, findBlockedPorts } from "./blocked-ports.ts";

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

function closedTo(ingress: object[], { gateway = "192.0.2.2", mode = "" } = {}): string[] {
  const objects = {
    namespaces: [],
    serviceAccounts: [],
    nodes: [{ metadata: { name: "n", annotations: { [PROXY_MODE_ANNOTATION]: mode } } }],
    pods: [pod("web", "10.0.0.2"), pod("client", "10.0.0.3")],
    endpointSlices: [
      slice(SERVICE_NAME_LABEL, "10.0.0.2", "web"),
      slice(GATEWAY_SERVICE_LABEL, gateway, "proxy"),
    ],
    networkPolicies: [
      { metadata: { name: "p", namespace: "x" }, spec: { podSelector: {}, ingress } },
    ],
  };
  return findBlockedPorts("x", objects as unknown as ClusterObjects)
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
  ["the pod's own replicas", fromApp("web"), ["gateway"]],
  ["an outside network", [{ from: [{ ipBlock: { cidr: "198.51.100.0/24" } }] }], ["gateway"]],
  ["the gateway's node", [{ from: [{ ipBlock: { cidr: "192.0.2.2/32" } }] }], []],
  ["the port", [{ ports: [{ port: 80 }] }], []],
])("a policy that allows %s closes the port to the other clients", (_, ingress, expected) => {
  expect(closedTo(ingress)).toEqual(expected);
});

test("no policy keeps the gateway from the pods of its own node", () => {
  expect(closedTo([], { gateway: NODE })).toEqual(["pods"]);
});

test("a node in userspace mode blocks nothing", () => {
  expect(closedTo([], { mode: "userspace" })).toEqual([]);
});
