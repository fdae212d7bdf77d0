// The Services of one family of addresses, and their table in the kernel.
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import type { Family } from "../api/rules/ip.ts";
import type { Maglev } from "../network/maglev/maglev.ts";
import type { Nft } from "../network/nft.ts";
import { NftTable } from "../network/table.ts";
import { networksOf, words } from "./family.ts";
import { servicePiece } from "./rules.ts";
import { type ServicePort, servicePorts } from "./service-ports.ts";
import type { LoadBalancing } from "./settings.ts";
import type { SharedPorts } from "./shared-ports.ts";
import { networksPiece, nodePortsPiece, proxyBase, type ServiceNetworks, type TableOptions } from "./table.ts";
import type { Place } from "./topology.ts";

/** With more Services than this their elements are not looked at: nft works for seconds on a hundred thousand. */
const MOST_LISTED = 1000;
/** The same for elements: a Maglev table has up to a thousand. */
const MAX_LISTED_ELEMENTS = 30_000;

/** Who owns what is no Service's: no key of an object is like that. */
const NETWORKS = ":networks";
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
  /** How many elements each Service has. */
  readonly #elements = new Map<string, number>();
  /** A cluster without IPv6 has no table for it. */
  #needed: boolean;
  /** Services of UDP that have changed since somebody asked. */
  #udpChanged = new Set<string>();
  /** The kernel's words for the table, soon after the last sync. */
  #listing: string | undefined;

  constructor(family: Family, options: FamilyTableOptions) {
    const of = (networks: readonly string[]) => networksOf(family, networks);
    this.family = family;
    this.#options = {
      ...options,
      podCidrs: of(options.podCidrs),
      hostCidrs: of(options.hostCidrs ?? []),
      ...(options.outgoing ? { outgoing: of(options.outgoing) } : {}),
    };
    this.#needed = family === "IPv4" || this.#options.podCidrs.length > 0;
    const id = { family: words[family].ip, name: options.name };
    // A Service's addresses and its node port each have an endpoint at any time, be it one of before.
    this.#table = new NftTable(id, proxyBase({ ...this.#options, family }), { apart: true });
  }

  /** Whether a look at it takes the kernel and nft long. */
  get isLarge(): boolean {
    return this.#ports.size > MOST_LISTED || this.#elements.values().reduce((sum, n) => sum + n, 0) > MAX_LISTED_ELEMENTS;
  }
  get needed(): boolean {
    return this.#needed;
  }

  /** The ports of Services of UDP that have changed since the last call. */
  takeUdpChanges(): (readonly ServicePort[])[] {
    const changed = Array.from(this.#udpChanged, (key) => this.#ports.get(key) ?? []);
    this.#udpChanged = new Set();
    return changed.filter((ports) => ports.length > 0);
  }

  /** Adapts the table to an old nft. Call it before the first Service is set. */
  useChainPerService(): void {
    this.#options = { ...this.#options, chainPerService: true };
    this.#table.rebase(proxyBase({ ...this.#options, family: this.family }));
  }

  /** Where Services have their addresses, and what of that is the machine's. */
  setNetworks(networks: ServiceNetworks): void {
    const piece = networksPiece(this.family, networks);
    if (piece.elements!.size > 0) this.#needed = true;
    this.#table.set(NETWORKS, piece);
  }

  /** Which addresses serve NodePorts, with `limitsNodePorts`. */
  setNodePortNetworks(networks: readonly string[]): void {
    this.#table.set(NODE_PORTS, nodePortsPiece(this.family, networks));
  }

  /** Those of all Services. */
  get ports(): ServicePort[] {
    return [...this.#ports.values()].flat();
  }

  /** The rules of a Service, as it is now, on a node at this place. */
  set(key: string, service: coreV1.Service | undefined, slices: readonly discoveryV1.EndpointSlice[], place: Place): void {
    const { podCidrs, hostCidrs, chainPerService, maglev, loadBalancing, sharedPorts } = this.#options;
    const ports = service
      ? servicePorts(service, slices, place, this.family, loadBalancing).map((p) => sharedPorts?.granted(key, p) ?? p)
      : [];
    const before = this.#ports.get(key) ?? [];
    if (JSON.stringify(before) === JSON.stringify(ports)) return;
    if ([...before, ...ports].some((p) => p.protocol === "udp")) this.#udpChanged.add(key);
    if (ports.length > 0) {
      this.#ports.set(key, ports);
      this.#needed = true;
    } else this.#ports.delete(key);
    const context = { family: this.family, hasPods: podCidrs.length > 0, hostCidrs, chainPerService, maglev };
    const piece = ports.length > 0 ? servicePiece(ports, context) : undefined;
    if (piece) this.#elements.set(key, piece.elements!.size);
    else this.#elements.delete(key);
    this.#table.set(key, piece);
  }

  /** Brings the kernel to what is wanted; returns how much changed. One that fails has the next make all anew. */
  async apply(nft: Nft): Promise<number> {
    const script = this.#needed ? this.#table.script() : undefined;
    if (!script) return 0;
    await nft.carryOut([script]);
    script.commit();
    this.#listing = undefined;
    return script.changes;
  }

  list(nft: Nft): Promise<string | undefined> {
    return nft.list(this.#table.id, this.isLarge);
  }

  /** Whether a listing is that of before; the first after a change is taken note of. Where it differs, the next script makes all anew. */
  recognizes(found: string | undefined): boolean {
    this.#listing ??= found;
    if (found !== undefined && found === this.#listing) return true;
    this.#table.distrust();
    return false;
  }
}
