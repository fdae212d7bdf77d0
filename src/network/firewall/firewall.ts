// Adds rules that accept a cluster's traffic to the host's firewall, which may otherwise drop it,
// as Docker's FORWARD policy does. A comment with the cluster's name identifies the rules.
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { nftablesGeneration } from "../../platform/linux/nft-generation.ts";
import { run as runProgram } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { lacksNftables } from "../nft.ts";
import { type FirewallTool, type InputFilter, namedPorts } from "./blocked-ports.ts";
import {
  type Change,
  closesEarly,
  dropsByDefault,
  type FirewallChain,
  isCidr,
  parseInputMatch,
  planChangeWithPruning,
} from "./chains.ts";
import { Firewalld, firewalldTable } from "./firewalld.ts";
import { iptablesCommands, parseChains } from "./legacy.ts";
import {
  chainsOf,
  commandsOf,
  firewallTables,
  hidesAddressTypes,
  type Listing,
  type TableId,
  withAddressTypes,
} from "./nftables.ts";

/** Legacy iptables. Listing a table would create it, so /proc is checked first. */
const legacyPrograms = [
  { family: "IPv4", program: "iptables", tables: "/proc/net/ip_tables_names" },
  { family: "IPv6", program: "ip6tables", tables: "/proc/net/ip6_tables_names" },
] as const;
const isFiltering = (tables: string) => tables.split("\n").includes("filter");
const hasLegacy = () =>
  legacyPrograms.some(
    ({ tables }) => existsSync(tables) && isFiltering(readFileSync(tables, "utf8")),
  );

type Decide = (chain: FirewallChain, name: string) => Change | undefined;

/**
 * A firewall is known to block the cluster's traffic. After other errors, such as an unreadable
 * table, it may or may not.
 */
export class BlockedTrafficError extends Error {}

const isOwnedTableError = (error: unknown): boolean =>
  /Operation not permitted/.test((error as Error).message);
const hasFirewallCmd = ({ table }: TableId): boolean =>
  table === firewalldTable.table && which("firewall-cmd") !== undefined;

export class Firewall {
  readonly #tag: string;
  readonly #prefix: readonly string[];
  readonly #firewalld: Firewalld;
  /** The first input chain that drops by default, as of the last `allowOnly`. */
  droppingInput: string | undefined;
  /** The chains for which `closesEarly` holds, as of the last `allowOnly`. */
  closedEarly: string[] = [];

  /** `tag` is the rules' comment. `prefix` precedes each command, such as `ip netns exec NAME`. */
  constructor(tag: string, prefix: readonly string[] = []) {
    this.#tag = tag;
    this.#prefix = prefix;
    this.#firewalld = new Firewalld(tag, (flags) => this.#run(["firewall-cmd", ...flags]));
  }

  /**
   * Returns the nftables ruleset generation, for change detection. Undefined with legacy iptables
   * or a command prefix.
   */
  generation(): number | undefined {
    return this.#prefix.length > 0 || hasLegacy() ? undefined : nftablesGeneration();
  }

