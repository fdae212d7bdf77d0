// Claims and releases block affinities. Each operation writes a BlockAffinity and an IPAMBlock, and
// the process can crash in between. The BlockAffinity is therefore created first and deleted last,
// and the IPAMBlock is authoritative.
import {
  type Family,
  formatNetwork,
  type Network,
  overlaps,
  parseNetwork,
} from "../../api/rules/ip.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { isEmpty, newBlock } from "./block.ts";
import type { Datastore } from "./datastore.ts";
import { affinityLabels, affinityName, blockName } from "./model/names.ts";
import {
  type BlockAffinity,
  blockAffinities,
  type IpamBlock,
  ipamBlocks,
} from "./model/resources.ts";
import type { Pool } from "./pools.ts";

/** An empty block cannot be reclaimed until it is this many milliseconds old. */
const RECLAIM_AGE = 60_000;

type Affinity = BlockAffinity["spec"];
const inState = (state: Affinity["state"]) => (spec: Affinity) => ({ ...spec, state });

export class Blocks {
  readonly #store: Datastore;
  readonly #clock: Clock;
  readonly #type: "host" | "virtual";

  /** @param type the affinity type: "host" for nodes, and "virtual" for LoadBalancer addresses */
  constructor(store: Datastore, clock: Clock, type: "host" | "virtual") {
    this.#type = type;
    this.#store = store;
    this.#clock = clock;
  }

  /** Returns the value of a block's `affinity` field for this node. */
  affinityOf(node: string): string {
    return `${this.#type}:${node}`;
  }

  /** Returns a node's block affinities, for both IP families by default. */
  async affinitiesOf(node: string, family?: Family): Promise<BlockAffinity[]> {
    const { "projectcalico.org/ip-version": version, ...labels } = affinityLabels(
      node,
      this.#type,
      { family: family ?? "IPv4" },
    );
    const found = await this.#store.list(
      blockAffinities,
      family ? { ...labels, "projectcalico.org/ip-version": version! } : labels,
    );
    const belongsToNode = ({ spec }: BlockAffinity) =>
      spec.node === node &&
      (spec.type || "host") === this.#type &&
      (!family || parseNetwork(spec.cidr).family === family);
    return found.filter(belongsToNode);
  }

  /** Returns whether the node owns the block, and completes an interrupted claim. */
  async confirmAffinity({ spec }: BlockAffinity): Promise<boolean> {
    const block = parseNetwork(spec.cidr);
    const found = await this.#store.find(ipamBlocks, blockName(block));
    if (
      found?.spec.affinity === this.affinityOf(spec.node) &&
      (spec.state === "confirmed" || spec.state === "")
    )
      return true;
    return this.claimAffinity(block, spec.node, false);
  }

  /** Returns false if another node claimed the block first. */
  async claimAffinity(block: Network, node: string, windows: boolean): Promise<boolean> {
    const name = affinityName(node, block);
    const cidr = formatNetwork(block);
    const spec = { cidr, node, type: this.#type, state: "pending", deleted: false } as const;
    if (
      !(await this.#store.create(
        blockAffinities,
        name,
        spec,
        affinityLabels(node, this.#type, block),
      ))
    )
      await this.#store.updateSpec(blockAffinities, name, (existing) =>
        existing.state === "confirmed" ? undefined : inState("pending")(existing),
      );
    const affinity = this.affinityOf(node);
    const created = newBlock(block, { affinity, now: this.#clock.now(), windows });
    if (!(await this.#store.create(ipamBlocks, blockName(block), created))) {
      // Update the block, so that a concurrent reclaim conflicts.
      const found = await this.#store.updateSpec(ipamBlocks, blockName(block), (existing) =>
        existing.affinity === affinity
          ? { ...existing, affinityClaimTime: created.affinityClaimTime! }
          : undefined,
      );
      if (found?.spec.affinity !== affinity) {
        const claimed = await this.#store.find(blockAffinities, name);
        if (claimed && claimed.spec.state !== "confirmed")
          await this.#store.delete(blockAffinities, claimed);
        return false;
      }
    }
    return (
      (await this.#store.updateSpec(blockAffinities, name, inState("confirmed"))) !== undefined
    );
  }

  /**
   * Releases an affinity. Allocated addresses stay. Returns false if `onlyEmpty` is set and the
   * block is in use.
   */
  async releaseAffinity(
    { metadata, spec }: BlockAffinity,
    { onlyEmpty = false } = {},
  ): Promise<boolean> {
    const name = metadata.name ?? "";
    const affinity = this.affinityOf(spec.node);
    const blockId = blockName(parseNetwork(spec.cidr));
    const block = await this.#store.find(ipamBlocks, blockId);
    const isOwn = block?.spec.affinity === affinity;
    if (isOwn && onlyEmpty && !isEmpty(block.spec)) return false;
    const pendingDeletion = await this.#store.updateSpec(
      blockAffinities,
      name,
      inState("pendingDeletion"),
    );
    if (isOwn && !(isEmpty(block.spec) && (await this.#store.delete(ipamBlocks, block)))) {
      if (onlyEmpty) {
        // An address was allocated concurrently.
        await this.#store.updateSpec(blockAffinities, name, inState("confirmed"));
        return false;
      }
      await this.#store.updateSpec(
        ipamBlocks,
        blockId,
        ({ affinity: currentAffinity, affinityClaimTime, ...existing }) =>
          currentAffinity === affinity ? existing : undefined,
      );
    }
    if (pendingDeletion) await this.#store.delete(blockAffinities, pendingDeletion);
    return true;
  }

  /** Reclaims another node's empty block, for when the pools have no free one. */
  async reclaimEmptyBlock(
    existing: readonly IpamBlock[],
    pools: readonly Pool[],
    node: string,
  ): Promise<Network | undefined> {
    for (const found of existing) {
      const { spec } = found;
      const block = parseNetwork(spec.cidr);
      if (
        !isEmpty(spec) ||
        !pools.some((pool) => pool.blockSize === block.prefix && overlaps(pool.network, block))
      )
        continue;
      if (spec.affinity === undefined && (await this.#store.delete(ipamBlocks, found)))
        return block;
      const [type, owner] = spec.affinity?.split(":") ?? [];
      const age = this.#clock.now() - Date.parse(spec.affinityClaimTime ?? "1970-01-01T00:00:00Z");
      if (type !== this.#type || owner === undefined || owner === node || age < RECLAIM_AGE)
        continue;
      const affinity = await this.#store.find(blockAffinities, affinityName(owner, block));
      if (affinity && (await this.releaseAffinity(affinity, { onlyEmpty: true }))) return block;
    }
    return undefined;
  }
}
