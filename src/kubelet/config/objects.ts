// Caches the objects that pods refer to (upstream's watch-based manager). Each ConfigMap and Secret
// in use has a separate watch, so the kubelet needs no permission to list them all.
import type * as certificatesV1 from "../../api/gen/certificates/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { notFound } from "../../api/status.ts";
import { Informer, type Selection } from "../../client/informer.ts";
import {
  type Collection,
  clusterTrustBundles,
  configMaps,
  podCertificateRequests,
  secrets,
} from "../../client/resources.ts";
import type { Lister } from "../../client/store.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { withTimeout } from "../../platform/time/wait.ts";

interface Entry {
  informer: Informer<KubeObject>;
  users: Set<string>;
  /** The immutable object that each pod has read. It keeps that one if another takes its name. */
  pinned: Map<string, KubeObject>;
}

/** Timeout of a watch's initial sync, in milliseconds. */
const SYNC_TIMEOUT = 30_000;

const keyOf = ({ resource }: { resource: string }, selection: Selection): string =>
  `${resource}/${selection.namespace}/${selection.fieldSelector}`;

export class ObjectCache {
  readonly #clock: Clock;
  readonly #transport: ApiTransport;
  readonly #changed: (podUid: string) => void;
  readonly #entries = new Map<string, Entry>();

  /** `changed` is called for each pod that uses an object that changed. */
  constructor(
    transport: ApiTransport,
    changed: (podUid: string) => void,
    clock: Clock = realClock,
  ) {
    this.#clock = clock;
    this.#transport = transport;
    this.#changed = changed;
  }

  /** Throws StatusError NotFound if the ConfigMap does not exist. */
  configMap(pod: coreV1.Pod, name: string): Promise<coreV1.ConfigMap> {
    return this.#get(configMaps, pod, name);
  }

  secret(pod: coreV1.Pod, name: string): Promise<coreV1.Secret> {
    return this.#get(secrets, pod, name);
  }

  /** The same for volumes, where an immutable object stays. */
  readonly forVolumes: Pick<ObjectCache, "configMap" | "secret"> = {
    configMap: (pod, name) => this.#get(configMaps, pod, name, true),
    secret: (pod, name) => this.#get(secrets, pod, name, true),
  };

  async trustBundles(
    pod: coreV1.Pod,
    collection = clusterTrustBundles,
  ): Promise<Iterable<certificatesV1.ClusterTrustBundle>> {
    return (await this.#watch(collection, pod, {})).list();
  }

  /**
   * Returns the pod's PodCertificateRequests. A node may watch them only with a field selector on
   * its own node name.
   */
  certificateRequests(
    pod: coreV1.Pod,
    nodeName: string,
  ): Promise<Lister<certificatesV1.PodCertificateRequest>> {
    const { namespace, name } = pod.metadata;
    return this.#watch(podCertificateRequests, pod, {
      namespace,
      fieldSelector: `spec.nodeName=${nodeName},spec.podName=${name}`,
    });
  }

  async #get<T extends KubeObject & { immutable?: boolean }>(
    collection: Collection<T>,
    pod: coreV1.Pod,
    name: string,
    isForVolume = false,
  ): Promise<T> {
    const namespace = pod.metadata.namespace ?? "";
    const selection = { namespace, fieldSelector: `metadata.name=${name}` };
    const lister = await this.#watch(collection, pod, selection);
    const object = lister.get(`${namespace}/${name}`);
    const uid = pod.metadata.uid ?? "";
    const pinned = this.#entries.get(keyOf(collection, selection))?.pinned;
    if (object?.immutable && !pinned?.has(uid)) pinned?.set(uid, object);
    if (pinned?.has(uid) && (isForVolume || !object)) return pinned.get(uid) as T;
    // Upstream's kubelet uses the singular resource name in this message: secret "foo" not found.
    if (!object)
      throw notFound(
        { group: collection.group, resource: collection.resource.replace(/s$/, "") },
        name,
      );
    return object;
  }

  async #watch<T extends KubeObject>(
    collection: Collection<T>,
    pod: coreV1.Pod,
    selection: Selection,
  ): Promise<Lister<T>> {
    const key = keyOf(collection, selection);
    const entry = this.#entries.getOrInsertComputed(key, () =>
      this.#startWatch(collection, selection),
    );
    entry.users.add(pod.metadata.uid ?? "");
    if (!entry.informer.hasSynced) {
      const error = () =>
        new Error(
          `failed to sync ${collection.resource} cache: timed out waiting for the condition`,
        );
      await withTimeout(entry.informer.synced, SYNC_TIMEOUT, error, this.#clock);
    }
    return entry.informer.lister as Lister<T>;
  }

  #startWatch<T extends KubeObject>(collection: Collection<T>, selection: Selection): Entry {
    const informer = new Informer<KubeObject>(this.#transport, collection, selection);
    const entry: Entry = { informer, users: new Set(), pinned: new Map() };
    const notify = (): void => {
      for (const uid of entry.users) this.#changed(uid);
    };
    informer.on({ add: (_, initial) => initial || notify(), update: notify, delete: notify });
    informer.start();
    return entry;
  }

  /** Lets a pod read the objects that have replaced its immutable ones. */
  unpin(podUid: string): void {
    for (const { pinned } of this.#entries.values()) pinned.delete(podUid);
  }

  /** Stops the watches that only this pod used. */
  release(podUid: string): void {
    this.unpin(podUid);
    for (const [key, entry] of this.#entries) {
      if (!entry.users.delete(podUid) || entry.users.size > 0) continue;
      this.#entries.delete(key);
      void entry.informer.stop();
    }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#entries.values()].map((e) => e.informer.stop()));
    this.#entries.clear();
  }
}
