// Injects random faults and operator actions.

import { isVoter, membersOf } from "../configuration.ts";
import type { Configuration } from "../entry.ts";
import type { ConfChange, MemberChange, Status } from "../types.ts";
import type { SimCluster } from "./cluster.ts";
import { FaultSequences } from "./fault-sequences.ts";
import type { Machine } from "./machine.ts";
import type { NetworkConditions } from "./network.ts";
import type { Random } from "./random.ts";

const faults = {
  crash: 6,
  reboot: 3,
  restart: 10,
  stop: 4,
  partition: 3,
  isolate: 4,
  forceElection: 2,
  oneWay: 3,
  heal: 14,
  networkConditions: 3,
  slowDisk: 3,
  fullDisk: 2,
  brokenDisk: 1,
  snapshot: 4,
  transfer: 3,
  campaign: 1,
  change: 5,
  sequence: 4,
};

type Fault = keyof typeof faults;
type Weights = Record<Fault, number>;

/**
 * Each run boosts some faults and disables others, to find bugs that only appear after many faults
 * of the same kind.
 */
function weightsOf(random: Random): Weights {
  const weights = { ...faults };
  for (const fault of Object.keys(weights) as Fault[]) {
    if (fault !== "heal" && fault !== "restart") weights[fault] *= random.pick([0, 1, 1, 1, 5]);
  }
  // Some runs consist mostly of fault sequences.
  if (random.chance(0.4)) weights.sequence = 60;
  return weights;
}

