// Finds the victims in the whole cluster without which a group fits (upstream's PodGroupEvaluator).
import type * as policyV1 from "../api/gen/policy/v1.ts";
import { type Member, type Quorum, Trial, type TrialContext } from "./group-trial.ts";
import type { NodeInfo } from "./node-info.ts";
import type { PodFootprint } from "./pod-info.ts";
import { fits, type OtherFilters } from "./preemption.ts";
import type { Topology } from "./topology.ts";
import {
  inSparingOrder,
  isTerminatingByPreemption,
  type Victim,
  type VictimsOf,
  WithoutVictims,
} from "./victims.ts";

export interface PreemptionContext extends TrialContext {
  topology: Topology;
  victimsOf: VictimsOf;
  budgets: () => readonly policyV1.PodDisruptionBudget[];
}

export interface GroupPreemption {
  /** Upstream's words for the result. */
  message: string;
  /** The node of each member that will fit once the victims have gone. Absent if preemption is no help. */
  nominations?: ReadonlyMap<Member, string>;
  victims?: readonly PodFootprint[];
}

interface Assignment {
  member: Member;
  node: NodeInfo;
  filters: OtherFilters;
}

/** Returns a test of whether the members still fit on their nodes, now that a victim is back. */
function assignmentTest(
  { cache, algorithm, nominator, topology }: PreemptionContext,
  placed: ReadonlyMap<Member, NodeInfo>,
): (victim: Victim) => boolean {
  const all = Array.from(
    placed,
    ([member, node]): Assignment => ({
      member,
      node,
      filters: algorithm.otherFilters(member.info, member.run),
    }),
  );
  const byNode = Map.groupBy(all, ({ node }) => node);
  // Only affinity and spreading let a pod on one node decide about another node.
  const looksFurther = all.some(({ member }) => topology.rules(member.info, false) !== undefined);
  const allFit = (assignments: readonly Assignment[]): boolean => {
    const added: Assignment[] = [];
    for (const each of assignments) {
      if (!fits(each.member.info, each.node, cache, each.filters)) break;
      cache.simulatePod(each.member.info, each.node, 1);
      added.push(each);
    }
    for (const { member, node } of added) cache.simulatePod(member.info, node, -1);
    return added.length === assignments.length;
  };
  return ({ pods }) => {
    const nodes = new Set(pods.map(({ nodeInfo }) => nodeInfo));
    const hasTerms = pods.some(({ info }) => info.affinityTerms);
    // A filter knows only the anti-affinity of the pods that were present when it was made.
    if (hasTerms)
      for (const each of all)
        each.filters = algorithm.otherFilters(each.member.info, each.member.run);
    const isLocal = !looksFurther && !hasTerms;
    const affected = isLocal ? [...nodes].flatMap((node) => byNode.get(node) ?? []) : all;
    return (
      affected.length === 0 ||
      nominator.withNominatedPods(affected[0]!.member.info, cache, () => allFit(affected))
    );
  };
}

/** Returns a trial that has ended, and has left the cache as it was. */
function tryAgain(context: PreemptionContext, members: readonly Member[], quorum: Quorum): Trial {
  const { algorithm } = context;
  using trial = new Trial(context, members, quorum);
  for (let member = trial.next; member; member = trial.next) {
    member.run &&= algorithm.filterAgain(member.info, member.run);
    if (member.run || !algorithm.needsPlugins(member.info)) trial.advance();
    else trial.reject("", "a plugin has rejected the pod");
  }
  return trial;
}

/** Searches from 1 to `max`, which is enough. It tries small numbers first, which cost least. */
function smallestEnough(max: number, isEnough: (count: number) => boolean): number {
  let tooFew = 0;
  let enough = max;
  while (enough - tooFew > 1) {
    const count = Math.min(2 * tooFew + 1, (tooFew + enough) >> 1);
    if (isEnough(count)) enough = count;
    else tooFew = count;
  }
  return enough;
}

export function preemptForGroup(
  context: PreemptionContext,
  members: readonly Member[],
  quorum: Quorum,
): GroupPreemption {
  const { cache, victimsOf, budgets } = context;
  const { priority, pod } = members[0]!.info;
  if (pod.spec.preemptionPolicy === "Never")
    return { message: "not eligible due to preemptionPolicy=Never." };

  const nominations = new Map(
    members.flatMap((member) =>
      member.nominatedNode ? [[member, member.nominatedNode] as const] : [],
    ),
  );
  const isLeaving = (other: PodFootprint): boolean =>
    other.priority < priority && isTerminatingByPreemption(other.pod);
  if (
    new Set(nominations.values())
      .values()
      .some((name) => cache.node(name)?.pods.values().some(isLeaving))
  )
    return { message: "ongoing preemption on nominated nodes", nominations };

  const potential = victimsOf(cache.nodes(), priority);
  if (potential.length === 0)
    return { message: "No preemption victims found for incoming preemptor" };

  const order = inSparingOrder(potential, budgets());
  const withoutLast = (count: number): Trial => {
    using _ = new WithoutVictims(cache, order.slice(-count));
    return tryAgain(context, members, quorum);
  };
  const best = withoutLast(order.length);
  if (best.refusal) return { message: best.refusal };
  // Upstream keeps that placement, which spreads over the emptied cluster and has needless victims.
  let trial = best;
  const count = smallestEnough(order.length, (n) => {
    const next = withoutLast(n);
    const isEnough = !next.refusal && next.placed.size >= best.placed.size;
    if (isEnough) trial = next;
    return isEnough;
  });
  using without = new WithoutVictims(cache, order.slice(-count));
  const { victims } = without.reprieve(budgets(), assignmentTest(context, trial.placed));
  return {
    message: `found a placement for podgroup, preempting ${victims.length} victims`,
    nominations: new Map(Array.from(trial.placed, ([member, node]) => [member, node.name])),
    victims,
  };
}
