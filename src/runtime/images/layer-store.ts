// The unpacked layers of one node. Only its runtime changes them; the other nodes of the cluster
// read them.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { readText } from "../../platform/files.ts";
import { bootId } from "../../platform/process.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import {
  chainedName,
  findLayerIn,
  isComplete,
  type LayerInfo,
  writeLayerInfo,
} from "./layer-dir.ts";
import { digestHex } from "./oci.ts";
import { LayerSyncer } from "./unsynced.ts";

/** Protects layers that no image refers to yet from garbage collection, until it is disposed of. */
export interface LayerLease extends Disposable {
  /** Names of the layers; more may be added. */
  readonly layers: string[];
  /** The layers that were created under this lease. */
  readonly createdLayers: string[];
}

/** The directory of a layer in the image store at `root`. */
export const layerDirIn = (root: string, name: string): string =>
  join(root, "layers", digestHex(name));

export class LayerStore {
  readonly root: string;
  readonly #leases = new Set<LayerLease>();
  readonly #syncer: LayerSyncer;

  /** @param root the directory of the image store */
  constructor(root: string) {
    this.root = root;
    mkdirSync(join(root, "layers"), { recursive: true, mode: 0o711 });
    rmSync(join(root, "tmp"), { recursive: true, force: true });
    mkdirSync(join(root, "tmp"), { mode: 0o700 });
    this.#syncer = new LayerSyncer(root);
    this.#invalidateUnsyncedLayers();
  }

  /** Invalidates layers that were not synced to disk before a reboot. */
  #invalidateUnsyncedLayers(): void {
    for (const entry of readdirSync(join(this.root, "layers"))) {
      const dir = join(this.root, "layers", entry);
      const boot = readText(join(dir, "unsynced"));
      if (boot === bootId()) this.#syncer.add(dir);
      else if (boot !== undefined) rmSync(join(dir, "size"), { force: true });
    }
  }

  waitForSync(): Promise<void> {
    return this.#syncer.waitForSync();
  }

  dirOf(name: string): string {
    return layerDirIn(this.root, name);
  }

  /** Lower directories for overlayfs, topmost first. */
  lowerDirs(names: readonly string[]): string[] {
    // overlayfs rejects duplicate directories. Keeping only the upper occurrence is equivalent.
    return [...new Set(names.map((name) => join(this.dirOf(name), "diff")).reverse())];
  }

  has(name: string): boolean {
    return isComplete(this.dirOf(name));
  }

  /** Bytes of file content. */
  sizeOf(name: string): number {
    return Number(readText(join(this.dirOf(name), "size")) ?? 0);
  }

  /**
   * Returns the name of a stored layer that is valid on these lower layers, if any. See
   * `findLayerIn`.
   */
  find(diffId: string, lower: readonly string[] | undefined): string | undefined {
    return findLayerIn((name) => this.dirOf(name), diffId, lower)?.name;
  }

  /**
   * Protects layers from garbage collection. Take the lease before adding them, and keep it until
   * their image is added.
   */
  lease(layers: readonly string[] = []): LayerLease {
    const lease: LayerLease = {
      layers: [...layers],
      createdLayers: [],
      [Symbol.dispose]: () => void this.#leases.delete(lease),
    };
    this.#leases.add(lease);
    return lease;
  }

  /** A directory for work in progress, on the store's file system. */
  makeTempDir(): string {
    return mkdtempSync(join(this.root, "tmp", "w-"));
  }

  /**
   * Creates a layer under a lease, and returns its name. The layer appears complete or not at all.
   * @param lowerNames is called only if the name depends on the lower layers
   * @param fill creates the directory `diff` with the layer's files
   */
  async create(
    diffId: string,
    lowerNames: () => Promise<readonly string[]>,
    lease: LayerLease,
    fill: (diff: string) => Promise<LayerInfo>,
  ): Promise<string> {
    const work = this.makeTempDir();
    try {
      const info = await fill(join(work, "diff"));
      writeLayerInfo(work, info);
      const isTaken = (): boolean => this.has(diffId) && this.find(diffId, undefined) === undefined;
      const lower = info.fits === "same" || isTaken() ? await lowerNames() : undefined;
      // Never replace an existing layer, which may be in use.
      const existing = this.find(diffId, lower);
      const needsChain = lower !== undefined && (lower.length > 0 || this.has(diffId));
      const name = existing ?? (needsChain ? chainedName(lower, diffId) : diffId);
      lease.layers.push(name);
      if (existing !== undefined) return existing;
      lease.createdLayers.push(name);
      await this.#replace(name, work);
      return name;
    } finally {
      await removeTree(work);
    }
  }

  /** Moves a new layer into place, and deletes an incomplete one of the same name. */
  async #replace(name: string, work: string): Promise<void> {
    const trash = this.#moveToTrash(name);
    renameSync(work, this.dirOf(name));
    this.#syncer.add(this.dirOf(name));
    if (trash !== undefined) await removeTree(trash);
  }

  /** The names of all layers, complete or not. */
  list(): string[] {
    return readdirSync(join(this.root, "layers")).flatMap((entry) =>
      /^[0-9a-f]{64}$/.test(entry) ? `sha256:${entry}` : [],
    );
  }

  /** Removes a layer unless it is leased. */
  async remove(name: string): Promise<void> {
    if ([...this.#leases].some(({ layers }) => layers.includes(name))) return;
    const trash = this.#moveToTrash(name);
    if (trash !== undefined) await removeTree(trash);
  }

  #moveToTrash(name: string): string | undefined {
    if (!existsSync(this.dirOf(name))) return undefined;
    const trash = this.makeTempDir();
    renameSync(this.dirOf(name), join(trash, "layer"));
    return trash;
  }
}
