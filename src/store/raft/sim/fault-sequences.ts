// Worst-case sequences of faults, which random choice would produce once in thousands of runs. They
// only cut links, stop or crash processes, slow disks, and make operator requests.
import { membersOf } from "../configuration.ts";
import type { MemberChange, Status } from "../types.ts";
import type { SimCluster } from "./cluster.ts";
import type { Machine } from "./machine.ts";

const weights = {
  commitFromOlderTerm: 3,
  doubleTransfer: 3,
  partitionOldFromNewVoters: 3,
  crashLeaderAfterCommit: 2,
  staleLeader: 4,
  pausedLeader: 2,
  tickBurst: 2,
  leaderRemovesItself: 2,
  crashDuringSnapshotInstall: 2,
};

/** The maximum wait for an event, in milliseconds. */
const EVENT_TIMEOUT = 900;

interface Trigger {
  matches: (
    machine: Machine,
    event: "status" | "commit" | "configuration",
    status?: Status,
  ) => boolean;
  then: (machine: Machine) => void;
}

export class FaultSequences {
  readonly #cluster: SimCluster;
  #trigger: Trigger | undefined;
  #busy = false;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /**
   * Whether a sequence is running. Most random faults are skipped meanwhile, because they would
   * disrupt the sequence.
   */
  get busy(): boolean {
    return this.#busy;
  }

