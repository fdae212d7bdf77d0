// Watches the BGP resources in a cluster. Each of Calico's kinds is watched once its CRD exists.
import type { KubeObject } from "../../../api/object.ts";
import { InformerFactory } from "../../../client/informer.ts";
import {
  type Collection,
  collection,
  endpointSlices,
  nodes,
  secrets,
  services,
} from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { type Clock, realClock } from "../../../platform/time/clock.ts";
import { watchServedKinds } from "../../model/served-kinds.ts";
import type { BgpConfiguration, Resources } from "./resources.ts";
import type { ResourceSource } from "./source.ts";

const calicoCollection = (resource: string, kind: string) =>
  collection<KubeObject>("projectcalico.org", "v3", resource, kind, "Cluster");

const calicoCollections: Readonly<Partial<Record<keyof Resources, Collection>>> = {
  configurations: calicoCollection("bgpconfigurations", "BGPConfiguration"),
  bfdConfigurations: calicoCollection("bfdconfigurations", "BFDConfiguration"),
  peers: calicoCollection("bgppeers", "BGPPeer"),
  filters: calicoCollection("bgpfilters", "BGPFilter"),
  pools: calicoCollection("ippools", "IPPool"),
  affinities: calicoCollection("blockaffinities", "BlockAffinity"),
};

/** Milliseconds for which changes are batched. */
const DEBOUNCE = 50;

export interface ClusterSourceOptions {
  transport: ApiTransport;
  /** The namespace of the Secrets that hold BGP passwords. */
  namespace: string;
  clock?: Clock;
}

export class ClusterSource implements ResourceSource {
  readonly #informers: InformerFactory;
  readonly #namespace: string;
  readonly #clock: Clock;
  /** The collections being watched. */
  readonly #watched = new Map<keyof Resources, Collection>();
  #changed: (() => void) | undefined;
  #timer: { cancel(): void } | undefined;

  constructor({ transport, namespace, clock = realClock }: ClusterSourceOptions) {
    this.#informers = new InformerFactory(transport, { clock });
    this.#namespace = namespace;
    this.#clock = clock;
  }

  async open(changed: (resources: Resources) => void): Promise<Resources> {
    this.#watch("nodes", nodes);
    const keyOf = (watchedCollection: Collection) =>
      (Object.keys(calicoCollections) as (keyof Resources)[]).find(
        (key) => calicoCollections[key] === watchedCollection,
      )!;
    const crdsSynced = watchServedKinds(this.#informers, Object.values(calicoCollections), {
      onServed: (watchedCollection) => this.#watch(keyOf(watchedCollection), watchedCollection),
      onRemoved: (watchedCollection) => {
        this.#watched.delete(keyOf(watchedCollection));
        void this.#informers.drop(watchedCollection);
        this.#scheduleUpdate();
      },
    });
    this.#informers.start();
    await crdsSynced;
    // Wait for all informers, including the informers that were just started for the discovered
    // CRDs.
    await this.#informers.synced();
    this.#watchOptional();
    await this.#informers.synced();
    this.#changed = () => changed(this.#resources());
    return this.#resources();
  }

  syncError(): string | undefined {
    return this.#informers.trouble;
  }

  async close(): Promise<void> {
    this.#changed = undefined;
    this.#timer?.cancel();
    await this.#informers.stop();
  }

  #informer(key: keyof Resources, watchedCollection: Collection) {
    return this.#informers.for(
      watchedCollection,
      key === "secrets" ? { namespace: this.#namespace } : {},
    );
  }

  #watch(key: keyof Resources, watchedCollection: Collection): void {
    this.#watched.set(key, watchedCollection);
    const onChange = () => this.#scheduleUpdate();
    this.#informer(key, watchedCollection).on({
      add: onChange,
      update: onChange,
      delete: onChange,
    });
  }

  /**
   * Watches Services and Secrets only when needed: Services change often, and reading Secrets may
   * be forbidden.
   */
  #watchOptional(): void {
    const { configurations, peers } = this.#resources();
    if (
      !this.#watched.has("secrets") &&
      (configurations.some(({ spec }) => spec?.nodeMeshPassword) ||
        peers.some(({ spec }) => spec?.password))
    )
      this.#watch("secrets", secrets);
    const advertisesServices = ({ spec }: BgpConfiguration) =>
      [spec?.serviceClusterIPs, spec?.serviceExternalIPs, spec?.serviceLoadBalancerIPs].some(
        (list) => (list?.length ?? 0) > 0,
      );
    if (this.#watched.has("services") || !configurations.some(advertisesServices)) return;
    this.#watch("services", services);
    this.#watch("endpointSlices", endpointSlices);
  }

  #scheduleUpdate(): void {
    if (!this.#changed) return;
    this.#timer ??= this.#clock.after(DEBOUNCE, () => {
      this.#timer = undefined;
      this.#watchOptional();
      this.#changed?.();
    });
  }

  #resources(): Resources {
    const list = (key: keyof Resources) => {
      const watchedCollection = this.#watched.get(key);
      return watchedCollection ? this.#informer(key, watchedCollection).lister.list() : [];
    };
    return {
      ...{
        nodes: list("nodes"),
        services: list("services"),
        endpointSlices: list("endpointSlices"),
        secrets: list("secrets"),
      },
      ...{
        configurations: list("configurations"),
        bfdConfigurations: list("bfdConfigurations"),
        peers: list("peers"),
        filters: list("filters"),
      },
      ...{ pools: list("pools"), affinities: list("affinities") },
    } as unknown as Resources;
  }
}
