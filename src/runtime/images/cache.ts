// A user's pool of the layers that kubelets pulled without credentials. Containers of all the
// user's clusters mount them from here. The cache itself has a lease on the most recent ones, which
// keeps them for later clusters. Beyond what layer-pool.ts describes, it has:
//
//   layers/<id>/leases/cache  that lease. Its mtime is the time of the layer's last use
//   layers/<id>/offered       exists while other clusters may take the layer
//   holders/                  the nodes that have leases (cache-holders.ts)
//   claims/                   the layers that are being downloaded (claim.ts)
//   manifests/                manifests and configs (manifest-cache.ts)
import { hash } from "node:crypto";
import { existsSync, rmSync, statfsSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { GIB } from "../../platform/byte-size.ts";
import { mknod, setXattr } from "../../platform/ffi.ts";
import { readText } from "../../platform/files.ts";
import { AbandonedHolders } from "./cache-holders.ts";
import { type LayerInfo, type LayerOrigin, readLayerInfo } from "./layer-dir.ts";
import { type IsStale, LayerPool, prefixOf } from "./layer-pool.ts";
import { ManifestCache } from "./manifest-cache.ts";
import { opaqueAttribute } from "./merged-layers.ts";

/** Milliseconds by which a file's time may be in the future. */
const MAX_CLOCK_SKEW = 86_400_000;

/** The holder of the cache's own leases. */
const CACHE = "cache";
/** Bytes that each file counts beyond its content, so that the limit also bounds empty files. */
const ENTRY_OVERHEAD = 512;
/** The default limit is this share of the file system, up to this number of bytes. */
const DEFAULT_SHARE = 0.1;
const MAX_DEFAULT_SIZE = 10 * GIB;
/**
 * The share of the file system's bytes and inodes that the cache leaves free. Below it, a kubelet
 * with upstream's defaults deletes images and evicts pods.
 */
const MIN_FREE_SHARE = 0.15;

export interface CacheEntry {
  readonly id: string;
  /** Bytes; undefined for a damaged entry. */
  readonly size: number | undefined;
  readonly inodes: number;
  /** Milliseconds since the epoch. */
  readonly lastUsed: number;
}

export interface Shortage {
  readonly bytes: number;
  readonly inodes: number;
}

const cachedSize = ({ size, entries }: LayerInfo): number => size + entries * ENTRY_OVERHEAD;

/** Selects the damaged entries, and the least recently used ones beyond `maxSize` bytes. */
export function selectEvictions(entries: readonly CacheEntry[], maxSize: number): CacheEntry[] {
  let total = 0;
  return entries
    .toSorted((a, b) => b.lastUsed - a.lastUsed)
    .filter(({ size }) => {
      total += size ?? 0;
      return size === undefined || total > maxSize;
    });
}

/** Selects the least recently used entries that make up for a shortage. */
export function selectToFree(entries: readonly CacheEntry[], shortage: Shortage): CacheEntry[] {
  let { bytes, inodes } = shortage;
  return entries
    .toSorted((a, b) => a.lastUsed - b.lastUsed)
    .filter((entry) => {
      const isNeeded = bytes > 0 || inodes > 0;
      bytes -= entry.size ?? 0;
      inodes -= entry.inodes;
      return isNeeded;
    });
}

export class LayerCache extends LayerPool {
  readonly #maxSize: number | undefined;
  /** The owners of a layer's files on disk depend on the user namespace that unpacked it. */
  readonly #idMaps = [readText("/proc/self/uid_map"), readText("/proc/self/gid_map")];
  #isProbed = false;

  /**
   * @param dir a directory from `openCacheDir`
   * @param holder from a `Registration`; absent for a process that uses no layers
   * @param maxSize the limit in bytes, if it is not the default
   */
  constructor(dir: string, holder: string = CACHE, maxSize?: number) {
    super(dir, holder);
    this.#maxSize = maxSize;
  }

  get manifests(): ManifestCache {
    return new ManifestCache(this.dir);
  }

  get maxSize(): number {
    if (this.#maxSize !== undefined) return this.#maxSize;
    const { blocks, bsize } = statfsSync(this.dir);
    return Math.min(MAX_DEFAULT_SIZE, blocks * bsize * DEFAULT_SHARE);
  }

  /** @throws Error if the file system cannot hold layers, as overlayfs and NFS cannot */
  probe(): void {
    if (this.#isProbed) return;
    const work = this.makeWorkDir();
    try {
      mknod(join(work, "whiteout"), "char", 0, 0, 0);
      setXattr(work, opaqueAttribute, Buffer.from("y"));
      this.#isProbed = true;
    } finally {
      rmSync(work, { recursive: true, force: true });
    }
  }

  /** The prefix of the IDs of a layer that was downloaded as this blob from this registry. */
  keyOf({ registry, blob }: LayerOrigin, name: string): string {
    return hash("sha256", JSON.stringify([this.#idMaps, registry, blob, name])).slice(0, 32);
  }

  #idsOf(origin: LayerOrigin, name: string): string[] {
    const key = this.keyOf(origin, name);
    return this.list().filter((id) => prefixOf(id) === key);
  }

  /** Returns the ID of a layer that other clusters may take. */
  find(origin: LayerOrigin, name: string): string | undefined {
    return this.#idsOf(origin, name).find(
      (id) =>
        existsSync(join(this.dirOf(id), "offered")) && readLayerInfo(this.dirOf(id)) !== undefined,
    );
  }

  /** Lets other clusters take a new layer. Call {@link shrink} after the last one of an image. */
  offer(id: string, info: LayerInfo): void {
    writeFileSync(join(this.dirOf(id), "offered"), "");
    this.markUsed(id, info);
  }

  markUsed(id: string, info: LayerInfo): void {
    if (cachedSize(info) > this.maxSize || !this.lease(id, CACHE)) return;
    const now = new Date();
    utimesSync(this.leaseFile(id, CACHE), now, now);
  }

  /**
   * Stops keeping and offering a layer, so that the next pull downloads it. The next sweep deletes
   * it, unless a node uses it.
   */
  withdraw(origin: LayerOrigin, name: string): void {
    for (const id of this.#idsOf(origin, name)) {
      rmSync(join(this.dirOf(id), "offered"), { force: true });
      rmSync(this.leaseFile(id, CACHE), { force: true });
    }
  }

  /** The layers that the cache keeps for later clusters, whether or not a node uses them now. */
  entries(): CacheEntry[] {
    return this.list().flatMap((id) => {
      const stats = statSync(this.leaseFile(id, CACHE), { throwIfNoEntry: false });
      if (stats === undefined) return [];
      const info = readLayerInfo(this.dirOf(id));
      const size = info && cachedSize(info);
      // A layer that was used while the clock was ahead would outlast all others.
      const lastUsed = stats.mtimeMs > Date.now() + MAX_CLOCK_SKEW ? 0 : stats.mtimeMs;
      return { id, size, inodes: info?.entries ?? 0, lastUsed };
    });
  }

  #evict(entries: readonly CacheEntry[]): string[] {
    return entries.flatMap(({ id }) => this.release(id, [CACHE]));
  }

  /** Evicts layers until the rest has at most `maxSize` bytes. Returns the garbage. */
  shrink(maxSize: number = this.maxSize): string[] {
    return this.#evict(selectEvictions(this.entries(), maxSize));
  }

  /** Also ends the leases of nodes that no longer exist. */
  override sweep(isStale: IsStale = () => false): string[] {
    using abandoned = new AbandonedHolders(this.dir);
    return super.sweep(
      (holder, id) => holder !== CACHE && (abandoned.has(holder) || isStale(holder, id)),
    );
  }

  /** Evicts every layer, and returns the garbage. Nodes keep those that they use. */
  clear(): string[] {
    this.manifests.shrink(0);
    this.shrink(-1);
    return this.sweep();
  }

  /** What the file system lacks of the room that the cache leaves free; undefined if nothing. */
  shortage(): Shortage | undefined {
    const { blocks, bavail, bsize, files, ffree } = statfsSync(this.dir);
    const bytes = (blocks * MIN_FREE_SHARE - bavail) * bsize;
    const inodes = files * MIN_FREE_SHARE - ffree;
    return bytes > 0 || inodes > 0 ? { bytes, inodes } : undefined;
  }

  /** Evicts layers that no node uses, to make up for a shortage. Returns the garbage. */
  giveWay(shortage: Shortage): string[] {
    const garbage = this.sweep();
    const unused = this.entries().filter(({ id }) => this.holdersOf(id).length === 1);
    return [...garbage, ...this.#evict(selectToFree(unused, shortage))];
  }
}
