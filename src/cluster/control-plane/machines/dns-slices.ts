// Every control plane machine runs a DNS server. Each has an EndpointSlice of its own, because
// their ports differ.
import type * as discovery from "../../../api/gen/discovery/v1.ts";
import { SERVICE_NAME_LABEL } from "../../../api/rules/well-known.ts";
import {
  DNS_SERVICE_NAME,
  DNS_SLICE_MANAGER,
  dnsSlice,
  MANAGED_BY_LABEL,
} from "../../model/dns-slice.ts";
import type { MachineRecords } from "./records.ts";

type Slice = discovery.EndpointSlice;

export const SLICE_SELECTOR = `${SERVICE_NAME_LABEL} in (kubernetes,${DNS_SERVICE_NAME})`;

export interface SliceChanges {
  create: Slice[];
  /** Each update carries the resourceVersion that the decision was based on. */
  update: Slice[];
  remove: Slice[];
}

const isDnsSlice = ({ metadata: { namespace, labels } }: Slice): boolean =>
  namespace === "kube-system" &&
  labels?.[SERVICE_NAME_LABEL] === DNS_SERVICE_NAME &&
  labels[MANAGED_BY_LABEL] === DNS_SLICE_MANAGER;

const summary = ({ endpoints, ports }: Slice): string =>
  JSON.stringify([
    (endpoints ?? []).map(({ addresses, conditions }) => [addresses, conditions?.ready]),
    ports?.map(({ port }) => port),
  ]);

/**
 * A machine counts as alive while its API server is an endpoint of the `kubernetes` Service. Those
 * endpoints come from leases in etcd, so all machines compute the same slices and do not overwrite
 * each other's changes.
 */
export function dnsSliceChanges(records: MachineRecords, slices: readonly Slice[]): SliceChanges {
  const changes: SliceChanges = { create: [], update: [], remove: [] };
  const apiServers = slices.find(
    ({ metadata }) => metadata.namespace === "default" && metadata.name === "kubernetes",
  );
  const alive = apiServers && new Set(apiServers.endpoints?.flatMap(({ addresses }) => addresses));
  const existing = new Map(slices.filter(isDnsSlice).map((slice) => [slice.metadata.name, slice]));
  for (const { dns, endpoint } of records.values()) {
    if (!dns) continue;
    const desired = dnsSlice(dns.slice, dns, alive?.has(endpoint) ?? true);
    const current = existing.get(dns.slice);
    existing.delete(dns.slice);
    if (!current) changes.create.push(desired);
    else if (summary(current) !== summary(desired))
      changes.update.push({ ...current, endpoints: desired.endpoints, ports: desired.ports });
  }
  for (const slice of existing.values()) {
    // The first machine's slice, kube-dns, is emptied instead of deleted, because its annotations
    // hold cluster-wide state.
    if (slice.metadata.name !== DNS_SERVICE_NAME) changes.remove.push(slice);
    else if (slice.endpoints?.length) changes.update.push({ ...slice, endpoints: [] });
  }
  return changes;
}
