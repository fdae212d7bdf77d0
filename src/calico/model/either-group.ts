// Follows Calico's objects in whichever API group has their CRD: v3, or else v1. CRDs may come and
// go at any time.
import type { KubeObject } from "../../api/object.ts";
import {
  CALICO_V1_GROUP,
  CALICO_V3_GROUP,
  nameInCalicoGroup,
  unpackMetadata,
} from "../../api/rules/calico-groups.ts";
import type { InformerFactory } from "../../client/informer.ts";
import { type Collection, keyOf } from "../../client/resources.ts";
import { watchServedKinds } from "./served-kinds.ts";

export interface ObjectHandler {
  put(object: KubeObject): void;
  remove(object: KubeObject): void;
}

/** The collections that may hold a kind, in order of preference. */
export const collectionsOf = <T>(kind: Collection<T>): Collection<T>[] =>
  kind.group === CALICO_V3_GROUP
    ? [
        kind,
        {
          ...kind,
          group: CALICO_V1_GROUP,
          version: "v1",
          resource: nameInCalicoGroup(CALICO_V1_GROUP, kind.resource),
        },
      ]
    : [kind];

/** Restores the labels that upstream's clients pack into an annotation of v1 objects. */
export const withUnpackedMetadata = <T extends KubeObject>(object: T): T => {
  const metadata = unpackMetadata(object.metadata);
  return metadata === object.metadata ? object : { ...object, metadata };
};

class KindWatcher {
  readonly candidates: readonly Collection[];
  readonly #informers: InformerFactory;
  readonly #handler: ObjectHandler;
  /** The objects delivered to the handler, by key. */
  readonly #known = new Map<string, KubeObject>();
  #source: Collection | undefined;

  constructor(informers: InformerFactory, kind: Collection, handler: ObjectHandler) {
    this.candidates = collectionsOf(kind);
    this.#informers = informers;
    this.#handler = handler;
  }

  /**
   * Switches to the preferred served API group. Old objects are kept until the new informer has
   * synced, so policies stay enforced.
   */
  async selectApiGroup(served: ReadonlySet<Collection>): Promise<void> {
    const [before, source] = [
      this.#source,
      this.candidates.find((candidate) => served.has(candidate)),
    ];
    if (source === before) return;
    this.#source = source;
    if (before) void this.#informers.drop(before);
    const informer = source && this.#informers.for(source);
    const put = (object: KubeObject): void => {
      this.#known.set(keyOf(object), object);
      this.#handler.put(withUnpackedMetadata(object));
    };
    informer?.on({
      add: put,
      update: (_, object) => put(object),
      delete: (object) => this.#remove(object),
    });
    await informer?.synced;
    if (this.#source !== source) return;
    for (const [key, object] of this.#known) if (!informer?.lister.get(key)) this.#remove(object);
  }

  #remove(object: KubeObject): void {
    this.#known.delete(keyOf(object));
    this.#handler.remove(object);
  }
}

/**
 * Resolves when the handlers have received all existing objects. The caller must start `informers`.
 */
export async function watchCalicoObjects(
  informers: InformerFactory,
  kinds: readonly Collection[],
  handlerOf: (kind: Collection) => ObjectHandler,
): Promise<void> {
  const watchers = kinds.map((kind) => new KindWatcher(informers, kind, handlerOf(kind)));
  const served = new Set<Collection>();
  const choose = () => Promise.all(watchers.map((watcher) => watcher.selectApiGroup(served)));
  let crdsSynced = false;
  const changed = (): void => void (crdsSynced && choose());
  const candidates = watchers.flatMap((watcher) => watcher.candidates);
  await watchServedKinds(informers, candidates, {
    onServed: (candidate) => {
      served.add(candidate);
      changed();
    },
    onRemoved: (candidate) => {
      served.delete(candidate);
      changed();
    },
  });
  crdsSynced = true;
  await choose();
}
