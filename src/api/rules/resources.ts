// Computes a pod's resource requests and limits (k8s.io/component-helpers/resource).
import { deepEqual } from "../equal.ts";
import type * as coreV1 from "../gen/core/v1.ts";
import {
  compareQuantity,
  milliOfQuantity,
  parseQuantity,
  type Quantity,
  sumOf,
  toMilli,
  toValue,
  valueOfQuantity,
} from "../quantity.ts";
import { isSidecar } from "./pods.ts";
import { cachedByResources } from "./resources-cache.ts";

type ResourceList = Readonly<Record<string, string>> | undefined;

/**
 * Exact quantities by resource name. Rounding each part before summing would overstate the total.
 */
export type Quantities = Map<string, Quantity>;

/** By resource name: millicores for cpu, bytes or counts for the rest. */
export type Amounts = Map<string, number>;

export const resourceAmount = (name: string, quantity: string | number): number =>
  name === "cpu" ? toMilli(quantity) : toValue(quantity);

const amounts = (exact: Quantities): Amounts =>
  new Map(
    Array.from(exact, ([name, quantity]) => [
      name,
      name === "cpu" ? milliOfQuantity(quantity) : valueOfQuantity(quantity),
    ]),
  );

export const quantities = (list: ResourceList): Quantities =>
  new Map(Object.entries(list ?? {}).map(([name, quantity]) => [name, parseQuantity(quantity)]));

function add(to: Quantities, from: Quantities): void {
  for (const [name, quantity] of from) {
    const before = to.get(name);
    to.set(name, before ? sumOf(before, quantity) : quantity);
  }
}

function raiseToMax(to: Quantities, from: Quantities): void {
  for (const [name, quantity] of from) {
    const before = to.get(name);
    if (!before || before.nano < quantity.nano) to.set(name, quantity);
  }
}

/**
 * The peak usage: containers and sidecars together, or an init container with the sidecars before
 * it (KEP-753).
 */
function aggregate(
  spec: coreV1.PodSpec,
  resourcesOf: (container: coreV1.Container) => ResourceList,
): Quantities {
  const total: Quantities = new Map();
  // Admission runs before validation, so containers may be missing.
  for (const container of spec.containers ?? []) add(total, quantities(resourcesOf(container)));
  const sidecars: Quantities = new Map();
  const init: Quantities = new Map();
  for (const container of spec.initContainers ?? []) {
    const resources = quantities(resourcesOf(container));
    if (isSidecar(container)) {
      add(total, resources);
      add(sidecars, resources);
      raiseToMax(init, sidecars);
    } else {
      add(resources, sidecars);
      raiseToMax(init, resources);
    }
  }
  raiseToMax(total, init);
  return total;
}

/** Whether a resource is native, as opposed to extended. */
export const isNativeResource = (name: string): boolean =>
  !name.includes("/") || name.includes("kubernetes.io/");

/** Whether a resource can be set at the pod level. */
export const isPodLevelResource = (name: string): boolean =>
  name === "cpu" || name === "memory" || name.startsWith("hugepages-");

/** Pod-level resources replace the containers' total. */
function override(total: Quantities, podLevel: ResourceList): void {
  for (const [name, quantity] of quantities(podLevel))
    if (isPodLevelResource(name)) total.set(name, quantity);
}

/**
 * The containers' total requests. `defaultRequests` has the values to assume for unset requests.
 */
export const containerRequests = (
  spec: coreV1.PodSpec,
  defaultRequests?: Readonly<Record<string, string>>,
): Quantities =>
  aggregate(spec, ({ resources }) =>
    defaultRequests ? { ...defaultRequests, ...resources?.requests } : resources?.requests,
  );

export const containerLimits = (spec: coreV1.PodSpec): Quantities =>
  aggregate(spec, ({ resources }) => resources?.limits);

/** Applies pod-level requests and overhead to the containers' total. */
function requestsOfPod(total: Quantities, spec: coreV1.PodSpec): Quantities {
  override(total, spec.resources?.requests);
  add(total, quantities(spec.overhead));
  return total;
}

/** Applies pod-level limits and overhead to the containers' total. */
function limitsOfPod(total: Quantities, spec: coreV1.PodSpec): Quantities {
  override(total, spec.resources?.limits);
  for (const [name, quantity] of quantities(spec.overhead)) {
    const limit = total.get(name);
    // Zero means unlimited.
    if (limit && limit.nano !== 0n) total.set(name, sumOf(limit, quantity));
  }
  return total;
}

