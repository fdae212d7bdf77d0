// Brings a Service's EndpointSlices up to date with as few writes as possible
// (k8s.io/endpointslice, reconciler.go).

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { endpointSlices, services } from "../../client/resources.ts";
import { controllerReference, isControlledBy } from "../framework/controller-ref-manager.ts";
import { managerOptions } from "../framework/settings.ts";
import { create, event, remove, update, type Write } from "../framework/write.ts";
import {
  type AddressType,
  addressTypes,
  endpointPorts,
  isHeadless,
  isPlaceholderPod,
  labels,
  podAddresses,
  portsKey,
  SLICE_MANAGER,
  shouldPodBeInEndpoints,
  sliceEndpoint,
} from "./endpoints.ts";
import { allocateZones, hintedZone, hintsEnabled } from "./topology.ts";
import { withTriggerTime } from "./trigger-time.ts";

type Slice = discoveryV1.EndpointSlice;
type Endpoint = discoveryV1.Endpoint;

export interface SliceInput {
  service: coreV1.Service;
  /** The pods that the Service's selector matches. */
  pods: readonly coreV1.Pod[];
  /** The slices that this controller made for the Service. */
  slices: readonly Slice[];
  node(name: string): coreV1.Node | undefined;
  /** The maximum number of endpoints per slice. */
  maxEndpointsPerSlice?: number;
  /** Each zone's fraction of the cluster's CPUs, if known. */
  zoneCpuRatios?: ReadonlyMap<string, number> | undefined;
  /** The time of the earliest change that triggered this sync. */
  triggerTime?: string | undefined;
}

export function reconcileSlices(input: SliceInput): Write[] {
  const types = addressTypes(input.service);
  // Slices of an earlier Service with this name cannot be reused, because the garbage collector
  // will delete them.
  const [ours, others] = [true, false].map((isOurs) =>
    input.slices.filter(
      (s) =>
        (isControlledBy(s, input.service) && (types as string[]).includes(s.addressType)) ===
        isOurs,
    ),
  );
  const writes = types.flatMap((type) => reconcileType({ ...input, slices: ours! }, type));
  const obsolete = others!.filter(({ metadata }) => !metadata.deletionTimestamp);
  // A terminating Service still carries traffic, but new slices would only be collected again.
  const isTerminating = input.service.metadata.deletionTimestamp !== undefined;
  return [
    ...writes.filter(({ op }) => !(isTerminating && op === "create")),
    ...obsolete.map((slice) => remove(endpointSlices, slice)),
  ];
}

interface Group {
  ports: discoveryV1.EndpointPort[];
  endpoints: Map<string, Endpoint>;
}

function reconcileType(input: SliceInput, type: AddressType): Write[] {
  const { service } = input;
  const groups = new Map<string, Group>();
  for (const pod of input.pods) {
    if (!shouldPodBeInEndpoints(pod, true) || podAddresses(pod, type).length === 0) continue;
    const node = input.node(pod.spec.nodeName ?? "");
    // A pod on a missing node is not running, and no kubelet will update its status.
    if (!node && !isPlaceholderPod(pod) && !service.spec?.publishNotReadyAddresses) continue;
    const ports = endpointPorts(service, pod);
    const key = portsKey(ports);
    const group = groups.getOrInsertComputed(key, () => ({ ports, endpoints: new Map() }));
    const endpoint = sliceEndpoint(pod, service, node, type);
    group.endpoints.set(endpointKey(endpoint), endpoint);
  }
  const events = hintsEnabled(service) ? [addHints(input, type, groups)] : [];
  const existing = new Map<string, Slice[]>();
  for (const slice of input.slices) {
    if (slice.addressType !== type) continue;
    const key = portsKey(slice.ports ?? []);
    existing.getOrInsert(key, []).push(slice);
  }
  const plan = new SlicePlan(input, type);
  for (const [key, group] of groups) plan.assignEndpoints(group, existing.get(key) ?? []);
  for (const [key, slices] of existing) if (!groups.has(key)) plan.deleteSlices(slices);
  return [...plan.finish(), ...events];
}

