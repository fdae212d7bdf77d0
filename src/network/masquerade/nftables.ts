// Masquerades with nftables, on a kernel that has enough of it for that.
import { Nft } from "../nft.ts";
import { StaticTables } from "../static-tables.ts";
import { type NftBase, NftTable, type NftTableId } from "../table.ts";
import { type Egress, type Masquerade, type MasqueradeOptions, multicast } from "./model.ts";

const baseOf = (rules: string[]): NftBase => ({
  chains: [{ name: "postrouting", hook: "nat hook postrouting priority srcnat", rules }],
});

export class NftablesMasquerade implements Masquerade {
  readonly name = "nftables";
  readonly #nft: Nft;
  readonly #id: NftTableId;
  readonly #multicast: string;
  #applied: { rules: string; tables: StaticTables } | undefined;

  constructor({ family, tableName, prefix }: MasqueradeOptions) {
    this.#nft = new Nft(prefix);
    this.#id = { family: family === "IPv4" ? "ip" : "ip6", name: tableName };
    this.#multicast = multicast[family];
  }

  isAvailable(): Promise<boolean> {
    return this.#nft.accepts(new NftTable(this.#id, baseOf(["masquerade"])).script()!.text);
  }

  async ensure({ sources, except, exceptLink }: Egress): Promise<void> {
    const ip = this.#id.family;
    const rules = [
      `oifname "${exceptLink}" return`,
      ...[...except, this.#multicast].map((cidr) => `${ip} daddr ${cidr} return`),
      ...sources.map((cidr) => `${ip} saddr ${cidr} masquerade`),
    ];
    if (this.#applied?.rules !== rules.join()) {
      const table = { id: this.#id, base: baseOf(rules) };
      const tables = new StaticTables(this.#nft, () => undefined, [table]);
      this.#applied = { rules: rules.join(), tables };
    }
    await this.#applied.tables.ensure();
  }

  remove(): Promise<void> {
    return this.#nft.deleteIfPresent(this.#id);
  }
}
