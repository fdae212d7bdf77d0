// Masquerades with legacy iptables.
import { LegacyChain } from "../legacy-chain.ts";
import { type Egress, type Masquerade, type MasqueradeOptions, multicast } from "./model.ts";

export class IptablesMasquerade implements Masquerade {
  readonly name = "legacy iptables";
  readonly #chain: LegacyChain;
  readonly #multicast: string;

  constructor({ family, id, prefix }: MasqueradeOptions) {
    this.#chain = new LegacyChain(
      { family, table: "nat", hook: "POSTROUTING", name: `KUBUN-${id}` },
      prefix,
    );
    this.#multicast = multicast[family];
  }

  isAvailable(): Promise<boolean> {
    return this.#chain.accepts("-j MASQUERADE");
  }

  ensure({ sources, except, exceptLink }: Egress): Promise<void> {
    return this.#chain.ensure([
      `-o ${exceptLink} -j RETURN`,
      ...[...except, this.#multicast].map((cidr) => `-d ${cidr} -j RETURN`),
      ...sources.map((cidr) => `-s ${cidr} -j MASQUERADE`),
    ]);
  }

  async remove(): Promise<void> {
    this.#chain.remove();
  }
}
