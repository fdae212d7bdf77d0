// Endpoints for components, such as kube-scheduler, that run as pods in other distributions but as
// host processes in kubun. Monitoring stacks discover them through kube-system Services that select
// the usual pod labels, so kubun adds endpoints to such Services.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { serviceKeyOf } from "../../api/rules/endpoint-slices.ts";
import { matchesLabels } from "../../api/rules/label-matcher.ts";
import { type MonitoredComponent, metricsPorts } from "../../api/rules/metrics-ports.ts";
import { isComponentPod } from "../../api/rules/pods.ts";
import { FAKE_NODE_ANNOTATION } from "../../api/rules/well-known.ts";
import { endpointSlices, keyOf, nodes, services } from "../../client/resources.ts";
import type { ControllerContext } from "../framework/context.ts";
import { findPort, labels } from "./endpoints.ts";

const NAMESPACE = "kube-system";
export const DNS_SERVICE = "kube-system/kube-dns";

/** The objects that hold the components' addresses. */
export interface AddressSources {
  /** The slice of the Service default/kubernetes. */
  apiServers: discoveryV1.EndpointSlice | undefined;
  dnsSlices: readonly discoveryV1.EndpointSlice[];
  nodes: readonly coreV1.Node[];
}

const addressesOf = (slice: discoveryV1.EndpointSlice | undefined): string[] =>
  (slice?.endpoints ?? []).flatMap(({ addresses, conditions }) =>
    conditions?.ready === false ? [] : addresses,
  );

function proxyAddress({ metadata, status }: coreV1.Node): string[] {
  const address = status?.addresses?.find(({ type }) => type === "InternalIP")?.address;
  return address === undefined || metadata.annotations?.[FAKE_NODE_ANNOTATION] !== undefined
    ? []
    : [address];
}

/**
 * For each component, the labels that its pods have in a kubeadm cluster, and a function that finds
 * its addresses.
 */
const componentSpecs: Record<
  MonitoredComponent,
  { labels: Record<string, string>; addresses(sources: AddressSources): string[] }
> = {
  "kube-controller-manager": {
    labels: { component: "kube-controller-manager", tier: "control-plane" },
    addresses: (sources) => addressesOf(sources.apiServers),
  },
  "kube-scheduler": {
    labels: { component: "kube-scheduler", tier: "control-plane" },
    addresses: (sources) => addressesOf(sources.apiServers),
  },
  "kube-proxy": {
    labels: { "k8s-app": "kube-proxy" },
    addresses: (sources) => sources.nodes.flatMap(proxyAddress),
  },
  "kube-dns": {
    labels: { "k8s-app": "kube-dns" },
    addresses: (sources) => sources.dnsSlices.flatMap(addressesOf),
  },
};

/** The pod has no name or UID, because no object exists that an endpoint could refer to. */
const placeholderPod = (component: MonitoredComponent, podIP: string): coreV1.Pod => ({
  metadata: { namespace: NAMESPACE },
  spec: {
    containers: [
      { name: component, ports: [{ name: "metrics", containerPort: metricsPorts[component] }] },
    ],
  },
  status: { phase: "Running", podIP, conditions: [{ type: "Ready", status: "True" }] },
});

/**
 * Whether the Service selects the component. All its ports must target the metrics port. A Service
 * with other ports is meant for real pods, such as a user-installed DNS server.
 */
function selects({ metadata, spec }: coreV1.Service, component: MonitoredComponent): boolean {
  if (
    metadata.namespace !== NAMESPACE ||
    !spec?.ports?.length ||
    !matchesLabels(spec.selector, componentSpecs[component].labels)
  )
    return false;
  return spec.ports.every(
    (port) => findPort(placeholderPod(component, ""), port) === metricsPorts[component],
  );
}

/** Pods that stand in for the components that a Service selects. */
export function componentPods(
  service: coreV1.Service,
  components: readonly MonitoredComponent[],
  sources: () => AddressSources,
): coreV1.Pod[] {
  return components
    .filter((component) => selects(service, component))
    .flatMap((component) =>
      componentSpecs[component]
        .addresses(sources())
        .map((address) => placeholderPod(component, address)),
    );
}

export interface ComponentEndpoints {
  /**
   * Returns the selected pods, plus placeholder pods for the selected components. The components'
   * mirror pods are removed, because they would duplicate the endpoints and also match Services for
   * ports other than the metrics port.
   */
  withPlaceholderPods(service: coreV1.Service, selected: readonly coreV1.Pod[]): coreV1.Pod[];
  /** The slices that `kubun up` writes for its DNS servers. */
  dnsSlices(): discoveryV1.EndpointSlice[];
}

const isDnsSlice = (slice: discoveryV1.EndpointSlice): boolean =>
  serviceKeyOf(slice) === DNS_SERVICE && slice.metadata.labels?.[labels.managedBy] === "kubun.dev";

/**
 * Enqueues the Services of kube-system when a component's addresses change. Returns undefined if
 * there are no components.
 */
export function watchComponents(
  { informers }: ControllerContext,
  components: readonly MonitoredComponent[],
  enqueue: (service: string) => void,
): ComponentEndpoints | undefined {
  if (components.length === 0) return undefined;
  const [allServices, allSlices, allNodes] = [
    informers.for(services),
    informers.for(endpointSlices),
    informers.for(nodes),
  ];
  const enqueueAll = () => {
    for (const service of allServices.lister.list(NAMESPACE)) enqueue(keyOf(service));
  };
  const sliceChanged = (slice: discoveryV1.EndpointSlice) => {
    if (isDnsSlice(slice) || keyOf(slice) === "default/kubernetes") enqueueAll();
  };
  allSlices.on({
    add: sliceChanged,
    update: (_, slice) => sliceChanged(slice),
    delete: sliceChanged,
  });
  allNodes.on({
    add: enqueueAll,
    update: (before, after) => {
      if (!deepEqual(proxyAddress(before), proxyAddress(after))) enqueueAll();
    },
    delete: enqueueAll,
  });
  const dnsSlices = () => allSlices.lister.list(NAMESPACE).filter(isDnsSlice);
  const sources = (): AddressSources => ({
    apiServers: allSlices.lister.get("default/kubernetes"),
    dnsSlices: dnsSlices(),
    nodes: allNodes.lister.list(),
  });
  return {
    withPlaceholderPods: (service, selected) =>
      selected
        .filter((pod) => !isComponentPod(pod))
        .concat(componentPods(service, components, sources)),
    dnsSlices,
  };
}
