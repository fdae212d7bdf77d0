// Generates what happens to a few nodes and groups. A step may depend on how the last one ended.
import type { Random } from "../../api/edits.ts";

export const priorities = { low: 10, middle: 20, high: 30 } as const;
type PriorityName = keyof typeof priorities;

export interface PodPlan {
  name: string;
  group?: string;
  priority: PriorityName;
  /** The only node that it accepts. */
  node?: string;
  /** Set for a pod that a scheduler bound before it was killed. */
  isBound?: boolean;
  isGated?: boolean;
}

export interface GroupPlan {
  name: string;
  /** Undefined for the basic policy. */
  minCount: number | undefined;
  priority: PriorityName;
  isDisruptedWhole: boolean;
}

export type Step =
  | { type: "node"; name: string; cpus: number }
  | { type: "group"; group: GroupPlan }
  | { type: "pods"; pods: PodPlan[] }
  /** The pods appear while no scheduler runs. */
  | { type: "restart"; pods: PodPlan[] }
  | { type: "minCount"; group: string; minCount: number }
  | { type: "ungate" | "delete"; pod: string };

export interface PodState {
  name: string;
  group: string | undefined;
  node: string | undefined;
}

const range = (n: number): number[] => Array.from({ length: n }, (_, i) => i);

/**
 * Both schedulers break ties at random. So either all pods have one priority, and only counts are
 * compared, or each pod accepts only one node.
 */
export class Scenario {
  readonly isPinned: boolean;
  readonly #random: Random;
  readonly #cpus = new Map<string, number>();
  readonly #groups = new Map<string, GroupPlan>();
  #count = 0;

  constructor(random: Random) {
    this.#random = random;
    this.isPinned = random.chance(0.8);
  }

  *steps(pods: () => readonly PodState[]): Generator<Step> {
    for (const _ of range(2 + this.#random.below(2))) yield this.#node();
    for (const _ of range(7)) {
      const pending = Map.groupBy(
        pods().filter(({ node }) => !node),
        ({ group, name }) => group ?? name,
      );
      // Which of two waiting groups gets freed room first depends on their backoffs.
      if (pending.size > 1)
        for (const { name } of this.#random.pick([...pending.values()]))
          yield { type: "delete", pod: name };
      yield* this.#move(pods);
    }
  }

  *#move(pods: () => readonly PodState[]): Generator<Step> {
    const random = this.#random;
    const bound = pods().filter(({ node }) => node);
    const groups = [...this.#groups.values()].filter(({ name }) =>
      pods().some(({ group }) => group === name),
    );
    const move = random.pick([
      "group",
      "group",
      "group",
      "rivals",
      "pod",
      "loss",
      "loss",
      "minCount",
      "node",
      "crash",
    ]);
    if (move === "rivals") yield* this.#rivals();
    else if (move === "crash") yield* this.#crash(pods());
    else if (move === "pod") yield { type: "pods", pods: [this.#pod()] };
    else if (move === "node") yield this.#node();
    else if (move === "loss" && bound.length > 0) {
      const { name, group } = random.pick(bound);
      yield { type: "delete", pod: name };
      if (group && random.chance(0.7))
        yield { type: "pods", pods: [this.#pod(this.#groups.get(group))] };
    } else if (move === "minCount" && groups.some(({ minCount }) => minCount)) {
      const { name } = random.pick(groups.filter(({ minCount }) => minCount));
      yield { type: "minCount", group: name, minCount: 1 + random.below(2) };
    } else yield* this.#newGroup();
  }

  *#newGroup(): Generator<Step> {
    const random = this.#random;
    const size = 2 + random.below(3);
    const group = this.#group(random.pick([size, size, size - 1, undefined]));
    const members = range(size).map(() => this.#pod(group));
    // Members that come one by one could be tried before the last has come, so a gate holds them.
    members[0]!.isGated = true;
    if (this.isPinned && random.chance(0.05))
      members[1]!.priority = group.priority === "low" ? "high" : "low";
    const steps: Step[] = [
      { type: "group", group },
      { type: "pods", pods: members },
      { type: "ungate", pod: members[0]!.name },
    ];
    yield* random.chance(0.3) ? [steps[1]!, steps[2]!, steps[0]!] : steps;
  }

  /** Two gangs whose pods come in turn. A scheduler of single pods would give each half the room. */
  *#rivals(): Generator<Step> {
    const groups = [this.#group(3), this.#group(3)];
    for (const group of groups) yield { type: "group", group };
    yield { type: "pods", pods: [...groups, ...groups].map((group) => this.#pod(group)) };
    for (const group of groups) yield { type: "pods", pods: [this.#pod(group)] };
  }

  /** What a scheduler leaves if it is killed after the first binding of a gang. */
  *#crash(pods: readonly PodState[]): Generator<Step> {
    const free = [...this.#cpus].filter(
      ([name, cpus]) => pods.filter(({ node }) => node === name).length < cpus,
    );
    // In free placement, the two sides have room on different nodes.
    if (!this.isPinned || free.length === 0 || pods.some(({ node }) => !node)) return;
    const group = this.#group(3);
    const first = { ...this.#pod(group), node: this.#random.pick(free)[0], isBound: true };
    yield { type: "group", group };
    yield { type: "restart", pods: [first, this.#pod(group), this.#pod(group)] };
  }

  #node(): Step {
    const name = `n${this.#cpus.size}`;
    this.#cpus.set(name, 2 + this.#random.below(2));
    return { type: "node", name, cpus: this.#cpus.get(name)! };
  }

  #priority(): PriorityName {
    if (!this.isPinned) return "low";
    const names = ["low", "middle", "high"] as const;
    // Mostly rising, so that later pods preempt.
    return this.#random.chance(0.8)
      ? names[Math.min(Math.floor(this.#count / 5), 2)]!
      : this.#random.pick(names);
  }

  #group(minCount: number | undefined): GroupPlan {
    const name = `g${this.#groups.size}`;
    this.#groups.set(name, {
      name,
      minCount,
      priority: this.#priority(),
      isDisruptedWhole: this.#random.chance(0.5),
    });
    return this.#groups.get(name)!;
  }

  #pod(group?: GroupPlan): PodPlan {
    return {
      name: `p${String(this.#count++).padStart(2, "0")}`,
      priority: group?.priority ?? this.#priority(),
      ...(group && { group: group.name }),
      ...(this.isPinned && { node: this.#random.pick([...this.#cpus.keys()]) }),
    };
  }
}