/** The prefix of the event message for a Service that gets hints. */
export const HINTS_ENABLED = "Topology Aware Hints has been enabled";

/**
 * Sets the endpoints' zone hints. Returns an event that reports success or the reason for failure.
 */
function addHints(
  { service, slices, zoneCpuRatios }: SliceInput,
  type: AddressType,
  groups: ReadonlyMap<string, Group>,
): Write {
  const before = new Map(
    slices.flatMap((s) =>
      s.addressType === type ? (s.endpoints ?? []).map((e) => [endpointKey(e), hintedZone(e)]) : [],
    ),
  );
  const ready = [...groups.values()]
    .flatMap((g) => [...g.endpoints])
    .filter(([, e]) => e.conditions?.ready);
  const zoneHints = allocateZones(
    ready.map(([key, { zone }]) => ({ key, zone, hint: before.get(key) })),
    zoneCpuRatios,
  );
  const hintsEvent = (kind: "Normal" | "Warning", reason: string, message: string) =>
    event(services, service, kind, reason, `${message}, addressType: ${type}`);
  if (typeof zoneHints === "string")
    return hintsEvent("Warning", "TopologyAwareHintsDisabled", zoneHints);
  for (const [, e] of ready) e.hints = { forZones: [{ name: zoneHints.get(endpointKey(e))! }] };
  return hintsEvent("Normal", "TopologyAwareHintsEnabled", HINTS_ENABLED);
}

const endpointKey = (e: Endpoint) => e.targetRef?.uid ?? e.addresses.join(",");

class SlicePlan {
  readonly #input: SliceInput;
  readonly #type: AddressType;
  readonly #limit: number;
  readonly #labels: Record<string, string>;
  /** The slices to keep, each with its desired contents. */
  readonly #kept: { before: Slice; after: Slice }[] = [];
  readonly #toCreate: Slice[] = [];
  readonly #toDelete: Slice[] = [];

  constructor(input: SliceInput, type: AddressType) {
    this.#input = input;
    this.#type = type;
    this.#limit = input.maxEndpointsPerSlice ?? managerOptions.maxEndpointsPerSlice.fallback;
    this.#labels = sliceLabels(input.service);
  }

  /**
   * Existing endpoints are not moved. New endpoints first fill slices that need an update anyway,
   * then unchanged slices.
   */
  assignEndpoints(group: Group, existing: readonly Slice[]): void {
    const unassigned = new Map(group.endpoints);
    const drafts = existing.map((slice) => {
      const endpoints: Endpoint[] = [];
      for (const e of slice.endpoints ?? []) {
        const desired = unassigned.get(endpointKey(e));
        if (!desired) continue;
        unassigned.delete(endpointKey(e));
        endpoints.push(deepEqual(desired, e) ? e : desired);
      }
      const old = slice.endpoints ?? [];
      const changed = endpoints.length !== old.length || endpoints.some((e, i) => e !== old[i]);
      return { slice, endpoints, changed };
    });
    const rest = [...unassigned.values()];
    const fillDraft = (draft: (typeof drafts)[number]) => {
      const moved = rest.splice(0, this.#limit - draft.endpoints.length);
      if (moved.length > 0) draft.changed = true;
      draft.endpoints.push(...moved);
    };
    for (const draft of drafts) if (draft.changed && draft.endpoints.length > 0) fillDraft(draft);
    // Prefer the fullest unchanged slice that can hold all remaining endpoints to creating a slice.
    while (rest.length > 0) {
      const sliceToFill = drafts
        .filter(
          (d) =>
            !d.changed &&
            d.endpoints.length > 0 &&
            d.endpoints.length + Math.min(rest.length, this.#limit) <= this.#limit,
        )
        .sort((a, b) => b.endpoints.length - a.endpoints.length)[0];
      const empty = drafts.find((d) => d.endpoints.length === 0);
      if (sliceToFill) fillDraft(sliceToFill);
      else if (empty) fillDraft(empty);
      else this.#toCreate.push(this.#newSlice(group.ports, rest.splice(0, this.#limit)));
    }
    for (const { slice, endpoints, changed } of drafts) {
      if (endpoints.length === 0) this.#toDelete.push(slice);
      else this.#keep(slice, changed ? endpoints : (slice.endpoints ?? []), slice.ports ?? []);
    }
  }

  deleteSlices(slices: readonly Slice[]): void {
    this.#toDelete.push(...slices);
  }

  #keep(slice: Slice, endpoints: Endpoint[], ports: discoveryV1.EndpointPort[]): void {
    const metadata = sameLabels(slice.metadata.labels, this.#labels)
      ? slice.metadata
      : { ...slice.metadata, labels: this.#labels };
    const same =
      isSameList(endpoints, slice.endpoints) &&
      isSameList(ports, slice.ports) &&
      metadata === slice.metadata;
    this.#kept.push({
      before: slice,
      after: same ? slice : { ...slice, metadata, endpoints, ports },
    });
  }

  #newSlice(ports: discoveryV1.EndpointPort[], endpoints: Endpoint[]): Slice {
    const { service } = this.#input;
    return {
      apiVersion: "discovery.k8s.io/v1",
      kind: "EndpointSlice",
      metadata: {
        generateName: `${service.metadata.name}-`,
        namespace: service.metadata.namespace,
        labels: this.#labels,
        ownerReferences: [controllerReference(services, service)],
      },
      addressType: this.#type,
      endpoints,
      ports,
    };
  }

