// Serves custom resources (upstream's apiextensions-apiserver).
// The implementation, in definitions.ts, is loaded with the first CRD.
import type { GroupVersionResource } from "../../api/object.ts";
import { crdNameInOtherGroup } from "../../api/rules/calico-groups.ts";
import type { Registry } from "../registry/registry.ts";
import type { WatchCache } from "../storage/watch-cache.ts";
import type { CrdController } from "./definitions.ts";

export class CustomResources {
  readonly #registry: Registry;
  readonly #watchCache: WatchCache;
  #controller: Promise<CrdController> | undefined;
  #unsubscribe: (() => void) | undefined;

  constructor(registry: Registry) {
    this.#registry = registry;
    this.#watchCache = registry.resources.mustFind(
      "apiextensions.k8s.io",
      "v1",
      "customresourcedefinitions",
    ).watchCache;
  }

  /** Resolves when the kinds of all stored CRDs are served. The cache must be loaded. */
  async start(): Promise<void> {
    if (this.#watchCache.size > 0) await this.#startController();
    else this.#unsubscribe = this.#watchCache.listen(() => void this.#startController());
  }

  stop(): void {
    this.#unsubscribe?.();
    void this.#controller?.then((d) => d.stop());
  }

  /**
   * Resolves when a cached CRD's resource is served. Returns undefined if the cache has no such
   * CRD.
   */
  whenServed({ group, resource }: GroupVersionResource): Promise<void> | undefined {
    const name = `${resource}.${group}`;
    if (this.#watchCache.get(name)) return this.#controller?.then((d) => d.waitForSync(name));
    const counterpart = crdNameInOtherGroup(name);
    return counterpart && this.#watchCache.get(counterpart)
      ? this.#controller?.then((d) => d.waitForSync(counterpart).then(() => d.waitForSync(name)))
      : undefined;
  }

  async #startController(): Promise<void> {
    this.#unsubscribe?.();
    this.#controller ??= import("./definitions.ts").then(
      ({ CrdController }) => new CrdController(this.#registry),
    );
    await (await this.#controller).start();
  }
}