  /** Starts a random sequence, unless one is running. */
  begin(): void {
    if (this.#busy) return;
    const leader = this.#newestLeader();
    if (!leader) return;
    this.#busy = true;
    const sequence = this.#cluster.random.weighted(weights);
    this.#cluster.trace(() => `plot ${sequence}`);
    this.#cluster.network.heal();
    this[sequence](leader);
  }

  end(): void {
    this.#trigger = undefined;
    this.#busy = false;
  }

  /** Called for a machine's event before any other machine learns of it. */
  onEvent(machine: Machine, event: "status" | "commit" | "configuration", status?: Status): void {
    const trigger = this.#trigger;
    if (!trigger?.matches(machine, event, status)) return;
    this.#trigger = undefined;
    trigger.then(machine);
  }

  /**
   * Figure 8 of the Raft paper: two leaders append different entries at one index. Each is isolated
   * before it replicates its entry. The first leader is reconnected, re-elected, and isolated again
   * as soon as its commit index advances. The second leader is then reconnected and campaigns,
   * which must not overwrite a committed entry.
   */
  commitFromOlderTerm(first: Machine): void {
    const { network } = this.#cluster;
    this.#isolate(first);
    this.#write(first);
    this.#whenOtherLeads(first, (rival) => {
      this.#isolate(rival);
      this.#afterDelay(5, 40, () => {
        network.heal();
        this.#isolate(rival);
        this.#keepCampaigning(first);
        this.#when(
          (m, event) => m === first && event === "commit" && m.isLeader,
          () => {
            network.heal();
            this.#isolate(first);
            this.#keepCampaigning(rival);
            this.#whenOtherLeads(first, () => this.#finish());
          },
        );
      });
    });
  }

  /**
   * A leader transfers leadership to two members, and voters crash before their votes are durable.
   */
  doubleTransfer(leader: Machine): void {
    const { random } = this.#cluster;
    const machines = random.shuffled(this.#cluster.machines());
    const slow = random.between(2, 60);
    for (const m of machines) m.disk.latency = () => random.between(0.1, slow);
    for (const m of machines.filter((m) => m !== leader).slice(0, 2))
      this.#afterDelay(0, 3, () => leader.transfer(m.id));
    for (const m of [leader, random.pick(machines)])
      this.#afterDelay(1, 40, () => this.#reboot(m, random.between(0, 8)));
    this.#afterDelay(100, 300, () => {
      for (const m of machines) m.disk.latency = () => random.between(0.1, 3);
      this.#finish();
    });
  }

  /**
   * Most voters are replaced. As soon as that commits, the new voters are partitioned from the old.
   */
  partitionOldFromNewVoters(leader: Machine): void {
    const { random, network, machines } = this.#cluster;
    const { voters, outgoing } = leader.raft!.configuration;
    if (outgoing.length > 0 || machines().length > 10) return this.#finish();
    const leaving = random
      .shuffled(voters.filter((id) => id !== leader.id))
      .slice(0, random.pick([1, 2, 2, voters.length]));
    const joining = (leaving.length > 0 ? leaving : [1n]).map(() => this.#cluster.newMachine());
    const changes: MemberChange[] = [
      ...joining.map(({ id }) => ({ type: "addVoter", id }) as const),
      ...leaving.map((id) => ({ type: "remove", id }) as const),
    ];
    leader.proposeConfChange({
      changes,
      transition: random.pick(["auto", "joint", "explicit"]),
      context: new Uint8Array(0),
    });
    const side = new Set([leader.id, ...joining.map((m) => m.id)]);
    this.#when(
      (m, event) => m === leader && event === "configuration",
      () => {
        for (const a of machines()) {
          for (const b of machines())
            if (side.has(a.id) !== side.has(b.id)) network.cut(a.id, b.id);
        }
        for (let i = 0; i < 4; i++) this.#afterDelay(10, 150, () => this.#write(leader));
        for (const m of machines()) if (!side.has(m.id)) this.#keepCampaigning(m);
        this.#afterDelay(300, EVENT_TIMEOUT, () => this.#finish());
      },
    );
  }

  /** A leader with a slow disk crashes right after a commit. */
  crashLeaderAfterCommit(leader: Machine): void {
    const { random, machines } = this.#cluster;
    const slow = random.between(20, 150);
    leader.disk.latency = () => random.between(slow / 2, slow);
    this.#afterDelay(0, 20, () => {
      this.#write(leader);
      this.#when(
        (m, event) => m === leader && event === "commit",
        () => {
          const others = machines().filter((m) => m !== leader);
          if (others.length > 0) this.#isolate(random.pick(others));
          if (random.chance(0.3)) this.#isolate(leader);
          this.#afterDelay(0, 2, () => {
            this.#reboot(leader, random.between(0, 20));
            leader.disk.latency = () => random.between(0.1, 3);
            this.#afterDelay(250, 600, () => this.#finish());
          });
        },
      );
    });
  }

  /** A partitioned member campaigns. Once it can win, the leader is isolated. */
  staleLeader(leader: Machine): void {
    const { random, network, machines } = this.#cluster;
    const others = random.shuffled(machines().filter((m) => m !== leader && m.up));
    const [rival] = others;
    if (!rival) return this.#finish();
    const before = random.pick(["transfer", "reboots", "nothing"]);
    if (before === "transfer") leader.transfer(random.pick(others).id);
    if (before === "reboots")
      for (const m of others) this.#afterDelay(0, 30, () => this.#reboot(m, random.between(0, 8)));
    const all = random.chance(0.5);
    this.#afterDelay(0, 10, () => (all ? this.#isolate(leader) : network.cut(leader.id, rival.id)));
    for (const m of all ? others : [rival]) this.#keepCampaigning(m);
    this.#when(
      (m, event, status) =>
        m !== leader &&
        event === "status" &&
        (status?.role === "candidate" || status?.role === "leader"),
      (m) => {
        this.#isolate(leader);
        this.#write(m);
        for (let i = 0; i < 3; i++) this.#afterDelay(1, 30, () => this.#write(m));
        this.#afterDelay(100, 400, () => this.#finish());
      },
    );
  }

  /** The leader is paused during an election, and gets requests as soon as it resumes. */
  pausedLeader(leader: Machine): void {
    const { random, electionMillis } = this.#cluster;
    leader.pause(random.between(0.9, 3) * electionMillis);
    this.#whenOtherLeads(leader, (m) => {
      for (let i = 0; i < 3; i++) this.#afterDelay(1, 30, () => this.#write(m));
      this.#afterDelay(50, 300, () => this.#finish());
    });
  }

  /** The leader is isolated, and all other members get a burst of ticks. */
  tickBurst(leader: Machine): void {
    const { random, machines } = this.#cluster;
    this.#isolate(leader);
    for (const m of machines()) if (m !== leader) m.tickBurst(10 + random.below(15));
    this.#whenOtherLeads(leader, (m) => {
      for (let i = 0; i < 3; i++) this.#afterDelay(1, 30, () => this.#write(m));
      this.#afterDelay(50, 300, () => this.#finish());
    });
    for (const m of machines()) if (m !== leader) this.#keepCampaigning(m);
  }

  /**
   * The leader removes itself and other voters, and is isolated before the rest learn of the
   * commit.
   */
  leaderRemovesItself(leader: Machine): void {
    const { random } = this.#cluster;
    const { voters, outgoing } = leader.raft!.configuration;
    if (outgoing.length > 0 || voters.length < 2) return this.#finish();
    const others = random
      .shuffled(voters.filter((id) => id !== leader.id))
      .slice(1 + random.below(2));
    const changes = [leader.id, ...others].map((id) => ({ type: "remove", id }) as const);
    leader.proposeConfChange({ changes, transition: "auto", context: new Uint8Array(0) });
    this.#when(
      (m, event) =>
        m === leader &&
        event === "configuration" &&
        !membersOf(m.raft!.configuration).includes(m.id),
      () => {
        this.#isolate(leader);
        this.#afterDelay(50, 500, () => this.#finish());
      },
    );
  }

  /**
   * An isolated leader's long log is replaced by a snapshot, and it crashes during the
   * installation.
   */
  crashDuringSnapshotInstall(leader: Machine): void {
    const { random, network } = this.#cluster;
    this.#isolate(leader);
    for (let i = 5 + random.below(20); i > 0; i--) this.#write(leader);
    this.#whenOtherLeads(leader, (m) => {
      for (let i = random.below(8); i > 0; i--) this.#afterDelay(0, 30, () => this.#write(m));
      this.#afterDelay(30, 60, () => {
        m.snapshot();
        network.heal();
        const slow = random.between(5, 40);
        leader.disk.latency = () => random.between(slow / 2, slow);
        this.#afterDelay(20, 200, () => this.#reboot(leader, 1));
        this.#afterDelay(200, 300, () => {
          leader.disk.latency = () => random.between(0.1, 3);
          this.#finish();
        });
      });
    });
  }

  #write(machine: Machine): void {
    this.#cluster.write(machine);
  }

  /** Campaigns repeatedly, until the machine leads or the sequence ends. */
  #keepCampaigning(machine: Machine): void {
    if (!this.#busy || machine.isLeader) return;
    machine.campaign();
    this.#afterDelay(1, 8, () => this.#keepCampaigning(machine));
  }

  #whenOtherLeads(except: Machine, then: (machine: Machine) => void): void {
    this.#when(
      (m, event, status) => m !== except && event === "status" && status?.role === "leader",
      then,
    );
  }

  #when(matches: Trigger["matches"], then: Trigger["then"]): void {
    const trigger = { matches, then };
    this.#trigger = trigger;
    this.#cluster.schedule.after(EVENT_TIMEOUT, () => {
      if (this.#trigger === trigger) this.#finish();
    });
  }

  /** Schedules a step, which is skipped if the sequence has ended. */
  #afterDelay(from: number, to: number, run: () => void): void {
    const { schedule, random } = this.#cluster;
    schedule.after(random.between(from, to), () => {
      if (this.#busy) run();
    });
  }

  #finish(): void {
    this.end();
    this.#cluster.network.heal();
  }

  #isolate(machine: Machine): void {
    const { network, machines } = this.#cluster;
    for (const m of machines()) {
      if (m === machine) continue;
      network.cut(machine.id, m.id);
      network.cut(m.id, machine.id);
    }
  }

  #reboot(machine: Machine, millis: number): void {
    if (!machine.up) return;
    machine.crash();
    this.#cluster.schedule.after(millis, () => {
      if (!machine.up) machine.start();
    });
  }

  #newestLeader(): Machine | undefined {
    const leaders = this.#cluster.machines().filter((m) => m.isLeader);
    return leaders.sort((a, b) => b.raft!.status.term - a.raft!.status.term)[0];
  }
}
