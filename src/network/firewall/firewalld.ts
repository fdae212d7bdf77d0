// Asks firewalld to accept a cluster's traffic. Since version 2.2, no other program can change its
// table. Only the runtime configuration changes, so nothing outlives a reboot, and the next sync
// restores what a reload has dropped.
import { rmSync } from "node:fs";
import { readJson, writeAtomic } from "../../platform/files.ts";
import type { Opening } from "../model/openings.ts";

export const FIREWALLD_TABLE = "inet firewalld";

/** firewalld's built-in zone that accepts everything. */
const TRUSTED = "trusted";

interface Setting {
  zone: string;
  /** What follows "--add-" or "--remove-" for firewall-cmd, such as "interface=kb-0badcafe". */
  option: string;
}

/** Interfaces and CIDRs join the trusted zone. Another machine gets only its port, by a rich rule. */
export function optionOf(opening: Opening): string {
  const { outLink, link = outLink, destination, source = destination, protocol, port } = opening;
  if (link) return `interface=${link.replace(/\*$/, "+")}`;
  if (!protocol) return `source=${source}`;
  const family = source!.includes(":") ? "ipv6" : "ipv4";
  const to = destination ? ` destination address=${destination}` : "";
  return `rich-rule=rule family=${family} source address=${source}${to} port port=${port} protocol=${protocol} accept`;
}

/**
 * Whether a rule, as nft prints it, has the option's interface, addresses and port. Asking
 * firewall-cmd would start Python at every sync.
 */
export function isRuleFor(option: string, rule: string): boolean {
  const words = rule.split(/[\s"]+/);
  return option
    .matchAll(/(?:interface|source|address|port)=(\S+)/g)
    .every(([, value]) =>
      words.includes(value!.replace(/\+$/, "*").replace(/(?<=\.\d+)\/32$|\/128$/, "")),
    );
}

const hasRuleFor = (option: string, rules: readonly string[]): boolean =>
  rules.some((rule) => isRuleFor(option, rule));

export class Firewalld {
  /** Records which of firewalld's settings are this tag's, because they have no comments. */
  readonly #file: string;
  readonly #run: (command: string[]) => Promise<string>;

  /** @param run runs a program, and throws if it fails */
  constructor(tag: string, run: (command: string[]) => Promise<string>) {
    this.#file = `/run/kubun-firewalld-${encodeURIComponent(tag)}.json`;
    this.#run = run;
  }

  /**
   * Adds settings for the openings that have no rule. Those that the user has configured stay as
   * they are. Returns whether it added any.
   */
  async allow(openings: readonly Opening[]): Promise<boolean> {
    const rules = await this.#rules();
    const missing = [...new Set(openings.map(optionOf))].filter((each) => !hasRuleFor(each, rules));
    if (missing.length === 0) return false;
    const active = await this.#run(["firewall-cmd", "--get-active-zones"]);
    // Another machine's packets may arrive on any interface.
    const zones = (active.match(/^\S+/gm) ?? []).filter((zone) => zone !== TRUSTED);
    const settings = missing.flatMap((option) =>
      (option.startsWith("rich-rule") ? zones : [TRUSTED]).map((zone) => ({ zone, option })),
    );
    // First, so that `down` finds them after a crash.
    this.#record([
      ...this.#recorded().filter(({ option }) => !missing.includes(option)),
      ...settings,
    ]);
    await this.#change("add", settings);
    return true;
  }

  /** Removes what `allow` has added for other openings than these. firewalld's table must exist. */
  async removeExcept(openings: readonly Opening[]): Promise<void> {
    const options = new Set(openings.map(optionOf));
    const { kept = [], unused = [] } = Object.groupBy(this.#recorded(), ({ option }) =>
      options.has(option) ? "kept" : "unused",
    );
    if (unused.length === 0) return;
    const rules = await this.#rules();
    await this.#change(
      "remove",
      unused.filter(({ option }) => hasRuleFor(option, rules)),
    );
    this.#record(kept);
  }

  /** The listing of firewalld's table, without the rules that `allow` has added. */
  async ownersRules(): Promise<string> {
    const own = this.#recorded();
    const rules = await this.#rules();
    return rules.filter((rule) => !own.some(({ option }) => isRuleFor(option, rule))).join("\n");
  }

  async #rules(): Promise<string[]> {
    return (await this.#run(["nft", `list table ${FIREWALLD_TABLE}`])).split("\n");
  }

  /** firewall-cmd is slow to start, and takes several options of one kind. */
  async #change(verb: "add" | "remove", settings: readonly Setting[]): Promise<void> {
    const groups = Map.groupBy(settings, ({ zone, option }) => `${zone} ${option.split("=")[0]}`);
    for (const group of groups.values()) {
      const flags = new Set(group.map(({ option }) => `--${verb}-${option}`));
      await this.#run(["firewall-cmd", `--zone=${group[0]!.zone}`, ...flags]);
    }
  }

  #recorded(): Setting[] {
    return readJson<Setting[]>(this.#file) ?? [];
  }

  #record(settings: readonly Setting[]): void {
    if (settings.length > 0) writeAtomic(this.#file, JSON.stringify(settings));
    else rmSync(this.#file, { force: true });
  }
}
