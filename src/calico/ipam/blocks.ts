// Whose a block is. Two objects say so, and a process may end between them: the
// node's affinity, which comes first and goes last, and the block itself, which decides.
import { type Family, formatNetwork, type Network, overlaps, parseNetwork } from "../../api/rules/ip.ts";
import type { Clock } from "../../client/clock.ts";
import { isEmpty, newBlock } from "./block.ts";
import type { Datastore } from "./datastore.ts";
import { affinityLabels, affinityName, blockName } from "./model/names.ts";
import { type BlockAffinity, blockAffinities, type IpamBlock, ipamBlocks } from "./model/resources.ts";
import type { Pool } from "./pools.ts";

/** Milliseconds for which a new block stays its node's, used or not. */
const RECLAIM_AGE = 60_000;

type Affinity = BlockAffinity["spec"];
const inState = (state: Affinity["state"]) => (spec: Affinity) => ({ ...spec, state });

export class Blocks {
  readonly #store: Datastore;
  readonly #clock: Clock;
  readonly #type: "host" | "virtual";

  /** @param type of the blocks' owners: nodes, or the virtual node of LoadBalancer addresses */
  constructor(store: Datastore, clock: Clock, type: "host" | "virtual") {
    this.#type = type;
    this.#store = store;
    this.#clock = clock;
  }

  /** What a block of this node has as its affinity. */
  affinityOf(node: string): string {
    return `${this.#type}:${node}`;
  }

  /** Of both families where none is named. */
  async affinitiesOf(node: string, family?: Family): Promise<BlockAffinity[]> {
    const { "projectcalico.org/ip-version": version, ...labels } = affinityLabels(node, this.#type, { family: family ?? "IPv4" });
    const found = await this.#store.list(blockAffinities, family ? { ...labels, "projectcalico.org/ip-version": version! } : labels);
    const isOf = ({ spec }: BlockAffinity) =>
      spec.node === node && (spec.type || "host") === this.#type && (!family || parseNetwork(spec.cidr).family === family);
    return found.filter(isOf);
  }

  /** Whether a node has the block that its affinity is about; it gets it where that was left half done. */
  async confirm({ spec }: BlockAffinity): Promise<boolean> {
    const block = parseNetwork(spec.cidr);
    const found = await this.#store.find(ipamBlocks, blockName(block));
    if (found?.spec.affinity === this.affinityOf(spec.node) && (spec.state === "confirmed" || spec.state === "")) return true;
    return this.claim(block, spec.node, false);
  }

  /** Makes a block a node's; false where another was quicker. */
  async claim(block: Network, node: string, windows: boolean): Promise<boolean> {
    const name = affinityName(node, block);
    const cidr = formatNetwork(block);
    const spec = { cidr, node, type: this.#type, state: "pending", deleted: false } as const;
    if (!(await this.#store.create(blockAffinities, name, spec, affinityLabels(node, this.#type, block))))
      await this.#store.change(blockAffinities, name, (there) => (there.state === "confirmed" ? undefined : inState("pending")(there)));
    const affinity = this.affinityOf(node);
    const made = newBlock(block, { affinity, now: this.#clock.now(), windows });
    if (!(await this.#store.create(ipamBlocks, blockName(block), made))) {
      // Who is about to take it from the node has to see that it is wanted.
      const found = await this.#store.change(ipamBlocks, blockName(block), (there) =>
        there.affinity === affinity ? { ...there, affinityClaimTime: made.affinityClaimTime! } : undefined,
      );
      if (found?.spec.affinity !== affinity) {
        const ours = await this.#store.find(blockAffinities, name);
        if (ours && ours.spec.state !== "confirmed") await this.#store.delete(blockAffinities, ours);
        return false;
      }
    }
    return (await this.#store.change(blockAffinities, name, inState("confirmed"))) !== undefined;
  }

  /** Takes a block from its node; what has addresses of it keeps them. False where it is in use and must be empty. */
  async giveUp({ metadata, spec }: BlockAffinity, { onlyEmpty = false } = {}): Promise<boolean> {
    const name = metadata.name ?? "";
    const affinity = this.affinityOf(spec.node);
    const blockId = blockName(parseNetwork(spec.cidr));
    const block = await this.#store.find(ipamBlocks, blockId);
    const isOwn = block?.spec.affinity === affinity;
    if (isOwn && onlyEmpty && !isEmpty(block.spec)) return false;
    const leaving = await this.#store.change(blockAffinities, name, inState("pendingDeletion"));
    if (isOwn && !(isEmpty(block.spec) && (await this.#store.delete(ipamBlocks, block)))) {
      if (onlyEmpty) {
        // Somebody has taken an address in this moment.
        await this.#store.change(blockAffinities, name, inState("confirmed"));
        return false;
      }
      await this.#store.change(ipamBlocks, blockId, ({ affinity: now, affinityClaimTime, ...there }) =>
        now === affinity ? there : undefined,
      );
    }
    if (leaving) await this.#store.delete(blockAffinities, leaving);
    return true;
  }

  /** Takes an unused block from another node, where pools have no other. */
  async reclaim(there: readonly IpamBlock[], pools: readonly Pool[], node: string): Promise<Network | undefined> {
    for (const found of there) {
      const { spec } = found;
      const block = parseNetwork(spec.cidr);
      if (!isEmpty(spec) || !pools.some((pool) => pool.blockSize === block.prefix && overlaps(pool.network, block))) continue;
      if (spec.affinity === undefined && (await this.#store.delete(ipamBlocks, found))) return block;
      const [type, owner] = spec.affinity?.split(":") ?? [];
      const age = this.#clock.now() - Date.parse(spec.affinityClaimTime ?? "1970-01-01T00:00:00Z");
      if (type !== this.#type || owner === undefined || owner === node || age < RECLAIM_AGE) continue;
      const affinity = await this.#store.find(blockAffinities, affinityName(owner, block));
      if (affinity && (await this.giveUp(affinity, { onlyEmpty: true }))) return block;
    }
    return undefined;
  }
}
