// Enforces the request size limit and the backend quota.

import { logger } from "../../platform/log.ts";
import type { Command } from "../model/command.ts";
import { Refused } from "../mvcc/errors.ts";
import { hasPut } from "../mvcc/txn.ts";
import type { StateMachine } from "../state/machine.ts";
import type { Identity } from "../wal/format.ts";
import type { StoreSettings } from "./settings.ts";

/** etcd's default, used for a quota of 0. */
const DEFAULT_QUOTA = 2 * 1024 * 1024 * 1024;

/** The approximate size of etcd's InternalRaftRequest wrapper, which counts toward the limit. */
const REQUEST_OVERHEAD = 17;

interface QuotaHost {
  readonly state: StateMachine;
  readonly identity: Identity;
  propose(command: Command): Promise<unknown>;
}

export class Quota {
  readonly bytes: number;
  readonly #maxRequestBytes: number;
  readonly #member: QuotaHost;

  constructor(member: QuotaHost, options: StoreSettings) {
    this.#member = member;
    this.bytes = options.quotaBackendBytes || DEFAULT_QUOTA;
    this.#maxRequestBytes = options.maxRequestBytes;
  }

  /** @param bytes the command's size */
  isRequestTooLarge(bytes: number): boolean {
    return bytes + REQUEST_OVERHEAD > this.#maxRequestBytes;
  }

  /** @param bytes the command's size */
  isExceededBy(command: Command, bytes: number): boolean {
    if (this.#member.state.size + bytes < this.bytes) return false;
    return command.type === "leaseGrant" || (command.type === "txn" && hasPut(command));
  }

  /** Raises the NOSPACE alarm, and returns the error for the request. */
  async raiseNoSpaceAlarm(): Promise<Refused> {
    const { state, identity } = this.#member;
    if (!state.hasNoSpaceAlarm) {
      logger("etcd").warn("Database space quota exceeded; raising the NOSPACE alarm", {
        size: state.size,
        quota: this.bytes,
      });
      await this.#member.propose({
        type: "alarm",
        raise: true,
        alarm: { memberId: identity.memberId, kind: "nospace" },
      });
    }
    return new Refused("no-space");
  }
}
