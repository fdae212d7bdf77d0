// Computes the changes that bring the kernel's routes in line with the Loc-RIB.
import { deepEqual } from "../../../api/equal.ts";
import { contains, type Network } from "../../../api/rules/ip.ts";
import { priorityOf } from "../model/priority.ts";
import { DirtySet } from "./dirty-set.ts";
import type { Gateway } from "./hops.ts";
import { nonZeroIndexes } from "./non-zero.ts";
import { growArray } from "./prefixes.ts";
import type { Rib } from "./rib.ts";
import type { SharedAttributes } from "./shared-attributes.ts";

/** The metric and gateways of a kernel route. A target without gateways is a blackhole route. */
export interface Target {
  /** The route's metric. The kernel prefers the lowest. */
  priority: number;
  gateways: readonly Gateway[];
}

export interface RouteChange {
  /** The prefix ID. */
  prefix: number;
  before: Target | undefined;
  after: Target | undefined;
}

export interface FibSettings {
  /** The default priority, which filters can override. */
  priority: number;
  /** The maximum number of ECMP gateways. */
  maxPaths: number;
}

const gatewayKey = ({ gateway, link }: Gateway) =>
  `${link}/${Buffer.from(gateway).toString("latin1")}`;

export class Fib {
  readonly #rib: Rib;
  readonly #attributes: SharedAttributes;
  readonly #settings: FibSettings;
  readonly #dirty = new DirtySet();
  /** The prefixes whose routes the kernel has rejected since the last resync. */
  readonly #rejected = new Set<number>();
  /** The installed target ID for each prefix, or 0. */
  #installed = new Uint32Array(1024);
  readonly #targets: (Target | undefined)[] = [undefined];
  readonly #targetIds = new Map<string, number>();
  #count = 0;
  /** Networks whose routes another component programs. */
  #excluded: readonly Network[] = [];

  constructor(rib: Rib, attributes: SharedAttributes, settings: FibSettings) {
    this.#rib = rib;
    this.#attributes = attributes;
    this.#settings = settings;
  }

  /** The number of routes installed in the kernel. */
  get count(): number {
    return this.#count;
  }

  get isInSync(): boolean {
    return this.#dirty.isEmpty;
  }

  /** Marks a prefix whose best path may have changed. */
  markDirty(prefix: number): void {
    this.#dirty.add(prefix);
  }

  /** Stops programming routes within these networks. */
  exclude(networks: readonly Network[]): void {
    if (deepEqual(networks, this.#excluded)) return;
    this.#excluded = networks;
    for (let prefix = 1; prefix < this.#rib.prefixes.idLimit; prefix++)
      if (this.#rib.bestOf(prefix) !== 0) this.#dirty.add(prefix);
  }

  /** Returns up to `limit` changes. They count as applied unless markRejected() is called. */
  takeChanges(limit: number): RouteChange[] {
    const changes: RouteChange[] = [];
    // Cache the target by attribute ID, because many routes share the same attributes.
    const targetByAttributes = new Map<number, number>();
    this.#dirty.drain((prefix) => {
      const [before, after] = [
        this.#installed[prefix] ?? 0,
        this.#desiredTarget(prefix, targetByAttributes),
      ];
      if (before !== after) {
        this.#set(prefix, after);
        changes.push({ prefix, before: this.#targets[before], after: this.#targets[after] });
      }
      return changes.length < limit;
    });
    return changes;
  }

  /** Records that the kernel rejected a route. The next resync retries it. */
  markRejected({ prefix, after }: RouteChange): void {
    if (after && this.#installed[prefix] === this.#targetId(after)) this.#set(prefix, 0);
    this.#rejected.add(prefix);
  }

  /**
   * Replaces the installed state with a dump of this speaker's kernel routes. Returns the deletions
   * of duplicates.
   */
  loadKernelRoutes(routes: readonly { prefix: number; target: Target }[]): RouteChange[] {
    const found = new Map<number, number>();
    const duplicates: RouteChange[] = [];
    for (const { prefix, target } of routes) {
      if (found.has(prefix)) duplicates.push({ prefix, before: target, after: undefined });
      else found.set(prefix, this.#targetId(target));
    }
    for (const prefix of nonZeroIndexes(this.#installed)) {
      if (found.has(prefix)) continue;
      this.#set(prefix, 0);
      this.#dirty.add(prefix);
    }
    for (const [prefix, target] of found) {
      if ((this.#installed[prefix] ?? 0) !== target) this.#set(prefix, target);
      this.#dirty.add(prefix);
    }
    for (const prefix of this.#rejected) this.#dirty.add(prefix);
    this.#rejected.clear();
    return duplicates;
  }

  #desiredTarget(prefix: number, targetByAttributes: Map<number, number>): number {
    const selected = this.#rib.selectedPaths(prefix);
    if (selected.length === 0 || (this.#excluded.length > 0 && this.#isExcluded(prefix))) return 0;
    const { acceptedAttributes } = this.#rib.paths;
    const first = acceptedAttributes[selected[0]!]!;
    const cached = selected.length === 1 ? targetByAttributes.get(first) : undefined;
    if (cached !== undefined) return cached;
    const gateways = new Map<string, Gateway>();
    for (const path of selected)
      for (const gateway of this.#attributes.nextHopOf(acceptedAttributes[path]!).gateways ?? [])
        if (gateways.size < this.#settings.maxPaths) gateways.set(gatewayKey(gateway), gateway);
    const attributes = this.#attributes.get(first);
    // Local routes are only installed if they have a priority, and then as blackholes.
    const isSkipped = gateways.size === 0 && attributes.priority === undefined;
    const target = isSkipped
      ? 0
      : this.#targetId({
          priority: priorityOf(attributes, this.#settings.priority),
          gateways: [...gateways.values()],
        });
    if (selected.length === 1) targetByAttributes.set(first, target);
    return target;
  }

  #isExcluded(prefix: number): boolean {
    const { family, base, prefix: length } = this.#rib.prefixes.networkOf(prefix);
    // This host's own blackhole routes are always installed.
    const isOwn = this.#rib
      .selectedPaths(prefix)
      .some(
        (path) =>
          this.#attributes.nextHopOf(this.#rib.paths.acceptedAttributes[path]!).address.length ===
          0,
      );
    return (
      !isOwn &&
      this.#excluded.some((n) => n.prefix <= length && contains(n, { family, value: base }))
    );
  }

  /** Interns a target. There are few, so they are never freed. */
  #targetId(target: Target | undefined): number {
    if (!target) return 0;
    const key = `${target.priority} ${target.gateways.map(gatewayKey).sort().join()}`;
    return this.#targetIds.getOrInsertComputed(key, () => this.#targets.push(target) - 1);
  }

  #set(prefix: number, target: number): void {
    if (prefix >= this.#installed.length)
      this.#installed = growArray(
        this.#installed,
        Math.max(prefix + 1, this.#installed.length * 2),
      );
    const before = this.#installed[prefix]!;
    this.#installed[prefix] = target;
    if (before === 0 && target !== 0) {
      this.#rib.prefixes.retain(prefix);
      this.#count++;
    } else if (before !== 0 && target === 0) {
      this.#rib.prefixes.release(prefix);
      this.#count--;
    }
  }
}
