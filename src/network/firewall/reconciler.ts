// Periodically restores a cluster's firewall rules and network settings, which other programs may reset at any time.
import { type Clock, realClock, type Timer } from "../../platform/clock.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import type { StaticTables } from "../static-tables.ts";
import { Firewall } from "./firewall.ts";

const log = logger("firewall");
/** Milliseconds. */
const SYNC_PERIOD = 10_000;

export interface FirewallReconcilerOptions {
  /** Restores network settings that other programs have changed, and names them. Called in every sync but the first. */
  repair?: () => string[] | Promise<string[]>;
  /** Tables that the cluster adds to the machine's firewall. */
  tables?: Pick<StaticTables, "ensure">;
  clock?: Clock;
  firewall?: Pick<Firewall, "generation" | "open">;
}

export class FirewallReconciler implements Component {
  readonly name = "firewall";
  readonly #firewall: Pick<Firewall, "generation" | "open">;
  readonly #links: readonly string[];
  readonly #repair: () => string[] | Promise<string[]>;
  readonly #tables: FirewallReconcilerOptions["tables"];
  readonly #clock: Clock;
  #timer: Timer | undefined;
  #busy: Promise<void> | undefined;
  #stopped = false;
  #lastError: string | undefined;
  /** The firewall's generation at the last successful sync. */
  #syncedGeneration: number | undefined;

  /** `tag` identifies the rules for cleanup. `links` are the interfaces of the cluster's pods and hosts. */
  constructor(tag: string, links: readonly string[], options: FirewallReconcilerOptions = {}) {
    this.#firewall = options.firewall ?? new Firewall(tag);
    this.#links = links;
    this.#repair = options.repair ?? (() => []);
    this.#tables = options.tables;
    this.#clock = options.clock ?? realClock;
  }

  /** Resolves after the first sync, even if it fails, because many clusters work without the rules. */
  async start(): Promise<void> {
    this.#busy = this.#sync();
    await this.#busy;
    if (!this.#stopped) this.#timer = this.#clock.after(SYNC_PERIOD, () => void this.start());
  }

  notReady(): string | undefined {
    return this.#lastError;
  }

  /** The rules stay until the cluster is cleaned up. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    await this.#busy;
  }

  async #sync(): Promise<void> {
    try {
      // The cluster has just set up the network before the first sync.
      const undone = this.#timer ? await this.#repair() : [];
      if (undone.length > 0) log.info("Restored network settings that another program changed", { undone: undone.join(", ") });
      // Read the generation first, so that a change during the sync triggers another.
      const generation = this.#firewall.generation();
      if (generation !== undefined && generation === this.#syncedGeneration) return;
      this.#syncedGeneration = undefined;
      const changed = await this.#firewall.open(this.#links);
      await this.#tables?.ensure();
      this.#lastError = undefined;
      this.#syncedGeneration = generation;
      if (changed.length > 0) log.info("Added host firewall rules to accept cluster traffic", { chains: changed.join(", ") });
    } catch (error) {
      const { message } = error as Error;
      // Log each error once, because it may persist.
      if (message !== this.#lastError) log.error("Failed to add host firewall rules to accept cluster traffic", error);
      this.#lastError = message;
    }
  }
}
