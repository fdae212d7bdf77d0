// Applies the verdicts of flows.ts to the conntrack table after each change.

import type { Family } from "../../api/rules/ip.ts";
import type { Conntrack, TrackedFlow } from "../../network/conntrack.ts";
import type { Logger } from "../../platform/log.ts";
import { type Clock, type Timer, wait } from "../../platform/time/clock.ts";
import { MAX_WAIT, QUIET_PERIOD } from "../../platform/time/quiet-period.ts";
import { actionFor, type FlowScan } from "./flows.ts";
import type { Graph } from "./graph/graph.ts";
import type { Metrics } from "./metrics.ts";
import { DENIED_MARK } from "./rules/base.ts";

/** Milliseconds before a scan, which batch several changes. */
const SCAN_DELAY = 20;

export interface FlowScannerOptions {
  graph: Graph;
  conntrack: Pick<Conntrack, "list" | "delete" | "mark">;
  canMark: Promise<boolean>;
  ownAddresses(): ReadonlySet<string>;
  /** Whether every flow is allowed, so that a scan can be skipped. */
  deniesNothing(): boolean;
  /** Whether the graph may lack a policy or a pod, because a watch fails. */
  isStale(): boolean;
  metrics: Pick<Metrics, "recordTerminatedFlows">;
  signal: AbortSignal;
  clock: Clock;
  log: Logger;
}

const keyOf = ({ source, sourcePort, destination, destinationPort }: TrackedFlow): string =>
  `${source} ${sourcePort} ${destination} ${destinationPort}`;

const isMarked = ({ mark = 0 }: TrackedFlow): boolean => (mark & DENIED_MARK) !== 0;

export class FlowScanner {
  readonly #o: FlowScannerOptions;
  /** The addresses that workloads have given up since the last scan. */
  #releasedAddresses = new Set<string>();
  /** When each TCP connection that is denied was first found so, in monotonic time. */
  #suspendedAt = new Map<string, number>();
  #changedAt = 0;
  #scan: Promise<void> | undefined;
  #isScheduled = false;
  #rescan: Timer | undefined;

  constructor(options: FlowScannerOptions) {
    this.#o = options;
    options.graph.onAddressReleased = (address) => this.#releasedAddresses.add(address);
  }

  /** @param changes the number of changes that the sync has made to the rules */
  synced(changes: number): void {
    if (changes === 0 && this.#releasedAddresses.size === 0) return;
    this.#changedAt = this.#o.clock.elapsed();
    this.#schedule();
  }

  /** Call it after the signal has been aborted. */
  async stopped(): Promise<void> {
    await this.#scan;
    this.#rescan?.cancel();
  }

  /** A change during a scan triggers another. */
  #schedule(): void {
    if (this.#isScheduled) return;
    const { clock, signal, log } = this.#o;
    const before = this.#scan;
    this.#isScheduled = true;
    this.#scan = (async () => {
      await before;
      await wait(clock, SCAN_DELAY, signal);
      this.#isScheduled = false;
      this.#rescan?.cancel();
      if (signal.aborted) return;
      await this.#scanAll().catch((error) =>
        log.error(
          "Failed to delete conntrack entries for connections that policies now deny",
          error,
        ),
      );
      if (this.#suspendedAt.size > 0)
        this.#rescan = clock.after(QUIET_PERIOD, () => this.#schedule());
    })();
  }

  async #scanAll(): Promise<void> {
    const { graph } = this.#o;
    const releasedAddresses = this.#releasedAddresses;
    this.#releasedAddresses = new Set();
    if (this.#o.deniesNothing() && this.#suspendedAt.size === 0) return;
    const canMark = await this.#o.canMark;
    const localAddresses = this.#o.ownAddresses();
    const suspendedAt = new Map<string, number>();
    for (const family of ["IPv4", "IPv6"] satisfies Family[])
      await this.#scanFamily(
        { graph, family, localAddresses, releasedAddresses, canMark },
        suspendedAt,
      );
    this.#suspendedAt = suspendedAt;
  }

  /** @param suspendedAt gets the connections that stay suspended */
  async #scanFamily(scan: FlowScan, suspendedAt: Map<string, number>): Promise<void> {
    const { conntrack, clock, metrics } = this.#o;
    const { family } = scan;
    const flows = await conntrack.list(family);
    const actions = Object.groupBy(flows, (flow) => actionFor(scan, flow));
    const { forget = [], end = [], block = [], suspend = [], unblock = [] } = actions;
    const toMark = [...block];
    for (const flow of suspend) {
      const since = this.#suspendedAt.get(keyOf(flow)) ?? clock.elapsed();
      if (this.#isDenialFinal(since)) {
        end.push(flow);
        continue;
      }
      suspendedAt.set(keyOf(flow), since);
      if (!isMarked(flow)) toMark.push(flow);
    }
    await conntrack.delete(family, [...forget, ...end]);
    await conntrack.mark(family, toMark, DENIED_MARK, DENIED_MARK);
    await conntrack.mark(family, unblock, 0, DENIED_MARK);
    metrics.recordTerminatedFlows(end.length + block.length);
  }

  /** A reset cannot be undone, and a default-deny policy is often followed by one that allows. */
  #isDenialFinal(since: number): boolean {
    const now = this.#o.clock.elapsed();
    const isQuiet = now - Math.max(since, this.#changedAt) >= QUIET_PERIOD;
    return (isQuiet || now - since >= MAX_WAIT) && !this.#o.isStale();
  }
}
