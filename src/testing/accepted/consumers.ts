// Feeds stored objects to the core of each component that reads them, as its shell would. Each
// function throws if the core does, or if its output could not be encoded.

import { expect } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { serviceKeyOf } from "../../api/rules/endpoint-slices.ts";
import { type Family, formatAddress, parseAddress } from "../../api/rules/ip.ts";
import { SelectorError } from "../../api/rules/selectors.ts";
import { compile } from "../../calico/bgp/config/compile.ts";
import { type Resources, resourceKeyByKind } from "../../calico/bgp/config/resources.ts";
import {
  calicoPolicy,
  checkHostEndpoint,
  hostEndpointMember,
  networkSetMember,
  tierOf,
} from "../../calico/felix/convert/calico.ts";
import { clusterNetworkPolicy } from "../../calico/felix/convert/cluster-policy.ts";
import { failsafePortsOf } from "../../calico/felix/convert/configuration.ts";
import {
  memberOfPod,
  namespaceLabels,
  networkPolicy,
} from "../../calico/felix/convert/kubernetes.ts";
import { memberOfSlice } from "../../calico/felix/convert/services.ts";
import { Graph } from "../../calico/felix/graph/graph.ts";
import { PolicyTable } from "../../calico/felix/rules/policy-table.ts";
import { overlayHostOf } from "../../calico/overlay/hosts.ts";
import { felixSpecFor } from "../../calico/resources/felix.ts";
import { keyOf } from "../../client/resources.ts";
import {
  hostNetworkPodPart,
  peerPart,
  servicePart,
  slicePart,
} from "../../cluster/node/guard-state.ts";
import {
  encodeQuery,
  encodeQuestion,
  encodeReply,
  parseQuery,
  RecordType,
} from "../../dns/wire.ts";
import { Zone } from "../../dns/zone.ts";
import { buildPlan } from "../../gateway/core/plan.ts";
import { endpointsOf } from "../../gateway/data/balancer.ts";
import { Router } from "../../gateway/data/router.ts";
import { CLASS_NAME, CONTROLLER } from "../../gateway/model/ownership.ts";
import { renderTable } from "../../network/guard/nftables.ts";
import { Maglev } from "../../network/maglev/maglev.ts";
import { mergeStates } from "../../network/model/model.ts";
import { clusterRules } from "../../network/model/rules.ts";
import { modelOf } from "../../network/model/testing.ts";
import { NftTable } from "../../network/table.ts";
import { familySyntax } from "../../proxy/family.ts";
import { healthCheckOf } from "../../proxy/health-checks.ts";
import { serviceFragment } from "../../proxy/rules.ts";
import { servicePorts } from "../../proxy/service-ports.ts";
import { networksFragment, proxyBase } from "../../proxy/table.ts";
import { planService } from "../../proxy/userspace-frontends.ts";
import type { Draft } from "./samples.ts";

export const NODE = "node-1";
export const NODE_IP = "198.51.100.2";
const families: readonly Family[] = ["IPv4", "IPv6"];
const podCidrs = { IPv4: ["10.244.0.0/16"], IPv6: ["fd00:10:244::/56"] };
const localNode = { node: NODE, zone: "a", addresses: [NODE_IP] };

const ofKind = <T = Draft>(objects: readonly KubeObject[], kind: string): T[] =>
  objects.filter((object) => object.kind === kind) as T[];

function servicesOf(objects: readonly KubeObject[]): [core.Service, discovery.EndpointSlice[]][] {
  const slices = Map.groupBy(ofKind(objects, "EndpointSlice"), serviceKeyOf);
  return ofKind(objects, "Service").map((service) => [service, slices.get(keyOf(service)) ?? []]);
}

const serviceCidrsOf = (objects: readonly KubeObject[]): string[] =>
  ofKind<networking.ServiceCIDR>(objects, "ServiceCIDR").flatMap(({ spec }) => spec?.cidrs ?? []);

