// Restores a cluster's firewall rules and network settings, which other programs may reset at any
// time.

import type { Component, ComponentFinding } from "../../platform/component.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock, type Timer } from "../../platform/time/clock.ts";
import type { LinkConfig } from "../kernel/links.ts";
import { enforceLinkConfig } from "../watcher.ts";
import { BlockedTrafficError, Firewall } from "./firewall.ts";

const log = logger("firewall");
/**
 * Milliseconds between checks for firewall changes. A check is cheap, because it spawns no process.
 */
const CHECK_PERIOD = 2000;
/**
 * Milliseconds between syncs after a failure, and with legacy iptables, whose changes cannot be
 * detected.
 */
const SYNC_PERIOD = 10_000;

/** The arguments of `Firewall.allowOnly`. */
type Peers = () => { peers: readonly string[]; whereOwned?: readonly string[] };

type SyncedFirewall = Pick<Firewall, "generation" | "allowOnly"> & { closedEarly?: string[] };

export interface FirewallReconcilerOptions {
  /**
   * Restores network settings that other programs have changed, and returns their names. Called in
   * every sync but the first.
   */
  repair?: () => string[] | Promise<string[]>;
  /** The links and routes to restore. */
  linkConfig?: LinkConfig | undefined;
  /** Tables that the cluster adds to the machine's firewall. */
  tables?: { ensure(): Promise<unknown> };
  /** Called after each successful sync. */
  onSynced?(): void;
  clock?: Clock;
  firewall?: SyncedFirewall;
}

export class FirewallReconciler implements Component {
  readonly name = "firewall";
  readonly #failureLog = new FailureLog({
    log,
    severity: "error",
    recovery: "The host firewall accepts cluster traffic again",
  });
  readonly #firewall: SyncedFirewall;
  readonly #peers: Peers;
  readonly #repair: () => string[] | Promise<string[]>;
  readonly #tables: FirewallReconcilerOptions["tables"];
  readonly #onSynced: FirewallReconcilerOptions["onSynced"];
  readonly #clock: Clock;
  #timer: Timer | undefined;
  #syncing: Promise<void> | undefined;
  #stopped = false;
  readonly #linkConfig: LinkConfig | undefined;
  #unwatch: (() => Promise<void>) | undefined;
  #lastError: Error | undefined;
  #lastSync: { generation: number | undefined; time: number } | undefined;

  /** `tag` identifies the rules for cleanup. `peers` is called after the tables are in place. */
  constructor(tag: string, peers: Peers, options: FirewallReconcilerOptions = {}) {
    this.#firewall = options.firewall ?? new Firewall(tag);
    this.#peers = peers;
    this.#repair = options.repair ?? (() => []);
    this.#tables = options.tables;
    this.#onSynced = options.onSynced;
    this.#linkConfig = options.linkConfig;
    this.#clock = options.clock ?? realClock;
  }

  /**
   * Resolves after the first sync, even if it fails, because many clusters work without the rules.
   */
  async start(): Promise<void> {
    const linkConfig = this.#linkConfig;
    this.#unwatch ??= linkConfig && enforceLinkConfig(() => linkConfig);
    this.#syncing = this.#sync();
    await this.#syncing;
    if (!this.#stopped) this.#timer = this.#clock.after(CHECK_PERIOD, () => void this.start());
  }

  notReady(): string | undefined {
    return this.#lastError?.message;
  }

  get findings(): ComponentFinding[] {
    return (this.#firewall.closedEarly ?? []).map((chain) => ({
      code: "FirewallConflict",
      detail: `the reject or drop without an address or port in ${chain}, because it is not the last there (move your later drop rules and jumps before it)`,
    }));
  }

  /**
   * Whether the last sync found that the firewall blocks the cluster's traffic, and could not
   * change that.
   */
  get isBlocked(): boolean {
    return this.#lastError instanceof BlockedTrafficError;
  }

  /** The rules stay until the cluster is cleaned up. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    await Promise.all([this.#syncing, this.#unwatch?.()]);
  }

  async #sync(): Promise<void> {
    try {
      // Skip the repair in the first sync (no timer yet), because the cluster has only just set up
      // the network.
      const undone = this.#timer ? await this.#repair() : [];
      if (undone.length > 0)
        log.info("Restored network settings that another program changed", {
          undone: undone.join(", "),
        });
      // Read the generation first, so that a change during the sync triggers another.
      const generation = this.#firewall.generation();
      const [last, time] = [this.#lastSync, this.#clock.elapsed()];
      const isSettled = generation !== undefined && this.#lastError === undefined;
      if (last && generation === last.generation && (isSettled || time - last.time < SYNC_PERIOD))
        return;
      this.#lastSync = { generation, time };
      await this.#tables?.ensure();
      const { peers, whereOwned } = this.#peers();
      const changed = await this.#firewall.allowOnly(peers, whereOwned);
      this.#onSynced?.();
      this.#lastError = undefined;
      if (changed.length > 0)
        log.info("Added host firewall rules to accept cluster traffic", {
          chains: changed.join(", "),
        });
      this.#failureLog.succeeded();
    } catch (error) {
      this.#failureLog.failed("Failed to add host firewall rules to accept cluster traffic", error);
      this.#lastError = error as Error;
    }
  }
}
