// Runs BFD for the BGP neighbours that have it enabled and are directly connected.
import { bytesOf, parseAddress } from "../../api/rules/ip.ts";
import { Bfd, type BfdStatus } from "../bfd/bfd.ts";
import { timersFor } from "../bfd/interfaces.ts";
import type { BfdNeighbor } from "../bfd/sessions.ts";
import { addressText } from "./control/format.ts";
import type { Gateway } from "./rib/hops.ts";
import type { Transport } from "./speaker/config.ts";

type ResolveGateways = (address: Uint8Array) => readonly Gateway[] | undefined;

export interface BfdMonitorEvents {
  onSessionUp(address: Uint8Array): void;
  /** @param independent the peer's Control Plane Independent bit */
  onSessionDown(address: Uint8Array, independent: boolean): void;
}

export class BfdMonitor {
  readonly #bfd: Bfd;
  readonly #resolve: ResolveGateways;
  /** The monitored neighbours' interface names, by address. */
  #links = new Map<string, string>();

  constructor(resolve: ResolveGateways, events: BfdMonitorEvents) {
    this.#resolve = resolve;
    const bytes = (address: string) => bytesOf(parseAddress(address)!);
    this.#bfd = new Bfd({
      onSessionUp: (address) => events.onSessionUp(bytes(address)),
      onSessionDown: (address, independent) => events.onSessionDown(bytes(address), independent),
    });
  }

  get sessions(): Iterable<BfdStatus> {
    return this.#bfd.sessions;
  }

  /** Updates the set of monitored neighbours. */
  setNeighbors(transports: Iterable<Transport>): void {
    const links = new Map<string, string>();
    const neighbors: BfdNeighbor[] = [];
    for (const { address, source, bfd } of transports) {
      if (!bfd) continue;
      const text = addressText(address);
      const link = this.#linkTo(address, text);
      if (link === undefined) continue;
      links.set(text, link);
      neighbors.push({
        address: text,
        ...(source ? { source: addressText(source) } : {}),
        link,
        timers: timersFor(bfd, link),
      });
    }
    this.#links = links;
    this.#bfd.setNeighbors(neighbors);
  }

  isMonitoring(address: Uint8Array): boolean {
    return this.#links.has(addressText(address));
  }

  /**
   * Returns the interface of a directly connected neighbour, or undefined for one behind a router.
   */
  #linkTo(address: Uint8Array, text: string): string | undefined {
    const gateways = this.#resolve(address);
    // If there is no route to the neighbour, its link is down. Keep the session, so that BFD
    // reports the failure.
    if (!gateways) return this.#links.get(text);
    const [first] = gateways;
    return first && Buffer.compare(first.gateway, address) === 0 ? first.name : undefined;
  }

  /** Sends AdminDown to all neighbours. */
  stop(): Promise<void> {
    return this.#bfd.stop();
  }
}
