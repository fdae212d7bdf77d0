// The table of served resources, each with its strategy and watch cache.

import type { FeatureGates } from "../../api/features/gates.ts";
import type { Node } from "../../api/gen/core/v1.ts";
import { resourceKinds } from "../../api/kinds/mod.ts";
import { type Kind, kindForVersion, storageVersionOf } from "../../api/kinds/model/kind.ts";
import { nameOfKind } from "../../api/object.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import { HttpClient } from "../../platform/http/client.ts";
import { logger } from "../../platform/log.ts";
import type { LocalWebhooks } from "../model/local-webhooks.ts";
import {
  isAvailable,
  isServed,
  type RuntimeConfig,
  runtimeConfigWarnings,
} from "../model/runtime-config.ts";
import type { RequestSettings } from "../model/settings.ts";
import { NodeTunnels } from "../model/tunnels.ts";
import type { IndexFunc } from "../storage/indexes.ts";
import type { Storages } from "../storage/storages.ts";
import type { Resource, Resources, Strategy } from "./registry.ts";
import { identicalVersions } from "./versions.ts";

export const virtualKinds: readonly Kind[] = resourceKinds.filter((k) => k.virtual);

/** Whether another version of the kind has the same fields, and so needs no conversion. */
const hasIdenticalVersion = (kind: Kind): boolean =>
  resourceKinds.some(
    (k) =>
      k.version !== kind.version &&
      k.group === kind.group &&
      k.kind === kind.kind &&
      !k.storedAs &&
      !kind.storedAs,
  );

function storageStrategy(kind: Kind, version: KubernetesVersion): Strategy {
  const stored = storageVersionOf(kind, version);
  if (hasIdenticalVersion(kind)) return { versions: identicalVersions(kind, stored) };
  return kind.storedAs && hasIdenticalVersion(kind.storedAs)
    ? { storedApiVersion: `${kind.group}/${stored}` }
    : {};
}

const indexesOf = ({ fields, indexes }: Kind): Record<string, IndexFunc> =>
  Object.fromEntries(indexes.map((name) => [name, (e) => fields[name]!(e.object) ?? ""]));

const pathOf = ({ group, version, plural }: Kind): string => `${group}/${version}/${plural}`;

export class ResourceTable implements Resources {
  readonly tunnels: NodeTunnels = new NodeTunnels(
    (name) => this.mustFind("", "v1", "nodes").watchCache.get(name)?.object as Node | undefined,
  );
  readonly webhookClient: HttpClient = new HttpClient();
  localWebhooks: LocalWebhooks | undefined;
  isOffline = false;
  settings: RequestSettings | undefined;
  readonly #storages: Storages;
  readonly #byPath = new Map<string, Resource>();
  /**
   * A lazily built index by plural name. It avoids building a `#byPath` key for each of a request's
   * dozen or so lookups.
   */
  #byPlural: Map<string, Resource[]> | undefined;
  readonly #listeners = new Set<(removed?: Kind) => void>();
  readonly disabled: ReadonlySet<Kind>;

  /** @param strategies the strategies of the built-in kinds, keyed by kind name */
  constructor(
    storages: Storages,
    strategies: Readonly<Record<string, Strategy | undefined>>,
    gates: FeatureGates,
    config: RuntimeConfig = {},
  ) {
    this.#storages = storages;
    const kinds = resourceKinds.map((kind) => kindForVersion(gates.version, kind));
    this.disabled = new Set(
      [...resourceKinds, ...kinds].filter((info) => !isServed(info, gates, config)),
    );
    for (const warning of runtimeConfigWarnings(config, resourceKinds, gates))
      logger("kube-apiserver").warn(warning);
    for (const info of kinds) {
      // A removed version is kept for its conversion, because managedFields can still name it.
      if (info.virtual || !isAvailable(info.storedAs ?? info, gates)) continue;
      const strategy = strategies[nameOfKind(info)] ?? {};
      const versions = storageStrategy(info, gates.version);
      this.#byPath.set(pathOf(info), this.#open(info, { ...versions, ...strategy }));
    }
  }

  #open(info: Kind, strategy: Strategy): Resource {
    const storageKind = info.storedAs ?? info;
    const storage = this.#storages.forKind(storageKind);
    return {
      info,
      storageKind,
      strategy,
      storage,
      watchCache: storage.addWatchCache(storageKind.collection, indexesOf(storageKind)),
      watchers: new Set(),
    };
  }

  async add(info: Kind, strategy: Strategy = {}): Promise<void> {
    const resource = this.#open(info, strategy);
    try {
      await resource.storage.whenLoaded(resource.watchCache);
    } catch (error) {
      this.#release(resource);
      throw error;
    }
    const before = this.#byPath.get(pathOf(info));
    this.#byPath.set(pathOf(info), resource);
    this.#byPlural = undefined;
    if (before) this.#close(before);
    this.#notify();
  }

  remove(info: Kind): void {
    const resource = this.#byPath.get(pathOf(info));
    if (!resource) return;
    this.#byPath.delete(pathOf(info));
    this.#byPlural = undefined;
    this.#close(resource);
    this.#notify(info);
  }

  #close(resource: Resource): void {
    for (const watcher of [...resource.watchers]) watcher.close();
    this.#release(resource);
  }

  /** Drops a resource's watch cache, unless another served version of the kind still uses it. */
  #release({ storage, watchCache }: Resource): void {
    if (![...this.#byPath.values()].some((r) => r.watchCache === watchCache))
      storage.dropWatchCache(watchCache);
  }

  onChange(listener: (removed?: Kind) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #notify(removed?: Kind): void {
    for (const listener of this.#listeners) listener(removed);
  }

  find(group: string, version: string, plural: string): Resource | undefined {
    this.#byPlural ??= Map.groupBy(this.#byPath.values(), ({ info }) => info.plural);
    for (const resource of this.#byPlural.get(plural) ?? [])
      if (resource.info.group === group && resource.info.version === version) return resource;
    return undefined;
  }

  mustFind(group: string, version: string, plural: string): Resource {
    const found = this.find(group, version, plural);
    if (!found) throw new RangeError(`no resource ${group}/${version} ${plural}`);
    return found;
  }

  all(): Iterable<Resource> {
    return this.#byPath.values();
  }
}
