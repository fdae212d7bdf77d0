// What a pod asks of its node, and what it may use (k8s.io/component-helpers/resource).
import type * as coreV1 from "../gen/core/v1.ts";
import { compareQuantity, milliOfQuantity, parseQuantity, type Quantity, sumOf, toMilli, toValue, valueOfQuantity } from "../quantity.ts";
import { isSidecar } from "./pods.ts";

type ResourceList = Readonly<Record<string, string>> | undefined;

/** By resource name. Sums stay exact until the end: parts that are rounded up are more than the whole. */
export type Quantities = Map<string, Quantity>;

/** By resource name: millicores for cpu, bytes or counts for the rest. */
export type Amounts = Map<string, number>;

export const amount = (name: string, quantity: string | number): number => (name === "cpu" ? toMilli(quantity) : toValue(quantity));

const amounts = (of: Quantities): Amounts =>
  new Map(Array.from(of, ([name, quantity]) => [name, name === "cpu" ? milliOfQuantity(quantity) : valueOfQuantity(quantity)]));

export const quantities = (list: ResourceList): Quantities =>
  new Map(Object.entries(list ?? {}).map(([name, quantity]) => [name, parseQuantity(quantity)]));

function add(to: Quantities, from: Quantities): void {
  for (const [name, quantity] of from) {
    const before = to.get(name);
    to.set(name, before ? sumOf(before, quantity) : quantity);
  }
}

function raise(to: Quantities, from: Quantities): void {
  for (const [name, quantity] of from) {
    const before = to.get(name);
    if (!before || before.nano < quantity.nano) to.set(name, quantity);
  }
}

/**
 * The most at any moment: containers and sidecars together, or an init
 * container with the sidecars started before it (KEP-753).
 */
function together(spec: coreV1.PodSpec, of: (container: coreV1.Container) => ResourceList): Quantities {
  const total: Quantities = new Map();
  // Quotas and limits are asked before it is refused for having none.
  for (const container of spec.containers ?? []) add(total, quantities(of(container)));
  const sidecars: Quantities = new Map();
  const init: Quantities = new Map();
  for (const container of spec.initContainers ?? []) {
    const own = quantities(of(container));
    if (isSidecar(container)) {
      add(total, own);
      add(sidecars, own);
      raise(init, sidecars);
    } else {
      add(own, sidecars);
      raise(init, own);
    }
  }
  raise(total, init);
  return total;
}

/** Whether a resource is Kubernetes' own, and not one that a device plugin extends nodes by. */
export const isNative = (name: string): boolean => !name.includes("/") || name.includes("kubernetes.io/");

/** Whether a pod may ask for a resource as a whole. */
export const isPodLevel = (name: string): boolean => name === "cpu" || name === "memory" || name.startsWith("hugepages-");

/** What a pod says as a whole takes the place of its containers' sum. */
function override(total: Quantities, whole: ResourceList): void {
  for (const [name, quantity] of quantities(whole)) if (isPodLevel(name)) total.set(name, quantity);
}

/** What the containers of a pod request; `missing` is what one counts as that does not say. */
export const containerRequests = (spec: coreV1.PodSpec, missing?: Readonly<Record<string, string>>): Quantities =>
  together(spec, ({ resources }) => (missing ? { ...missing, ...resources?.requests } : resources?.requests));

export const containerLimits = (spec: coreV1.PodSpec): Quantities => together(spec, ({ resources }) => resources?.limits);

/** What containers request, as the pod's: with what it says as a whole, and its overhead. */
function ofPod(total: Quantities, spec: coreV1.PodSpec): Quantities {
  override(total, spec.resources?.requests);
  add(total, quantities(spec.overhead));
  return total;
}

/** The same of limits. */
function limitsOfPod(total: Quantities, spec: coreV1.PodSpec): Quantities {
  override(total, spec.resources?.limits);
  for (const [name, quantity] of quantities(spec.overhead)) {
    const limit = total.get(name);
    // A limit of zero is none.
    if (limit && limit.nano !== 0n) total.set(name, sumOf(limit, quantity));
  }
  return total;
}

/** What a pod requests of its node, its overhead included. Defaults have made limits without a request requests. */
export const podRequests = (spec: coreV1.PodSpec, missing?: Readonly<Record<string, string>>): Amounts =>
  amounts(ofPod(containerRequests(spec, missing), spec));

/** The sum of the limits that there are, also where a container has none. */
export const podLimits = (spec: coreV1.PodSpec): Amounts => amounts(limitsOfPod(containerLimits(spec), spec));

/** What a pod takes until a resize is done: of each container the most of what it wants, was given and has (KEP-1287). */
export function taken(
  { spec, status }: coreV1.Pod,
  missing?: Readonly<Record<string, string>>,
): { requests: Quantities; limits: Quantities } {
  const refused = status?.conditions?.find(({ type }) => type === "PodResizePending")?.reason === "Infeasible";
  const lasting = new Set([...spec.containers, ...(spec.initContainers ?? []).filter(isSidecar)].map(({ name }) => name));
  const known = new Map([...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])].map((c) => [c.name, c]));
  const most = (what: "requests" | "limits") => (container: coreV1.Container) => {
    const wanted = container.resources?.[what];
    const has = known.get(container.name);
    if (!has?.resources || !lasting.has(container.name)) return wanted;
    return greatest(refused ? undefined : wanted, has.resources[what], what === "requests" ? has.allocatedResources : undefined);
  };
  const requests = together(spec, (container) => ({ ...missing, ...most("requests")(container) }));
  const whole = (what: "requests" | "limits") => {
    const wanted = spec.resources?.[what];
    if (!wanted || !status?.resources) return wanted;
    const all = greatest(refused ? undefined : wanted, status.resources[what], what === "requests" ? status.allocatedResources : undefined);
    return Object.fromEntries(Object.entries(all).filter(([name]) => name in wanted));
  };
  const resized = { ...spec, resources: { requests: whole("requests"), limits: whole("limits") } };
  return { requests: ofPod(requests, resized), limits: limitsOfPod(together(spec, most("limits")), resized) };
}

/** What a pod counts as on its node. Only one whose spec has changed can have other resources than it asks for. */
export const effectiveRequests = (pod: coreV1.Pod, missing?: Readonly<Record<string, string>>): Amounts =>
  (pod.metadata.generation ?? 0) === 1 || !pod.status?.containerStatuses
    ? podRequests(pod.spec, missing)
    : amounts(taken(pod, missing).requests);

function greatest(...lists: readonly ResourceList[]): Record<string, string> {
  const most: Record<string, string> = {};
  for (const list of lists)
    for (const [name, quantity] of Object.entries(list ?? {}))
      if (most[name] === undefined || compareQuantity(most[name], quantity) < 0) most[name] = quantity;
  return most;
}