function expectSocketAddress(ip: string, port: number): void {
  if (!parseAddress(ip) || port < 1 || port > 65_535)
    throw new RangeError(`${ip} port ${port} is not the address of a socket`);
}

/** Returns the script of each family's table. */
export function proxyRules(objects: readonly KubeObject[]): string[] {
  const maglev = new Maglev();
  return families.map((family) => {
    const base = proxyBase({ family, podCidrs: podCidrs[family], localhostNodePorts: true });
    const table = new NftTable({ family: familySyntax[family].ip, name: "proxy" }, base);
    const serviceCidrs = serviceCidrsOf(objects);
    table.set("networks", networksFragment(family, { serviceCidrs, hostRoutedCidrs: [] }));
    for (const [service, slices] of servicesOf(objects)) {
      const ports = servicePorts(service, slices, localNode, family);
      table.set(keyOf(service), serviceFragment(ports, { family, hasPodCidrs: true, maglev }));
      healthCheckOf(service, slices, NODE);
    }
    return table.script()!.text;
  });
}

/** Returns the script of each family's table, on a machine that has every endpoint's address. */
export function guardRules(objects: readonly KubeObject[]): string[] {
  const slices = ofKind<discovery.EndpointSlice>(objects, "EndpointSlice");
  const addresses = slices.flatMap(({ endpoints }) => endpoints?.flatMap((e) => e.addresses) ?? []);
  const own = new Set(addresses.flatMap((text) => parseAddress(text) ?? []).map(formatAddress));
  const parts = [
    ...ofKind(objects, "Service").map((service) => servicePart(service, true)),
    ...slices.map((slice) => slicePart(slice, own, [])),
    ...ofKind(objects, "Pod").map(hostNetworkPodPart),
    ...ofKind(objects, "Node").map(peerPart),
  ];
  const state = mergeStates(parts.filter((part) => part !== undefined));
  return families.map((family) => {
    const model = modelOf({ families: [family], state });
    for (const { ip, port } of model.published) expectSocketAddress(ip, port);
    return renderTable(family, "guard", clusterRules(model), true).script;
  });
}

export function planRelay(objects: readonly KubeObject[]): void {
  for (const family of families)
    for (const [service, slices] of servicesOf(objects)) {
      const { frontends } = planService(servicePorts(service, slices, localNode, family), {
        family,
        podCidrs: podCidrs[family],
        hostCidrs: [],
        serviceCidrs: [],
        localNetworks: [`${NODE_IP}/32`],
        nodePortAddresses: [NODE_IP],
        netns: "services",
      });
      for (const { ip, port } of frontends.flatMap((each) => [
        each,
        ...each.pools.flatMap(({ backends }) => backends),
      ]))
        expectSocketAddress(ip, port);
    }
}

export function answerDns(objects: readonly KubeObject[]): void {
  const zone = new Zone({ domain: "cluster.local", ttl: 30, pods: "verified" });
  const options = { dnssecOk: false, checkingDisabled: false };
  for (const [service, slices] of servicesOf(objects)) {
    zone.setService(keyOf(service), service, slices);
    const name = `${service.metadata.name}.${service.metadata.namespace}.svc.cluster.local`;
    for (const type of [RecordType.A, RecordType.AAAA, RecordType.SRV]) {
      const reply = zone.lookup(name, type);
      encodeReply(parseQuery(encodeQuery(1, encodeQuestion(name, type), options)), reply, 65_535);
      for (const { data } of reply.answers)
        if (data.type === "SRV") expectSocketAddress(NODE_IP, data.port);
    }
  }
}