export class Faults {
  readonly #cluster: SimCluster;
  readonly #weights: Weights;
  readonly #sequences: FaultSequences;
  #ended = false;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#sequences = new FaultSequences(cluster);
    this.#weights = weightsOf(cluster.random);
  }

  /** @param pause longest time in milliseconds between two faults */
  start(pause: number): void {
    const { schedule, random } = this.#cluster;
    schedule.after(random.between(0, pause), () => {
      if (this.#ended) return;
      if (!this.#sequences.busy || random.chance(0.2)) this.#inject(random.weighted(this.#weights));
      this.start(pause);
    });
  }

  onStatusChange(machine: Machine, status: Status): void {
    this.#sequences.onEvent(machine, "status", status);
    if (status.role === "leader") this.#disruptLeader(machine);
    else this.#retire(machine);
  }

  onCommit(machine: Machine): void {
    this.#sequences.onEvent(machine, "commit");
  }

  onConfigurationChange(machine: Machine): void {
    this.#sequences.onEvent(machine, "configuration");
  }

  /** May crash a machine in the middle of a snapshot installation. */
  onSnapshotInstall(machine: Machine): void {
    const { schedule, random } = this.#cluster;
    if (!this.#ended && random.chance(0.2))
      schedule.after(random.between(0, 5), () => this.#reboot(machine));
  }

  /** An operator may shut down removed members as soon as the change is applied. */
  onMembersRemoved(machine: Machine, ids: readonly bigint[]): void {
    const { schedule, random } = this.#cluster;
    for (const m of this.#cluster.machines())
      if (ids.includes(m.id)) this.#retire(m, m !== machine);
    if (!this.#ended && random.chance(0.2))
      schedule.after(random.between(0, 3), () => this.#reboot(machine));
  }

  /**
   * Permanently shuts down a removed member. A member that knows of its own removal keeps running
   * until the removal is complete.
   */
  #retire(machine: Machine, isRemovalApplied = false): void {
    const { shutsDownRemovedMembers, schedule, random } = this.#cluster;
    const canRetire = () =>
      !machine.retired &&
      !machine.isLeader &&
      (machine.isRemoved ? machine.raft?.isRemovalComplete : isRemovalApplied);
    if (!shutsDownRemovedMembers || !canRetire()) return;
    schedule.after(random.pick([0, random.between(0, 300)]), () => {
      if (canRetire()) machine.retire();
    });
  }

  /** Isolates or crashes a new leader, immediately or soon after its election. */
  #disruptLeader(machine: Machine): void {
    const { schedule, random, disruptsLeaders } = this.#cluster;
    if (!disruptsLeaders || this.#ended || this.#sequences.busy) return;
    if (random.chance(0.4)) {
      this.#isolate(machine);
      schedule.after(random.between(50, 800), () => this.#cluster.network.heal());
    } else if (random.chance(0.7)) {
      schedule.after(random.between(0, random.pick([10, 40])), () => {
        if (!machine.up || this.#ended) return;
        machine.crash();
        schedule.after(random.between(50, 800), () => {
          if (!machine.up) machine.start();
        });
      });
    }
  }

  #newestLeader(): Machine | undefined {
    const leaders = this.#cluster.machines().filter((m) => m.isLeader);
    return leaders.sort((a, b) => b.raft!.status.term - a.raft!.status.term)[0];
  }

  /** Repairs all faults. */
  stopAndHeal(normal: NetworkConditions): void {
    const { network, machines } = this.#cluster;
    this.#ended = true;
    this.#sequences.end();
    network.heal();
    network.conditions = normal;
    for (const m of machines()) {
      m.disk.latency = () => this.#cluster.random.between(0.1, 3);
      m.disk.full = false;
      if (m.disk.broken && m.up) m.crash();
      if (!m.up) m.start();
    }
  }

  #inject(fault: Fault): void {
    const { random, network, electionMillis } = this.#cluster;
    const machines = this.#cluster.machines();
    const machine = random.pick(machines);
    switch (fault) {
      case "crash":
        if (machine.up) machine.crash();
        break;
      case "reboot":
        this.#reboot(machine);
        break;
      case "restart":
        for (const m of machines) if (!m.up && random.chance(0.7)) m.start();
        break;
      case "stop":
        machine.pause(random.between(0, 3 * electionMillis));
        break;
      case "partition":
        this.#partition(machines);
        break;
      case "isolate": {
        const leader = machines.find((m) => m.isLeader);
        if (leader) this.#isolate(leader);
        break;
      }
      case "forceElection":
        this.#forceElection(machines);
        break;
      case "oneWay":
        for (const from of machines) {
          for (const to of machines)
            if (from !== to && random.chance(0.25)) network.cut(from.id, to.id);
        }
        break;
      case "heal":
        network.heal();
        break;
      case "networkConditions":
        network.conditions = randomConditions(random);
        break;
      case "slowDisk": {
        const slow = random.between(1, electionMillis);
        machine.disk.latency = random.chance(0.5)
          ? () => random.between(0.1, 3)
          : () => random.between(0.1, slow);
        break;
      }
      case "fullDisk": {
        machine.disk.full = true;
        const { schedule } = this.#cluster;
        schedule.after(random.between(10, random.pick([100, 1000])), () => {
          machine.disk.full = false;
        });
        break;
      }
      case "brokenDisk":
        if (!machine.up) break;
        machine.disk.break();
        this.#cluster.schedule.after(random.between(0, 3 * electionMillis), () => {
          if (machine.disk.broken && machine.up) machine.crash();
        });
        break;
      case "snapshot":
        if (machine.up) machine.snapshot();
        break;
      case "transfer":
        for (const m of machines) if (m.isLeader) m.transfer(random.pick(machines).id);
        break;
      case "campaign":
        machine.campaign();
        break;
      case "change":
        this.#change(machines);
        break;
      case "sequence":
        this.#sequences.begin();
    }
  }

  #partition(machines: readonly Machine[]): void {
    const { random, network } = this.#cluster;
    const side = new Map(machines.map((m) => [m.id, random.chance(0.5)]));
    for (const a of machines) {
      for (const b of machines)
        if (a !== b && side.get(a.id) !== side.get(b.id)) network.cut(a.id, b.id);
    }
  }

  #reboot(machine: Machine): void {
    const { schedule, random } = this.#cluster;
    if (!machine.up) return;
    machine.crash();
    schedule.after(random.between(0, 30), () => {
      if (!machine.up) machine.start();
    });
  }

  /** Partitions off a machine, possibly with a few others. */
  #isolate(machine: Machine): void {
    const { random, network, machines } = this.#cluster;
    const joinChance = random.pick([0, 0.3]);
    const side = machines().filter((m) => m === machine || random.chance(joinChance));
    for (const a of side) {
      for (const b of machines()) {
        if (side.includes(b)) continue;
        network.cut(a.id, b.id);
        if (joinChance === 0 || random.chance(0.7)) network.cut(b.id, a.id);
      }
    }
  }

  /** Isolates the leader, and makes others campaign early. */
  #forceElection(machines: readonly Machine[]): void {
    const { schedule, random } = this.#cluster;
    const leader = this.#newestLeader();
    if (!leader) return;
    if (random.chance(0.4)) leader.transfer(random.pick(machines).id);
    else if (random.chance(0.5)) for (const m of machines) if (m !== leader) this.#reboot(m);
    schedule.after(random.between(0, 10), () => {
      if (!this.#ended) this.#isolate(leader);
    });
    for (let i = 0; i < 3; i++) {
      schedule.after(random.between(5, 60), () => {
        const rival = random.pick(machines);
        if (rival !== leader) rival.campaign();
      });
    }
  }

  /** Proposes a conf change on a leader, which may be stale. */
  #change(machines: readonly Machine[]): void {
    const { random } = this.#cluster;
    const leader = random.shuffled(machines).find((m) => m.isLeader);
    if (!leader) return;
    const change = this.#choose(leader.raft!.configuration, machines);
    if (change) leader.proposeConfChange(change);
  }

  #choose(c: Configuration, machines: readonly Machine[]): ConfChange | undefined {
    const { random } = this.#cluster;
    const context = new Uint8Array(0);
    if (c.outgoing.length > 0) return { changes: [], transition: "auto", context };
    const members = membersOf(c);
    // Machines that will be shut down are not added again.
    const spare = this.#cluster.shutsDownRemovedMembers
      ? []
      : machines.filter((m) => !members.includes(m.id));
    const newcomer = () => (spare.shift() ?? this.#cluster.newMachine()).id;
    const changes: MemberChange[] = [];
    const add = () =>
      changes.push({ type: random.chance(0.6) ? "addLearner" : "addVoter", id: newcomer() });
    const remove = () => changes.push({ type: "remove", id: random.pick(members) });
    const promote = () =>
      changes.push(
        ...random
          .shuffled(c.learners)
          .slice(0, 1)
          .map((id): MemberChange => ({ type: "addVoter", id })),
      );
    const demote = () => {
      if (c.voters.length > 1) changes.push({ type: "addLearner", id: random.pick(c.voters) });
    };
    const steps = random.pick([1, 1, 2, 4]);
    for (let i = 0; i < steps; i++) {
      if (steps === 4)
        changes.push(
          i % 2 === 0
            ? { type: "addVoter", id: newcomer() }
            : { type: "remove", id: random.pick(c.voters) },
        );
      else if (c.learners.length > 0 && random.chance(0.5)) promote();
      else if (members.length < 3 || (members.length < 6 && random.chance(0.5))) add();
      else if (random.chance(0.8)) remove();
      else demote();
    }
    // At least one current voter must remain.
    const leavesVoters = c.voters.some(
      (id) => isVoter(c, id) && !changes.some((ch) => ch.id === id && ch.type !== "addVoter"),
    );
    if (
      changes.length === 0 ||
      !leavesVoters ||
      changes.some((a, i) => changes.findIndex((b) => b.id === a.id) !== i)
    )
      return undefined;
    return {
      changes,
      transition: random.pick(["auto", "auto", "joint", "explicit"] as const),
      context,
    };
  }
}

function randomConditions(random: Random): NetworkConditions {
  const from = random.between(0.1, random.chance(0.2) ? 30 : 5);
  return {
    minDelay: from,
    maxDelay: from + random.between(0.1, random.pick([10, 10, 10, 100, 400])),
    drop: random.chance(0.5) ? random.between(0, 0.2) : 0,
    duplicate: random.chance(0.3) ? random.between(0, 0.2) : 0,
    lateDuplicate: random.chance(0.2) ? random.between(0, 0.1) : 0,
    ordered: random.chance(0.5),
  };
}
