// Relays TCP connections and UDP flows from listening sockets to backends, in a thread of its own.
//
// Start here. This side opens the sockets. In the thread (worker.ts), listeners.ts accepts clients,
// balancer.ts chooses their backends, and connection.ts moves the bytes.
import { joinHostPort } from "../../api/rules/ip.ts";
import { closeDescriptor, Errno, SystemError } from "../../platform/ffi.ts";
import { inNamespace } from "../../platform/linux/netns.ts";
import type { Logger } from "../../platform/log.ts";
import {
  counters,
  type Frontend,
  type FrontendChanges,
  type Limits,
  type Sessions,
} from "./model.ts";
import { copySocket, listen } from "./sockets.ts";
import { defaultLimits, RelayThread } from "./thread.ts";

export interface RelayOptions {
  log: Logger;
  /** A file of the network namespace of the backends and, by default, the frontends. */
  netns?: string | undefined;
  limits?: Partial<Limits>;
}

export interface ListenFailure {
  owner: string;
  frontend: Frontend;
  /** Such as "EADDRINUSE". */
  code: string;
}

/** The open sockets, connections and flows, and the connections that the limit has refused. */
export type RelayCounts = Record<"listeners" | "connections" | "flows" | "overLimit", number>;

/** The Maglev tables that the WebAssembly kernel has built, and the backends that it has picked. */
export type KernelCounts = Record<"tables" | "picks", number>;

interface OpenSocket {
  fd: number;
  frontend: Frontend;
}

const keyOf = ({ protocol, ip, port, netns }: Frontend): string =>
  `${protocol} ${ip} ${port} ${netns}`;

const reasons: Readonly<Record<string, string>> = {
  EACCES: "only root may open it",
  EADDRINUSE: "it is in use",
  EADDRNOTAVAIL: "the node does not have that address",
  EMFILE: "too many ports are open: raise the limit on open files",
};

/** Such as "0.0.0.0:80/tcp: it is in use". */
export const describeFailure = ({ frontend, code }: ListenFailure): string =>
  `${joinHostPort(frontend.ip, frontend.port)}/${frontend.protocol}: ${reasons[code] ?? code}`;

export class Relay {
  readonly #options: RelayOptions;
  readonly #limits: Limits;
  /** The frontends of the owners whose sockets differ from them. */
  readonly #pending = new Map<string, readonly Frontend[]>();
  /** By owner, and then by `keyOf`. */
  readonly #open = new Map<string, Map<string, OpenSocket>>();
  #openCount = 0;
  /** It starts with the first socket. */
  #thread: RelayThread | undefined;
  #queue: Promise<unknown> = Promise.resolve();
  #restored: Sessions | undefined;

  constructor(options: RelayOptions) {
    this.#options = options;
    this.#limits = { ...defaultLimits(), ...options.limits };
  }

  get counts(): RelayCounts {
    const shared = this.#thread?.counters;
    return {
      listeners: this.#openCount,
      connections: shared?.[counters.connections] ?? 0,
      flows: shared?.[counters.flows] ?? 0,
      overLimit: shared?.[counters.overLimit] ?? 0,
    };
  }

  get kernelCounts(): KernelCounts {
    const read = (index: number): number => (this.#thread?.counters[index] ?? 0) >>> 0;
    return { tables: read(counters.tables), picks: read(counters.picks) };
  }

  /** Replaces the frontends of an owner, such as a Service, with the next `apply`. */
  set(owner: string, frontends: readonly Frontend[]): void {
    const { netns } = this.#options;
    this.#pending.set(
      owner,
      netns ? frontends.map((frontend) => ({ backendNetns: netns, ...frontend })) : frontends,
    );
  }

