// The classic Endpoints object of a Service (k8s.io/kubernetes/pkg/controller/endpoint).

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { endpoints } from "../../client/resources.ts";
import {
  addressTypes,
  endpointPorts,
  hostnameOf,
  isHeadless,
  labels,
  podAddresses,
  shouldPodBeInEndpoints,
  targetRefOf,
} from "../endpointslice/endpoints.ts";
import { withTriggerTime } from "../endpointslice/trigger-time.ts";
import { create, update, type Write } from "../framework/write.ts";

const MANAGED_BY = "endpoints.kubernetes.io/managed-by";
const OVER_CAPACITY = "endpoints.kubernetes.io/over-capacity";
/** The maximum number of addresses in one Endpoints object. */
const MAX_CAPACITY = 1000;

/** Whether this controller wrote the Endpoints. */
export const isManaged = ({ metadata }: coreV1.Endpoints): boolean =>
  ["endpoint-controller", "kubun.dev"].includes(metadata.labels?.[MANAGED_BY] ?? "");

/**
 * Returns the write that brings the Service's Endpoints up to date, or undefined if none is needed.
 * @param triggerTime The time of the earliest change that triggered this sync.
 */
export function reconcileEndpoints(
  service: coreV1.Service,
  pods: readonly coreV1.Pod[],
  current: coreV1.Endpoints | undefined,
  triggerTime?: string,
): Write | undefined {
  const { subsets, isTruncated } = truncate(subsetsOf(service, pods));
  const desired: Record<string, string> = { ...service.metadata.labels };
  delete desired[labels.headless];
  if (isHeadless(service)) desired[labels.headless] = "";
  desired[MANAGED_BY] = "endpoint-controller";
  const annotated = (others: Record<string, string>) => {
    const annotations = withTriggerTime(
      isTruncated ? { ...others, [OVER_CAPACITY]: "truncated" } : others,
      triggerTime,
    );
    return Object.keys(annotations).length > 0 ? { annotations } : {};
  };
  if (!current) {
    return create(endpoints, {
      apiVersion: "v1",
      kind: "Endpoints",
      metadata: {
        name: service.metadata.name,
        namespace: service.metadata.namespace,
        labels: desired,
        ...annotated({}),
      },
      ...(subsets.length > 0 ? { subsets } : {}),
    });
  }
  const { annotations, ...metadata } = current.metadata;
  const { [OVER_CAPACITY]: overCapacity, ...others } = annotations ?? {};
  const sameTruncation = (overCapacity === "truncated") === isTruncated;
  if (
    sameTruncation &&
    deepEqual(sorted(current.subsets ?? []), subsets) &&
    deepEqual(current.metadata.labels ?? {}, desired)
  )
    return undefined;
  return update(endpoints, {
    ...current,
    metadata: { ...metadata, labels: desired, ...annotated(others) },
    subsets,
  });
}

/**
 * Returns the write that copies the DNS servers' slices to the Endpoints of kube-dns, a Service
 * without a selector. Endpoints from another manager are left alone.
 */
export function reconcileDnsEndpoints(
  { metadata: { name, namespace, labels: serviceLabels } }: coreV1.Service,
  slices: readonly discoveryV1.EndpointSlice[],
  current: coreV1.Endpoints | undefined,
): Write | undefined {
  const subsets = sorted(
    slices.flatMap(({ endpoints: all, ports }): coreV1.EndpointSubset[] => {
      const addresses = (all ?? []).flatMap(({ addresses: [ip], conditions }) =>
        ip && conditions?.ready !== false ? [{ ip }] : [],
      );
      return addresses.length > 0
        ? [
            {
              addresses,
              ports: (ports ?? []).map(({ name, port, protocol }) => ({
                name,
                port: port!,
                protocol,
              })),
            },
          ]
        : [];
    }),
  );
  const desired = { ...serviceLabels, [labels.skipMirror]: "true", [MANAGED_BY]: "kubun.dev" };
  if (!current)
    return subsets.length > 0
      ? create(endpoints, {
          apiVersion: "v1",
          kind: "Endpoints",
          metadata: { name, namespace, labels: desired },
          subsets,
        })
      : undefined;
  if (
    current.metadata.labels?.[MANAGED_BY] !== "kubun.dev" ||
    deepEqual(sorted(current.subsets ?? []), subsets)
  )
    return undefined;
  return update(endpoints, { ...current, subsets });
}

