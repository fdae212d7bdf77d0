// Simulates leases on three members with the real Raft core and driver. Leaders are paused or cut
// off, while clients keep asking every member.
import { expect, test } from "bun:test";
import { type Clock, SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { rounds, seed } from "../../testing/seed.ts";
import { ENVELOPE_SIZE } from "../consensus/envelope.ts";
import { LeaseExpirer } from "../lease/clock.ts";
import { encodeCommand } from "../model/codec.ts";
import type { Command } from "../model/command.ts";
import type { ProposalCallbacks } from "../model/consensus.ts";
import { Refused } from "../mvcc/errors.ts";
import { bootstrap } from "../raft/configuration.ts";
import type { Message } from "../raft/messages.ts";
import { Random } from "../raft/sim/random.ts";
import { StateMachine } from "../state/machine.ts";
import { type Core, core } from "../testing/cores.ts";
import { LeaseKeeper, revokeExpired } from "./lease-keeper.ts";

const ids = [1n, 2n, 3n];
/** In seconds. Half of the leases expire during a fault, and the others outlast it. */
const ttlOf = (id: bigint): number => (id % 2n === 0n ? 1 : 60);
const TICK = 20;

interface World {
  clock: SimulatedClock;
  random: Random;
  send(message: Message): void;
  onRevoked(id: bigint): void;
}

class SimulatedMember {
  readonly state = new StateMachine();
  readonly transport = { peer: () => undefined };
  readonly consensus: Core["consensus"];
  readonly keeper: LeaseKeeper;
  fault: "paused" | "cut off" | undefined;
  /** What waits for a paused process. */
  readonly backlog = {
    timers: new Set<() => void>(),
    messages: new Set<() => void>(),
    requests: new Set<() => void>(),
  };

  constructor(id: bigint, world: World) {
    const clock: Clock = {
      now: () => world.clock.now(),
      elapsed: () => world.clock.elapsed(),
      after: (ms, work) => {
        const timer = world.clock.after(ms, () => this.run("timers", work));
        return {
          cancel: () => {
            timer.cancel();
            this.backlog.timers.delete(work);
          },
        };
      },
    };
    const expirer = new LeaseExpirer(
      this.state.lessor,
      (lease) => revokeExpired(this, lease),
      clock,
    );
    this.keeper = new LeaseKeeper(this, expirer);
    this.consensus = core(id, bootstrap(ids), {
      timing: { clock, tickMillis: TICK },
      random: world.random.next,
      send: world.send,
      host: {
        apply: ({ index, term }, command) => {
          const result = this.state.apply(index, term, command, clock.elapsed());
          if (command.type === "leaseRevoke") world.onRevoked(command.id);
          return result;
        },
        applyEmpty: ({ index, term }) => this.state.advance(index, term),
        onBatchApplied: () => expirer.reschedule(),
        onStatusChange: ({ role }) => {
          if (role !== "leader") return expirer.stop();
          this.state.lessor.renewAll(clock.elapsed());
          expirer.start();
        },
      },
    }).consensus;
  }

  run(source: keyof SimulatedMember["backlog"], work: () => void): void {
    if (this.fault === "paused") this.backlog[source].add(work);
    else work();
  }

  submit(
    command: Command,
    callbacks: ProposalCallbacks<unknown> = { resolve() {}, reject() {} },
  ): void {
    this.consensus.submit(command, encodeCommand(command, ENVELOPE_SIZE), callbacks);
  }
}

function ignoreRefusal(error: unknown): void {
  if (!(error instanceof Refused)) throw error;
}

test.each(Array.from({ length: rounds(10) }, (_, i) => seed + i))(
  "a former leader neither confirms nor revokes a lease (etcd#20615, #17425, #17704; seed %d)",
  async (from) => {
    const clock = new SimulatedClock(0);
    const random = new Random(from);
    const violations = new Set<string>();
    const revoked = new Set<bigint>();
    const released = new Set<bigint>();
    const promisedUntil = new Map<bigint, number>();
    const memberOf = (id: bigint): SimulatedMember => members[Number(id) - 1]!;
    const world: World = {
      clock,
      random,
      send(message) {
        const to = memberOf(message.to);
        if (to.fault === "cut off" || memberOf(message.from).fault === "cut off") return;
        clock.after(random.between(1, 5), () =>
          to.run("messages", () => to.consensus.step([message])),
        );
      },
      onRevoked(id) {
        if (!released.has(id) && clock.elapsed() < (promisedUntil.get(id) ?? 0))
          violations.add("a lease expired before its TTL was over");
        revoked.add(id);
      },
    };
    const members = ids.map((id) => new SimulatedMember(id, world));
    const ask = (member: SimulatedMember, id: bigint): void => {
      const wasRevoked = revoked.has(id);
      const sentAt = clock.elapsed();
      const renew = async () => {
        if ((await member.keeper.renewAsLeader(id)) === 0) return;
        if (wasRevoked) violations.add("a revoked lease was renewed");
        promisedUntil.set(id, Math.max(promisedUntil.get(id) ?? 0, sentAt + 1000 * ttlOf(id)));
      };
      const query = async () => {
        if ((await member.keeper.remainingAsLeader(id)) >= 0 && wasRevoked)
          violations.add("a revoked lease had a TTL");
      };
      member.run("requests", () => void random.pick([renew, renew, query])().catch(ignoreRefusal));
    };
    let newest = 0n;
    const serve = async (ms: number): Promise<void> => {
      for (let passed = 0; passed < ms; passed += TICK) {
        const healthy = random.pick(members.filter(({ fault }) => !fault));
        const id = newest - BigInt(random.below(4));
        if (random.chance(0.03))
          healthy.submit({ type: "leaseGrant", id: ++newest, ttl: ttlOf(newest) });
        if (random.chance(0.02)) {
          released.add(id);
          healthy.submit({ type: "leaseRevoke", id });
        }
        ask(random.pick(members), id);
        await nextTurn();
        clock.advance(TICK);
      }
    };
    for (let round = 0; round < 8; round++) {
      await serve(600);
      const leader = members.find(({ consensus }) => consensus.isLeader) ?? members[0]!;
      leader.fault = random.pick(["paused", "paused", "cut off"] as const);
      await serve(random.between(200, 3000));
      leader.fault = undefined;
      // A process that resumes may see its timers before or after its sockets.
      for (const backlog of random.shuffled(Object.values(leader.backlog))) {
        for (const work of backlog) work();
        backlog.clear();
      }
    }
    for (let idle = 0; idle < 6000; idle += TICK) {
      await nextTurn();
      clock.advance(TICK);
    }
    await Promise.all(members.map(({ consensus }) => consensus.stop()));
    expect([...violations]).toEqual([]);
    expect(promisedUntil.size).toBeGreaterThan(0);
    expect([...promisedUntil.keys()].filter((id) => ttlOf(id) === 1 && !revoked.has(id))).toEqual(
      [],
    );
  },
);
