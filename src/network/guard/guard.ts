// Keeps what follows from the model in the kernel. The model's inputs are files of the run directory,
// so every process of the cluster computes the same, and a restarted one goes on where it was.
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { deepEqual } from "../../api/equal.ts";
import type { Family } from "../../api/rules/ip.ts";
import { readJson, readText, writeAtomic } from "../../platform/files.ts";
import { nftablesGeneration } from "../../platform/linux/nft-generation.ts";
import { countRules } from "../../platform/linux/nft-rules.ts";
import { logger } from "../../platform/log.ts";
import { runSync } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { IpRoute } from "../iproute.ts";
import type { NetworkState } from "../kernel/links.ts";
import { clusterFuse, type FusePolicy, machineFuse } from "../model/fuse.ts";
import {
  type GuardSettings,
  type GuardState,
  type Model,
  mergeStates,
  modelsOf,
  type OriginalSettings,
} from "../model/model.ts";
import { nodeFirewallOf } from "../model/openings.ts";
import type { Socket } from "../model/ports.ts";
import { clusterRules, transitRules } from "../model/rules.ts";
import { Nft } from "../nft.ts";
import { cleanup } from "../policy-tables.ts";
import { readNetwork } from "../watcher.ts";
import { canHaveFuse, removeFuse, setPolicy } from "./fuse.ts";
import { HIDING_CHAIN, hairpinTables } from "./hairpin.ts";
import { LegacyGuard, legacyTransit } from "./iptables.ts";
import { type RenderedTable, renderTable, tableOf } from "./nftables.ts";
import { PortClaims } from "./port-claims.ts";

/** The name of the tables that all clusters of the machine share. */
export const TRANSIT_TABLE = "kubun-transit";

const OLD_KERNEL =
  "Failed to add the rules that reset revoked connections, and that route Services back through a bridged uplink; they need Linux 5.11";

export type GuardBackend = "nftables" | "iptables";

export interface StoredSettings extends GuardSettings {
  /** The process that has installed them. */
  pid: number;
  backend: GuardBackend;
  /** Whether the machine stays closed while its nftables are flushed. */
  hasFuse: boolean;
  /**
   * Whether it has taken over settings without this field. kube-proxy had then opened the firewall
   * itself, and its rules have to go.
   */
  isUpgraded?: boolean;
}

export interface GuardOptions {
  clusterId: string;
  /** That of the cluster's tables. */
  name: string;
  runDir: string;
  nft?: Nft;
  onRemoved?(name: string): void;
  originalSettings(families: readonly Family[]): OriginalSettings;
  /** What listens on these TCP ports of the machine, except on loopback. */
  sockets(ports: ReadonlySet<number>, settings: StoredSettings): Socket[];
}

const tablesOf = (name: string, models: readonly Model[]): RenderedTable[] =>
  models.flatMap((model) => [
    renderTable(model.family, name, clusterRules(model), true),
    ...(model.wasForwarding
      ? []
      : [renderTable(model.family, TRANSIT_TABLE, transitRules(model), false)]),
  ]);

const scriptOf = (tables: readonly RenderedTable[]): string =>
  tables.map(({ script }) => script).join("");

/**
 * A table is changed in place, which keeps the sets that follow Services. nft refuses that if a chain
 * or set of the same name has another definition, and then one transaction replaces the tables.
 */
function applyOver(nft: Nft, wanted: readonly RenderedTable[]): Promise<void> {
  const tables = wanted.filter((table) => !isInForce(table));
  if (tables.length === 0) return Promise.resolve();
  const script = scriptOf(tables);
  const removals = tables.map(
    ({ id: { family, name } }) => `add table ${family} ${name}\ndelete table ${family} ${name}\n`,
  );
  return nft.apply(script).catch(() => nft.apply(removals.join("") + script));
}

/** It starts no program, and does not depend on the size of a table. */
const hasDrifted = ({ id, counts }: RenderedTable): boolean =>
  Object.entries(counts).some(([chain, n]) => (countRules(id.family, id.name, chain) ?? n) !== n);

/** Whether the kernel has exactly these rules, from whichever process. */
const isInForce = (table: RenderedTable): boolean =>
  countRules(table.id.family, table.id.name, table.stamp.chain, table.stamp.text) === 1 &&
  !hasDrifted(table);

