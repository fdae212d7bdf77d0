// Adds rules that accept a cluster's traffic to the host's firewall, which may otherwise drop it,
// as Docker's FORWARD policy does. A comment with the cluster's name identifies the rules.
import { existsSync, realpathSync } from "node:fs";
import type { Family } from "../../api/rules/ip.ts";
import { readText } from "../../platform/files.ts";
import { nftablesGeneration } from "../../platform/linux/nft-generation.ts";
import { run as runProgram } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import type { Opening } from "../model/openings.ts";
import { lacksNftables } from "../nft.ts";
import { type InputFilter, namedPorts, toolOf } from "./blocked-ports.ts";
import { dropsByDefault, dropsInput, type FirewallChain, planChange } from "./chains.ts";
import { FIREWALLD_TABLE, Firewalld, isRuleFor, optionOf } from "./firewalld.ts";
import { iptablesCommands, legacyPrograms, parseChains } from "./legacy.ts";
import { chainsOf, commandsOf, firewallTables, hidesAddressTypes } from "./nftables.ts";

/** Listing a table of legacy iptables would create it, so these files are read first. */
const legacyTableFiles: Record<Family, string> = {
  IPv4: "/proc/net/ip_tables_names",
  IPv6: "/proc/net/ip6_tables_names",
};
const isFiltering = (tables = ""): boolean => tables.split("\n").includes("filter");

/** The family and name of a table of nftables, or the IP family of legacy iptables. */
type Table = Family | `${string} ${string}`;
const isLegacy = (table: Table): table is Family => table in legacyPrograms;

/**
 * A firewall is known to block the cluster's traffic. After other errors, such as an unreadable
 * table, it may or may not.
 */
export class BlockedTrafficError extends Error {}

const isOwnedTableError = (error: unknown): boolean =>
  /Operation not permitted/.test((error as Error).message);

/** The name by which users run iptables' variant "legacy" or "nft", if they have it. */
function iptablesProgram(plain: string, variant: string): string | undefined {
  const [plainFile, file] = [which(plain), which(`${plain}-${variant}`)];
  if (!file) return variant === "legacy" && plainFile ? plain : undefined;
  return plainFile && realpathSync(plainFile) === realpathSync(file)
    ? plain
    : `${plain}-${variant}`;
}

/** The iptables that manages a table, if one does. */
function programOf(table: Table): string | undefined {
  if (isLegacy(table)) return iptablesProgram(legacyPrograms[table], "legacy");
  const family = /^(ip6?) filter$/.exec(table)?.[1];
  return family && iptablesProgram(`${family}tables`, "nft");
}

export class Firewall {
  readonly #tag: string;
  readonly #prefix: readonly string[];
  readonly #firewalld: Firewalld;
  /** The chains as the last `allowOnly` found them. */
  lastChains: FirewallChain[] = [];

  /** `tag` is the rules' comment. `prefix` precedes each command, such as `ip netns exec NAME`. */
  constructor(tag: string, prefix: readonly string[] = []) {
    this.#tag = tag;
    this.#prefix = prefix;
    this.#firewalld = new Firewalld(tag, (command) => this.#run(command));
  }

  /**
   * Returns the nftables ruleset generation, for change detection. Undefined with legacy iptables
   * or a command prefix.
   */
  generation(): number | undefined {
    const hasLegacy = Object.values(legacyTableFiles).some((file) => isFiltering(readText(file)));
    return this.#prefix.length > 0 || hasLegacy ? undefined : nftablesGeneration();
  }

