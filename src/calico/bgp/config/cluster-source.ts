// Watches the BGP resources in a cluster. Each of Calico's kinds is watched once its CRD exists.
import type { KubeObject } from "../../../api/object.ts";
import { InformerFactory } from "../../../client/informer.ts";
import {
  type Collection,
  collection,
  endpointSlices,
  nodes,
  services,
} from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { type Clock, realClock } from "../../../platform/time/clock.ts";
import { watchServedKinds } from "../../model/served-kinds.ts";
import { waitForServices } from "../../model/wait-for-services.ts";
import { PasswordSecrets } from "./passwords.ts";
import { type BgpConfiguration, bgpConfigurations, type Resources } from "./resources.ts";
import type { ResourceSource } from "./source.ts";

const calicoCollection = (resource: string, kind: string) =>
  collection<KubeObject>("projectcalico.org", "v3", resource, kind, "Cluster");

const calicoCollections: Readonly<Partial<Record<keyof Resources, Collection>>> = {
  configurations: bgpConfigurations,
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
  readonly #passwords: PasswordSecrets;
  readonly #clock: Clock;
  /** The collections being watched. */
  readonly #watched = new Map<keyof Resources, Collection>();
  #changed: (() => void) | undefined;
  #timer: { cancel(): void } | undefined;

  constructor({ transport, namespace, clock = realClock }: ClusterSourceOptions) {
    this.#informers = new InformerFactory(transport, { clock });
    this.#passwords = new PasswordSecrets({
      transport,
      namespace,
      clock,
      changed: () => this.#scheduleUpdate(),
    });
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
    await this.#watchPasswords();
    this.#watchServices();
    await waitForServices(this.#informers.synced(), this.#clock);
    this.#changed = () => changed(this.#resources());
    return this.#resources();
  }

  syncError(): string | undefined {
    return this.#informers.trouble;
  }

  async close(): Promise<void> {
    this.#changed = undefined;
    this.#timer?.cancel();
    await Promise.all([this.#informers.stop(), this.#passwords.watch(new Set())]);
  }

  #watch(key: keyof Resources, watchedCollection: Collection): void {
    this.#watched.set(key, watchedCollection);
    const onChange = () => this.#scheduleUpdate();
    this.#informers.for(watchedCollection).on({
      add: onChange,
      update: onChange,
      delete: onChange,
    });
  }

  #watchPasswords(): Promise<void> {
    const { configurations, peers } = this.#resources();
    const names = [
      ...configurations.map(({ spec }) => spec?.nodeMeshPassword),
      ...peers.map(({ spec }) => spec?.password),
    ].flatMap((password) => password?.secretKeyRef?.name ?? []);
    return this.#passwords.watch(new Set(names));
  }

  /** Services change often, so they are watched only once they are advertised. */
  #watchServices(): void {
    const { configurations } = this.#resources();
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
      void this.#watchPasswords();
      this.#watchServices();
      this.#changed?.();
    });
  }

  #resources(): Resources {
    const list = (key: keyof Resources) => {
      const watchedCollection = this.#watched.get(key);
      return watchedCollection ? this.#informers.for(watchedCollection).lister.list() : [];
    };
    return {
      nodes: list("nodes"),
      services: list("services"),
      endpointSlices: list("endpointSlices"),
      ...this.#passwords.resources(),
      configurations: list("configurations"),
      bfdConfigurations: list("bfdConfigurations"),
      peers: list("peers"),
      filters: list("filters"),
      pools: list("pools"),
      affinities: list("affinities"),
    } as unknown as Resources;
  }
}
