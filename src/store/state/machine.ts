// The state machine that the log drives: every member that applies the same
// entries holds the same keys, leases and alarms.

import { Buffer } from "../../platform/buffer.ts";
import { Auth } from "../auth/auth.ts";
import { Lessor } from "../lease/lessor.ts";
import { Membership } from "../membership/members.ts";
import type { Alarm, Command, CommandResults, ResultOf } from "../model/command.ts";
import { CLUSTER_VERSION } from "../model/version.ts";
import { Refused } from "../mvcc/errors.ts";
import { Mvcc } from "../mvcc/mvcc.ts";
import { applyTxn, hasPut } from "../mvcc/txn.ts";
import type { MvccTxnResult, TxnRequest } from "../mvcc/types.ts";
import { authorizeCommand } from "./check.ts";

/** The size that is counted for members, users and alarms: one bbolt page. */
const FIXED_OVERHEAD = 4096;
/** The size of a lease in etcd's quota. */
const LEASE_OVERHEAD = 64;

export class StateMachine {
  readonly lessor = new Lessor();
  readonly mvcc = new Mvcc((key, before, after) => this.lessor.attach(key, before, after));
  readonly auth = new Auth();
  readonly membership = new Membership();
  #alarms: Alarm[] = [];
  /** The newest entry applied, and its term. */
  index = 0;
  term = 0;
  /** The target version of a downgrade in progress, or empty if there is none. */
  downgradeTarget = "";

  /** During a downgrade, this is the target version. */
  get clusterVersion(): string {
    return this.downgradeTarget || this.membership.version || CLUSTER_VERSION;
  }

  /**
   * The size that the quota applies to. Like etcd's file, it does not shrink with compaction, but
   * only with defragmentation (or here, a restart).
   */
  get size(): number {
    return this.mvcc.allocated + this.#overhead;
  }

  get sizeInUse(): number {
    return this.mvcc.size + this.#overhead;
  }

  get #overhead(): number {
    return FIXED_OVERHEAD + this.lessor.size * LEASE_OVERHEAD;
  }

  get alarms(): readonly Alarm[] {
    return this.#alarms;
  }

  /** Whether a NOSPACE alarm is active. */
  get hasNoSpaceAlarm(): boolean {
    return this.#alarms.some((a) => a.kind === "nospace");
  }

  get hasCorruptAlarm(): boolean {
    return this.#alarms.some((a) => a.kind === "corrupt");
  }

  /**
   * Whether a CORRUPT alarm forbids proposing a command, so that what may be the only good data is
   * kept. Only transactions are checked again when applied, since logs of earlier releases have the
   * other commands after such an alarm.
   */
  isHaltedByCorruption({ type }: Command): boolean {
    if (!this.hasCorruptAlarm) return false;
    return type === "compact" || type === "leaseGrant" || type === "leaseRevoke";
  }

  /**
   * Applies one entry.
   *
   * @param now the time in milliseconds, for expiry only
   * @throws Refused, identically on every member. Only the index and term change then.
   */
  apply<C extends Command>(index: number, term: number, command: C, now: number): ResultOf<C> {
    this.index = index;
    this.term = term;
    return this.#run(command, now) as ResultOf<C>;
  }

  /** Advances the applied index past an entry without a command. */
  advance(index: number, term: number): void {
    this.index = index;
    this.term = term;
  }

  /** Answers a transaction that only reads. Throws Refused. */
  read(txn: TxnRequest): MvccTxnResult {
    return applyTxn({ mvcc: this.mvcc, hasLease: () => false }, txn);
  }

  #run(command: Command, now: number): CommandResults[Command["type"]] {
    const { mvcc, auth } = this;
    if (auth.enabled && command.authInfo)
      authorizeCommand(auth, this.lessor, command.authInfo, command);
    switch (command.type) {
      case "txn": {
        if (this.hasCorruptAlarm) throw new Refused("corrupt");
        // A full store still allows deletes and compaction, but no put in either branch.
        if (this.hasNoSpaceAlarm && hasPut(command)) throw new Refused("no-space");
        return applyTxn({ mvcc, hasLease: (id) => this.lessor.has(id) }, command);
      }
      case "compact":
        mvcc.compact(command.revision);
        return { revision: mvcc.revision };
      case "leaseGrant": {
        if (this.hasNoSpaceAlarm) throw new Refused("no-space");
        const { id, ttl } = this.lessor.grant(command.id, command.ttl, now);
        return { revision: mvcc.revision, id, ttl };
      }
      case "leaseRevoke":
        this.#revoke(command.id);
        return { revision: mvcc.revision };
      case "alarm":
        return { revision: mvcc.revision, changed: this.#setAlarm(command.raise, command.alarm) };
      case "auth":
        return { revision: mvcc.revision, ...auth.apply(command.change, this.index, now) };
      case "memberPublish":
        this.membership.publish(command.id, command.name, command.clientUrls);
        return { revision: mvcc.revision };
      case "memberUpdate":
        if (!this.membership.setPeerUrls(command.id, command.peerUrls))
          throw new Refused("member-not-found");
        return { revision: mvcc.revision };
      case "clusterVersion":
        this.membership.setVersion(command.version);
        return { revision: mvcc.revision };
      case "downgrade":
        this.downgradeTarget = command.target;
        return { revision: mvcc.revision };
    }
  }

  /** Replaces this state with that of `other`, which must not be used afterwards. */
  replaceWith(other: StateMachine): void {
    this.mvcc.replaceWith(other.mvcc);
    this.lessor.replaceWith(other.lessor);
    this.auth.restore(other.auth.dump());
    this.membership.restore(other.membership.state());
    this.#alarms = [...other.alarms];
    this.downgradeTarget = other.downgradeTarget;
    this.index = other.index;
    this.term = other.term;
  }

  /** Restores the alarms from a snapshot. */
  restoreAlarms(alarms: readonly Alarm[]): void {
    this.#alarms = [...alarms];
  }

  #revoke(id: bigint): void {
    const lease = this.lessor.get(id);
    if (!lease) throw new Refused("lease-not-found");
    const keys = [...lease.keys].sort();
    this.mvcc.write(() => {
      for (const key of keys) this.mvcc.delete(Buffer.from(key, "latin1"));
    });
    this.lessor.remove(id);
  }

  #setAlarm(raise: boolean, alarm: Alarm): boolean {
    const others = this.#alarms.filter(
      (a) => a.memberId !== alarm.memberId || a.kind !== alarm.kind,
    );
    const wasRaised = others.length !== this.#alarms.length;
    if (raise === wasRaised) return false;
    this.#alarms = raise ? [...others, alarm] : others;
    return true;
  }
}
