// Restores a cluster's firewall rules and network settings, which other programs may reset at any
// time.

import type { Component, ComponentFinding } from "../../platform/component.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock, type Timer } from "../../platform/time/clock.ts";
import type { LinkConfig } from "../kernel/links.ts";
import type { Openings } from "../model/openings.ts";
import { enforceLinkConfig } from "../watcher.ts";
import { closesEarly } from "./chains.ts";
import { BlockedTrafficError, type Firewall } from "./firewall.ts";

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

type SyncedFirewall = Pick<Firewall, "generation" | "allowOnly" | "lastChains">;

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
}

export class FirewallReconciler implements Component {
  readonly name = "firewall";
  readonly #failureLog = new FailureLog({
    log,
    severity: "error",
    recovery: "The host firewall accepts cluster traffic again",
  });
  readonly #firewall: SyncedFirewall;
  readonly #openings: () => Openings;
  readonly #options: FirewallReconcilerOptions;
  readonly #clock: Clock;
  #timer: Timer | undefined;
  #syncing: Promise<void> | undefined;
  #stopped = false;
  #unwatch: (() => Promise<void>) | undefined;
  #lastError: Error | undefined;
  #lastSync: { generation: number | undefined; time: number } | undefined;

  /** `openings` is called after the tables are in place. */
  constructor(
    firewall: SyncedFirewall,
    openings: () => Openings,
    options: FirewallReconcilerOptions = {},
  ) {
    this.#firewall = firewall;
    this.#openings = openings;
    this.#options = options;
    this.#clock = options.clock ?? realClock;
  }

  /**
   * Resolves after the first sync, even if it fails, because many clusters work without the rules.
   */
  async start(): Promise<void> {
    const { linkConfig } = this.#options;
    this.#unwatch ??= linkConfig && enforceLinkConfig(() => linkConfig);
    this.#syncing = this.#sync();
    await this.#syncing;
    if (!this.#stopped) this.#timer = this.#clock.after(CHECK_PERIOD, () => void this.start());
  }

  notReady(): string | undefined {
    return this.#lastError?.message;
  }

  get findings(): ComponentFinding[] {
    return this.#firewall.lastChains.filter(closesEarly).map(({ title }) => ({
      code: "FirewallConflict",
      detail: `the reject or drop without an address or port in ${title}, because it is not the last there (move your later drop rules and jumps before it)`,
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
    const { repair, tables, onSynced } = this.#options;
    try {
      // Skip the repair in the first sync (no timer yet), because the cluster has only just set up
      // the network.
      const undone = this.#timer && repair ? await repair() : [];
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
      await tables?.ensure();
      const { openings, whereOwned } = this.#openings();
      const changed = await this.#firewall.allowOnly(openings, whereOwned);
      onSynced?.();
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