  async chains(): Promise<FirewallChain[]> {
    return (await Promise.all((await this.#tables()).map((table) => this.#chainsOf(table)))).flat();
  }

  /**
   * Makes these the tag's only accept rules, and returns the titles of the changed chains. It goes on
   * if one table cannot be changed, and throws all errors at the end.
   * @param whereOwned the openings for a table that only its own program may change
   */
  async allowOnly(openings: readonly Opening[], whereOwned = openings): Promise<string[]> {
    const chains: FirewallChain[] = [];
    const changed: string[] = [];
    const errors: Error[] = [];
    for (const table of await this.#tables())
      try {
        if (table === FIREWALLD_TABLE) await this.#firewalld.removeExcept(whereOwned);
        const listed = await this.#chainsOf(table);
        chains.push(...listed);
        changed.push(...(await this.#change(table, listed, openings, whereOwned)));
      } catch (error) {
        errors.push(error as Error);
      }
    this.lastChains = chains;
    if (errors.length === 0) return changed;
    const isBlocked = errors.some((error) => error instanceof BlockedTrafficError);
    throw new (isBlocked ? BlockedTrafficError : Error)(errors.map((e) => e.message).join("; "));
  }

  removeRules(): Promise<string[]> {
    return this.allowOnly([]);
  }

  /**
   * The input chains that drop by default.
   * @param uplink the interface whose zone counts with firewalld
   */
  async inputFilters(uplink: string | undefined): Promise<InputFilter[]> {
    const filters: InputFilter[] = [];
    for (const table of await this.#tables())
      for (const { name, title, families } of (await this.#chainsOf(table)).filter(dropsInput)) {
        const program = name === "INPUT" ? programOf(table) : undefined;
        const listing = await (table === FIREWALLD_TABLE
          ? this.#firewalld.ownersRules()
          : this.#run(program ? [program, "-w", "-S"] : ["nft", `list table ${table}`]));
        const tool = toolOf(title, listing, program, uplink);
        filters.push({ chain: title, families, tool, namedPorts: namedPorts(listing, name) });
      }
    return filters;
  }

  async #tables(): Promise<Table[]> {
    const tables: Table[] = await this.#run(["nft", "-j", "list chains"]).then(
      (json) => firewallTables(JSON.parse(json)) as Table[],
      (error: unknown) => (lacksNftables() ? [] : Promise.reject(error)),
    );
    for (const [family, file] of Object.entries(legacyTableFiles)) {
      if (!existsSync(file)) continue;
      const names = this.#prefix.length > 0 ? await this.#run(["cat", file]) : readText(file);
      if (isFiltering(names)) tables.push(family as Family);
    }
    return tables;
  }

  async #chainsOf(table: Table): Promise<FirewallChain[]> {
    if (isLegacy(table)) {
      const program = programOf(table);
      if (program) return parseChains(await this.#run([program, "-w", "-S"]), table);
      throw new Error(
        `the machine has a firewall of ${legacyPrograms[table]}, and not that program: install the package iptables`,
      );
    }
    const list = (flag: string) => this.#run(["nft", flag, `list table ${table}`]);
    const listing = JSON.parse(await list("-j"));
    return chainsOf(listing, hidesAddressTypes(listing) ? await list("--handle") : "");
  }

  async #change(
    table: Table,
    chains: readonly FirewallChain[],
    openings: readonly Opening[],
    whereOwned: readonly Opening[],
  ): Promise<string[]> {
    const tag = this.#tag;
    const changes = chains.flatMap((chain) => {
      const change = planChange(chain, openings, tag);
      return change ? { ...chain, change } : [];
    });
    if (changes.length === 0) return [];
    if (isLegacy(table))
      for (const call of changes.flatMap(({ name, change }) => iptablesCommands(name, change, tag)))
        await this.#run([programOf(table)!, "-w", ...call]);
    else
      try {
        const commands = changes.flatMap(({ title, change }) => commandsOf(title, change, tag));
        await this.#run(["nft", "-f", "-"], `${commands.join("\n")}\n`);
      } catch (error) {
        if (!isOwnedTableError(error)) throw error;
        return (await this.#allowInOwnedTable(table, whereOwned)) ? [table] : [];
      }
    return changes.map(({ title }) => title);
  }

  /** For a table that only its owner may change (nft(8), flags owner). Returns whether it changed. */
  async #allowInOwnedTable(table: Table, openings: readonly Opening[]): Promise<boolean> {
    if (table === FIREWALLD_TABLE && which("firewall-cmd"))
      return this.#firewalld.allow(openings).catch((cause: Error) => {
        throw new BlockedTrafficError(
          `firewalld blocks cluster traffic, and refused to allow it: ${cause.message}`,
          { cause },
        );
      });
    const options = [...new Set(openings.flatMap(essentialOption))];
    // If the table names all of them, the user has allowed them.
    const listing = await this.#run(["nft", `list table ${table}`]);
    if (options.every((option) => isRuleFor(option, listing))) return false;
    const advice =
      table === FIREWALLD_TABLE
        ? `run 'firewall-cmd --permanent --zone=trusted --add-${options.join(" --add-")} && firewall-cmd --reload'`
        : `let ${options.map((option) => option.split("=")[1]).join(" and ")} through there`;
    throw new BlockedTrafficError(
      `firewall table ${table} blocks cluster traffic and is owned by another program: ${advice}`,
    );
  }

  async #run(command: string[], input?: string): Promise<string> {
    const { code, stdout, stderr } = await runProgram(
      [...this.#prefix, ...command],
      input === undefined ? {} : { input },
    );
    if (code !== 0)
      throw new Error(
        `${command.slice(0, 4).join(" ")}: ${stderr.trim().split("\n")[0] || `exit code ${code}`}`,
      );
    return stdout;
  }
}

/** The whole link or source of an opening, if the cluster itself needs it now. */
function essentialOption({ hook, link, source, destination }: Opening): string[] {
  const exists = link && (link.endsWith("*") || existsSync(`/proc/sys/net/ipv4/conf/${link}`));
  if (exists) return [optionOf({ hook, link })];
  return source && !destination && !source.endsWith("/0") ? [optionOf({ hook, source })] : [];
}

/** The titles of the chains that would block a cluster's traffic unless kubun adds accept rules. */
export const listBlockingChains = async (): Promise<string[]> =>
  (await new Firewall("").chains()).filter(dropsByDefault).map(({ title }) => title);

/** Returns those of the chains that kubun can open neither by itself nor through firewalld. */
export async function lockedChains(titles: readonly string[]): Promise<string[]> {
  const locked: string[] = [];
  for (const title of titles.filter((each) => !/^ip6?tables /.test(each))) {
    const { stderr } = await runProgram(["nft", "--check", `add rule ${title} counter`]);
    if (!isOwnedTableError({ message: stderr })) continue;
    const canAsk = title.startsWith(`${FIREWALLD_TABLE} `) && which("firewall-cmd");
    if (!canAsk || (await runProgram(["firewall-cmd", "--state"])).code !== 0) locked.push(title);
  }
  return locked;
}
