// Serves custom resources (upstream's apiextensions-apiserver).
// The implementation, in definitions.ts, is loaded with the first CRD.
import type { GroupVersionResource } from "../../api/object.ts";
import { crdNameInOtherGroup } from "../../api/rules/calico-groups.ts";
import type { Registry } from "../registry/registry.ts";
import type { WatchCache } from "../storage/watch-cache.ts";
import type { Definitions } from "./definitions.ts";

export class CustomResources {
  readonly #registry: Registry;
  readonly #watchCache: WatchCache;
  #definitions: Promise<Definitions> | undefined;
  #undo: (() => void) | undefined;

  constructor(registry: Registry) {
    this.#registry = registry;
    this.#watchCache = registry.resources.mustFind("apiextensions.k8s.io", "v1", "customresourcedefinitions").watchCache;
  }

  /** Resolves when the kinds of all stored CRDs are served. The cache must be loaded. */
  async start(): Promise<void> {
    if (this.#watchCache.size > 0) await this.#begin();
    else this.#undo = this.#watchCache.listen(() => void this.#begin());
  }

  stop(): void {
    this.#undo?.();
    void this.#definitions?.then((d) => d.stop());
  }

  /** Resolves when a cached CRD's resource is served. Returns undefined if the cache has no such CRD. */
  whenServed({ group, resource }: GroupVersionResource): Promise<void> | undefined {
    const name = `${resource}.${group}`;
    if (this.#watchCache.get(name)) return this.#definitions?.then((d) => d.settled(name));
    const twin = crdNameInOtherGroup(name);
    return twin && this.#watchCache.get(twin) ? this.#definitions?.then((d) => d.settled(twin).then(() => d.settled(name))) : undefined;
  }

  async #begin(): Promise<void> {
    this.#undo?.();
    this.#definitions ??= import("./definitions.ts").then(({ Definitions }) => new Definitions(this.#registry));
    await (await this.#definitions).start();
  }
}
