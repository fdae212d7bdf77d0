// An in-process cluster whose members communicate over real sockets, in simulated time.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort, freePorts } from "../../testing/ports.ts";
import { until } from "../../testing/until.ts";
// Members load these on demand, and simulated time would pass meanwhile.
import "../peer/link.ts";
import "../peer/server.ts";
import "../server/server.ts";
import { RunningClock } from "../../testing/running-clock.ts";
import type { Member } from "../member/member.ts";
import { Store, type StoreOptions } from "../mod.ts";

const LOCAL = "127.0.0.1";

function usesDisk({ consensus, snapshots, transport }: Member): boolean {
  const isOpening = consensus === undefined;
  return isOpening || consensus.isWriting || snapshots.isSaving || transport.isSendingSnapshot;
}

export class Members implements AsyncDisposable {
  readonly dir = mkdtempSync(join(tmpdir(), "kubun-members-"));
  readonly stores = new Map<string, Store>();
  /**
   * The members' clock, unless the options name another. It stands still while any of them waits
   * for the disk.
   */
  readonly clock = new RunningClock(() => [...this.#members].some(usesDisk));
  /** Includes members that are starting or stopping. */
  readonly #members = new Set<Member>();
  readonly #peerPorts = new Map<string, number>();
  readonly #options: Partial<StoreOptions>;

  constructor(options: Partial<StoreOptions> = {}) {
    this.#options = { heartbeatInterval: 20, electionTimeout: 1000, clock: this.clock, ...options };
  }

  /** Starts a new cluster of members with these names. */
  static async start(
    names: readonly string[],
    options: Partial<StoreOptions> = {},
  ): Promise<Members> {
    const members = new Members(options);
    const ports = freePorts(names.length);
    for (const [i, name] of names.entries()) members.#peerPorts.set(name, ports[i]!);
    await Promise.all(names.map((name) => members.start(name)));
    return members;
  }

  peerUrl(name: string): string {
    const scheme = this.#options.peer?.tls ? "https" : "http";
    const port = this.#peerPorts.get(name) ?? freePort();
    this.#peerPorts.set(name, port);
    return `${scheme}://${LOCAL}:${port}`;
  }

  dataDir(name: string): string {
    return join(this.dir, name);
  }

  async start(name: string, options: Partial<StoreOptions> = {}): Promise<Store> {
    const url = this.peerUrl(name);
    const store = new Store({
      dataDir: this.dataDir(name),
      name,
      listen: [{ host: LOCAL, port: 0 }],
      peerUrls: [url],
      initialCluster: [...this.#peerPorts.keys()].map((n) => `${n}=${this.peerUrl(n)}`).join(),
      ...this.#options,
      ...options,
      peer: {
        ...(options.peer ?? this.#options.peer),
        listen: [{ host: LOCAL, port: Number(new URL(url).port) }],
      },
    });
    this.stores.set(name, store);
    this.#members.add(store.member);
    try {
      await store.start();
    } catch (error) {
      this.#members.delete(store.member);
      throw error;
    }
    return store;
  }

  async stop(name: string): Promise<void> {
    const store = this.stores.get(name)!;
    this.stores.delete(name);
    await store.stop();
  }

  get(name: string): Store {
    return this.stores.get(name)!;
  }

  id(name: string): bigint {
    return this.get(name).member.identity.memberId;
  }

  /** Waits until all running members agree on a leader. */
  leader(): Promise<Store> {
    return until(
      "one leader for all",
      () => {
        const stores = [...this.stores.values()];
        const leader = stores.find((s) => s.member.consensus.isLeader);
        return (
          leader &&
          stores.every((s) => s.member.consensus.leader === leader.member.identity.memberId) &&
          leader
        );
      },
      { clock: this.clock },
    );
  }

  /** A member that does not lead. */
  async follower(): Promise<Store> {
    const leader = await this.leader();
    return [...this.stores.values()].find((s) => s !== leader)!;
  }

  async stopAll(): Promise<void> {
    await Promise.all([...this.stores.keys()].map((name) => this.stop(name)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopAll();
    this.clock[Symbol.dispose]();
    rmSync(this.dir, { recursive: true, force: true });
  }
}
