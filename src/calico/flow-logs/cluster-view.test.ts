import { afterEach, expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { endpointText, reasonText, stagedText } from "../../client/flow-text.ts";
import { InformerFactory } from "../../client/informer.ts";
import {
  type Collection,
  collection,
  networkPolicies,
  nodes,
  pods,
} from "../../client/resources.ts";
import { logger } from "../../platform/log.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { untilTrue } from "../../testing/until.ts";
import { ClusterView } from "./cluster-view.ts";
import { stagedKinds } from "./staged.ts";

const [stagedCalico, stagedGlobal, stagedKubernetes] = stagedKinds as [
  Collection,
  Collection,
  Collection,
];
const definitions = collection(
  "apiextensions.k8s.io",
  "v1",
  "customresourcedefinitions",
  "CustomResourceDefinition",
  "Cluster",
);
const [WEB, DB, NODE] = ["10.244.0.2", "10.244.1.2", "192.0.2.1"];
const denyAll = { podSelector: {}, policyTypes: ["Ingress"] };

let informers: InformerFactory;
afterEach(() => informers.stop());

async function start() {
  const api = new MemoryApi();
  const targetOf = (of: Collection) => (of === stagedGlobal ? of : { ...of, namespace: "shop" });
  const create = (of: Collection, spec: object) =>
    api.create(targetOf(of), { metadata: { name: "p" }, spec } as KubeObject);
  for (const { resource, group } of stagedKinds) {
    const status = { conditions: [{ type: "Established", status: "True" }] };
    await api.create(definitions, {
      metadata: { name: `${resource}.${group}` },
      status,
    } as KubeObject);
  }
  await api.create(nodes, {
    metadata: { name: "n2" },
    spec: {},
    status: { addresses: [{ type: "InternalIP", address: NODE }] },
  });
  for (const [app, podIP, nodeName] of [
    ["web", WEB, "n1"],
    ["db", DB, "n2"],
  ] as const) {
    const ownerReferences = [
      {
        apiVersion: "apps/v1",
        kind: "ReplicaSet",
        name: `${app}-5d8f`,
        uid: app,
        controller: true,
      },
    ];
    const metadata = {
      name: `${app}-5d8f-x`,
      labels: { app, "pod-template-hash": "5d8f" },
      ownerReferences,
    };
    await api.create(
      { ...pods, namespace: "shop" },
      { metadata, spec: { nodeName, containers: [] }, status: { podIP } },
    );
  }
  informers = new InformerFactory(api);
  const view = new ClusterView(informers, "n1", logger("test"));
  await view.start();
  const flow = (source = WEB, destination = DB) =>
    view.toFlow({ family: "IPv4", protocol: 6, source, destination, destinationPort: 5432 });
  return { api, create, flow, targetOf };
}

test("one node records a flow: that of the source pod, or else that of the destination", async () => {
  const { flow } = await start();
  expect(flow()).toMatchObject({
    source: { workload: "web" },
    destination: { workload: "db" },
    protocol: "TCP",
    port: 5432,
  });
  expect([flow(DB, WEB), flow(NODE, DB)]).toEqual([undefined, undefined]);
  expect([NODE, "203.0.113.9"].map((ip) => endpointText(flow(ip, WEB)!.source))).toEqual([
    "192.0.2.1 (n2)",
    "203.0.113.9",
  ]);
});

test.each<[Collection, object, string]>([
  [stagedKubernetes, denyAll, "no ingress rule of StagedKubernetesNetworkPolicy shop/p matches"],
  [
    stagedCalico,
    { selector: "app == 'web'", egress: [{ action: "Deny" }] },
    "StagedNetworkPolicy shop/p spec.egress[0]",
  ],
  [
    stagedGlobal,
    { selector: "app == 'db'", ingress: [{ action: "Deny" }] },
    "StagedGlobalNetworkPolicy p spec.ingress[0]",
  ],
])(
  "a staged policy does not change the verdict, and reports its own (%#)",
  async (of, spec, reason) => {
    const { api, create, flow, targetOf } = await start();
    await create(of, spec);
    await untilTrue(() => flow()!.staged !== undefined);
    expect([flow()!.verdict!.allowed, stagedText(flow()!.staged)]).toEqual([
      true,
      `would deny: ${reason}`,
    ]);
    await api.delete({ ...targetOf(of), name: "p" });
    await untilTrue(() => flow()!.staged === undefined);
  },
);

test.each<[object, string]>([
  [{ stagedAction: "Delete" }, "no policy applies"],
  [{ podSelector: { matchLabels: { app: "web" } } }, "no policy applies"],
  [{ ...denyAll, ingress: [{}] }, "StagedKubernetesNetworkPolicy shop/p spec.ingress[0]"],
])("a staged policy %j takes the place of the enforced one of its name", async (spec, reason) => {
  const { create, flow } = await start();
  await create(networkPolicies, denyAll);
  await create(stagedKubernetes, spec);
  await untilTrue(() => flow()!.staged?.allowed === true && !flow()!.verdict!.allowed);
  expect(reasonText(flow()!.verdict)).toBe("no ingress rule of NetworkPolicy shop/p matches");
  expect(stagedText(flow()!.staged)).toBe(`would allow: ${reason}`);
});
