// Mirrors manually written Endpoints to EndpointSlices
// (k8s.io/kubernetes/pkg/controller/endpointslicemirroring).
import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { formatAddress, parseAddress } from "../../api/rules/ip.ts";
import { endpointSlices, endpoints as endpointsCollection } from "../../client/resources.ts";
import { type AddressType, labels, portsKey } from "../endpointslice/endpoints.ts";
import { controllerReference } from "../framework/controller-ref-manager.ts";
import { create, event, remove, update, type Write } from "../framework/write.ts";

type Slice = discoveryV1.EndpointSlice;

export const MIRROR_MANAGER = "endpointslicemirroring-controller.k8s.io";
/**
 * Annotations that describe only the Endpoints object, and are not copied to its EndpointSlices.
 */
const annotationsToSkip: ReadonlySet<string> = new Set([
  "endpoints.kubernetes.io/last-change-trigger-time",
  "kubectl.kubernetes.io/last-applied-configuration",
]);

export interface MirrorInput {
  endpoints: coreV1.Endpoints;
  /** The slices that this controller created for the Endpoints. */
  slices: readonly Slice[];
  /** The maximum number of addresses to mirror per subset. */
  maxEndpointsPerSubset: number;
}

export function mirrorEndpoints({
  endpoints,
  slices,
  maxEndpointsPerSubset,
}: MirrorInput): Write[] {
  const { desired, invalid, skipped } = desiredSlices(endpoints, maxEndpointsPerSubset);
  const existing = Map.groupBy(slices, sliceKey);
  const updateIfChanged = (slice: Slice, next: Slice): Write[] => {
    const { labels, annotations, ownerReferences } = next.metadata;
    const metadata = { ...slice.metadata, labels, annotations, ownerReferences };
    const after = { ...slice, metadata, endpoints: next.endpoints, ports: next.ports };
    return deepEqual(slice, after) ? [] : [update(endpointSlices, after)];
  };
  const writes: Write[] = [];
  const toCreate: Slice[] = [];
  for (const slice of desired) {
    const found = existing.get(sliceKey(slice))?.shift();
    if (found) writes.push(...updateIfChanged(found, slice));
    else toCreate.push(slice);
  }
  // Turn a deletion and a creation into one update.
  const toDelete = [...existing.values()].flat();
  for (const slice of toCreate) {
    const at = toDelete.findIndex((d) => d.addressType === slice.addressType);
    if (at >= 0) writes.push(...updateIfChanged(toDelete.splice(at, 1)[0]!, slice));
    // The garbage collector may be deleting the slices of these Endpoints.
    else if (!endpoints.metadata.deletionTimestamp) writes.push(create(endpointSlices, slice));
  }
  writes.push(...toDelete.map((s) => remove(endpointSlices, s)));
  const warn = (reason: string, message: string) =>
    writes.push(event(endpointsCollection, endpoints, "Warning", reason, message));
  if (invalid > 0)
    warn(
      "InvalidIPAddress",
      `Skipped ${invalid} invalid IP addresses when mirroring to EndpointSlices`,
    );
  if (skipped > 0)
    warn(
      "TooManyAddressesToMirror",
      `A max of ${maxEndpointsPerSubset} addresses can be mirrored to EndpointSlices per Endpoints subset. ${skipped} addresses were skipped`,
    );
  return writes;
}

const sliceKey = ({ addressType, ports }: Slice) => `${addressType} ${portsKey(ports ?? [])}`;