function subsetsOf(service: coreV1.Service, pods: readonly coreV1.Pod[]): coreV1.EndpointSubset[] {
  const unready = service.spec?.publishNotReadyAddresses === true;
  const type = addressTypes(service)[0]!;
  const byPorts = new Map<string, coreV1.EndpointSubset>();
  for (const pod of pods) {
    const ip = podAddresses(pod, type)[0];
    if (!ip || !shouldPodBeInEndpoints(pod, unready)) continue;
    const ports = endpointPorts(service, pod).map(
      (p): coreV1.EndpointPort => ({
        ...(p.name ? { name: p.name } : {}),
        port: p.port!,
        protocol: p.protocol,
        ...(p.appProtocol ? { appProtocol: p.appProtocol } : {}),
      }),
    );
    if (ports.length === 0 && !((service.spec?.ports ?? []).length === 0 && isHeadless(service)))
      continue;
    const key = JSON.stringify(ports);
    const subset = byPorts.getOrInsertComputed(key, () => (ports.length > 0 ? { ports } : {}));
    const hostname = hostnameOf(pod, service);
    const address: coreV1.EndpointAddress = {
      ip,
      ...(hostname ? { hostname } : {}),
      ...(pod.spec.nodeName ? { nodeName: pod.spec.nodeName } : {}),
      ...targetRefOf(pod),
    };
    const field = unready || isReady(pod) ? "addresses" : "notReadyAddresses";
    subset[field] ??= [];
    subset[field].push(address);
  }
  return sorted([...byPorts.values()]);
}

const compare = (a: string, b: string) => (a < b ? -1 : a > b ? 1 : 0);
const byIp = (a: coreV1.EndpointAddress, b: coreV1.EndpointAddress) =>
  compare(a.ip, b.ip) || compare(a.targetRef?.uid ?? "", b.targetRef?.uid ?? "");

function sorted(subsets: readonly coreV1.EndpointSubset[]): coreV1.EndpointSubset[] {
  return subsets
    .map((s) => ({
      ...(s.addresses?.length ? { addresses: [...s.addresses].sort(byIp) } : {}),
      ...(s.notReadyAddresses?.length
        ? { notReadyAddresses: [...s.notReadyAddresses].sort(byIp) }
        : {}),
      ...(s.ports?.length
        ? {
            ports: [...s.ports].sort(
              (a, b) => compare(a.name ?? "", b.name ?? "") || a.port - b.port,
            ),
          }
        : {}),
    }))
    .sort((a, b) => compare(JSON.stringify(a.ports ?? []), JSON.stringify(b.ports ?? [])));
}

/**
 * Keeps 1000 addresses, preferring ready ones. Subsets shrink in proportion, so that no port loses
 * all its addresses.
 */
function truncate(subsets: coreV1.EndpointSubset[]): {
  subsets: coreV1.EndpointSubset[];
  isTruncated: boolean;
} {
  const count = (key: "addresses" | "notReadyAddresses") =>
    subsets.reduce((n, s) => n + (s[key]?.length ?? 0), 0);
  const [ready, unready] = [count("addresses"), count("notReadyAddresses")];
  if (ready + unready <= MAX_CAPACITY) return { subsets, isTruncated: false };
  const truncatedField = ready > MAX_CAPACITY ? "addresses" : "notReadyAddresses";
  const [capacity, total] =
    truncatedField === "addresses" ? [MAX_CAPACITY, ready] : [MAX_CAPACITY - ready, unready];
  let remaining = capacity;
  const kept = subsets.map((subset) => {
    const all = subset[truncatedField] ?? [];
    const part = all.slice(0, Math.min(remaining, Math.ceil((all.length / total) * capacity)));
    remaining -= part.length;
    return truncatedField === "addresses"
      ? { ...subset, addresses: part, notReadyAddresses: [] }
      : { ...subset, notReadyAddresses: part };
  });
  return {
    subsets: sorted(kept.filter((s) => s.addresses?.length || s.notReadyAddresses?.length)),
    isTruncated: true,
  };
}
