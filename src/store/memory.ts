// An in-memory store for the library. It uses the same state machine, without Raft or a WAL.
import type { StoreClient } from "../client/etcd/store-client.ts";
import { MAX_HISTORY_BYTES } from "../platform/history-limit.ts";
import { type Clock, realClock } from "../platform/time/clock.ts";
import { DirectClient, type DirectHost } from "./direct.ts";
import { LeaseExpirer } from "./lease/clock.ts";
import { generateLeaseId } from "./lease/id.ts";
import { Watches } from "./member/watches.ts";
import type { Alarm, Command, ResultOf } from "./model/command.ts";
import type { ValueCompressor } from "./mvcc/compressor.ts";
import { Refused } from "./mvcc/errors.ts";
import { StateMachine } from "./state/machine.ts";

/**
 * Makes a command durable, and then calls `apply`, in the order of the commands. If it rejects, it
 * has not called `apply`.
 */
export type Commit = <T>(command: Command, apply: () => T) => Promise<T>;

class MemoryHost implements DirectHost {
  readonly state: StateMachine;
  readonly watches: Watches;
  readonly alarms: readonly Alarm[] = [];
  readonly failure = undefined;
  readonly consensus = { readBarrier: () => undefined };
  readonly leaseKeeper = { renew: async (id: bigint) => this.#leases.renew(id)?.ttl ?? 0 };
  readonly clock: Clock;
  readonly #leases: LeaseExpirer;
  readonly #commit: Commit | undefined;
  #running = true;
  #publishing = false;
  /**
   * The revision up to which the history is dropped next, and the bytes that had been written at
   * that revision.
   */
  #historyMark = { revision: 0, putBytes: 0 };

  constructor(clock: Clock, state: StateMachine, commit: Commit | undefined) {
    this.#commit = commit;
    this.state = state;
    this.watches = new Watches(state.mvcc);
    this.clock = clock;
    this.#leases = new LeaseExpirer(
      this.state.lessor,
      (id) => this.propose({ type: "leaseRevoke", id }),
      clock,
    );
    this.#leases.start();
  }

  get running(): boolean {
    return this.#running;
  }

  /** Rejects with Refused. */
  async propose<C extends Command>(command: C): Promise<ResultOf<C>> {
    if (!this.#running) throw new Refused("unavailable");
    return this.#commit ? this.#commit(command, () => this.#apply(command)) : this.#apply(command);
  }

  #apply<C extends Command>(command: C): ResultOf<C> {
    const answer = this.state.apply(this.state.index + 1, 1, command, this.clock.elapsed());
    this.#leases.reschedule();
    this.#publish();
    return answer;
  }

  grantLease(ttl: number, id: bigint): Promise<ResultOf<Command & { type: "leaseGrant" }>> {
    return this.propose({
      type: "leaseGrant",
      id: id || generateLeaseId(this.state.lessor),
      ttl: Math.ceil(ttl),
    });
  }

  async compact(revision: number): Promise<void> {
    if (revision <= 0) throw new Refused("compacted");
    await this.propose({ type: "compact", revision });
    this.state.mvcc.prune();
  }

  stop(): void {
    this.#running = false;
    this.#leases.stop();
    this.watches.close(new Refused("unavailable"));
  }

  /**
   * Defers watch notifications to a microtask, so that the write resolves first, as it does on a
   * Raft member.
   */
  #publish(): void {
    if (this.#publishing) return;
    this.#publishing = true;
    queueMicrotask(() => {
      this.#publishing = false;
      if (!this.#running) return;
      this.watches.publish();
      this.#limitHistory();
    });
  }

  /**
   * Drops the older half of the history when it reaches its limit. The newer half stays for
   * watchers that are behind.
   */
  #limitHistory(): void {
    const { mvcc } = this.state;
    const { revision, putBytes } = this.#historyMark;
    if (mvcc.counts.putBytes - putBytes < MAX_HISTORY_BYTES / 2) return;
    this.#historyMark = { revision: mvcc.revision, putBytes: mvcc.counts.putBytes };
    if (revision <= mvcc.compactRevision) return;
    mvcc.compact(revision);
    mvcc.prune();
  }
}

/** An in-memory store that also implements StoreClient. `client()` creates additional clients. */
export class MemoryStore extends DirectClient {
  readonly #host: MemoryHost;

  /**
   * @param clock the clock for lease expiry and progress notifications
   * @param commit without it, the data ends with the process
   */
  constructor(clock: Clock = realClock, state: StateMachine = new StateMachine(), commit?: Commit) {
    const host = new MemoryHost(clock, state, commit);
    super({ member: host });
    this.#host = host;
  }

  /**
   * Compresses the values that are written from now on. The caller supplies the compressor, because
   * browsers have no synchronous codec.
   */
  enableCompression(compressor: ValueCompressor): void {
    this.#host.state.mvcc.compressor = compressor;
  }

  /** Returns a client that can be closed independently. */
  client(): StoreClient {
    return new DirectClient({ member: this.#host });
  }

  /** Ends all watches. */
  stop(): void {
    this.#host.stop();
  }
}
