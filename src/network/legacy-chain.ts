// A chain of kubun's own in legacy iptables, for kernels without nftables.
import type { Family } from "../api/rules/ip.ts";
import { readText } from "../platform/files.ts";
import { inNamespace } from "../platform/linux/netns.ts";
import { mustRun, run, runSync } from "../platform/process.ts";
import { which } from "../platform/runtime/which.ts";
import { namespaceOf } from "./nft.ts";

const programs: Record<Family, { name: string; tablesFile: string }> = {
  IPv4: { name: "iptables", tablesFile: "/proc/thread-self/net/ip_tables_names" },
  IPv6: { name: "ip6tables", tablesFile: "/proc/thread-self/net/ip6_tables_names" },
};

const findProgram = (family: Family): string | undefined =>
  which(`${programs[family].name}-legacy`) ?? which(programs[family].name);

export interface ChainId {
  family: Family;
  table: "nat" | "filter" | "mangle";
  /** The built-in chain that jumps to this one, if any does. */
  hook?: "PREROUTING" | "INPUT" | "FORWARD" | "POSTROUTING";
  name: string;
}

export class LegacyChain {
  readonly #id: ChainId;
  readonly #prefix: readonly string[];

  /** @param prefix precedes each command, such as `ip netns exec NAME` */
  constructor(id: ChainId, prefix: readonly string[] = []) {
    this.#id = id;
    this.#prefix = prefix;
  }

  /** Whether legacy iptables accepts a rule. It is tried in a temporary network namespace. */
  async accepts(rule: string): Promise<boolean> {
    const { family, table, hook } = this.#id;
    const program = findProgram(family);
    if (!program) return false;
    // `iptables` may be the variant that uses nftables.
    // The namespace shares no table, so the probe need not leave the machine's lock file behind.
    const script = `XTABLES_LOCKFILE=/dev/null "$0" -w -t ${table} -A ${hook} ${rule} && cat ${programs[family].tablesFile}`;
    const { stdout } = await run(["unshare", "--net", "sh", "-c", script, program]);
    return stdout.includes(table);
  }

  /**
   * Makes these the chain's rules, unless it has them already.
   * @param rules as `iptables -S` prints them, without the chain
   */
  async ensure(rules: readonly string[]): Promise<void> {
    const { family, table, hook, name } = this.#id;
    const listing = await mustRun(this.#command("-S"));
    const lines = listing.split("\n");
    const desired = rules.map((rule) => `-A ${name} ${rule}`);
    const present = lines.filter((line) => line.startsWith(`-A ${name} `));
    const jump = `-A ${hook} -j ${name}`;
    const jumps = hook && !lines.includes(jump) ? [jump] : [];
    if (lines.includes(`-N ${name}`) && present.join() === desired.join() && jumps.length === 0)
      return;
    // One transaction, in which declaring the chain empties it.
    const input = [`*${table}`, `:${name} - [0:0]`, ...desired, ...jumps, "COMMIT", ""].join("\n");
    const restore = `${findProgram(family)}-restore`;
    await mustRun([...this.#prefix, restore, "-w", "--noflush"], { input });
  }

  /** Removes the chain, if it exists. */
  remove(): void {
    if (!this.#hasTable() || !findProgram(this.#id.family)) return;
    const { hook, name } = this.#id;
    if (runSync(this.#command(`-S ${name}`)).code !== 0) return;
    for (const change of [...(hook ? [`-D ${hook} -j ${name}`] : []), `-F ${name}`, `-X ${name}`])
      runSync(this.#command(change));
  }

  /** Listing a table would create it. */
  #hasTable(): boolean {
    const namespace = namespaceOf(this.#prefix);
    const read = () => readText(programs[this.#id.family].tablesFile);
    const tables = namespace ? inNamespace("net", namespace, read) : read();
    return tables?.includes(this.#id.table) ?? false;
  }

  #command(words: string): string[] {
    const { family, table } = this.#id;
    return [...this.#prefix, findProgram(family)!, "-w", "-t", table, ...words.split(" ")];
  }
}
