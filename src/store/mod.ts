// An implementation of etcd, usable in-process (direct.ts) or over gRPC (server/).
//
// Start at member/member.ts. A write is proposed there, ordered by raft/ (which consensus/ drives),
// made durable in wal/, and applied by state/machine.ts to mvcc/, lease/ and auth/. peer/ connects
// members, and backup/ reads and writes upstream's snapshots.
import { withDefaults } from "../api/options/settings.ts";
import type { StoreClient } from "../client/etcd/store-client.ts";
import type { Component } from "../platform/component.ts";
import type { KeyPair } from "../platform/crypto/certificate.ts";
import type { RpcListener, RpcServer } from "../rpc/server.ts";
import { DirectClient } from "./direct.ts";
import { AutoMaintenance, waitForDisarm } from "./member/auto-maintenance.ts";
import { type AutoCompaction, startAutoCompaction } from "./member/autocompact.ts";
import { Member } from "./member/member.ts";
import type { MemberOptions } from "./member/options.ts";
import { publishMember } from "./member/publish.ts";
import { type StoreSettings, storeOptions } from "./member/settings.ts";
import type { ListenAddress } from "./model/listen-error.ts";
import type { EtcdServerOptions } from "./server/server.ts";

export interface StoreOptions
  extends MemberOptions,
    Omit<Partial<EtcdServerOptions>, keyof StoreSettings> {
  /** Where to serve the etcd API; nowhere by default. */
  listen?: readonly ListenAddress[];
  /** Periodic compaction, which is off by default. */
  autoCompaction?: AutoCompaction;
  /** Compact before the quota is reached, and clear the NOSPACE alarm once there is space. */
  autoMaintenance?: boolean;
}

/** How clients and other members reach a member. */
export type StoreNetwork = Required<
  Pick<StoreOptions, "name" | "listen" | "tls" | "advertiseClientUrls" | "peerUrls" | "peer">
>;

/**
 * One etcd member, in a single-member or multi-member cluster.
 *
 * ```ts
 * const store = new Store({ dataDir: ".kubun/store" });
 * await store.start();
 * const client = store.client();
 * ```
 */
export class Store implements Component {
  readonly name = "etcd";
  /** Replaced by `reopen`. */
  member: Member;
  readonly #options: StoreOptions & StoreSettings;
  /** The client server's methods, for metrics. */
  methods: RpcServer["methods"] = new Map();
  #listeners: RpcListener[] = [];
  #urls: string[] = [];
  #maintenance: AutoMaintenance | undefined;
  #stopCompaction: (() => void) | undefined;
  #stopChecks: (() => void) | undefined;
  #started = false;
  #published: Promise<boolean> = Promise.resolve(false);

  constructor(options: StoreOptions) {
    this.#options = { ...options, ...withDefaults(storeOptions, options) };
    this.member = new Member(options);
    this.member.onRemoved = () => void this.stop();
  }

  /** The first client URL, if there is a client listener. */
  get address(): string | undefined {
    return this.#urls[0];
  }

  get dataDir(): string {
    return this.#options.dataDir;
  }

  get urls(): readonly string[] {
    return this.#urls;
  }

  async start(): Promise<void> {
    await this.member.open();
    const { initialCorruptCheck, corruptCheckTime } = this.#options;
    if (initialCorruptCheck || corruptCheckTime > 0)
      await this.#checkCorruption(initialCorruptCheck === true, corruptCheckTime);
    try {
      await this.#serve(this.#options);
    } catch (error) {
      await this.member.stop();
      throw error;
    }
    const { autoCompaction } = this.#options;
    if (autoCompaction) this.#stopCompaction = startAutoCompaction(this.member, autoCompaction);
    if (this.#options.autoMaintenance) this.#maintenance = new AutoMaintenance(this.member);
    await this.#maintenance?.start();
    this.#started = true;
  }

  /** Closes the data directory while `change` runs. Clients stay valid, but their watches end. */
  async reopen(change: () => void): Promise<void> {
    const { onRemoved, onFatalError } = this.member;
    await this.stop();
    try {
      change();
      this.member = Object.assign(new Member(this.#options), { onRemoved, onFatalError });
      await this.start();
    } catch (error) {
      onFatalError(error as Error);
      throw error;
    }
  }

  /**
   * Opens the peer and client ports of a running store that started without them, so that members
   * can be added.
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
    const { listen = [], name, advertiseClientUrls } = options;
    if (listen.length > 0) {
      const { serveEtcd } = await import("./server/server.ts");
      const server = await serveEtcd(this.member, listen, options);
      this.#listeners = server.listeners;
      this.methods = server.methods;
      this.#urls = server.urls;
    }
    this.#published = publishMember(
      this.member,
      name,
      advertiseClientUrls?.length ? advertiseClientUrls : this.#urls,
    );
  }

  /**
   * Resolves with true once the member is published, which needs a leader, or with false if it
   * stops first.
   */
  get joined(): Promise<boolean> {
    return this.#published;
  }

  /** Resolves once there is no NOSPACE alarm, or the leader has had time to clear it. */
  waitForDisarm(): Promise<void> {
    return waitForDisarm(this.member);
  }

  async #checkCorruption(atStart: boolean, interval: number): Promise<void> {
    const { checkCorruptionAtStartup, startPeriodicCorruptionCheck } = await import(
      "./member/corrupt.ts"
    );
    try {
      if (atStart) await checkCorruptionAtStartup(this.member);
    } catch (error) {
      await this.member.stop();
      throw error;
    }
    if (interval > 0) this.#stopChecks = startPeriodicCorruptionCheck(this.member, interval);
  }

  notReady(): string | undefined {
    if (!this.#started) return "the data directory is being read";
    if (!this.member.running) return "stopped";
    if (this.member.failure) return this.member.failure;
    return this.member.alarms.length > 0
      ? `alarm ${this.member.alarms.map((a) => a.kind.toUpperCase()).join(", ")}`
      : undefined;
  }

  /** Rotates the certificate that new client and peer connections use. */
  async useCertificate(pair: KeyPair): Promise<void> {
    await Promise.all([
      this.member.transport.useCertificate(pair),
      ...this.#listeners.map((l) => l.useCertificate(pair)),
    ]);
  }

  /** Returns an in-process client, which copies no bytes. */
  client(): StoreClient {
    return new DirectClient(this);
  }

  async stop(): Promise<void> {
    // Notify the peers while client calls drain.
    this.member.announceStop();
    this.#stopCompaction?.();
    this.#maintenance?.stop();
    this.#stopChecks?.();
    await Promise.all(this.#listeners.splice(0).map((l) => l.close(100)));
    await this.member.stop();
  }
}
