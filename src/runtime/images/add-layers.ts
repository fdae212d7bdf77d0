// Gets the layers of one image into a node's store. Each comes from the first of these that has it:
// the store, another node, the cache, and the registry or archive. Layers of the last kind are
// downloaded and unpacked in parallel.
import { join } from "node:path";
import { logger } from "../../platform/log.ts";
import { errorMessage } from "../model/errors.ts";
import type { LayerCache } from "./cache.ts";
import { claim } from "./claim.ts";
import type { LayerInfo, LayerOrigin } from "./layer-dir.ts";
import type { LayerLease, LayerStore } from "./layer-store.ts";
import { describeShared, type SharedLayer, type Sharing } from "./sharing.ts";
import { runInThread } from "./threads.ts";

/**
 * Layers of an image that are downloaded and unpacked at once. This bounds the temporary files and
 * the memory of a pull.
 */
const MAX_PARALLEL_LAYERS = 3;
/** Bytes that a thread reads before it reports its progress and checks for a failure. */
const MAX_READ = 8 << 20;

/** A layer's tar, plain or compressed, in a file that may still be growing. */
export interface LayerBlob extends AsyncDisposable {
  readonly file: string;
  /** The offset in the file. */
  readonly start: number;
  /**
   * Resolves with the number of bytes after the first `offset`, as soon as there are any; 0 at the
   * verified end.
   */
  bytesAfter(offset: number): Promise<number>;
  /** Resolves when the blob is complete and verified. */
  waitForEnd(): Promise<void>;
}

/** A layer in a registry. */
export interface RemoteLayer {
  readonly origin: LayerOrigin;
  /** Whether the pull has no credentials of any kind. */
  readonly isAnonymous: boolean;
  /**
   * Whether other pulls may wait for this download. False if it can come from a host other than the
   * registry.
   */
  readonly canClaim: boolean;
  /** Whether this pull could itself download the blob that another pull got from `origin`. */
  hasAccess(origin: LayerOrigin): Promise<boolean>;
}

export interface LayerSource {
  /** Absent for a layer in an archive. */
  readonly remote?: RemoteLayer;
  open(signal: AbortSignal): LayerBlob;
  /** Is called if the layer is linked from elsewhere, and so is not opened. */
  onShared?(): void;
}

const log = logger("cri-runtime");

const warnAboutCache = (error: unknown): void =>
  log.warn("Failed to update the layer cache", { err: errorMessage(error) });

export class LayerAdder {
  readonly #store: LayerStore;
  readonly #sharing: Sharing;
  readonly #lease: LayerLease;
  readonly #failed = new AbortController();
  /** The names of the layers so far, lowest first; a promise while a layer is being unpacked. */
  readonly #names: (string | Promise<string>)[];
  /** The work that was started and has not ended. These promises never reject. */
  readonly #running = new Set<Promise<void>>();
  /** The cache, once a layer was added to it. */
  #grownCache: LayerCache | undefined;

  /** @param base the names of the lowest layers, which the store has */
  constructor(store: LayerStore, sharing: Sharing, lease: LayerLease, base: readonly string[]) {
    this.#store = store;
    this.#sharing = sharing;
    this.#lease = lease;
    this.#names = [...base];
  }

