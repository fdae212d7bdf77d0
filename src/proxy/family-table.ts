// The Services of one IP family, and their nftables table.

import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import type { Family } from "../api/rules/ip.ts";
import type { ListedRoute } from "../network/kernel/routes.ts";
import type { Maglev } from "../network/maglev/maglev.ts";
import { Nft } from "../network/nft.ts";
import { localNetworks } from "../network/route-sets.ts";
import { NftTable } from "../network/table.ts";
import { sum } from "../platform/sum.ts";
import { keepingAffinity } from "./affinity.ts";
import { UdpChanges } from "./conntrack.ts";
import { familySyntax, networksOf } from "./family.ts";
import { localDetector } from "./local-traffic.ts";
import { serviceFragment } from "./rules.ts";
import { type ServicePort, servicePorts } from "./service-ports.ts";
import type { LoadBalancing } from "./settings.ts";
import type { SharedPorts } from "./shared-ports.ts";
import {
  localNetworksFragment,
  type NftLimits,
  networksFragment,
  nodePodNetworksFragment,
  nodePortsFragment,
  podNetworksFragment,
  proxyBase,
  type ServiceNetworks,
  type TableOptions,
} from "./table.ts";
import type { LocalNode } from "./topology.ts";

/**
 * Above this many Services, the drift check skips set elements, because nft takes seconds to list
 * 100,000.
 */
const MAX_LISTED_SERVICES = 1000;
/**
 * The drift check also skips set elements if there are more than this many. One Maglev table has up
 * to a thousand elements.
 */
const MAX_LISTED_ELEMENTS = 30_000;

/**
 * The keys of the table's fragments that belong to no Service. The leading colon avoids collisions
 * with Service keys.
 */
const NETWORKS = ":networks";
const LOCAL_NETWORKS = ":local";
const POD_NETWORKS = ":pods";
const NODE_PODS = ":node-pods";
const NODE_PORTS = ":nodeports";

export interface FamilyTableOptions extends Omit<TableOptions, "family"> {
  name: string;
  maglev: Maglev;
  loadBalancing: LoadBalancing;
  sharedPorts?: SharedPorts | undefined;
}

export class FamilyTable {
  readonly family: Family;
  #options: FamilyTableOptions;
  readonly #table: NftTable;
  readonly #ports = new Map<string, ServicePort[]>();
  /** The number of nftables set and map elements, by Service key. */
  readonly #elements = new Map<string, number>();
  /** Whether the table must exist. A cluster without IPv6 has no IPv6 table. */
  #needed: boolean;
  readonly #udpChanges = new UdpChanges(this.#ports);
  /** The table as nft listed it after the last sync: the baseline for detecting drift. */
  #baseline: string | undefined;
  #localNetworks: readonly string[] = [];

