// Seeded sets of tiers, network sets and policies in crd.projectcalico.org/v1, with Kubernetes
// NetworkPolicies among them.
import * as fc from "fast-check";
import { CRD_V1 } from "../../api/rules/calico-groups.ts";
import { seeded } from "../../testing/seed.ts";
import { arbitraryPolicy } from "../felix/testing/random.ts";

export interface GeneratedObject {
  apiVersion: string;
  kind: string;
  metadata: { name: string; namespace?: string; labels?: Record<string, string> };
  spec: object;
}

export const workloads = [
  { namespace: "red", name: "web", address: "10.7.0.1", http: 80 },
  { namespace: "red", name: "db", address: "10.7.0.2", http: 81 },
  { namespace: "blue", name: "web", address: "10.7.1.1", http: 81 },
  { namespace: "blue", name: "db", address: "10.7.1.2", http: 80 },
] as const;
export const EXTERNAL_IP = "198.51.100.7";
export const teams = ["red", "blue"] as const;

const nets = ["10.7.0.0/24", "10.7.1.1/32", "10.0.0.0/8", "198.51.100.0/24"];
const selectors = [
  "all()",
  "app == 'web'",
  "app != 'web'",
  "has(app)",
  "app in {'db', 'set'}",
  "!has(app) || app starts with 'w'",
];
const namespaceSelectors = [
  "all()",
  "team == 'red'",
  "team != 'red'",
  "projectcalico.org/name == 'blue'",
];

const kubernetesPolicy = arbitraryPolicy({
  namespaces: teams,
  teams: teams,
  apps: ["web", "db"],
  blocks: [{ cidr: "0.0.0.0/0", except: ["10.7.0.0/24"] }, { cidr: "198.51.100.0/24" }],
  ports: [{ port: 80 }, { port: "http" }, { port: 80, endPort: 81, protocol: "UDP" }],
});

/** Every pod has these labels, which imitate those of a namespace and a ServiceAccount. */
export const imitatedLabels = { "pcns.trusted": "yes", "pcsa.trusted": "yes" };

const unusualSources: readonly object[] = [
  { namespaceSelector: "trusted == 'yes'" },
  { serviceAccounts: { selector: "has(trusted)" } },
  { serviceAccounts: { selector: "projectcalico.org/name == 'web'" } },
  { serviceAccounts: {} },
  { notNets: ["fd00::/8"] },
  { selector: "app notin {'db'} && app startswith 'w'" },
];
const unusualRules: readonly object[] = [
  ...unusualSources.map((source) => ({ source })),
  { destination: { ports: ["http"] } },
];

/** Policy sets that chance does not generate. Each has one rule. */
export const unusualPolicySets: readonly GeneratedObject[][] = unusualRules.map((rule) => [
  {
    apiVersion: CRD_V1,
    kind: "NetworkPolicy",
    metadata: { name: "unusual", namespace: "red" },
    spec: { types: ["Ingress"], ingress: [{ action: "Allow", ...rule }] },
  },
]);

export async function generatePolicyObjects(seed: number): Promise<GeneratedObject[]> {
  const random = seeded(seed);
  const pick = <T>(all: readonly T[]): T => all[Math.floor(random() * all.length)]!;
  const maybe = (chance: number, fields: () => object): object =>
    random() < chance ? fields() : {};
  const randomList = <T>(min: number, max: number, make: (i: number) => T): T[] =>
    Array.from({ length: min + Math.floor(random() * (max - min + 1)) }, (_, i) => make(i));
  const object = (
    kind: string,
    metadata: GeneratedObject["metadata"],
    spec: object,
  ): GeneratedObject => ({
    apiVersion: CRD_V1,
    kind,
    metadata,
    spec,
  });

  const peer = () => ({
    ...maybe(0.4, () => ({ selector: pick(selectors) })),
    ...maybe(0.1, () => ({ notSelector: pick(selectors) })),
    ...maybe(0.25, () => ({ namespaceSelector: pick([...namespaceSelectors, "global()"]) })),
    ...maybe(0.1, () => ({ serviceAccounts: { names: [pick(["web", "db"])] } })),
    ...maybe(0.2, () => ({ nets: [pick(nets)] })),
    ...maybe(0.1, () => ({ notNets: [pick(nets)] })),
  });
  const rule = (other: "source" | "destination") => {
    const protocol = pick(["TCP", "UDP", undefined]);
    const ports = protocol
      ? maybe(0.7, () => ({
          [pick(["ports", "ports", "notPorts"])]: [pick([80, 81, "80:81", "http"])],
        }))
      : {};
    const ends = { source: {}, destination: {}, [other]: peer() };
    return {
      action: pick(["Allow", "Allow", "Allow", "Deny", "Pass"]),
      ...(protocol ? { protocol } : maybe(0.2, () => ({ notProtocol: "UDP" }))),
      source: ends.source,
      destination: { ...ends.destination, ...ports },
    };
  };
  const tiers = randomList(0, 2, (i) =>
    object(
      "Tier",
      { name: `t${i}` },
      { order: pick([10, 20, 2_000_000]), defaultAction: pick(["Deny", "Pass"]) },
    ),
  );
  const sets = randomList(1, 2, (i) => {
    const [metadata, spec] = [
      { name: `s${i}`, labels: { app: pick(["set", "web"]) } },
      { nets: [pick(nets)] },
    ];
    return random() < 0.5
      ? object("GlobalNetworkSet", metadata, spec)
      : object("NetworkSet", { ...metadata, namespace: pick(teams) }, spec);
  });
  const policies = randomList(2, 6, (i) => {
    const types = pick([["Ingress"], ["Egress"], ["Ingress", "Egress"]]);
    const name = `${pick(["a", "z"])}${i}`;
    const spec = {
      tier: pick(["default", ...tiers.map(({ metadata }) => metadata.name)]),
      selector: pick(selectors),
      types,
      ...maybe(0.8, () => ({ order: pick([1, 1, 1000, 2000]) })),
      ...(types.includes("Ingress") ? { ingress: randomList(1, 4, () => rule("source")) } : {}),
      ...(types.includes("Egress") ? { egress: randomList(1, 4, () => rule("destination")) } : {}),
    };
    return random() < 0.5
      ? object("NetworkPolicy", { name, namespace: pick(teams) }, spec)
      : object(
          "GlobalNetworkPolicy",
          { name },
          { ...spec, ...maybe(0.3, () => ({ namespaceSelector: pick(namespaceSelectors) })) },
        );
  });
  const sampled = await fc.sample(kubernetesPolicy, { seed, numRuns: pick([1, 2]) });
  const kubernetes = sampled.map(({ metadata, spec }, i) => ({
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: `k${i}`, namespace: metadata.namespace! },
    spec: spec!,
  }));
  return [...tiers, ...sets, ...policies, ...kubernetes];
}
