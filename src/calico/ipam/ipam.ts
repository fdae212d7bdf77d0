// Assigns and releases addresses from IPPools. Each assignment is one compare-and-swap of its
// block, so concurrent nodes never get the same address.
import {
  type Address,
  contains,
  type Family,
  formatAddress,
  formatNetwork,
  type Network,
  overlaps,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { namespaces, nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import {
  allocate,
  allocationsOf,
  allocationsOn,
  type BlockAllocation,
  expireCooldowns,
  freeAddresses,
  isEmpty,
  release,
} from "./block.ts";
import { Blocks } from "./blocks.ts";
import { Datastore } from "./datastore.ts";
import { affinityName, blockName, handleName } from "./model/names.ts";
import {
  type AllocationAttribute,
  type AllowedUse,
  type BlockSpec,
  blockAffinities,
  type IpamConfiguration,
  type IpPool,
  ipamBlocks,
  ipamConfigurations,
  ipamHandles,
  ipPools,
  ipReservations,
} from "./model/resources.ts";
import {
  allows,
  blockOf,
  choosePools,
  findFreeBlock,
  isAllocatable,
  isForLoadBalancers,
  type Pool,
  PoolsFullError,
  poolOf,
  reservedNetworks,
  selectsNode,
} from "./pools.ts";

type Configuration = Required<IpamConfiguration["spec"]>;

const defaults: Configuration = {
  autoAllocateBlocks: true,
  strictAffinity: false,
  maxBlocksPerHost: 0,
  ipCooldownSeconds: 0,
};
/** The default of maxBlocksPerHost. */
const MAX_BLOCKS = 20;
/** Claims can fail when other nodes want the same blocks. */
const MAX_CLAIM_ATTEMPTS = 100;

/** The virtual node that owns the blocks of LoadBalancer addresses. */
export const LOAD_BALANCER = "load-balancer";

export interface AllocationOwner {
  /** The handle by which the addresses are released. */
  handle: string;
  node: string;
  /** Stored in the block, for example the pod's name. */
  attributes?: Readonly<Record<string, string>>;
  /** The pod's namespace. */
  namespace?: string;
  use?: AllowedUse;
}

export interface AssignRequest extends AllocationOwner {
  family: Family;
  /** Pool names or CIDRs. Defaults to the pools that select the node and the namespace. */
  pools?: readonly string[];
}

interface ClusterState {
  configuration: Configuration;
  pools: readonly IpPool[];
  reserved: readonly Network[];
  nodeLabels: Readonly<Record<string, string>>;
}

const isVirtual = ({ use }: AllocationOwner): boolean => use === "LoadBalancer";

export class Ipam {
  readonly #store: Datastore;
  readonly #blocks: Blocks;
  readonly #virtualBlocks: Blocks;
  readonly #clock: Clock;
  /** Serializes assignments, which would otherwise conflict on the same block. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(transport: ApiTransport, clock: Clock = realClock) {
    this.#store = new Datastore(transport);
    this.#clock = clock;
    this.#blocks = new Blocks(this.#store, clock, "host");
    this.#virtualBlocks = new Blocks(this.#store, clock, "virtual");
  }

  /** Assigns any free address, or throws. */
  assign(request: AssignRequest): Promise<Address> {
    return this.#serialized(() => this.#assign(request));
  }

  /**
   * Assigns a specific address, even a reserved one, as upstream does. Throws if it is in no pool
   * or in use.
   */
  assignAddress(address: Address, owner: AllocationOwner): Promise<void> {
    return this.#serialized(() => this.#assignAddress(address, owner));
  }

  /** Returns the blocks in which a handle has addresses. */
  async blocksOfHandle(handle: string): Promise<Network[]> {
    const found = await this.#store.find(ipamHandles, handleName(handle));
    return Object.keys(found?.spec.block ?? {}).map(parseNetwork);
  }

  /** Returns a handle's addresses, or only those of one node. */
  async addressesOf(handle: string, node?: string): Promise<Address[]> {
    const networks = await this.blocksOfHandle(handle);
    const blocks = await Promise.all(
      networks.map((network) => this.#store.find(ipamBlocks, blockName(network))),
    );
    return blocks.flatMap((block) =>
      block
        ? allocationsOf(block.spec).flatMap(({ address, attribute }) =>
            attribute.handle_id === handle && (!node || attribute.secondary?.node === node)
              ? [address]
              : [],
          )
        : [],
    );
  }

  async allocationsOn(node: string): Promise<BlockAllocation[]> {
    const blocks = (await this.#store.list(ipamBlocks)).map(({ spec }) => spec);
    return allocationsOn(blocks, node);
  }

  /** Releases a handle's addresses, or only the given ones. Idempotent. */
  async releaseHandle(handle: string, only?: readonly Address[]): Promise<void> {
    for (const block of await this.blocksOfHandle(handle)) {
      await this.#release(
        block,
        ({ handle_id }, address) =>
          handle_id === handle && (only?.some((a) => a.value === address.value) ?? true),
      );
      // After a failed request, the handle may count addresses that it never got.
      if (!only) await this.#updateHandle(handle, block, Number.NEGATIVE_INFINITY);
    }
  }

  /** Like `releaseHandle`, but keeps the addresses that other nodes have under the same handle. */
  async releaseHandleOn(node: string, handle: string): Promise<void> {
    const blocks = await this.blocksOfHandle(handle);
    for (const block of blocks)
      await this.#release(
        block,
        ({ handle_id, secondary }) => handle_id === handle && secondary?.node === node,
      );
    if ((await this.addressesOf(handle)).length > 0) return;
    for (const block of blocks) await this.#updateHandle(handle, block, Number.NEGATIVE_INFINITY);
  }

  /** Releases allocations, unless their attributes have changed. */
  async releaseAllocations(
    block: Network,
    allocations: readonly { address: Address; attribute: AllocationAttribute }[],
  ): Promise<void> {
    const keys = new Set(
      allocations.map(({ address, attribute }) => `${address.value} ${JSON.stringify(attribute)}`),
    );
    await this.#release(block, (attribute, { value }) =>
      keys.has(`${value} ${JSON.stringify(attribute)}`),
    );
  }

  /**
   * Claims an address's block for the node, unless it is outside all pools or belongs to another
   * node.
   */
  async claimBlockOf(address: Address, node: string): Promise<void> {
    const pool = (await this.#store.list(ipPools))
      .map(poolOf)
      .find(({ network }) => contains(network, address));
    if (pool) await this.#blocks.claimAffinity(blockOf(pool, address.value), node, false);
  }

  /** Releases a node's block affinities. Borrowed addresses in them stay allocated. */
  async releaseNode(node: string): Promise<void> {
    for (const affinity of await this.#blocks.affinitiesOf(node))
      await this.#blocks.releaseAffinity(affinity);
  }

  /**
   * Releases the blocks that are in no pool, and with them their routes. A block that is in use
   * loses its affinity, and is deleted with its last address.
   * @param only.node limits the release to this node's blocks
   * @param only.deletedPool limits it to the blocks of this pool, which is about to be deleted
   */
  async releaseBlocksOutsidePools(
    only: { node?: string; deletedPool?: string } = {},
  ): Promise<void> {
    // Read the pools last, or a new pool's first block would seem to have none.
    const affinities = await (only.node
      ? this.#blocks.affinitiesOf(only.node)
      : this.#store.list(blockAffinities));
    const pools = (await this.#store.list(ipPools)).map(poolOf);
    for (const affinity of affinities) {
      const block = parseNetwork(affinity.spec.cidr);
      const owners = pools.filter(({ network }) => overlaps(network, block));
      if (owners.length > 1 || owners[0]?.name !== only.deletedPool) continue;
      const blocks = affinity.spec.type === "virtual" ? this.#virtualBlocks : this.#blocks;
      await blocks.releaseAffinity(affinity);
    }
  }

  /**
   * Deletes the empty blocks of deleted LoadBalancer pools. Otherwise they would conflict with a
   * new pool over the same addresses.
   */
  async releaseLoadBalancerBlocks(): Promise<void> {
    const affinities = await this.#virtualBlocks.affinitiesOf(LOAD_BALANCER);
    const pools = (await this.#store.list(ipPools)).filter(isForLoadBalancers).map(poolOf);
    for (const affinity of affinities) {
      const block = parseNetwork(affinity.spec.cidr);
      if (
        !pools.some(
          ({ network, blockSize }) => blockSize === block.prefix && overlaps(network, block),
        )
      )
        await this.#virtualBlocks.releaseAffinity(affinity, { onlyEmpty: true });
    }
  }

  #blocksOf(owner: AllocationOwner): Blocks {
    return isVirtual(owner) ? this.#virtualBlocks : this.#blocks;
  }

  #serialized<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => {});
    return result;
  }

  async #loadClusterState(owner: AllocationOwner): Promise<ClusterState> {
    const [configuration, pools, reservations, node] = await Promise.all([
      this.#store.find(ipamConfigurations, "default"),
      this.#store.list(ipPools),
      this.#store.list(ipReservations),
      isVirtual(owner) ? undefined : this.#store.find(nodes, owner.node),
    ]);
    if (!node && !isVirtual(owner)) throw new Error(`node ${JSON.stringify(owner.node)} not found`);
    const reserved = reservedNetworks(reservations);
    return {
      configuration: { ...defaults, ...configuration?.spec },
      pools,
      reserved,
      nodeLabels: node?.metadata.labels ?? {},
    };
  }

  async #labelsOf(
    namespace: string | undefined,
  ): Promise<Readonly<Record<string, string>> | undefined> {
    return namespace === undefined
      ? undefined
      : ((await this.#store.find(namespaces, namespace))?.metadata.labels ?? {});
  }

  async #assign(request: AssignRequest): Promise<Address> {
    const { family, use = "Workload" } = request;
    const [cluster, namespaceLabels] = await Promise.all([
      this.#loadClusterState(request),
      this.#labelsOf(request.namespace),
    ]);
    const { nodeLabels } = cluster;
    const pools = choosePools(cluster.pools, {
      family,
      requested: request.pools ?? [],
      nodeLabels,
      namespaceLabels,
      use,
    });
    const affineBlocks = await this.#affineBlocks(request, cluster, pools);
    for (const block of affineBlocks) {
      const address = await this.#allocateAny(block, request, cluster, true);
      if (address) return address;
    }
    const { configuration } = cluster;
    const limit = configuration.maxBlocksPerHost || MAX_BLOCKS;
    if (affineBlocks.length >= limit && !isVirtual(request))
      throw new Error(
        `no free address, and the node has reached its limit of ${limit} blocks (maxBlocksPerHost of the IPAMConfiguration)`,
      );
    const claimed = configuration.autoAllocateBlocks
      ? await this.#claimAndAllocate(request, cluster, pools)
      : undefined;
    if (claimed) return claimed;
    const borrowed = configuration.strictAffinity
      ? undefined
      : await this.#borrow(request, cluster, pools);
    if (borrowed) return borrowed;
    const names = pools.map(({ name }) => name).join(", ");
    throw new PoolsFullError(
      configuration.strictAffinity
        ? `no free block in ${names}, and strictAffinity forbids borrowing from other nodes' blocks`
        : `no free address in ${names}`,
    );
  }

  /**
   * Returns the node's blocks in these pools, and releases its empty blocks in pools whose
   * nodeSelector no longer matches the node.
   */
  async #affineBlocks(
    request: AssignRequest,
    { pools: all, nodeLabels }: ClusterState,
    pools: readonly Pool[],
  ): Promise<Network[]> {
    const blocks = this.#blocksOf(request);
    const found: Network[] = [];
    for (const affinity of await blocks.affinitiesOf(request.node, request.family)) {
      const block = parseNetwork(affinity.spec.cidr);
      if (pools.some(({ network }) => overlaps(network, block))) {
        if (await blocks.confirmAffinity(affinity)) found.push(block);
        continue;
      }
      const pool = all.find(({ spec }) => overlaps(parseNetwork(spec.cidr), block));
      if (pool && !selectsNode(pool, nodeLabels))
        await blocks.releaseAffinity(affinity, { onlyEmpty: true });
    }
    return found;
  }

  async #claimAndAllocate(
    request: AssignRequest,
    cluster: ClusterState,
    pools: readonly Pool[],
  ): Promise<Address | undefined> {
    const blocks = this.#blocksOf(request);
    const failedClaims: Network[] = [];
    for (let i = 0; i < MAX_CLAIM_ATTEMPTS; i++) {
      const existing = await this.#store.list(ipamBlocks);
      const taken = [...existing.map(({ spec }) => parseNetwork(spec.cidr)), ...failedClaims];
      // A block of this node may have lost its BlockAffinity, or have one without labels.
      const own = existing
        .filter(({ spec }) => spec.affinity === blocks.affinityOf(request.node))
        .filter(({ spec }) => freeAddresses(spec, cluster.reserved).length > 0)
        .map(({ spec }) => parseNetwork(spec.cidr))
        .find(
          (found) =>
            pools.some(({ network }) => overlaps(network, found)) &&
            !failedClaims.some((failed) => overlaps(failed, found)),
        );
      const block =
        own ??
        pools
          .map((pool) =>
            findFreeBlock(pool, request.node, [
              ...taken,
              ...blockReservations(cluster.reserved, pool),
            ]),
          )
          .find((found) => found) ??
        (await blocks.reclaimEmptyBlock(existing, pools, request.node));
      if (!block) return undefined;
      const windows = cluster.nodeLabels["kubernetes.io/os"] === "windows";
      const address =
        (await blocks.claimAffinity(block, request.node, windows)) &&
        (await this.#allocateAny(block, request, cluster, true));
      if (address) return address;
      failedClaims.push(block);
    }
    return undefined;
  }

  async #borrow(
    request: AssignRequest,
    cluster: ClusterState,
    pools: readonly Pool[],
  ): Promise<Address | undefined> {
    for (const { spec } of await this.#store.list(ipamBlocks)) {
      const block = parseNetwork(spec.cidr);
      if (!pools.some(({ network }) => overlaps(network, block))) continue;
      if (freeAddresses(this.#afterCooldown(spec, cluster), cluster.reserved).length === 0)
        continue;
      const address = await this.#allocateAny(block, request, cluster, false);
      if (address) return address;
    }
    return undefined;
  }

  #afterCooldown(
    block: BlockSpec,
    { configuration }: Pick<ClusterState, "configuration">,
  ): BlockSpec {
    return expireCooldowns(block, configuration.ipCooldownSeconds, this.#clock.now());
  }

  /**
   * Allocates a block's next free address. With `requireAffinity`, the block must still be affine
   * to the node.
   */
  async #allocateAny(
    block: Network,
    owner: AllocationOwner,
    cluster: ClusterState,
    requireAffinity: boolean,
  ): Promise<Address | undefined> {
    return this.#allocate(block, owner, (spec) => {
      const current = this.#afterCooldown(spec, cluster);
      if (requireAffinity && current.affinity !== this.#blocksOf(owner).affinityOf(owner.node))
        return undefined;
      const [address] = freeAddresses(current, cluster.reserved);
      return address && { address, from: current };
    });
  }

  async #allocate(
    block: Network,
    owner: AllocationOwner,
    choose: (spec: BlockSpec) => { address: Address; from: BlockSpec } | undefined,
  ): Promise<Address | undefined> {
    const { handle, node, attributes } = owner;
    const secondary = isVirtual(owner) ? { ...attributes } : { node, ...attributes };
    const existing = await this.#store.find(ipamBlocks, blockName(block));
    if (!existing || !choose(existing.spec)) return undefined;
    // Update the handle first, so that every allocation can be found through it.
    await this.#updateHandle(handle, block, 1);
    let address: Address | undefined;
    try {
      const changed = await this.#store.updateSpec(ipamBlocks, blockName(block), (spec) => {
        address = undefined;
        const chosen = choose(spec);
        const next =
          chosen && allocate(chosen.from, [chosen.address], { handle_id: handle, secondary });
        address = chosen?.address;
        return next;
      });
      if (!changed) address = undefined;
    } finally {
      if (!address) await this.#updateHandle(handle, block, -1);
    }
    return address;
  }

  async #assignAddress(address: Address, owner: AllocationOwner): Promise<void> {
    const text = formatAddress(address);
    const cluster = await this.#loadClusterState(owner);
    const found = cluster.pools.find(
      (pool) => isAllocatable(pool) && contains(parseNetwork(pool.spec.cidr), address),
    );
    if (!found) throw new Error(`the provided IP address ${text} is not in a configured pool`);
    if (!allows(found, owner.use ?? "Workload"))
      throw new Error(
        `the pool ${found.metadata.name} of ${text} does not allow the use ${owner.use ?? "Workload"}`,
      );
    const block = blockOf(poolOf(found), address.value);
    const requireAffinity = cluster.configuration.strictAffinity;
    if (!(await this.#store.find(ipamBlocks, blockName(block))))
      await this.#blocksOf(owner).claimAffinity(block, owner.node, false);
    const allocated = await this.#allocate(block, owner, (spec) => {
      const current = this.#afterCooldown(spec, cluster);
      if (requireAffinity && current.affinity !== this.#blocksOf(owner).affinityOf(owner.node))
        throw new Error(
          `${text} is in another node's block, and strictAffinity forbids borrowing from it`,
        );
      return { address, from: current };
    });
    if (!allocated)
      throw new Error(`${text} cannot be assigned: its block has just been removed, try again`);
  }

  async #release(
    block: Network,
    shouldRelease: (attribute: AllocationAttribute, address: Address) => boolean,
  ): Promise<void> {
    const configuration = await this.#store.find(ipamConfigurations, "default");
    const cooldown = configuration?.spec.ipCooldownSeconds ?? defaults.ipCooldownSeconds;
    let releasedByHandle = new Map<string, number>();
    const updated = await this.#store.updateSpec(ipamBlocks, blockName(block), (spec) => {
      releasedByHandle = new Map();
      return release(
        spec,
        ({ address, attribute }) => {
          if (!shouldRelease(attribute, address)) return false;
          const handle = attribute.handle_id ?? "";
          releasedByHandle.set(handle, (releasedByHandle.get(handle) ?? 0) + 1);
          return true;
        },
        cooldown,
        this.#clock.now(),
      );
    });
    for (const [handle, count] of releasedByHandle)
      if (handle) await this.#updateHandle(handle, block, -count);
    if (!updated || !isEmpty(updated.spec)) return;
    const [type, node] = updated.spec.affinity?.split(":") ?? [];
    if (node === undefined) await this.#store.delete(ipamBlocks, updated);
    else if (type === "host" && releasedByHandle.size > 0)
      // The address is free either way, and the node's next assignment checks the block again.
      await this.#releaseIfDeselected(block, node).catch(() => undefined);
  }

  /** Returns an empty block to its pool if the pool's nodeSelector no longer matches the node. */
  async #releaseIfDeselected(block: Network, nodeName: string): Promise<void> {
    const pools = await this.#store.list(ipPools);
    const pool = pools.find(({ spec }) => overlaps(parseNetwork(spec.cidr), block));
    const node = pool && (await this.#store.find(nodes, nodeName));
    if (!pool || !node || selectsNode(pool, node.metadata.labels ?? {})) return;
    const affinity = await this.#store.find(blockAffinities, affinityName(nodeName, block));
    if (affinity) await this.#blocks.releaseAffinity(affinity, { onlyEmpty: true });
  }

  /** Adjusts a handle's address count for a block. */
  async #updateHandle(handle: string, block: Network, delta: number): Promise<void> {
    const [name, cidr] = [handleName(handle), formatNetwork(block)];
    for (;;) {
      const found = await this.#store.updateSpec(ipamHandles, name, (spec) => {
        const count = (spec.block[cidr] ?? 0) + delta;
        const { [cidr]: _, ...others } = spec.block;
        return { ...spec, block: count > 0 ? { ...others, [cidr]: count } : others };
      });
      if (found && Object.keys(found.spec.block).length === 0)
        await this.#store.delete(ipamHandles, found);
      if (found || delta < 0) return;
      if (
        await this.#store.create(ipamHandles, name, {
          handleID: handle,
          block: { [cidr]: delta },
          deleted: false,
        })
      )
        return;
    }
  }
}

/** Returns the reservations that cover whole blocks. */
const blockReservations = (reserved: readonly Network[], { blockSize, network }: Pool): Network[] =>
  reserved.filter((r) => r.family === network.family && r.prefix <= blockSize);