  constructor(family: Family, options: FamilyTableOptions) {
    const inFamily = (networks: readonly string[]) => networksOf(family, networks);
    this.family = family;
    this.#options = {
      ...options,
      podCidrs: inFamily(options.podCidrs),
      hostCidrs: inFamily(options.hostCidrs ?? []),
      ...(options.masqueradeCidrs ? { masqueradeCidrs: inFamily(options.masqueradeCidrs) } : {}),
    };
    this.#needed = family === "IPv4" || this.#options.podCidrs.length > 0;
    const id = { family: familySyntax[family].ip, name: options.name };
    // Updates need not be atomic, because every address maps to an old or a new endpoint at all
    // times.
    this.#table = new NftTable(id, proxyBase({ ...this.#options, family }), { nonAtomic: true });
    this.setPools([]);
  }

  /** Whether listing the table is slow. */
  get isLarge(): boolean {
    return (
      this.#ports.size > MAX_LISTED_SERVICES || sum(this.#elements.values()) > MAX_LISTED_ELEMENTS
    );
  }
  get needed(): boolean {
    return this.#needed;
  }

  /** The ports of the UDP Services that have changed since the last call. */
  takeUdpChanges(): (readonly ServicePort[])[] {
    return this.#udpChanges.take();
  }

  /** Adapts the table to an old nft or a small kernel. Call it before the first Service is set. */
  setLimits(limits: NftLimits): void {
    this.#options = { ...this.#options, ...limits };
    this.#table.setBase(proxyBase({ ...this.#options, family: this.family }));
  }

  /** Sets the Service CIDRs, and the parts of them that the host routes elsewhere. */
  setNetworks(networks: ServiceNetworks): void {
    const fragment = networksFragment(this.family, networks);
    if (fragment.elements!.size > 0) this.#needed = true;
    this.#table.set(NETWORKS, fragment);
    if (this.#options.localTraffic?.detectLocalMode === "NodeCIDR")
      this.#table.set(NODE_PODS, nodePodNetworksFragment(this.family, networks.nodePodCidrs ?? []));
  }

  /** Sets the CIDRs that hold pods besides `podCidrs`. */
  setPools(cidrs: readonly string[]): void {
    const networks = [...this.#options.podCidrs, ...cidrs];
    this.#table.set(POD_NETWORKS, podNetworksFragment(this.family, networks));
  }

  /** Sets the CIDRs whose addresses serve NodePorts. It needs `limitsNodePorts`. */
  setNodePortNetworks(networks: readonly string[]): void {
    this.#table.set(NODE_PORTS, nodePortsFragment(this.family, networks));
  }

  /**
   * Sets the node's own addresses from its routes, on a kernel without fib. Returns whether they
   * changed.
   */
  setLocalNetworks(routes: readonly ListedRoute[]): boolean {
    const networks = localNetworks(this.family, routes);
    if (networks.join() === this.#localNetworks.join()) return false;
    this.#localNetworks = networks;
    this.#table.set(LOCAL_NETWORKS, localNetworksFragment(networks));
    return true;
  }

  /** The ports of all Services. */
  get ports(): ServicePort[] {
    return [...this.#ports.values()].flat();
  }

  /** Updates a Service's rules, or removes them if `service` is undefined. */
  set(
    key: string,
    service: coreV1.Service | undefined,
    slices: readonly discoveryV1.EndpointSlice[],
    localNode: LocalNode,
  ): void {
    const {
      podCidrs,
      hostCidrs,
      chainPerService,
      missingExpressions,
      maglev,
      loadBalancing,
      sharedPorts,
    } = this.#options;
    const ports = service
      ? servicePorts(service, slices, localNode, this.family, loadBalancing).map(
          (p) => sharedPorts?.withoutConflicts(key, p) ?? p,
        )
      : [];
    const before = this.#ports.get(key) ?? [];
    if (JSON.stringify(before) === JSON.stringify(ports)) return;
    this.#udpChanges.record(key, before, ports);
    if (ports.length > 0) {
      this.#ports.set(key, ports);
      this.#needed = true;
    } else this.#ports.delete(key);
    const context = {
      family: this.family,
      hasPodCidrs: podCidrs.length > 0,
      detector: localDetector(familySyntax[this.family].ip, this.#options.localTraffic),
      hostCidrs,
      chainPerService,
      missingExpressions,
      maglev,
    };
    const fragment = ports.length > 0 ? serviceFragment(ports, context) : undefined;
    if (fragment) this.#elements.set(key, fragment.elements!.size);
    else this.#elements.delete(key);
    this.#table.set(key, fragment);
  }

  /**
   * Applies pending changes, and returns their number. After a failure, the next call recreates the
   * table.
   */
  async apply(nft: Nft): Promise<number> {
    const script = this.#needed ? this.#table.script() : undefined;
    if (!script) return 0;
    await nft.applyScripts([await keepingAffinity(nft, this.#table.id, script)]);
    script.commit();
    this.#baseline = undefined;
    return script.changes;
  }

  /** Whether the table was deleted or flushed, in which case the next `apply` recreates it. */
  isFlushed(nft: Nft): boolean {
    const isFlushed = nft.isFlushed(this.#table);
    if (isFlushed) this.#invalidate();
    return isFlushed;
  }

  list(nft: Nft, signal: AbortSignal): Promise<string | undefined> {
    return nft.list(this.#table.id, this.isLarge, signal);
  }

  /**
   * Compares a listing with the baseline, which is the first listing after a change. If they
   * differ, the next `apply` recreates the table.
   */
  matchesBaseline(listing: string | undefined): boolean {
    this.#baseline ??= listing;
    if (listing !== undefined && listing === this.#baseline) return true;
    this.#invalidate();
    return false;
  }

  /**
   * Forces a table rebuild and a conntrack cleanup. A UDP flow that began while the table was
   * missing would keep bypassing NAT.
   */
  #invalidate(): void {
    this.#table.invalidate();
    this.#udpChanges.recordAll();
  }
}

/** Deletes a proxy's tables, if they exist. */
export async function deleteTables(name: string, commandPrefix: readonly string[]): Promise<void> {
  const nft = new Nft(commandPrefix);
  for (const { ip } of Object.values(familySyntax)) await nft.deleteIfPresent({ family: ip, name });
}