  finish(): Write[] {
    // A Service without endpoints keeps one empty slice, so that consumers can see that it has been
    // synced.
    if (this.#kept.length === 0 && this.#toCreate.length === 0) {
      const spare = this.#toDelete.shift();
      if (!spare) this.#toCreate.push(this.#newSlice([], []));
      else if ((spare.endpoints ?? []).length === 0 && (spare.ports ?? []).length === 0)
        this.#keep(spare, spare.endpoints ?? [], spare.ports ?? []);
      else this.#keep(spare, [], []);
    }
    // Turn a deletion and a creation into one update.
    while (this.#toCreate.length > 0 && this.#toDelete.length > 0) {
      const { endpoints, ports } = this.#toCreate.shift()!;
      this.#keep(this.#toDelete.shift()!, endpoints ?? [], ports ?? []);
    }
    return [
      ...this.#toCreate.map((s) => create(endpointSlices, this.#withTriggerTime(s))),
      ...this.#kept
        .filter(({ before, after }) => before !== after)
        .map(({ after }) => update(endpointSlices, this.#withTriggerTime(after))),
      ...this.#toDelete.map((s) => remove(endpointSlices, s)),
    ];
  }

  #withTriggerTime(slice: Slice): Slice {
    const { annotations, ...metadata } = slice.metadata;
    const next = withTriggerTime(annotations, this.#input.triggerTime);
    return {
      ...slice,
      metadata: Object.keys(next).length > 0 ? { ...metadata, annotations: next } : metadata,
    };
  }
}

/**
 * Whether both are the same array, or both are empty. The API server stores an empty list as null.
 */
const isSameList = (a: readonly unknown[], b: readonly unknown[] | null | undefined) =>
  a === b || (a.length === 0 && !b?.length);

function sliceLabels(service: coreV1.Service): Record<string, string> {
  const next: Record<string, string> = {};
  for (const [k, v] of Object.entries(service.metadata.labels ?? {}))
    if (k !== labels.serviceName && k !== labels.managedBy && k !== labels.headless) next[k] = v;
  next[labels.managedBy] = SLICE_MANAGER;
  next[labels.serviceName] = service.metadata.name ?? "";
  if (isHeadless(service)) next[labels.headless] = "";
  return next;
}

function sameLabels(a: Record<string, string> | undefined, b: Record<string, string>): boolean {
  const keys = Object.keys(b);
  return Object.keys(a ?? {}).length === keys.length && keys.every((k) => a?.[k] === b[k]);
}