/** Returns the first backend that the kernel has all features for. */
export async function findBackend(families: readonly Family[]): Promise<GuardBackend | undefined> {
  const state = mergeStates([]);
  const none = { links: [], podCidrs: [], nodeAddresses: [], listeners: [] };
  const flags = { hasUnknownLinks: true, isPrivate: false };
  const models = modelsOf({
    settings: { ...state, ...none, ...flags, families, nodeIp: "127.0.0.1", dataDir: "" },
    state,
    listeners: [],
    sockets: [],
    network: { links: new Map(), routes: [], rules: [] },
    original: { unforwarded: families, unfiltered: [] },
  });
  if (await new Nft().accepts(scriptOf(tablesOf("kubun-check", models)))) return "nftables";
  for (const family of families)
    if (!(await new LegacyGuard(family, "kubun-check").isSupported())) return undefined;
  return "iptables";
}

export class Guard {
  readonly name: string;
  readonly #options: GuardOptions;
  readonly #claims: PortClaims;
  /** What the kernel has accepted from this process. */
  #applied: { models: Model[]; tables: RenderedTable[]; key: string } | undefined;
  #checked: { generation: number | undefined; inputs: string } | undefined;
  #mustSetFuse = false;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(options: GuardOptions) {
    this.name = options.name;
    this.#options = options;
    this.#claims = new PortClaims(options.clusterId);
  }

  /** Undefined if the cluster has no guard on this machine. */
  get settings(): StoredSettings | undefined {
    return readJson<StoredSettings>(this.#file("settings"));
  }

  get state(): GuardState {
    return mergeStates([readJson<GuardState>(this.#file("state")) ?? {}]);
  }

  /** The models that are in force. Empty before the first `ensure`. */
  get models(): readonly Model[] {
    return this.#applied?.models ?? [];
  }

  /** Records the settings, and resolves once they are in force. */
  async install(settings: GuardSettings, backend: GuardBackend): Promise<void> {
    const { backend: previous, allowedSources = [], revokedSources = [] } = this.settings ?? {};
    const revoked = new Set([...allowedSources, ...revokedSources]).difference(
      new Set(settings.allowedSources),
    );
    const hasFuse = backend === "nftables" && (await canHaveFuse());
    mkdirSync(this.#options.runDir, { recursive: true, mode: 0o711 });
    const isUpgraded = this.settings?.isUpgraded ?? previous !== undefined;
    const stored: StoredSettings = {
      ...settings,
      pid: process.pid,
      revokedSources: [...revoked],
      backend,
      hasFuse,
      isUpgraded,
    };
    writeAtomic(this.#file("settings"), JSON.stringify(stored), 0o600);
    // Its rules would mark nothing.
    if (previous === "nftables" && backend !== previous) removeFuse();
    // Nothing shows whether another program has removed the policies, so a start sets them again.
    this.#mustSetFuse = true;
    await this.ensure();
    if (previous && previous !== backend) await this.#remove(previous);
  }

  /**
   * Whether another program has changed the rules, or a component its ports. It is cheap, and does
   * not see changes of legacy iptables.
   */
  isStale(): boolean {
    if (!this.#applied || this.#checked?.inputs !== JSON.stringify(this.#machineInputs()))
      return true;
    const generation = nftablesGeneration();
    if (generation === this.#checked.generation) return false;
    if (this.#applied.tables.some(hasDrifted)) return true;
    this.#checked.generation = generation;
    return false;
  }

  /**
   * Applies the recorded inputs, and repairs what other programs have changed.
   * @param state replaces the recorded state, but only if the kernel accepts its rules
   */
  ensure(network?: NetworkState, state?: GuardState): Promise<void> {
    const done = this.#queue.then(async () => {
      await this.#apply(network ?? (await readNetwork()), state ?? this.state);
      if (state) writeAtomic(this.#file("state"), JSON.stringify(state), 0o600);
    });
    this.#queue = Promise.allSettled([done]);
    return done;
  }

  /** The value of FIREWALL_ANNOTATION, which the node publishes. */
  get firewallReport(): string | undefined {
    return readText(this.#file("firewall")) || undefined;
  }

  /** @param chain the input chain of the machine's own firewall that drops by default, if any does */
  recordFirewall(chain: string | undefined): void {
    const text = chain && JSON.stringify(nodeFirewallOf(this.models, chain));
    if (text !== this.firewallReport) writeAtomic(this.#file("firewall"), text ?? "", 0o600);
  }

  /**
   * Removes what only a guard of this version maintains, before another version takes over the
   * running cluster. That version's rules may not mark packets for the fuse. The others stay.
   */
  async handOver(): Promise<void> {
    if (this.settings?.backend !== "nftables") return;
    removeFuse(this.#options.clusterId);
    removeFuse();
    rmSync(this.#file("fuse"), { force: true });
    await new Nft().deleteIfPresent({ family: "inet", name: this.name });
  }

  /** Removes the cluster's rules, also without the files. */
  async remove(): Promise<void> {
    await this.#remove("nftables");
    await this.#remove("iptables");
    this.#options.onRemoved?.(this.name);
  }

  #file(name: string): string {
    return join(this.#options.runDir, `guard-${name}.json`);
  }

  #machineInputs() {
    const { settings } = this;
    const original = this.#options.originalSettings(settings?.families ?? []);
    const listeners = this.#claims.listeners();
    const components = [...(settings?.listeners ?? []), ...listeners].filter(
      (l) => l.access !== "relayed",
    );
    const ports = new Set(components.map(({ port }) => port));
    return { listeners, original, sockets: settings ? this.#options.sockets(ports, settings) : [] };
  }

  async #apply(network: NetworkState, state: GuardState): Promise<void> {
    const { settings } = this;
    if (!settings) return;
    const inputs = this.#machineInputs();
    const models = modelsOf({ settings, state, network, ...inputs });
    const hasNftables = settings.backend === "nftables";
    const wanted = hasNftables
      ? [...tablesOf(this.name, models), ...hairpinTables(this.name, models)]
      : [];
    const key = scriptOf(wanted);
    let tables = (hasNftables && this.#applied?.tables) || [];
    if (!hasNftables)
      for (const model of models)
        await new LegacyGuard(model.family, this.name).ensure(model, TRANSIT_TABLE);
    else if (tables.some(hasDrifted) || key !== this.#applied?.key)
      tables = await this.#applyTables(wanted, models);
    // The fuse comes second, because it blocks what the rules have not marked.
    if (settings.hasFuse) await this.#applyFuse(models);
    this.#applied = { models, tables, key };
    this.#checked = { generation: undefined, inputs: JSON.stringify(inputs) };
  }

  /** Returns the tables that the kernel has accepted. */
  async #applyTables(wanted: RenderedTable[], models: readonly Model[]): Promise<RenderedTable[]> {
    const { name, nft = new Nft() } = this.#options;
    const tables = await applyOver(nft, wanted).then(
      () => wanted,
      async (err: unknown) => {
        // What keeps the machine closed must not depend on what only newer kernels have.
        const basic = tablesOf(
          name,
          models.map((model) => ({ ...model, revoked: [] })),
        );
        if (scriptOf(basic) === scriptOf(wanted)) throw err;
        await applyOver(nft, basic);
        logger("firewall").warn(OLD_KERNEL, { err });
        return basic;
      },
    );
    if (!tables.some(({ id }) => id.family === "inet") && countRules("inet", name, HIDING_CHAIN))
      await nft.delete({ family: "inet", name });
    return tables;
  }

  async #applyFuse(models: readonly Model[]): Promise<void> {
    const { clusterId } = this.#options;
    const machine = models.flatMap(machineFuse);
    const cluster = models.flatMap(clusterFuse);
    const policies = [...machine, ...cluster];
    const recorded = readJson<FusePolicy[]>(this.#file("fuse")) ?? [];
    if (!this.#mustSetFuse && deepEqual(recorded, policies)) return;
    // `ip` cannot delete a single policy whose mark is 0. The rules are in place meanwhile.
    if (recorded.some((old) => !policies.some(({ selector }) => selector === old.selector)))
      removeFuse(clusterId);
    await new IpRoute().applyOrThrow("ip", [
      ...machine.map((policy) => setPolicy(policy)),
      ...cluster.map((policy) => setPolicy(policy, clusterId)),
    ]);
    writeAtomic(this.#file("fuse"), JSON.stringify(policies), 0o600);
    this.#mustSetFuse = false;
  }

  async #remove(backend: GuardBackend): Promise<void> {
    if (backend === "iptables")
      for (const family of ["IPv4", "IPv6"] as const) new LegacyGuard(family, this.name).remove();
    else if (which("nft")) {
      removeFuse(this.#options.clusterId);
      await cleanup(this.name);
      await new Nft().deleteIfPresent({ family: "inet", name: this.name });
    }
  }
}

/** Removes the rules that all clusters share. Their fuse must be gone, and forwarding be off. */
export function removeTransit(family: Family): void {
  const { family: tableFamily, name } = tableOf(family, TRANSIT_TABLE);
  // Ignore the exit code: nft fails if the table is already gone.
  if (which("nft")) runSync(["nft", "delete", "table", tableFamily, name]);
  legacyTransit(family, TRANSIT_TABLE).remove();
}