/** Builds one EndpointSlice for each combination of IP family and port set. */
function desiredSlices(
  endpoints: coreV1.Endpoints,
  limit: number,
): { desired: Slice[]; invalid: number; skipped: number } {
  const desired: Slice[] = [];
  let [invalid, skipped] = [0, 0];
  for (const { ports, addresses } of repackSubsets(endpoints.subsets ?? [])) {
    const byType = new Map<AddressType, discoveryV1.Endpoint[]>();
    let mirroredCount = 0;
    for (const entry of addresses) {
      if (mirroredCount === limit) {
        skipped++;
        continue;
      }
      const ip = parseAddress(entry.address.ip);
      if (!ip) {
        invalid++;
        continue;
      }
      mirroredCount++;
      byType.getOrInsert(ip.family, []).push(endpointOf(entry, formatAddress(ip)));
    }
    for (const [type, list] of byType) desired.push(newSlice(endpoints, type, list, ports));
  }
  return { desired, invalid, skipped };
}

interface AddressState {
  address: coreV1.EndpointAddress;
  ready: boolean;
}

/**
 * Regroups addresses by their set of ports, ready addresses first. An address listed as both ready
 * and not ready is not ready.
 */
function repackSubsets(
  subsets: readonly coreV1.EndpointSubset[],
): { ports: discoveryV1.EndpointPort[]; addresses: AddressState[] }[] {
  const byPort = new Map<
    string,
    { port: discoveryV1.EndpointPort[]; addresses: Map<string, AddressState> }
  >();
  for (const subset of subsets) {
    const ports = subset.ports?.length ? subset.ports.map((p) => [portOf(p)]) : [[]];
    for (const port of ports) {
      const key = portsKey(port);
      const { addresses } =
        byPort.get(key) ?? byPort.set(key, { port, addresses: new Map() }).get(key)!;
      for (const address of subset.addresses ?? [])
        if (!addresses.has(nameOf(address)))
          addresses.set(nameOf(address), { address, ready: true });
      for (const address of subset.notReadyAddresses ?? [])
        addresses.set(nameOf(address), { address, ready: false });
    }
  }
  const groups = new Map<
    string,
    { ports: discoveryV1.EndpointPort[]; addresses: AddressState[] }
  >();
  for (const { port, addresses } of byPort.values()) {
    const sorted = [...addresses].sort(
      ([a, p], [b, q]) => Number(q.ready) - Number(p.ready) || (a < b ? -1 : 1),
    );
    const key = JSON.stringify(sorted.map(([name, { ready }]) => [name, ready]));
    const group = groups.get(key);
    if (group) group.ports.push(...port);
    else groups.set(key, { ports: [...port], addresses: sorted.map(([, entry]) => entry) });
  }
  return [...groups.values()];
}

const nameOf = ({ ip, targetRef }: coreV1.EndpointAddress) => `${ip} ${targetRef?.uid ?? ""}`;

const portOf = ({
  name,
  port,
  protocol,
  appProtocol,
}: coreV1.EndpointPort): discoveryV1.EndpointPort => ({
  name: name ?? "",
  protocol: protocol ?? "TCP",
  port,
  ...(appProtocol ? { appProtocol } : {}),
});

const endpointOf = (
  { address: { hostname, targetRef, nodeName }, ready }: AddressState,
  ip: string,
): discoveryV1.Endpoint => ({
  addresses: [ip],
  conditions: { ready },
  ...(hostname ? { hostname } : {}),
  ...(targetRef ? { targetRef } : {}),
  ...(nodeName ? { nodeName } : {}),
});

function newSlice(
  endpoints: coreV1.Endpoints,
  addressType: AddressType,
  list: discoveryV1.Endpoint[],
  ports: discoveryV1.EndpointPort[],
): Slice {
  const { name = "", namespace, annotations = {} } = endpoints.metadata;
  const kept = Object.entries(annotations).filter(([key]) => !annotationsToSkip.has(key));
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: {
      generateName: `${name}-`,
      namespace,
      labels: {
        ...endpoints.metadata.labels,
        [labels.serviceName]: name,
        [labels.managedBy]: MIRROR_MANAGER,
      },
      annotations: kept.length > 0 ? Object.fromEntries(kept) : undefined,
      ownerReferences: [controllerReference(endpointsCollection, endpoints)],
    },
    addressType,
    endpoints: list,
    ports,
  };
}
