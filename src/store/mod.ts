// The store: etcd's data model and API, in this process or behind gRPC.
import { withDefaults } from "../api/options/settings.ts";
import type { StoreClient } from "../client/etcd.ts";
import type { Component } from "../platform/component.ts";
import type { KeyPair } from "../platform/crypto/certificate.ts";
import type { Address } from "../rpc/model/types.ts";
import type { RpcListener, RpcServer } from "../rpc/server.ts";
import { DirectClient } from "./direct.ts";
import { type AutoCompaction, startAutoCompaction } from "./member/autocompact.ts";
import { Member } from "./member/member.ts";
import type { MemberOptions } from "./member/options.ts";
import { publish } from "./member/publish.ts";
import { type StoreSettings, storeOptions } from "./member/settings.ts";
import { Upkeep } from "./member/upkeep.ts";
import type { EtcdServerOptions } from "./server/server.ts";

export interface StoreOptions extends MemberOptions, Omit<Partial<EtcdServerOptions>, keyof StoreSettings> {
  /** Where to serve the etcd API; nowhere by default. */
  listen?: readonly Address[];
  /** Compacts by itself; by default only when asked to. */
  autoCompaction?: AutoCompaction;
  /** Nobody looks after it: it compacts before its quota is reached, and ends the alarm NOSPACE when it has room again. */
  unattended?: boolean;
}

/** How clients and other members reach a member. */
export type StoreNetwork = Required<Pick<StoreOptions, "name" | "listen" | "tls" | "advertiseClientUrls" | "peerUrls" | "peer">>;

/**
 * A member of a store: the only one, or one of several.
 *
 * ```ts
 * const store = new Store({ dataDir: ".kubun/store" });
 * await store.start();
 * const client = store.client();
 * ```
 */
export class Store implements Component {
  readonly name = "etcd";
  readonly member: Member;
  readonly #options: StoreOptions & StoreSettings;
  /** Of the server on the client port, for metrics. */
  methods: RpcServer["methods"] = new Map();
  #listeners: RpcListener[] = [];
  #urls: string[] = [];
  #upkeep: Upkeep | undefined;
  #stopCompaction: (() => void) | undefined;
  #stopChecks: (() => void) | undefined;
  #started = false;
  #published: Promise<boolean> = Promise.resolve(false);

  constructor(options: StoreOptions) {
    this.#options = { ...options, ...withDefaults(storeOptions, options) };
    this.member = new Member(options);
    this.member.onRemoved = () => void this.stop();
  }

  /** The first URL that it serves at, if any. */
  get address(): string | undefined {
    return this.#urls[0];
  }

  get urls(): readonly string[] {
    return this.#urls;
  }

  async start(): Promise<void> {
    await this.member.open();
    const { initialCorruptCheck, corruptCheckTime } = this.#options;
    if (initialCorruptCheck || corruptCheckTime > 0) await this.#checkCorruption(initialCorruptCheck === true, corruptCheckTime);
    try {
      await this.#serve(this.#options);
    } catch (error) {
      await this.member.stop();
      throw error;
    }
    const { autoCompaction } = this.#options;
    if (autoCompaction) this.#stopCompaction = startAutoCompaction(this.member, autoCompaction);
    if (this.#options.unattended) this.#upkeep = new Upkeep(this.member);
    await this.#upkeep?.start();
    this.#started = true;
  }

  /**
   * Opens the peer and client ports of a running store that started without them, so that members can be added.
   * @throws ListenError, after which the store runs as before
   */
  async expose(network: StoreNetwork): Promise<void> {
    const { member } = this;
    const { servePeers } = await import("./peer/server.ts");
    member.transport.useClientTls(network.peer.clientTls);
    member.transport.listeners = await servePeers(member, network.peer);
    try {
      await this.#serve({ ...this.#options, ...network });
    } catch (error) {
      await Promise.all(member.transport.listeners.splice(0).map((l) => l.close()));
      throw error;
    }
  }

  async #serve(options: StoreOptions & StoreSettings): Promise<void> {
    const { listen = [], name, advertiseClientUrls, tls } = options;
    if (listen.length > 0) {
      const { serveEtcd, urlOf } = await import("./server/server.ts");
      const server = await serveEtcd(this.member, listen, options);
      this.#listeners = server.listeners;
      this.methods = server.methods;
      this.#urls = this.#listeners.map((l) => urlOf(l.address, tls !== undefined));
    }
    this.#published = publish(this.member, name, advertiseClientUrls?.length ? advertiseClientUrls : this.#urls);
  }

  /** Resolves with true once it takes part in its cluster, which takes a leader, and with false if it stops before. */
  get takesPart(): Promise<boolean> {
    return this.#published;
  }

  async #checkCorruption(atStart: boolean, interval: number): Promise<void> {
    const { checkAtStart, watchCorruption } = await import("./member/corrupt.ts");
    try {
      if (atStart) await checkAtStart(this.member);
    } catch (error) {
      await this.member.stop();
      throw error;
    }
    if (interval > 0) this.#stopChecks = watchCorruption(this.member, interval);
  }

  notReady(): string | undefined {
    if (!this.#started) return "the data directory is being read";
    if (!this.member.running) return "stopped";
    if (this.member.failure) return this.member.failure;
    return this.member.alarms.length > 0 ? `alarm ${this.member.alarms.map((a) => a.kind.toUpperCase()).join(", ")}` : undefined;
  }

  /** Presents another certificate in new connections: to clients, and to other members as server and as client. */
  async useCertificate(pair: KeyPair): Promise<void> {
    await Promise.all([this.member.transport.useCertificate(pair), ...this.#listeners.map((l) => l.useCertificate(pair))]);
  }

  /** The client for systems in this process; no bytes are copied. */
  client(): StoreClient {
    return new DirectClient(this.member);
  }

  async stop(): Promise<void> {
    // While clients end their calls, the other members hear of it.
    this.member.announceStop();
    this.#stopCompaction?.();
    this.#upkeep?.stop();
    this.#stopChecks?.();
    await Promise.all(this.#listeners.splice(0).map((l) => l.close(100)));
    await this.member.stop();
  }
}
