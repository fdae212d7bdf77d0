// Serves custom resources (upstream's apiextensions-apiserver).
// The implementation, in definitions.ts, is loaded with the first CRD.
import { waitAtMost } from "../../platform/time/wait.ts";
import type { Registry } from "../registry/registry.ts";
import type { Storage } from "../storage/storage.ts";
import type { WatchCache } from "../storage/watch-cache.ts";
import type { CrdController } from "./definitions.ts";

/** Milliseconds that a request waits for the CRDs. Discovery has to answer while etcd is down. */
const CATCH_UP_TIMEOUT = 2000;

export class CustomResources {
  readonly #registry: Registry;
  readonly #storage: Storage;
  readonly #watchCache: WatchCache;
  #controller: Promise<CrdController> | undefined;
  #loaded: CrdController | undefined;
  #unsubscribe: (() => void) | undefined;

  constructor(registry: Registry) {
    this.#registry = registry;
    const { storage, watchCache } = registry.resources.mustFind(
      "apiextensions.k8s.io",
      "v1",
      "customresourcedefinitions",
    );
    this.#storage = storage;
    this.#watchCache = watchCache;
  }

  /** Resolves when the kinds of all stored CRDs are served. The cache must be loaded. */
  async start(): Promise<void> {
    if (this.#watchCache.size > 0) await this.#startController();
    else this.#unsubscribe = this.#watchCache.listen(() => void this.#startController());
  }

  get isSyncing(): boolean {
    return this.#loaded?.isSyncing ?? this.#controller !== undefined;
  }

  stop(): void {
    this.#unsubscribe?.();
    void this.#controller?.then((d) => d.stop());
  }

  /**
   * Resolves when the CRDs that were written before this call are served. Another API server may
   * have acknowledged a write that this one's watch, or its member of etcd, has not seen yet.
   *
   * @param group undefined for all groups
   */
  async whenServed(group?: string): Promise<void> {
    // The group of a CRD has a dot.
    if (group?.includes(".") === false) return;
    const read = this.#storage.consistentRead(this.#watchCache, {}, () => {});
    await waitAtMost(Promise.allSettled([read]), CATCH_UP_TIMEOUT);
    const served = (await this.#controller)?.whenServed();
    if (served) await waitAtMost(served, CATCH_UP_TIMEOUT);
  }

  async #startController(): Promise<void> {
    this.#unsubscribe?.();
    this.#controller ??= import("./definitions.ts").then(
      ({ CrdController }) => new CrdController(this.#registry),
    );
    this.#loaded = await this.#controller;
    await this.#loaded.start();
  }
}
