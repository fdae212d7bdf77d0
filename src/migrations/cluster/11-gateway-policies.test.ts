import { expect, test } from "bun:test";
import { CONTROLLER } from "../../api/rules/ingress-classes.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { cutOffBackends, KEYS, mayBeCutOff } from "./11-gateway-policies.ts";

const cluster = { format: 3, podCidr: "10.244.0.0/16", nodeName: "one" } as ClusterFile;

const gateway = {
  namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "kube-system" } },
  podSelector: { matchLabels: { "k8s-app": "kubun-gateway" } },
};

const metadata = { namespace: "default", name: "web" };

/** @param others replace or add objects; an encrypted one is undefined */
function cutOff(ingress: object[] | undefined, nodeName = "one", className = "kubun", others = {}) {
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
    ...others,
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
  expect(mayBeCutOff({ ...cluster, network: { name: "none" } })).toBe(false);
  expect(mayBeCutOff({ ...cluster, network: { name: "calico" } })).toBe(true);
});

const cutOffWith = (others: object) => cutOff(ownNamespace, "one", "kubun", others);

const ingressTo = (name: string, port: object) => ({
  "ingress/default/web": {
    metadata,
    spec: { rules: [{}, { http: { paths: [{ backend: { service: { name, port } } }] } }] },
  },
});
const routeIn = (namespace: string, ref: object) => ({
  "ingress/default/web": undefined,
  [`gateway.networking.k8s.io/httproutes/${namespace}/shop`]: {
    metadata: { namespace, name: "shop" },
    spec: { rules: [{}, { backendRefs: [{ name: "web", port: 80, ...ref }] }] },
  },
});
const service = (spec: object) => ({
  "services/specs/default/web": { metadata, spec: { selector: { app: "web" }, ...spec } },
});
const ports = [
  { name: "admin", port: 81, targetPort: "admin" },
  { name: "web", port: 80, targetPort: 3000 },
];
const INGRESS = ["the Ingress default/web"];

test.each<[string, object, string[]]>([
  ["a rule's path", ingressTo("web", { number: 80 }), INGRESS],
  ["a port's name", { ...ingressTo("web", { name: "web" }), ...service({ ports }) }, INGRESS],
  ["a port that no pod has", { ...ingressTo("web", { number: 81 }), ...service({ ports }) }, []],
  ["a port that the Service lacks", ingressTo("web", { number: 82 }), []],
  ["a missing Service", ingressTo("other", { number: 80 }), []],
  ["a Service without a selector", service({ ports, selector: undefined }), []],
  ["a Service of other pods", service({ ports, selector: { app: "db" } }), []],
  ["an HTTPRoute", routeIn("default", {}), ["the HTTPRoute default/shop"]],
  ["a route across namespaces", routeIn("a", { namespace: "default" }), ["the HTTPRoute a/shop"]],
  ["a route to a namesake", routeIn("a", {}), []],
  [
    "a pod that has not started",
    {
      "pods/default/web": {
        metadata: { ...metadata, labels: { app: "web" } },
        spec: { containers: [{ ports: [{ name: "http", containerPort: 3000 }] }] },
      },
    },
    [],
  ],
])("the backends behind %s", (_, others, owners) => {
  const found = cutOffWith(others);
  expect(found.map(({ description }) => description.split(" to ")[0])).toEqual(owners);
});

const policy = (name: string, spec: object, namespace = "default") => ({
  [`networkpolicies/${namespace}/${name}`]: { metadata: { namespace, name }, spec },
});

test("the patch goes into a policy that isolates the backend already", () => {
  const [found] = cutOffWith({
    ...policy("own", { podSelector: {}, policyTypes: ["Egress"] }),
    ...policy("db", { podSelector: { matchLabels: { app: "db" } }, policyTypes: ["Ingress"] }),
    ...policy("web", { podSelector: { matchLabels: { app: "web" } }, policyTypes: ["Ingress"] }),
  });
  expect(found!.patch).toContain("web");
});

test("a policy that stops the gateway's egress cuts it off, and no patch of the backend's helps", () => {
  const closed = policy("closed", { podSelector: {}, policyTypes: ["Egress"] }, "kube-system");
  expect(cutOff([{}], "one", "kubun", closed)).toEqual([
    { description: expect.stringMatching(/egress: no rule of .*closed/), patch: undefined },
  ]);
});

test("Calico's policies count too, and get no patch", () => {
  const calico = {
    "networkpolicies/default/own": undefined,
    "crd.projectcalico.org/globalnetworkpolicies/closed": {
      kind: "GlobalNetworkPolicy",
      metadata: { name: "closed" },
      spec: { selector: "app == 'web'", types: ["Ingress"] },
    },
  };
  expect(cutOffWith(calico)).toEqual([
    { description: expect.stringMatching(/ingress: no rule of .*closed/), patch: undefined },
  ]);
  expect(cutOffWith({ ...calico, ...policy("own", { policyTypes: ["Ingress"] }) })).toHaveLength(1);
  expect(cutOffWith({ "networkpolicies/default/own": undefined })).toEqual([]);
});