function feedGraph(graph: Graph, object: Draft): void {
  const { apiVersion, kind, metadata } = object as KubeObject;
  const key = `${kind} ${keyOf(object)}`;
  const inherited = metadata.namespace ? [namespaceLabels(metadata.namespace)] : [];
  if (kind === "Pod") graph.setWorkload(key, memberOfPod(object, inherited), true);
  else if (kind === "EndpointSlice") graph.setMember(key, memberOfSlice(object));
  else if (kind === "Tier") graph.setTier(metadata.name!, tierOf(object));
  else if (kind!.endsWith("NetworkSet")) graph.setMember(key, networkSetMember(object, inherited));
  else if (kind === "HostEndpoint") {
    checkHostEndpoint(object);
    graph.setMember(key, hostEndpointMember(object), true);
  } else if (/^(Global|Cluster)?NetworkPolicy$/.test(kind!)) {
    const policy =
      kind === "ClusterNetworkPolicy"
        ? clusterNetworkPolicy(object, () => {})
        : (apiVersion === "networking.k8s.io/v1" ? networkPolicy : calicoPolicy)(object);
    graph.setPolicy(policy.name, policy);
  }
}

/** Returns the script of each family's table. */
export function felixRules(objects: readonly KubeObject[]): string[] {
  const graph = new Graph();
  for (const object of objects)
    try {
      feedGraph(graph, object);
    } catch (error) {
      // Felix reports such an object, and goes on without it.
      const isInvalid = error instanceof RangeError || error instanceof SelectorError;
      if (!isInvalid || object.apiVersion === "networking.k8s.io/v1") throw error;
    }
  const changes = graph.takeChanges();
  const spec = felixSpecFor(ofKind(objects, "FelixConfiguration"), NODE);
  const failsafe = {
    inbound: failsafePortsOf(spec.failsafeInboundHostPorts) ?? [],
    outbound: failsafePortsOf(spec.failsafeOutboundHostPorts) ?? [],
  };
  const guards = { vxlanPort: spec.vxlanPort };
  return families.map((family) => {
    const options = {
      name: "felix",
      podNetworks: podCidrs[family],
      bridge: "cali*",
      failsafe,
      guards,
    };
    const policies = new PolicyTable(family, options);
    policies.update(graph, changes);
    return policies.table.script()!.text;
  });
}

export function planRoutes(objects: readonly KubeObject[]): void {
  const resources = Object.fromEntries(
    Object.entries(resourceKeyByKind).map(([kind, key]) => [key, ofKind(objects, kind)]),
  ) as unknown as Resources;
  const self = {
    metadata: { name: NODE, annotations: { "projectcalico.org/IPv4Address": `${NODE_IP}/24` } },
    spec: {},
  };
  compile({ ...resources, nodes: [self, ...resources.nodes] }, NODE);
  for (const family of families) for (const node of resources.nodes) overlayHostOf(node, family);
}

export function planGateway(objects: readonly KubeObject[]): void {
  const lookup = (kind: string) => new Map(ofKind(objects, kind).map((o) => [keyOf(o), o]));
  const metadata = { name: CLASS_NAME };
  const { frontends } = buildPlan({
    now: "2020-01-01T00:00:00Z",
    ingressClasses: [
      { metadata, spec: { controller: CONTROLLER } },
      ...ofKind(objects, "IngressClass"),
    ],
    ingresses: ofKind(objects, "Ingress"),
    gatewayClasses: [
      { metadata, spec: { controllerName: CONTROLLER } },
      ...ofKind(objects, "GatewayClass"),
    ],
    gateways: ofKind(objects, "Gateway"),
    httpRoutes: ofKind(objects, "HTTPRoute"),
    grpcRoutes: ofKind(objects, "GRPCRoute"),
    referenceGrants: ofKind(objects, "ReferenceGrant"),
    namespaces: lookup("Namespace"),
    services: lookup("Service"),
    endpointSlices: lookup("EndpointSlice"),
    secrets: lookup("Secret"),
    serviceErrors: new Map(),
  });
  expect(frontends).not.toBeEmpty();
  new Router(frontends);
  for (const [, slices] of servicesOf(objects))
    for (const { host, port } of endpointsOf(slices, { port: "http" } as never))
      expectSocketAddress(host, port);
}
