// A user's cache of layers for later clusters. It has only layers that were pulled without
// credentials. No cluster depends on it: a node links a layer's files into its own store, and
// checks that it got them all.
//
//   layers/<hex>  a layer (layer-dir.ts). The directory's mtime is the time of its last use
//   claims/       the layers that are being downloaded (claim.ts)
//   tmp/          layers that are being added or deleted; each is locked by its process
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  type Stats,
  statSync,
} from "node:fs";
import { utimes } from "node:fs/promises";
import { join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { tryLockDirectory } from "../../platform/file-lock.ts";
import { readText } from "../../platform/files.ts";
import { isInUserNamespace } from "../../platform/linux/own-user-namespace.ts";
import { machineRoot } from "../../platform/machine-root.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { bytesOf, resolveSymlinks, toByteString } from "./bytes.ts";
import {
  type FoundLayer,
  findLayerIn,
  type LayerInfo,
  type LayerOrigin,
  readLayerInfo,
  writeLayerInfo,
} from "./layer-dir.ts";
import { linkTarget } from "./merged-layers.ts";
import { digestHex } from "./oci.ts";
import { LayerSyncer } from "./unsynced.ts";

export interface CacheSettings {
  readonly dir: string;
  /** The size limit in bytes. */
  readonly maxSize: number;
}

export interface CacheEntry {
  readonly dir: string;
  /** Bytes; undefined for a damaged entry. */
  readonly size: number | undefined;
  /** Milliseconds since the epoch. */
  readonly lastUsed: number;
}

/** Bytes that each file counts beyond its content, so that the limit also bounds empty files. */
const ENTRY_OVERHEAD = 512;
/**
 * Milliseconds for which a temporary directory is left alone, because its process may not have
 * locked it yet.
 */
const MIN_LEFTOVER_AGE = 10_000;
const STICKY = 0o1000;

const cachedSize = ({ size, entries }: LayerInfo): number => size + entries * ENTRY_OVERHEAD;

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? "";

function pathsIn(dir: string): string[] {
  try {
    return readdirSync(dir).map((name) => join(dir, name));
  } catch (error) {
    if (codeOf(error) === "ENOENT") return [];
    throw error;
  }
}

/** The layers in the cache at `dir`. */
export function listCache(dir: string): CacheEntry[] {
  return pathsIn(join(dir, "layers")).flatMap((entry) => {
    const stats = statSync(entry, { throwIfNoEntry: false });
    const info = readLayerInfo(entry);
    return stats === undefined
      ? []
      : { dir: entry, size: info && cachedSize(info), lastUsed: stats.mtimeMs };
  });
}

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

/** Whether only root can replace what a directory or symbolic link leads to. */
const isRootOnly = (stats: Stats): boolean =>
  stats.uid === 0 &&
  (stats.isSymbolicLink() || (stats.mode & 0o022) === 0 || (stats.mode & STICKY) !== 0);

/**
 * Creates the cache's directory, and returns its path without symbolic links.
 * @throws Error if another user could read it, or could change what root finds there
 */
export function openCacheDir(path: string): string {
  const root = machineRoot();
  const isRootOfInitialUserNamespace = process.geteuid!() === 0 && !isInUserNamespace();
  const resolved = resolveSymlinks(toByteString(path), (at) => {
    const component = bytesOf(root + at);
    if (lstatSync(component, { throwIfNoEntry: false }) === undefined)
      mkdirSync(component, { recursive: true, mode: at === toByteString(path) ? 0o700 : 0o755 });
    if (isRootOfInitialUserNamespace && !isRootOnly(lstatSync(component)))
      throw new Error(`users other than root can change ${bytesOf(at)}`);
    return linkTarget(root + at);
  });
  const dir = root + bytesOf(resolved).toString();
  const { uid, mode } = lstatSync(dir);
  if (uid !== process.geteuid!() || (mode & 0o077) !== 0)
    throw new Error(`${path} must belong to this user and have the mode 0700`);
  return dir;
}

export class LayerCache {
  readonly dir: string;
  readonly #maxSize: number;
  readonly #syncer: LayerSyncer;
  /** The owners of a layer's files on disk depend on the user namespace that unpacked it. */
  readonly #idMaps = [readText("/proc/self/uid_map"), readText("/proc/self/gid_map")];

  /** @param settings with a directory from `openCacheDir` */
  constructor({ dir, maxSize }: CacheSettings) {
    this.dir = dir;
    this.#maxSize = maxSize;
    this.#syncer = new LayerSyncer(dir);
  }

  waitForSync(): Promise<void> {
    return this.#syncer.waitForSync();
  }

  #dirOf({ registry, blob }: LayerOrigin, name: string): string {
    return join(
      this.dir,
      "layers",
      digestHex(digestOf(JSON.stringify([this.#idMaps, registry, blob, name]))),
    );
  }

  /** Finds a layer that was downloaded as the same blob from the same registry. */
  find(
    origin: LayerOrigin,
    diffId: string,
    lower: readonly string[] | undefined,
  ): FoundLayer | undefined {
    return findLayerIn((name) => this.#dirOf(origin, name), diffId, lower);
  }

  async markUsed(entry: string): Promise<void> {
    const now = new Date();
    await utimes(entry, now, now);
    // The process that added the layer may have been killed before it synced.
    this.#syncer.add(entry);
  }

  /**
   * Adds a layer. Call {@link shrink} after the last layer of an image.
   * @param fill creates the directory `diff` with the layer's files
   */
  async add(
    name: string,
    info: LayerInfo & { origin: LayerOrigin },
    fill: (diff: string) => Promise<void>,
  ): Promise<void> {
    if (cachedSize(info) > this.#maxSize) return;
    const entry = this.#dirOf(info.origin, name);
    if (readLayerInfo(entry) !== undefined) return this.markUsed(entry);
    await this.remove(entry);
    await this.#inTempDir(async (work) => {
      const layer = join(work, "layer");
      mkdirSync(layer, 0o700);
      await fill(join(layer, "diff"));
      writeLayerInfo(layer, info);
      mkdirSync(join(this.dir, "layers"), { recursive: true, mode: 0o700 });
      renameSync(layer, entry);
    });
    await this.markUsed(entry);
  }

  /**
   * Evicts layers until the rest has at most `maxSize` bytes, and deletes what killed processes
   * left. It reads every entry.
   */
  async shrink(maxSize: number = this.#maxSize): Promise<void> {
    for (const { dir } of selectEvictions(listCache(this.dir), maxSize)) await this.remove(dir);
    for (const work of pathsIn(join(this.dir, "tmp"))) {
      try {
        if (Date.now() - statSync(work).mtimeMs < MIN_LEFTOVER_AGE) continue;
        using lock = tryLockDirectory(work);
        if (lock !== undefined) await removeTree(work);
      } catch (error) {
        if (codeOf(error) !== "ENOENT") throw error;
      }
    }
  }

  async remove(entry: string): Promise<void> {
    if (lstatSync(entry, { throwIfNoEntry: false }) === undefined) return;
    try {
      await this.#inTempDir(async (trash) => renameSync(entry, join(trash, "layer")));
    } catch (error) {
      // A full disk has no room for a directory. Readers notice a layer that is partly deleted.
      if (codeOf(error) === "ENOSPC") await removeTree(entry);
      else if (codeOf(error) !== "ENOENT") throw error;
    }
  }

  async #inTempDir(work: (dir: string) => Promise<void>): Promise<void> {
    mkdirSync(join(this.dir, "tmp"), { recursive: true, mode: 0o700 });
    const dir = mkdtempSync(join(this.dir, "tmp", "w-"));
    using _lock = tryLockDirectory(dir);
    try {
      await work(dir);
    } finally {
      await removeTree(dir);
    }
  }
}
