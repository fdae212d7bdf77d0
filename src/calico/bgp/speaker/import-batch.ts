// Applies the import policy to a batch of routes, and caches the results by attributes.
import type { Network } from "../../../api/rules/ip.ts";
import type { Attributes } from "../model/attributes.ts";
import type { LocalRouter } from "../policy/export.ts";
import type { Filter } from "../policy/filter.ts";
import { rejectionReason, type Sender } from "../policy/import.ts";
import type { SharedAttributes } from "../rib/shared-attributes.ts";

export interface ImportSettings {
  attributes: SharedAttributes;
  from: Sender;
  self: LocalRouter;
  filter: Filter;
  /** The default kernel priority. */
  priority: number;
}

/**
 * The batch holds a reference to each attribute set that the filter produces, until release() is
 * called.
 */
export class ImportBatch {
  readonly #o: ImportSettings;
  readonly #isRejected = new Map<Attributes, boolean>();
  readonly #ids = new Map<Attributes, number>();

  constructor(o: ImportSettings) {
    this.#o = o;
  }

  /** Returns the attribute ID after the policy, or 0 if the route is rejected. */
  applyPolicy(received: number, network: () => Network): number {
    const { attributes: shared, from, self, filter } = this.#o;
    const attributes = shared.get(received);
    if (
      this.#isRejected.getOrInsertComputed(
        attributes,
        () => rejectionReason(attributes, from, self) !== undefined,
      )
    )
      return 0;
    if (filter.isEmpty) return received;
    const verdict = filter.evaluate({
      network: network(),
      attributes,
      internal: from.internal,
      fromPeer: true,
      priority: this.#o.priority,
      links: (shared.nextHopOf(received).gateways ?? []).map(({ name }) => name),
    });
    if (verdict === null) return 0;
    return verdict === undefined || verdict === attributes ? received : this.#intern(verdict);
  }

  #intern(attributes: Attributes): number {
    return this.#ids.getOrInsertComputed(attributes, () => this.#o.attributes.add(attributes));
  }

  release(): void {
    for (const id of this.#ids.values()) this.#o.attributes.release(id);
  }
}
