// The guard's set of load balancer and external IPs. There can be thousands, so only the node's
// process has them, and it changes the set by element.
import { type Family, familyOf } from "../../api/rules/ip.ts";
import { countRules } from "../../platform/linux/nft-rules.ts";
import { elementCommands, type NftTableId, type SetChange } from "../commands.ts";
import type { Endpoint } from "../model/ports.ts";
import type { Nft } from "../nft.ts";
import { PUBLISHED_SET, publishedSetType, tableOf } from "./nftables.ts";

/** A chain whose one rule is lost with the elements, if another process has to restore the table. */
const WITNESS = "filled";

export class PublishedSet {
  readonly #family: Family;
  readonly #id: NftTableId;
  /** How many Services have each element. */
  readonly #counts = new Map<string, number>();
  /** The elements that may have changed, and whether the kernel has them. */
  #touched = new Map<string, boolean>();
  #isFilled = false;

  constructor(family: Family, tableName: string) {
    this.#family = family;
    this.#id = tableOf(family, tableName);
  }

  /** Replaces the endpoints of one Service. */
  replace(before: readonly Endpoint[], after: readonly Endpoint[]): void {
    for (const endpoint of before) this.#count(endpoint, -1);
    for (const endpoint of after) this.#count(endpoint, 1);
  }

  get isLost(): boolean {
    return this.#isFilled && countRules(this.#id.family, this.#id.name, WITNESS) === 0;
  }

  async apply(nft: Pick<Nft, "apply" | "changeElements">): Promise<void> {
    const needsAll = !this.#isFilled || this.isLost;
    const changed = [...this.#touched].filter(([key, had]) => had !== this.#counts.has(key));
    const { true: gone = [], false: added = [] } = Object.groupBy(changed, ([, had]) => `${had}`);
    this.#touched = new Map();
    // After a failure, what the kernel has is unknown.
    this.#isFilled = false;
    if (needsAll) await nft.apply(this.#refill());
    else if (changed.length > 0)
      await nft.changeElements([this.#change("delete", gone), this.#change("add", added)]);
    this.#isFilled = true;
  }

  #count({ ip, protocol, port }: Endpoint, step: number): void {
    if (familyOf(ip) !== this.#family) return;
    const key = `${ip} . ${protocol} . ${port}`;
    const count = this.#counts.get(key) ?? 0;
    this.#touched.getOrInsert(key, count > 0);
    if (count + step > 0) this.#counts.set(key, count + step);
    else this.#counts.delete(key);
  }

  #change(verb: SetChange["verb"], entries: Iterable<[string, unknown]>): SetChange {
    return {
      verb,
      table: this.#id,
      set: PUBLISHED_SET,
      definition: publishedSetType(this.#family),
      elements: Array.from(entries, ([key]) => [key, ""]),
    };
  }

  #refill(): string {
    const table = `${this.#id.family} ${this.#id.name}`;
    return [
      `flush set ${table} ${PUBLISHED_SET}`,
      `add chain ${table} ${WITNESS}`,
      `flush chain ${table} ${WITNESS}`,
      `add rule ${table} ${WITNESS} return`,
      elementCommands([this.#change("add", this.#counts)]),
    ].join("\n");
  }
}