  /**
   * Adds the layers above the base, and returns the names of all. Layers are claimed from the
   * lowest up, so a pull that holds a claim never needs a lower layer that it is still waiting for,
   * and pulls cannot deadlock.
   */
  async run(
    diffIds: readonly string[],
    sources: readonly (LayerSource | undefined)[],
  ): Promise<string[]> {
    const { signal } = this.#failed;
    try {
      for (let i = this.#names.length; i < diffIds.length; i++) {
        while (this.#running.size >= MAX_PARALLEL_LAYERS) await Promise.race(this.#running);
        signal.throwIfAborted();
        await this.#start(diffIds[i]!, sources[i]);
      }
    } catch (error) {
      this.#failed.abort(error);
    }
    await Promise.all(this.#running);
    // The cache may be all that holds the space, and the kubelet retries the pull.
    if (signal.reason?.code === "ENOSPC")
      await this.#sharing.openCache()?.shrink(0).catch(warnAboutCache);
    else await this.#grownCache?.shrink().catch(warnAboutCache);
    signal.throwIfAborted();
    return await Promise.all(this.#names);
  }

  /** The names so far, unless a layer is still being unpacked. */
  #knownNames(): string[] | undefined {
    return this.#names.every((name) => typeof name === "string") ? [...this.#names] : undefined;
  }

  /** Appends the next layer if the store has it. */
  #useStored(diffId: string): boolean {
    const name = this.#store.find(diffId, this.#knownNames());
    if (name === undefined) return false;
    this.#lease.layers.push(name);
    this.#names.push(name);
    return true;
  }

  /** Appends the next layer, or starts to unpack it. */
  async #start(diffId: string, source: LayerSource | undefined): Promise<void> {
    if (source === undefined) await Promise.all(this.#names);
    if (this.#useStored(diffId)) return;
    if (source === undefined) throw new Error(`layer ${diffId} is missing`);
    const unusable = new Set<string>();
    for (;;) {
      const shared = await this.#findOrUnpack(diffId, source, unusable);
      if (shared === undefined || (await this.#link(diffId, shared, source))) return;
      unusable.add(shared.dir);
    }
  }

  /**
   * Waits until no one else works on the layer, and returns a copy that can be linked. If there is
   * none, it appends the layer itself, and keeps its claims until others can link the result.
   */
  async #findOrUnpack(
    diffId: string,
    source: LayerSource,
    unusable: ReadonlySet<string>,
  ): Promise<SharedLayer | undefined> {
    const { remote } = source;
    const { signal } = this.#failed;
    const isUsable = async (shared: SharedLayer) =>
      !unusable.has(shared.dir) && (await mayUse(source, shared));
    // Pulls wait only for the same blob of the same registry, so a registry that hangs delays no
    // pull from another.
    const key = remote === undefined ? diffId : `${remote.origin.registry} ${remote.origin.blob}`;
    const canClaim = remote?.canClaim ?? true;
    using claims = new DisposableStack();
    const clusterClaim = claims.use(canClaim ? await this.#sharing.claim(key, signal) : undefined);
    if (this.#useStored(diffId)) return undefined;
    for (const shared of this.#sharing.onOtherNodes(diffId, this.#knownNames()))
      if (await isUsable(shared)) return shared;

    const cache = remote && this.#sharing.openCache();
    if (remote && cache) {
      if (canClaim && remote.isAnonymous)
        claims.use(await claim(join(cache.dir, "claims"), key, signal));
      const shared = describeShared(() => cache.find(remote.origin, diffId, this.#knownNames()));
      if (shared !== undefined && (await isUsable(shared))) return { ...shared, cache };
    }
    this.#track(
      this.#unpack(
        diffId,
        source,
        remote?.isAnonymous ? cache : undefined,
        clusterClaim,
        claims.move(),
      ),
    );
    return undefined;
  }

  #track(work: Promise<void>): void {
    const tracked = work
      .catch((error: unknown) => this.#failed.abort(error))
      .finally(() => this.#running.delete(tracked));
    this.#running.add(tracked);
  }

  /** Returns a function that waits for the layers below the next one. */
  #lowerNames(): () => Promise<string[]> {
    const lower = [...this.#names];
    return () => Promise.all(lower);
  }

  /**
   * Appends the next layer as links to a shared copy. Returns false if that fails, as when the copy
   * is deleted meanwhile.
   */
  async #link(
    diffId: string,
    { dir, info, cache }: SharedLayer,
    source: LayerSource,
  ): Promise<boolean> {
    try {
      const name = await this.#store.create(
        diffId,
        this.#lowerNames(),
        this.#lease,
        async (diff) => {
          await runInThread("link", {
            from: join(dir, "diff"),
            to: this.#sharing.linkable(diff),
            entries: info.entries,
          });
          return info;
        },
      );
      this.#names.push(name);
    } catch (error) {
      this.#failed.signal.throwIfAborted();
      log.info("Failed to link a shared layer; trying its next source", {
        layer: diffId,
        from: dir,
        err: errorMessage(error),
      });
      await cache?.remove(dir).catch(warnAboutCache);
      return false;
    }
    source.onShared?.();
    await cache?.markUsed(dir).catch(warnAboutCache);
    return true;
  }

  /**
   * Appends a promise of the next layer at once, and then unpacks the layer and adds it to `cache`.
   */
  async #unpack(
    diffId: string,
    source: LayerSource,
    cache: LayerCache | undefined,
    clusterClaim: Disposable | undefined,
    claims: Disposable,
  ): Promise<void> {
    using _claims = claims;
    const index = this.#names.length;
    const lowerNames = this.#lowerNames();
    let info: LayerInfo | undefined;
    const unpacked = this.#store.create(diffId, lowerNames, this.#lease, async (diff) => {
      info = await this.#unpackInThread(diffId, source, diff, lowerNames);
      return info;
    });
    this.#names.push(unpacked);
    const name = await unpacked;
    this.#names[index] = name;
    clusterClaim?.[Symbol.dispose]();
    if (cache !== undefined)
      await this.#addToCache(cache, name, { ...info!, origin: source.remote!.origin }).catch(
        warnAboutCache,
      );
  }

  async #unpackInThread(
    diffId: string,
    source: LayerSource,
    diff: string,
    lowerNames: () => Promise<string[]>,
  ): Promise<LayerInfo> {
    const { signal } = this.#failed;
    await using blob = source.open(signal);
    const questions = {
      async bytesAfter(offset: number) {
        signal.throwIfAborted();
        return Math.min(await blob.bytesAfter(offset), MAX_READ);
      },
      lowerDirs: async () => this.#store.lowerDirs(await lowerNames()),
    };
    try {
      const info = await runInThread(
        "unpack",
        { file: blob.file, start: blob.start, diffId, diff },
        questions,
      );
      return { ...info, origin: source.remote?.origin };
    } finally {
      // A failed download explains a failure to unpack, so its error takes precedence.
      await blob.waitForEnd();
    }
  }

  #addToCache(
    cache: LayerCache,
    name: string,
    info: LayerInfo & { origin: LayerOrigin },
  ): Promise<void> {
    const from = this.#sharing.linkable(join(this.#store.dirOf(name), "diff"));
    this.#grownCache = cache;
    return cache.add(name, info, (to) => runInThread("link", { from, to, entries: info.entries }));
  }
}

/**
 * A manifest can name any digest, so a pull gets a shared layer only if it could have downloaded
 * it. An archive comes from someone who can already export every image of the cluster.
 */
async function mayUse({ remote }: LayerSource, { info }: SharedLayer): Promise<boolean> {
  return (
    remote === undefined || (info.origin !== undefined && (await remote.hasAccess(info.origin)))
  );
}
