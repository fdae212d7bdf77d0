// A deterministic simulation of members, clients and faults in virtual time. It checks invariants
// at every step, and the whole history at the end.
import { bootstrap, joiningState, membersOf } from "../configuration.ts";
import { Clients } from "./clients.ts";
import { Faults } from "./faults.ts";
import { Observer, Violation } from "./invariants.ts";
import { Machine } from "./machine.ts";
import { healthyNetwork, SimNetwork } from "./network.ts";
import { Random } from "./random.ts";
import { Schedule } from "./schedule.ts";
import type { World } from "./world.ts";

export interface Summary {
  seed: number;
  /** Virtual milliseconds. */
  millis: number;
  members: number;
  /** Operations of clients that were answered. */
  answered: number;
  /** Entries committed, and the last term. */
  entries: number;
  term: number;
}

export interface SimulationOptions {
  /** Called for each event, with the virtual time in milliseconds. */
  trace?: (at: number, line: string) => void;
}

const TICK = 20;
const ELECTION_TICKS = 10;
const FAULT_DURATION = 4000;
/** The cluster must make progress within this time after all faults are repaired. */
const RECOVERY_TIMEOUT = 200 * ELECTION_TICKS * TICK;

/**
 * Runs one simulation, which the seed fully determines.
 *
 * @throws Violation, or an error from the final linearizability and revision checks
 */
export function simulate(seed: number, options: SimulationOptions = {}): Summary {
  const simulation = new Simulation(seed, options);
  return simulation.run();
}

class Simulation {
  readonly #seed: number;
  readonly #random: Random;
  readonly #schedule = new Schedule();
  readonly #world: World<Machine>;
  readonly #machines: Machine[] = [];
  readonly #clients: Clients;
  readonly #faults: Faults;

