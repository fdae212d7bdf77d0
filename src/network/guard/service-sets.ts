// The guard's sets that follow Services. They can have thousands of elements, so only the node's
// process has them, and it changes them by element.
import { type Family, familyOf } from "../../api/rules/ip.ts";
import { countRules } from "../../platform/linux/nft-rules.ts";
import { elementCommands, type NftTableId, type SetChange } from "../commands.ts";
import type { Endpoint } from "../model/ports.ts";
import { SERVICE_SETS, type ServiceSet } from "../model/rules.ts";
import type { Nft } from "../nft.ts";
import { serviceSetType, tableOf } from "./nftables.ts";

/** A chain whose one rule is lost with the elements, if another process has to restore the table. */
const WITNESS = "filled";

/** What one object adds to the sets. */
type Elements = Partial<Record<ServiceSet, readonly Endpoint[]>> | undefined;

export class ServiceSets {
  readonly #family: Family;
  readonly #id: NftTableId;
  readonly #sets = SERVICE_SETS.map((name) => ({
    name,
    /** How many objects have each element. */
    counts: new Map<string, number>(),
    /** The elements that may have changed, and whether the kernel has them. */
    touched: new Map<string, boolean>(),
  }));
  #isFilled = false;

  constructor(family: Family, tableName: string) {
    this.#family = family;
    this.#id = tableOf(family, tableName);
  }

  /** Replaces the elements of one object. */
  replace(before: Elements, after: Elements): void {
    this.#count(before, -1);
    this.#count(after, 1);
  }

  get isLost(): boolean {
    return this.#isFilled && countRules(this.#id.family, this.#id.name, WITNESS) === 0;
  }

  async apply(nft: Pick<Nft, "apply" | "changeElements">): Promise<void> {
    const needsAll = !this.#isFilled || this.isLost;
    const changes = this.#sets.flatMap(({ name, counts, touched }) => {
      const changed = [...touched].filter(([key, had]) => had !== counts.has(key));
      const { true: gone = [], false: added = [] } = Object.groupBy(changed, ([, had]) => `${had}`);
      touched.clear();
      return changed.length > 0
        ? [this.#change("delete", name, gone), this.#change("add", name, added)]
        : [];
    });
    // After a failure, what the kernel has is unknown.
    this.#isFilled = false;
    if (needsAll) await nft.apply(this.#refill());
    else if (changes.length > 0) await nft.changeElements(changes);
    this.#isFilled = true;
  }

  #count(elements: Elements, step: number): void {
    for (const { name, counts, touched } of this.#sets)
      for (const { ip, protocol, port } of elements?.[name] ?? []) {
        if (familyOf(ip) !== this.#family) continue;
        const key = `${ip} . ${protocol} . ${port}`;
        const count = counts.get(key) ?? 0;
        touched.getOrInsert(key, count > 0);
        if (count + step > 0) counts.set(key, count + step);
        else counts.delete(key);
      }
  }

  #change(verb: SetChange["verb"], set: string, entries: Iterable<[string, unknown]>): SetChange {
    return {
      verb,
      table: this.#id,
      set,
      definition: serviceSetType(this.#family),
      elements: Array.from(entries, ([key]) => [key, ""]),
    };
  }

  #refill(): string {
    const table = `${this.#id.family} ${this.#id.name}`;
    return [
      ...SERVICE_SETS.map((name) => `flush set ${table} ${name}`),
      `add chain ${table} ${WITNESS}`,
      `flush chain ${table} ${WITNESS}`,
      `add rule ${table} ${WITNESS} return`,
      elementCommands(this.#sets.map(({ name, counts }) => this.#change("add", name, counts))),
    ].join("\n");
  }
}