/** A pod's total requests, by the defaults that were assumed. Those are module constants. */
const knownRequests = cachedByResources(() => new Map<object | undefined, Amounts>());

/** A defaulted pod's total requests, including overhead. */
export function podRequests(
  spec: coreV1.PodSpec,
  defaultRequests?: Readonly<Record<string, string>>,
): Amounts {
  const known = knownRequests(spec);
  let requests = known.get(defaultRequests);
  if (!requests) {
    requests = amounts(requestsOfPod(containerRequests(spec, defaultRequests), spec));
    known.set(defaultRequests, requests);
  }
  return new Map(requests);
}

/** A pod's total requests and limits, without rounding. */
export const exactPodTotals = (
  spec: coreV1.PodSpec,
): { requests: Quantities; limits: Quantities } => ({
  requests: requestsOfPod(containerRequests(spec), spec),
  limits: limitsOfPod(containerLimits(spec), spec),
});

/** The sum of the limits that are set, even if some containers have none. */
export const podLimits = (spec: coreV1.PodSpec): Amounts =>
  amounts(limitsOfPod(containerLimits(spec), spec));

/**
 * A pod's usage during a resize: the largest of its containers' desired, allocated and actual
 * totals (KEP-1287).
 */
export const usageDuringResize = (
  pod: coreV1.Pod,
  defaultRequests?: Readonly<Record<string, string>>,
): { requests: Quantities; limits: Quantities } => ({
  requests: totalDuringResize(pod, "requests", defaultRequests),
  limits: totalDuringResize(pod, "limits"),
});

const resizeStages = ["desired", "allocated", "actual"] as const;

function totalDuringResize(
  { spec, status }: coreV1.Pod,
  what: "requests" | "limits",
  defaults?: ResourceList,
): Quantities {
  const isInfeasible =
    status?.conditions?.find(({ type }) => type === "PodResizePending")?.reason === "Infeasible";
  const longRunning = new Set(
    [...spec.containers, ...(spec.initContainers ?? []).filter(isSidecar)].map(({ name }) => name),
  );
  const statuses = new Map(
    [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])].map((c) => [
      c.name,
      c,
    ]),
  );
  let hasDifferentStages = false;
  const largest: Quantities = new Map();
  for (const stage of resizeStages) {
    const total = aggregate(spec, ({ name, resources }) => {
      const desired = resources?.[what];
      const reported = longRunning.has(name) ? statuses.get(name) : undefined;
      if (!reported?.resources) return { ...defaults, ...desired };
      const actual = reported.resources[what];
      const allocated = (what === "requests" && reported.allocatedResources) || actual;
      hasDifferentStages ||= !deepEqual(actual, desired) || !deepEqual(allocated, desired);
      const stages = { desired: isInfeasible ? allocated : desired, allocated, actual };
      // A stage that lacks a resource, as a status may, has the amount of another stage.
      return { ...defaults, ...actual, ...allocated, ...stages.desired, ...stages[stage] };
    });
    raiseToMax(largest, total);
    // Most pods that get here are only being deleted, which also increases the generation.
    if (!hasDifferentStages) break;
  }
  const podLevel = () => {
    const desired = spec.resources?.[what];
    if (!desired || !status?.resources) return desired;
    const all = maxResourceList(
      isInfeasible ? undefined : desired,
      status.resources[what],
      what === "requests" ? status.allocatedResources : undefined,
    );
    return Object.fromEntries(Object.entries(all).filter(([name]) => name in desired));
  };
  const resized = { ...spec, resources: { [what]: podLevel() } };
  return what === "requests" ? requestsOfPod(largest, resized) : limitsOfPod(largest, resized);
}

/**
 * The requests that count against the node. They can differ from the spec's requests only after an
 * in-place resize.
 */
export const effectiveRequests = (
  pod: coreV1.Pod,
  defaultRequests?: Readonly<Record<string, string>>,
): Amounts =>
  (pod.metadata.generation ?? 0) === 1 || !pod.status?.containerStatuses
    ? podRequests(pod.spec, defaultRequests)
    : amounts(totalDuringResize(pod, "requests", defaultRequests));

function maxResourceList(...lists: readonly ResourceList[]): Record<string, string> {
  const max: Record<string, string> = {};
  for (const list of lists)
    for (const [name, quantity] of Object.entries(list ?? {}))
      if (max[name] === undefined || compareQuantity(max[name], quantity) < 0) max[name] = quantity;
  return max;
}
