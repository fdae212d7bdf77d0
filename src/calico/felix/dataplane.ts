// The tables of policies in the kernel: brings them to what the graph says, in one
// transaction, and finds what others did to them.
import { existsSync } from "node:fs";
import { Nft } from "../../network/nft.ts";
import { NftTable } from "../../network/table.ts";
import type { Logger } from "../../platform/log.ts";
import type { Changes, Graph } from "./graph/graph.ts";
import { type BaseOptions, families, noIPv6Base } from "./rules/base.ts";
import type { PodGuards } from "./rules/guards.ts";
import type { Failsafe } from "./rules/hosts.ts";
import { PolicyTable } from "./rules/policy-table.ts";

export interface DataplaneOptions extends BaseOptions {
  /** Name of the tables, of families ip and ip6. */
  tableName: string;
  commandPrefix?: readonly string[] | undefined;
  log: Logger;
}

export class Dataplane {
  readonly #nft: Nft;
  readonly #policies: readonly PolicyTable[];
  readonly #log: Logger;
  /** Takes the place of the IPv6 policies until something has an IPv6 address. */
  #noIPv6: NftTable | undefined;
  /** What is in the kernel, with its listing, which is taken some time after the last change. */
  readonly #kept = new Map<NftTable, string | undefined>();
  /** How many changes there were. */
  #applied = 0;

  constructor({ tableName: name, podNetworks, bridge, ipv4Only, failsafe, commandPrefix, log }: DataplaneOptions) {
    this.#log = log;
    this.#nft = new Nft(commandPrefix);
    const options = { name, podNetworks, bridge, ipv4Only, failsafe };
    // A kernel without IPv6 refuses tables for it, and with them all that they come with.
    const known = existsSync("/proc/net/if_inet6") ? (["IPv4", "IPv6"] as const) : (["IPv4"] as const);
    this.#policies = known.map((family) => new PolicyTable(family, options));
    if (bridge && known.length > 1) this.#noIPv6 = new NftTable({ family: "ip6", name }, noIPv6Base(bridge));
  }

  /** Takes over what has changed in the graph; the kernel has it after the next apply(). */
  follow(graph: Graph, changes: Changes): void {
    for (const table of this.#policies) table.follow(graph, changes);
  }

  setGuards(guards: PodGuards): void {
    for (const table of this.#policies) table.setGuards(guards);
  }

  setFailsafe(failsafe: Failsafe): void {
    for (const table of this.#policies) table.setFailsafe(failsafe);
  }

  /** Brings the kernel to what is wanted; returns how much changed. One that fails has the next make all anew. */
  async apply(): Promise<number> {
    await this.#blockUnusedIPv6();
    const scripts = this.#policies.flatMap(({ needed, table }) => {
      if (!needed) return [];
      const script = table.script();
      return script ? [{ table, script }] : [];
    });
    if (scripts.length === 0) return 0;
    this.#applied++;
    await this.#nft.applyScripts(scripts.map(({ script }) => script));
    for (const { table, script } of scripts) {
      script.commit();
      this.#kept.set(table, undefined);
    }
    return scripts.reduce((sum, { script }) => sum + script.changes, 0);
  }

  /** In a transaction of its own: a kernel without nftables for IPv6 still enforces the IPv4 policies. */
  async #blockUnusedIPv6(): Promise<void> {
    const table = this.#noIPv6;
    if (!table) return;
    if (this.#policies.some(({ family, needed }) => family === "IPv6" && needed)) {
      this.#kept.delete(table);
      this.#noIPv6 = undefined;
      return;
    }
    const script = table.script();
    if (!script) return;
    this.#applied++;
    try {
      await this.#nft.apply(script.text);
      script.commit();
      this.#kept.set(table, undefined);
    } catch (error) {
      const err = (error as Error).message;
      if (!/not supported|No such file or directory/.test(err)) throw error;
      this.#noIPv6 = undefined;
      this.#log.warn(
        "The kernel has no nftables support for IPv6 (CONFIG_NF_TABLES_IPV6); pods on this node can bypass network policies by using link-local IPv6 addresses",
        { err },
      );
    }
  }

  /** Whether the kernel still has what was applied; the first look after a change takes note. Where it differs, the next apply() makes all anew. */
  async check(): Promise<boolean> {
    const before = this.#applied;
    const tables = [...this.#kept.keys()];
    const found = await Promise.all(tables.map((t) => this.#nft.list(t.id)));
    // It may be from before a change, or from within it.
    if (this.#applied !== before) return true;
    let well = true;
    tables.forEach((table, i) => {
      const known = this.#kept.get(table) ?? found[i];
      this.#kept.set(table, known);
      if (found[i] !== undefined && found[i] === known) return;
      table.invalidate();
      well = false;
    });
    return well;
  }

  /** Takes the tables away, until the next apply(). */
  async clear(): Promise<void> {
    this.#applied++;
    for (const table of this.#kept.keys()) {
      table.invalidate();
      await this.#nft.delete(table.id);
    }
    this.#kept.clear();
  }
}

/** Removes the tables of a name, and with them all policies. Does nothing where there are none. */
export async function cleanup(tableName: string, commandPrefix: readonly string[] = []): Promise<void> {
  const nft = new Nft(commandPrefix);
  for (const { ip } of Object.values(families)) {
    const id = { family: ip, name: tableName };
    // A kernel without IPv6 says that it has no such table, and refuses to delete one.
    if ((await nft.list(id)) !== undefined) await nft.delete(id);
  }
}
