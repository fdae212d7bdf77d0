import { expect, test } from "bun:test";
import { CONTROLLER } from "../../api/rules/ingress-classes.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { cutOffBackends, KEYS, mayBeCutOff } from "./11-gateway-policies.ts";

const cluster = { format: 3, podCidr: "10.244.0.0/16", nodeName: "one" } as ClusterFile;

const gateway = {
  namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "kube-system" } },
  podSelector: { matchLabels: { "k8s-app": "kubun-gateway" } },
};

function cutOff(ingress: object[] | undefined, nodeName = "one", className = "kubun") {
  const metadata = { namespace: "default", name: "web" };
  const namespace = (name: string) => ({
    metadata: { name, labels: { "kubernetes.io/metadata.name": name } },
  });
  const objects = {
    "namespaces/default": namespace("default"),
    "namespaces/kube-system": namespace("kube-system"),
    "ingressclasses/kubun": { metadata: { name: "kubun" }, spec: { controller: CONTROLLER } },
    "ingress/default/web": {
      metadata,
      spec: {
        ingressClassName: className,
        defaultBackend: { service: { name: "web", port: { number: 80 } } },
      },
    },
    "services/specs/default/web": {
      metadata,
      spec: { selector: { app: "web" }, ports: [{ port: 80, targetPort: "http" }] },
    },
    "pods/default/web": {
      metadata: { ...metadata, labels: { app: "web" } },
      spec: { nodeName, containers: [{ ports: [{ name: "http", containerPort: 3000 }] }] },
      status: { phase: "Running", podIP: "10.244.0.7", podIPs: [{ ip: "10.244.0.7" }] },
    },
    "networkpolicies/default/own": {
      metadata: { namespace: "default", name: "own" },
      spec: { podSelector: {}, policyTypes: ["Ingress"], ingress },
    },
  };
  expect(Object.keys(objects).filter((key) => !KEYS.test(key))).toEqual([]);
  return cutOffBackends(cluster, new Map(Object.entries(objects)));
}

const ownNamespace = [{ from: [{ podSelector: {} }] }];

test.each([
  [ownNamespace, { op: "add", path: "/spec/ingress/-", value: { from: [gateway] } }],
  [undefined, { op: "add", path: "/spec/ingress", value: [{ from: [gateway] }] }],
])("a backend on the first node with the rules %j gets a patch", (rules, operation) => {
  const [found] = cutOff(rules);
  expect(found!.description).toContain("the Ingress default/web to the Service web");
  expect(found!.patch!.slice(0, 6).join(" ")).toBe("kubectl -n default patch networkpolicy own");
  expect(JSON.parse(found!.patch!.at(-1)!)).toEqual([operation]);
});

test("a backend that admits the gateway's pod on its port is not cut off", () => {
  expect(cutOff([{ from: [gateway], ports: [{ port: 3000 }] }])).toEqual([]);
  expect(cutOff([{ from: [gateway], ports: [{ port: 80 }] }])).toHaveLength(1);
});

test("on another node, only a backend that admitted the first node's address is cut off", () => {
  expect(cutOff(ownNamespace, "two")).toEqual([]);
  expect(cutOff([{ from: [{ ipBlock: { cidr: "10.244.0.1/32" } }] }], "two")).toHaveLength(1);
});

test("another controller's Ingress does not count", () => {
  expect(cutOff(ownNamespace, "one", "nginx")).toEqual([]);
});

test("only an earlier cluster that enforces policies can be cut off", () => {
  expect(mayBeCutOff(cluster)).toBe(true);
  expect(mayBeCutOff({ ...cluster, format: 11 })).toBe(false);
  expect(mayBeCutOff({ ...cluster, proxyMode: "userspace" })).toBe(false);
});