  /**
   * Opens and closes sockets. The connections of a removed frontend continue. Resolves with the
   * frontends that could not listen, which the next call tries again.
   */
  apply(): Promise<ListenFailure[]> {
    return this.#enqueue(async () => {
      // Close first, because a port may move to another owner.
      await this.#closeSockets(this.#takeObsolete());
      return this.#openPending();
    });
  }

  /** Continues an earlier relay's sessions. Call it before the first `apply`. */
  restore(sessions: Sessions): void {
    this.#restored = sessions;
  }

  /** Undefined before the first socket. "affinities" leaves out the flows. */
  sessions(what: "sessions" | "affinities"): Promise<Sessions | undefined> {
    return this.#enqueue(async () => (await this.#thread?.send(what)) as Sessions | undefined);
  }

  /** Closes all sockets, and resets the connections. */
  stop(): Promise<void> {
    return this.#enqueue(async () => {
      const thread = this.#thread;
      this.#thread = undefined;
      await thread?.stop();
      for (const { fd } of this.#sockets()) closeDescriptor(fd);
      this.#open.clear();
      this.#pending.clear();
      this.#openCount = 0;
    });
  }

  #enqueue<T>(step: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(step);
    this.#queue = result.catch(() => undefined);
    return result;
  }

  #sockets(): OpenSocket[] {
    return [...this.#open.values()].flatMap((sockets) => [...sockets.values()]);
  }

  #takeObsolete(): number[] {
    const obsolete: number[] = [];
    for (const [owner, frontends] of this.#pending) {
      const kept = new Set(frontends.map(keyOf));
      const sockets = this.#open.get(owner);
      for (const [key, { fd }] of sockets ?? []) {
        if (kept.has(key)) continue;
        sockets!.delete(key);
        obsolete.push(fd);
      }
      if (sockets?.size === 0) this.#open.delete(owner);
    }
    return obsolete;
  }

  async #closeSockets(fds: readonly number[]): Promise<void> {
    try {
      if (fds.length > 0) await this.#thread?.send(fds.map((fd) => [fd, undefined]));
    } finally {
      for (const fd of fds) closeDescriptor(fd);
      this.#openCount -= fds.length;
    }
  }

  async #openPending(): Promise<ListenFailure[]> {
    const failures: ListenFailure[] = [];
    const changes: [number, Frontend][] = [];
    for (const [owner, frontends] of this.#pending) {
      const failedBefore = failures.length;
      for (const frontend of frontends) {
        try {
          changes.push([this.#ensureSocket(owner, frontend), frontend]);
        } catch (error) {
          failures.push({ owner, frontend, code: (error as SystemError).code ?? String(error) });
        }
      }
      // `set` may have been called while sockets were closed, and left obsolete ones.
      const isComplete = (this.#open.get(owner)?.size ?? 0) <= new Set(frontends.map(keyOf)).size;
      if (isComplete && failures.length === failedBefore) this.#pending.delete(owner);
    }
    await this.#send(changes);
    return failures;
  }

  #ensureSocket(owner: string, frontend: Frontend): number {
    const key = keyOf(frontend);
    const fd = this.#open.get(owner)?.get(key)?.fd ?? this.#listen(frontend);
    this.#open.getOrInsert(owner, new Map()).set(key, { fd, frontend });
    return fd;
  }

  #listen(frontend: Frontend): number {
    if (this.#openCount >= this.#limits.listeners) throw new SystemError("listen", Errno.EMFILE);
    const netns = frontend.netns ?? this.#options.netns;
    const { socket } = frontend;
    const open = (): number => (socket === undefined ? listen(frontend) : copySocket(socket));
    const fd = netns ? inNamespace("net", netns, open) : open();
    this.#openCount++;
    return fd;
  }

  async #send(changes: FrontendChanges): Promise<void> {
    if (this.#thread) {
      if (changes.length > 0) await this.#thread.send(changes);
      return;
    }
    const sockets = this.#sockets();
    if (sockets.length === 0) return;
    let hasWorked = false;
    this.#thread = new RelayThread(this.#limits, this.#restored, this.#options.log, () => {
      this.#thread = undefined;
      // A thread that fails at its start is left to the caller's next `apply`. Failures are logged.
      if (hasWorked) this.#enqueue(() => this.#send([])).catch(() => undefined);
    });
    await this.#thread.send(sockets.map(({ fd, frontend }) => [fd, frontend]));
    hasWorked = true;
    this.#restored = undefined;
  }
}