  /**
   * Makes these the only peers with accept rules, and returns the names of the changed chains.
   * @param whereOwned the peers for a table that only its own program may change
   */
  async allowOnly(peers: readonly string[], whereOwned = peers): Promise<string[]> {
    await this.#pruneFirewalld(whereOwned);
    this.droppingInput = undefined;
    this.closedEarly = [];
    return this.#change((chain, name) => {
      if (chain.hook === "input" && dropsByDefault(chain)) this.droppingInput ??= name;
      if (peers.length > 0 && closesEarly(chain)) this.closedEarly.push(name);
      return planChangeWithPruning(chain, peers);
    }, whereOwned);
  }

  /** Whether an input chain may drop any packet. */
  async filtersInput(): Promise<boolean> {
    let isFound = false;
    await this.#change(({ hook, hasDropPolicy, rules }) => {
      isFound ||= hook === "input" && (hasDropPolicy || rules.some(({ accepts }) => !accepts));
      return undefined;
    });
    return isFound;
  }

  /** The names of the chains that block traffic by default. */
  async blockingChains(): Promise<string[]> {
    const found: string[] = [];
    await this.#change((chain, name) => {
      if (dropsByDefault(chain)) found.push(name);
      return undefined;
    });
    return found;
  }

  /**
   * The input chains that drop by default. Changes nothing.
   * @param uplink the interface whose zone counts with firewalld
   */
  async inputFilters(uplink: string | undefined): Promise<InputFilter[]> {
    const found = new Map<string, FirewallChain>();
    await this.#change((chain, name) => {
      if (chain.hook === "input" && dropsByDefault(chain)) found.set(name, chain);
      return undefined;
    });
    return Array.fromAsync(found, async ([chain, { name, families }]) => {
      const program = iptablesProgramOf(chain);
      const listing = await this.#run(
        program ? [program, "-w", "-S"] : ["nft", "list", "table", ...chain.split(" ", 2)],
      );
      const tool = toolOf(chain, listing, uplink);
      const owners = tool.name === "firewalld" ? this.#firewalld.withoutOwnRules(listing) : listing;
      return { chain, families, tool, namedPorts: namedPorts(owners, name) };
    });
  }

  /**
   * Whether `allowOnly` can open a chain of `blockingChains`, by itself or through firewalld. Changes
   * nothing.
   */
  async canOpen(chainName: string): Promise<boolean> {
    const [family = "", table = ""] = chainName.split(" ");
    if (legacyPrograms.some(({ program }) => program === family)) return true;
    const isOwned = await this.#run(["nft", "--check", `add rule ${chainName} counter`]).then(
      () => false,
      isOwnedTableError,
    );
    if (!isOwned) return true;
    return (
      hasFirewallCmd({ family, table }) &&
      (await runProgram([...this.#prefix, "firewall-cmd", "--state"])).code === 0
    );
  }

  /** Removes all of kubun's rules, and nothing else. */
  async removeRules(): Promise<string[]> {
    const changed = await this.#change(({ rules }) => {
      const remove = rules.filter((r) => r.kubunMatch !== undefined);
      return remove.length > 0 ? { remove, add: [] } : undefined;
    });
    await this.#pruneFirewalld([]);
    return changed;
  }

  #pruneFirewalld(kept: readonly string[]): Promise<void> {
    const { family, table } = firewalldTable;
    return this.#firewalld.removeExcept(kept, async () => {
      const isRunning = (await this.#tables()).some(
        (id) => id.family === family && id.table === table,
      );
      return isRunning ? this.#list("table", family, table) : undefined;
    });
  }

  /** Continues if one table cannot be changed, and throws all errors at the end. */
  async #change(decide: Decide, whereOwned: readonly string[] = []): Promise<string[]> {
    const errors: Error[] = [];
    const attempt = async (change: () => Promise<string[]>) => {
      try {
        return await change();
      } catch (error) {
        errors.push(error as Error);
        return [];
      }
    };
    const changed: string[] = [];
    await attempt(async () => {
      for (const id of await this.#tables())
        changed.push(...(await attempt(() => this.#changeTable(id, decide, whereOwned))));
      return [];
    });
    for (const legacy of legacyPrograms)
      changed.push(...(await attempt(() => this.#changeLegacy(legacy, decide))));
    if (errors.length === 0) return changed;
    const message = errors.map((error) => error.message).join("; ");
    throw errors.some((error) => error instanceof BlockedTrafficError)
      ? new BlockedTrafficError(message)
      : new Error(message);
  }

  async #tables(): Promise<TableId[]> {
    try {
      return firewallTables(await this.#list("chains"));
    } catch (error) {
      if (lacksNftables()) return [];
      throw error;
    }
  }

  async #list(...what: string[]): Promise<Listing> {
    return JSON.parse(await this.#run(["nft", "-j", "list", ...what])) as Listing;
  }

  async #changeTable(
    id: TableId,
    decide: Decide,
    whereOwned: readonly string[],
  ): Promise<string[]> {
    let listing = await this.#list("table", id.family, id.table);
    if (hidesAddressTypes(listing))
      listing = withAddressTypes(
        listing,
        await this.#run(["nft", "--handle", "list", "table", id.family, id.table]),
      );
    const changes = chainsOf(listing, this.#tag).flatMap((chain) => {
      const name = nameOf(id, chain);
      const change = decide(chain, name);
      return change ? [{ chain, name, change }] : [];
    });
    if (changes.length === 0) return [];
    const commands = changes.flatMap(({ chain, change }) =>
      commandsOf(id, chain.name, change, this.#tag),
    );
    try {
      await this.#run(["nft", "-f", "-"], `${commands.join("\n")}\n`);
    } catch (error) {
      if (!isOwnedTableError(error)) throw error;
      return this.#allowInOwnedTable(id, listing, whereOwned);
    }
    return changes.map(({ name }) => name);
  }

  /** For a table that only its own program may change. */
  async #allowInOwnedTable(
    id: TableId,
    listing: Listing,
    peers: readonly string[],
  ): Promise<string[]> {
    if (hasFirewallCmd(id)) {
      const isChanged = await this.#firewalld.allow(peers, listing).catch((cause: Error) => {
        throw new BlockedTrafficError(
          `firewalld blocks cluster traffic, and refused to allow it: ${cause.message}`,
          { cause },
        );
      });
      return isChanged ? [id.table] : [];
    }
    const sources = [...new Set(peers.filter(isEssential).map(sourceOf))];
    // If the table already mentions all of them, assume that the user has allowed them manually.
    if (sources.every((source) => JSON.stringify(listing).includes(`"${source.split("/")[0]}"`)))
      return [];
    throw new BlockedTrafficError(ownedTableMessage(id, sources));
  }

  async #changeLegacy(
    { family, program: name, tables }: (typeof legacyPrograms)[number],
    decide: Decide,
  ): Promise<string[]> {
    if (!existsSync(tables)) return [];
    if (
      !isFiltering(
        this.#prefix.length > 0 ? await this.#run(["cat", tables]) : readFileSync(tables, "utf8"),
      )
    )
      return [];
    const program = which(`${name}-legacy`) ?? which(name);
    if (!program)
      throw new Error(
        `the machine has a firewall of ${name}, and not that program: install the package iptables`,
      );
    const changed: string[] = [];
    for (const chain of parseChains(await this.#run([program, "-w", "-S"]), this.#tag, family)) {
      const title = `${name} ${chain.name}`;
      const change = decide(chain, title);
      if (!change) continue;
      changed.push(title);
      for (const call of iptablesCommands(chain.name, change, this.#tag))
        await this.#run([program, "-w", ...call]);
    }
    return changed;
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

/** The program that manages a chain of legacy iptables, or the one that iptables keeps in nftables. */
function iptablesProgramOf(chain: string): string | undefined {
  const [, v6, isLegacy] = /^ip(6?)(?:(tables)| filter) INPUT$/.exec(chain) ?? [];
  if (v6 === undefined) return undefined;
  const plain = `ip${v6}tables`;
  const variant = `${plain}-${isLegacy ? "legacy" : "nft"}`;
  const [plainFile, variantFile] = [plain, variant].map((name) => {
    const path = which(name);
    return path && realpathSync(path);
  });
  if (!variantFile) return isLegacy ? plain : undefined;
  return plainFile === variantFile ? plain : variant;
}

function toolOf(chain: string, listing: string, uplink: string | undefined): FirewallTool {
  if (chain.split(" ")[1] === firewalldTable.table) {
    const rule = listing
      .split("\n")
      .find((line) => line.includes(`iifname "${uplink}" `) && line.includes(" filter_IN_"));
    return { name: "firewalld", zone: rule?.split(" filter_IN_")[1] };
  }
  if (/\bufw6?-user-input\b/.test(listing)) return { name: "ufw" };
  const program = iptablesProgramOf(chain);
  return program ? { name: "iptables", program } : { name: "nftables", chain };
}

/** Whether the cluster itself needs a peer now. What the user publishes is then the user's to open. */
function isEssential(peer: string): boolean {
  const input = parseInputMatch(peer);
  if (input) return !input.destination && !input.source.endsWith("/0");
  return isCidr(peer) || peer.endsWith("*") || existsSync(`/proc/sys/net/ipv4/conf/${peer}`);
}

/** Returns a peer's source interface name or CIDR. A single IP becomes a /32 or /128. */
function sourceOf(peer: string): string {
  const source = parseInputMatch(peer)?.source;
  return source === undefined || isCidr(source)
    ? (source ?? peer)
    : `${source}/${source.includes(":") ? 128 : 32}`;
}

/**
 * The advice for a table that only its owner may change (nft(8), flags owner), such as firewalld's.
 */
function ownedTableMessage({ family, table }: TableId, peers: readonly string[]): string {
  const advice =
    table === "firewalld"
      ? `run 'firewall-cmd --permanent --zone=trusted ${peers.map((p) => `--add-${isCidr(p) ? "source" : "interface"}=${p}`).join(" ")} && firewall-cmd --reload'`
      : `let ${peers.join(" and ")} through there`;
  return `firewall table ${family} ${table} blocks cluster traffic and is owned by another program: ${advice}`;
}

const nameOf = ({ family, table }: TableId, chain: FirewallChain) =>
  `${family} ${table} ${chain.name}`;

/**
 * Lists the host firewall chains that would block a cluster's traffic unless kubun adds accept
 * rules.
 */
export const listBlockingChains = (): Promise<string[]> => new Firewall("").blockingChains();

/** Returns those of the chains in which kubun cannot allow a cluster's traffic. */
export async function lockedChains(chains: readonly string[]): Promise<string[]> {
  const canOpen = await Promise.all(chains.map((chain) => new Firewall("").canOpen(chain)));
  return chains.filter((_, i) => !canOpen[i]);
}
