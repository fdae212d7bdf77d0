// Builds the graph and rules for a test world, with all endpoints on one node.

import { protocols } from "../../../api/rules/calico-values.ts";
import { FakeNft } from "../../../network/testing.ts";
import { calicoPolicy, hostEndpointMember, networkSetMember, tierOf } from "../convert/calico.ts";
import { namespaceLabels, serviceAccountLabelsOf } from "../convert/kubernetes.ts";
import { Graph } from "../graph/graph.ts";
import type { Failsafe } from "../rules/hosts.ts";
import { PolicyTable } from "../rules/policy-table.ts";
import { PacketFilter } from "./packets.ts";
import { type CalicoWorld, type ModelEndpoint, resourceOf } from "./reference-calico.ts";

export interface CalicoFixture {
  graph: Graph;
  filter: PacketFilter;
}

function memberOf(
  { namespace = "", account = "", labels, nets, ports = {} }: ModelEndpoint,
  { namespaces, accounts }: CalicoWorld,
) {
  const inherited = [
    namespaceLabels(namespace, namespaces[namespace]),
    serviceAccountLabelsOf(account, accounts[account]),
  ];
  const named = Object.entries(ports).map(([name, text]) => {
    const [protocol, port] = text.split("/") as [string, string];
    return { name, protocol: protocols[protocol.toLowerCase()]!, port: Number(port) };
  });
  return {
    labels: [...inherited, { ...labels, "projectcalico.org/orchestrator": "k8s" }],
    addresses: nets,
    ports: named,
  };
}

/**
 * An entry is a host endpoint if it has an interface, a pod if it has an account, and otherwise a
 * network set.
 */
export function buildCalico(world: CalicoWorld, failsafe?: Failsafe): CalicoFixture {
  const graph = new Graph();
  const table = new PolicyTable("IPv4", {
    name: "t",
    podNetworks: ["10.244.0.0/24"],
    ...(failsafe ? { failsafe } : {}),
  });
  for (const { name, order, defaultAction } of world.tiers)
    graph.setTier(name, tierOf({ metadata: { name }, spec: { order, defaultAction } }));
  for (const policy of world.policies.map((p) => calicoPolicy(resourceOf(p))))
    graph.setPolicy(policy.name, policy);
  for (const [i, end] of world.endpoints.entries()) {
    const { namespace, labels, nets, interfaceName, open } = end;
    const metadata = { name: `e${i}`, labels };
    if (interfaceName) {
      const spec = {
        node: "n",
        interfaceName,
        expectedIPs: nets,
        profiles: open ? ["projectcalico-default-allow"] : [],
      };
      graph.setMember(`host ${i}`, hostEndpointMember({ metadata, spec }), true);
    } else if (end.account !== undefined) graph.setMember(`pod ${i}`, memberOf(end, world), true);
    else {
      const inherited = namespace ? [namespaceLabels(namespace, world.namespaces[namespace])] : [];
      graph.setMember(`set ${i}`, networkSetMember({ metadata, spec: { nets } }, inherited));
    }
  }
  table.update(graph, graph.takeChanges());
  const nft = new FakeNft();
  nft.apply(table.table.script()!.text);
  return { graph, filter: new PacketFilter(nft) };
}
