// Asks firewalld to accept a cluster's traffic. Since version 2.2, no other program can change its
// table. Only the runtime configuration changes, so nothing outlives a reboot, and the next sync
// restores what a reload has dropped.
import { rmSync } from "node:fs";
import { readJson, writeAtomic } from "../../platform/files.ts";
import { parseInputMatch } from "./chains.ts";
import { filteringZones, hasRuleFor, type Setting, settingsFor } from "./firewalld-settings.ts";
import type { Listing, TableId } from "./nftables.ts";

export const firewalldTable: TableId = { family: "inet", table: "firewalld" };

export class Firewalld {
  /** Records which of firewalld's settings are this tag's, because they have no comments. */
  readonly #file: string;
  readonly #run: (flags: string[]) => Promise<string>;

  /** @param run runs firewall-cmd, and throws if it fails */
  constructor(tag: string, run: (flags: string[]) => Promise<string>) {
    this.#file = `/run/kubun-firewalld-${encodeURIComponent(tag)}.json`;
    this.#run = run;
  }

  /**
   * Adds settings for the peers that have no rule. Those that the user has configured stay as they
   * are. Returns whether it added any.
   */
  async allow(peers: readonly string[], listing: Listing): Promise<boolean> {
    const missing = peers.filter((peer) => !hasRuleFor(peer, listing));
    if (missing.length === 0) return false;
    const zones = filteringZones(await this.#run(["--get-active-zones"]));
    const settings = missing.flatMap((peer) => settingsFor(peer, zones));
    // First, so that `down` finds them after a crash.
    this.#record([...this.#recorded().filter(({ peer }) => !missing.includes(peer)), ...settings]);
    await this.#change("add", settings);
    return true;
  }

  /**
   * Removes what `allow` has added for other peers than these.
   * @param list lists firewalld's table; undefined if this network namespace has none
   */
  async removeExcept(
    peers: readonly string[],
    list: () => Promise<Listing | undefined>,
  ): Promise<void> {
    const { kept = [], unused = [] } = Object.groupBy(this.#recorded(), ({ peer }) =>
      peers.includes(peer) ? "kept" : "unused",
    );
    const listing = unused.length > 0 ? await list() : undefined;
    if (!listing) return;
    // Two peers can share a setting, which can be removed only once.
    const removed = new Map(
      unused
        .filter(({ peer }) => hasRuleFor(peer, listing))
        .map((s) => [`${s.zone} ${s.option}`, s]),
    );
    await this.#change("remove", [...removed.values()]);
    this.#record(kept);
  }

  /** Removes the rich rules that `allow` has added from the output of `nft list table`. */
  withoutOwnRules(listing: string): string {
    const texts = this.#recorded().flatMap(({ peer }) => {
      const { source, port } = parseInputMatch(peer) ?? {};
      return source ? [[`saddr ${source.replace(/\/(32|128)$/, "")} `, `dport ${port} `]] : [];
    });
    return listing
      .split("\n")
      .filter((line) => !texts.some((parts) => parts.every((part) => line.includes(part))))
      .join("\n");
  }

  /** firewall-cmd is slow to start, and takes several options of one kind. */
  async #change(verb: "add" | "remove", settings: readonly Setting[]): Promise<void> {
    const groups = Map.groupBy(settings, ({ zone, option }) => `${zone} ${option.split("=")[0]}`);
    for (const group of groups.values())
      await this.#run([`--zone=${group[0]!.zone}`, ...group.map((s) => `--${verb}-${s.option}`)]);
  }

  #recorded(): Setting[] {
    return readJson<Setting[]>(this.#file) ?? [];
  }

  #record(settings: readonly Setting[]): void {
    if (settings.length > 0) writeAtomic(this.#file, JSON.stringify(settings));
    else rmSync(this.#file, { force: true });
  }
}
