// Gathers ResourceSlices into the pools that are available on a node.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { matchesTerm } from "../../api/rules/node-affinity.ts";
import { type Candidate, deviceId, type Features, type Pool } from "./model.ts";

type Slice = resource.ResourceSlice;
type NodeSelection = Pick<resource.Device, "nodeName" | "allNodes" | "nodeSelector">;

function nodeMatches(
  { nodeName, allNodes, nodeSelector }: NodeSelection,
  node: core.Node,
): boolean {
  if (nodeName) return nodeName === node.metadata.name;
  return (
    allNodes === true || !!nodeSelector?.nodeSelectorTerms.some((term) => matchesTerm(term, node))
  );
}

const poolOf = ({ spec: { driver, pool } }: Slice) => `${driver}/${pool.name}`;
const byName = (a: Slice, b: Slice) => (a.metadata.name! < b.metadata.name! ? -1 : 1);
const hasBindingConditions = (device: resource.Device) => !!device.bindingConditions?.length;

function append<K, V>(map: Map<K, V[]>, key: K, value: V): void {
  const list = map.get(key);
  if (list) list.push(value);
  else map.set(key, [value]);
}

export class Pools {
  readonly #features: Features;
  /** Node-local slices by node name. All other slices are in `#nonLocalSlices`. */
  readonly #byNode = new Map<string, Slice[]>();
  readonly #nonLocalSlices: Slice[] = [];
  readonly #byPool = new Map<string, Slice[]>();
  readonly #poolsByNode = new WeakMap<core.Node, Pool[]>();

  constructor(slices: readonly Slice[], features: Features) {
    this.#features = features;
    for (const slice of [...slices].sort(byName)) {
      append(this.#byPool, poolOf(slice), slice);
      const { spec } = slice;
      if (!features.partitionable && (spec.perDeviceNodeSelection || spec.sharedCounters?.length))
        continue;
      if (spec.nodeName) append(this.#byNode, spec.nodeName, slice);
      else this.#nonLocalSlices.push(slice);
    }
  }

  /** Returns the node's pools, each in its newest generation. */
  forNode(node: core.Node): Pool[] {
    let pools = this.#poolsByNode.get(node);
    if (!pools) {
      pools = this.#gather(node);
      this.#poolsByNode.set(node, pools);
    }
    return pools;
  }

  #gather(node: core.Node): Pool[] {
    const relevantSlices = new Map<string, Slice[]>();
    for (const slice of [
      ...(this.#byNode.get(node.metadata.name!) ?? []),
      ...this.#nonLocalSlices,
    ].sort(byName))
      if (this.#isRelevant(slice, node)) append(relevantSlices, poolOf(slice), slice);
    const pools = [...relevantSlices].flatMap(([id, slices]) => this.#pool(id, slices, node) ?? []);
    // Prefer devices without binding conditions.
    const needsBinding = (pool: Pool) =>
      pool.candidates.some(({ device }) => hasBindingConditions(device));
    return [...pools.filter((p) => !needsBinding(p)), ...pools.filter(needsBinding)];
  }

  #isRelevant({ spec }: Slice, node: core.Node): boolean {
    // Shared counters apply to the pool's devices on all nodes.
    if (spec.sharedCounters?.length) return true;
    return spec.perDeviceNodeSelection
      ? (spec.devices ?? []).some((d) => nodeMatches(d, node))
      : nodeMatches(spec, node);
  }

  #pool(id: string, relevantSlices: readonly Slice[], node: core.Node): Pool | undefined {
    const generation = Math.max(...relevantSlices.map((s) => s.spec.pool.generation));
    const all = this.#byPool.get(id)!;
    // The newest generation has no slice for this node.
    if (all.some((s) => s.spec.pool.generation > generation)) return undefined;
    const current = (s: Slice) => s.spec.pool.generation === generation;
    const slices = all.filter(current);
    const currentSlices = relevantSlices.filter(current);
    const { driver, pool: spec } = currentSlices[0]!.spec;
    const pool = { id, driver, name: spec.name, slices };
    if (slices.length !== spec.resourceSliceCount)
      return { ...pool, unusableReason: "incomplete", candidates: [] };
    if (!isValid(currentSlices, slices, this.#features))
      return { ...pool, unusableReason: "invalid", candidates: [] };
    const candidates: Candidate[] = [];
    const result: Pool = { ...pool, unusableReason: undefined, candidates };
    const needsBinding = (slice: Slice) => (slice.spec.devices ?? []).some(hasBindingConditions);
    for (const slice of [
      ...currentSlices.filter((s) => !needsBinding(s)),
      ...currentSlices.filter(needsBinding),
    ])
      for (const device of slice.spec.devices ?? [])
        if (!slice.spec.perDeviceNodeSelection || nodeMatches(device, node))
          candidates.push({
            id: deviceId({ driver, pool: spec.name, device: device.name }),
            driver,
            pool: result,
            device,
            slice,
          });
    return result;
  }
}

/** Checks that names are unique, and that every consumed counter is defined. */
function isValid(
  currentSlices: readonly Slice[],
  all: readonly Slice[],
  { partitionable }: Features,
): boolean {
  const names = currentSlices.flatMap((s) => (s.spec.devices ?? []).map((d) => d.name));
  if (new Set(names).size !== names.length) return false;
  if (!partitionable) return true;
  const sets = all.flatMap((s) => s.spec.sharedCounters ?? []);
  const byName = new Map(sets.map((set) => [set.name, set.counters ?? {}]));
  if (byName.size !== sets.length) return false;
  const used = all.flatMap((s) => (s.spec.devices ?? []).flatMap((d) => d.consumesCounters ?? []));
  return used.every(({ counterSet, counters = {} }) => {
    const set = byName.get(counterSet);
    return set !== undefined && Object.keys(counters).every((name) => Object.hasOwn(set, name));
  });
}