  constructor(seed: number, { trace }: SimulationOptions) {
    this.#seed = seed;
    this.#random = new Random(seed);
    const random = this.#random;
    const schedule = this.#schedule;
    const network = new SimNetwork(random, schedule, (to, packet) =>
      this.#machines.find((m) => m.id === to)?.receive(packet),
    );
    let unique = 0;
    // Short-lived leaders produce diverging logs, especially with small messages.
    const disruptsLeaders = random.chance(0.2);
    const drift = random.pick([0.1, 0.1, 0.3]);
    const hasSmallLimits = disruptsLeaders || random.chance(0.5);
    this.#world = {
      random,
      schedule,
      network,
      observer: new Observer(),
      options: {
        tickMillis: TICK,
        electionTicks: ELECTION_TICKS,
        maxClockDrift: drift,
        heartbeatTicks: random.pick([1, 2]),
        // Use limits that are small enough for short histories to reach.
        maxInflight: hasSmallLimits ? random.pick([1, 2, 4]) : 256,
        maxMessageBytes: hasSmallLimits
          ? random.pick(disruptsLeaders ? [1] : [1, 200, 1000])
          : 512 * 1024,
        maxUncommittedBytes: hasSmallLimits ? 2000 : 1 << 28,
        catchUpEntries: random.pick([0, 5, 50, 5000]),
        catchUpBytes: random.pick([500, 5000, 1 << 26]),
      },
      nextId: () => ++unique,
      nextClockRate: ratesOf(random, drift),
      trace: (line) => trace?.(schedule.now, line()),
      events: {
        onStatusChange: (machine, status) => this.#faults.onStatusChange(machine, status),
        onCommit: (machine) => this.#faults.onCommit(machine),
        onConfigurationChange: (machine) => this.#faults.onConfigurationChange(machine),
        onSnapshotInstall: (machine) => this.#faults.onSnapshotInstall(machine),
        onMembersRemoved: (machine, ids) => this.#faults.onMembersRemoved(machine, ids),
      },
    };
    this.#clients = new Clients(random, schedule, () => this.#up(), 2.5 * ELECTION_TICKS * TICK);
    this.#faults = new Faults({
      random,
      schedule,
      network,
      electionMillis: ELECTION_TICKS * TICK,
      disruptsLeaders,
      shutsDownRemovedMembers: random.chance(0.5),
      write: (machine) => this.#clients.writeTo(machine),
      machines: () => this.#machines,
      newMachine: () => this.#add(joiningState()),
      trace: this.#world.trace,
    });
    const count = random.pick(disruptsLeaders ? [3, 5, 5] : [1, 2, 3, 3, 3, 3, 4, 5, 5]);
    const ids = Array.from({ length: count }, (_, i) => BigInt(i + 1));
    for (const _ of ids) this.#add(bootstrap(ids));
  }

  run(): Summary {
    const { trace } = this.#world;
    this.#clients.start(this.#random.pick([1, 4, 10]), this.#random.pick([10, 30, 100]));
    this.#faults.start(this.#random.pick([40, 120, 300]));
    this.#probeLeaders();
    this.#schedule.run(FAULT_DURATION);
    trace(() => "everything works again");
    this.#faults.stopAndHeal(healthyNetwork);
    this.#clients.stop();
    this.#recover();
    const member = this.#anyMember();
    this.#clients.check(this.#world.observer.history);
    return {
      seed: this.#seed,
      millis: this.#schedule.now,
      members: this.#machines.length,
      answered: this.#clients.answered,
      entries: member.raft!.commit,
      term: member.raft!.status.term,
    };
  }

  /**
   * Sends reads to detect stale leaders, mostly while several members consider themselves the
   * leader.
   */
  #probeLeaders(): void {
    this.#schedule.after(this.#random.between(2, 8), () => {
      const leaders = this.#machines.filter((m) => m.isLeader);
      const targets =
        leaders.length > 1
          ? leaders
          : this.#random.chance(0.03)
            ? [this.#random.pick(this.#machines)]
            : [];
      for (const m of targets)
        if (!m.isPaused || this.#random.chance(0.1))
          m.readIndex(this.#random.chance(0.8) ? "lease" : "quorum");
      this.#probeLeaders();
    });
  }

  #add(stored: ReturnType<typeof joiningState>): Machine {
    const machine = new Machine(this.#world, BigInt(this.#machines.length + 1), stored);
    this.#machines.push(machine);
    machine.start();
    return machine;
  }

  #up(): readonly Machine[] {
    const up = this.#machines.filter((m) => m.up);
    return up.length > 0 ? up : this.#machines;
  }

  /** Returns the leader with the highest term. */
  #leader(): Machine | undefined {
    const leaders = this.#machines.filter((m) => m.isLeader);
    return leaders.sort((a, b) => b.raft!.status.term - a.raft!.status.term)[0];
  }

  /** Waits until there is a leader, and all members have caught up and respond. */
  #recover(): void {
    const deadline = this.#schedule.now + RECOVERY_TIMEOUT;
    if (!this.#schedule.run(deadline, () => this.#settled()))
      throw new Violation(`progress: ${this.#describeMembers()}`);
    const probed = new Set<Machine>();
    const answered = new Set<Machine>();
    // Earlier proposals may still change the membership.
    const allAnswer = () => {
      for (const m of this.#members()) {
        if (probed.has(m)) continue;
        probed.add(m);
        this.#clients.writeUntilSuccess(m, () => answered.add(m));
      }
      return this.#leader() !== undefined && this.#members().every((m) => answered.has(m));
    };
    if (!this.#schedule.run(deadline, allAnswer))
      throw new Violation(`progress: not every member answers: ${this.#describeMembers()}`);
    if (!this.#schedule.run(deadline, () => this.#settled()))
      throw new Violation(`progress: ${this.#describeMembers()}`);
    this.#checkStatesMatch();
  }

  #members(): Machine[] {
    const leader = this.#leader();
    const ids = leader ? membersOf(leader.raft!.configuration) : [];
    return this.#machines.filter((m) => ids.includes(m.id));
  }

  #settled(): boolean {
    const leader = this.#leader();
    if (!leader) return false;
    const { commit, lastIndex, configuration } = leader.raft!;
    if (commit !== lastIndex || (configuration.autoLeave && configuration.outgoing.length > 0))
      return false;
    return this.#members().every(
      (m) => m.state.index === commit && m.raft?.status.leader === leader.id,
    );
  }

  #describeMembers(): string {
    const describe = (m: Machine) => {
      const { role, term, leader } = m.raft!.status;
      return `${m.id} ${role} in term ${term} of ${leader}, commit ${m.raft!.commit} of ${m.raft!.lastIndex}, applied ${m.state.index}`;
    };
    return this.#machines.map((m) => (m.up ? describe(m) : `${m.id} down`)).join("; ");
  }

  #anyMember(): Machine {
    return this.#members()[0]!;
  }

  /** Checks that all members have the same state. */
  #checkStatesMatch(): void {
    const members = this.#members();
    const [first, ...others] = members.map((m) => dumpState(m));
    for (const [i, other] of others.entries()) {
      if (other !== first)
        throw new Violation(`members ${members[0]!.id} and ${members[i + 1]!.id} differ`);
    }
  }
}

/**
 * Generates clock rates within the allowed drift. Some runs use the worst case: one clock at the
 * minimum rate, the rest at the maximum.
 */
function ratesOf(random: Random, drift: number): () => number {
  const slowest = 0.95;
  const fastest = (slowest / (1 - drift)) * 0.999;
  const slow = random.chance(0.3) ? random.below(5) : undefined;
  let calls = 0;
  return () =>
    slow === undefined ? random.between(slowest, fastest) : calls++ === slow ? slowest : fastest;
}

const all = Uint8Array.of(0);

/** Serializes a member's keys and revisions. */
function dumpState({ state: { mvcc } }: Machine): string {
  const { kvs } = mvcc.range({ key: all, end: all });
  return JSON.stringify([
    mvcc.revision,
    mvcc.compactRevision,
    kvs.map((kv) => [`${kv.key}`, `${kv.value}`, kv.createRevision, kv.modRevision, kv.version]),
  ]);
}
