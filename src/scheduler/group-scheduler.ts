// The scheduling cycle of a PodGroup (upstream's scheduleOnePodGroup). No other pod is tried during
// it, and a group that does not fit keeps no room, so two groups never block each other.

import type * as core from "../api/gen/core/v1.ts";
import type * as scheduling from "../api/gen/scheduling/v1beta1.ts";
import { groupKeyOf, minCountOf } from "../api/rules/pod-groups.ts";
import type { Informer } from "../client/informer.ts";
import { keyOf } from "../client/resources.ts";
import { errorMessage } from "../platform/errors.ts";
import type { Clock } from "../platform/time/clock.ts";
import { PluginRejectedError } from "./binder.ts";
import { type GroupMembers, inconsistency } from "./group-members.ts";
import {
  type GroupPreemption,
  type PreemptionContext,
  preemptForGroup,
} from "./group-preemption.ts";
import type { GroupStatusWriter } from "./group-status.ts";
import { GROUP_UNSCHEDULABLE, type Member, type Quorum, Trial } from "./group-trial.ts";
import type { GroupResult, Metrics } from "./metrics.ts";
import { newAttempt } from "./plugin-runner.ts";
import type { Preemptions } from "./preemption.ts";
import { gateReason, type QueuedPodInfo, type SchedulingQueue } from "./queue.ts";
import type { ResultHandler } from "./result-handler.ts";

export interface GroupSchedulerOptions extends PreemptionContext {
  members: GroupMembers;
  queue: SchedulingQueue;
  preemptions: Preemptions;
  results: ResultHandler;
  statuses: GroupStatusWriter;
  metrics: Metrics;
  clock: Clock;
  /** Wakes the scheduling loop. */
  wake(): void;
}

interface QueuedMember extends Member {
  readonly queued: QueuedPodInfo;
}

/** One try to schedule a group. */
interface GroupAttempt {
  group: scheduling.PodGroup;
  members: readonly QueuedMember[];
  quorum: Quorum;
  /** The `performance.now()` of its start. */
  startedAt: number;
}

/** As upstream: the pods that have failed most often go first, while there is most room. */
const inTurn = (a: QueuedPodInfo, b: QueuedPodInfo): number =>
  b.attempts - a.attempts || a.firstSeen - b.firstSeen || (a.key < b.key ? -1 : 1);

/** A profile without this plugin treats a gang as a basic group. */
const isGang = ({ info }: QueuedPodInfo): boolean =>
  info.profile.enabledPlugins.preEnqueue.has("GangScheduling");

export class GroupScheduler {
  readonly #o: GroupSchedulerOptions;

  constructor(options: GroupSchedulerOptions) {
    this.#o = options;
  }

  /** Returns functions that remove the handlers. Add them before those that queue the pods. */
  addEventHandlers(
    pods: Informer<core.Pod>,
    groups: Informer<scheduling.PodGroup>,
  ): (() => void)[] {
    const { members, preemptions } = this.#o;
    return [
      pods.on({
        add: (pod) => members.setPod(pod),
        update: (_, pod) => members.setPod(pod),
        delete: (pod) => {
          members.removePod(pod);
          const key = groupKeyOf(pod);
          if (key && pod.spec.schedulingGates?.length) this.#retry(key);
        },
      }),
      groups.on({
        add: (group) => this.#retry(keyOf(group)),
        update: (before, group) => {
          if (minCountOf(group) < minCountOf(before)) this.#retry(keyOf(group));
        },
        delete: (group) => preemptions.end(preemptionKey(group)),
      }),
    ];
  }

  #retry(key: string): void {
    const { members, queue, clock } = this.#o;
    // One member takes the others with it.
    if (
      members
        .podKeys(key)
        .values()
        .some((pod) => queue.activate(pod, clock.elapsed()))
    )
      this.#o.wake();
  }

  /**
   * Returns the cycle for the group of a pod that was just popped, which the caller must run at once.
   * Undefined if the pod has to wait for the group or its other members.
   */
  cycleOf(popped: QueuedPodInfo): (() => Promise<void>) | undefined {
    const key = groupKeyOf(popped.info.pod)!;
    const taken = this.#takeMembers(key, popped);
    return taken && (() => this.#schedule(key, taken));
  }

  /**
   * Completes the gangs whose bindings an earlier scheduler has begun, before other pods take their
   * room. Call it before the first cycle.
   */
  async finishInterrupted(): Promise<void> {
    const { members, queue, clock } = this.#o;
    for (const key of members.partlyPlaced()) {
      const pending = [...members.podKeys(key)].find((pod) => queue.get(pod));
      if (pending) await this.cycleOf(queue.take(pending, clock.elapsed()))?.();
    }
  }

  /** Yields only to plugins and extenders. */
  async #schedule(key: string, taken: readonly QueuedPodInfo[]): Promise<void> {
    const { members: groups, nominator, results, statuses, metrics } = this.#o;
    const group = groups.group(key)!;
    const placed = groups.placed(key);
    const members = taken.map((queued) => ({
      queued,
      info: queued.info,
      nominatedNode: nominator.nodeOf(queued.key),
    }));
    const quorum = {
      minCount: isGang(taken[0]!) ? minCountOf(group) : 1,
      scheduled: placed.length,
    };
    const attempt: GroupAttempt = { group, members, quorum, startedAt: performance.now() };
    for (const queued of taken) nominator.remove(queued.key);
    let result: GroupResult = "error";
    try {
      const problem = inconsistency(
        group,
        [...members, ...placed].map(({ info }) => info.pod),
      );
      if (problem) throw new Error(problem);
      result = await this.#try(attempt);
    } catch (error) {
      for (const queued of taken)
        results.handleError(queued, attempt.startedAt, errorMessage(error));
      results.trackWrite(statuses.report(group, "SchedulerError", errorMessage(error)));
    }
    const { schedulerName } = taken[0]!.info.profile;
    metrics.observeGroupAttempt(schedulerName, result, performance.now() - attempt.startedAt);
  }

  /** Takes the group's other pending pods from the queue, or puts this one back to wait for them. */
  #takeMembers(key: string, popped: QueuedPodInfo): QueuedPodInfo[] | undefined {
    const { members, queue, clock } = this.#o;
    const now = clock.elapsed();
    if (!members.group(key) || (isGang(popped) && members.missing(key)))
      return void queue.hold(popped.key, now);
    const others = [...members.podKeys(key)]
      .flatMap((pod) => queue.get(pod) ?? [])
      .filter(({ queueName }) => queueName !== "in flight");
    // One member's scheduling gate holds back all.
    if ([popped, ...others].some(({ info }) => gateReason(info)))
      return void queue.hold(popped.key, now);
    return [popped, ...others.map((other) => queue.take(other.key, now))].sort(inTurn);
  }

  async #try(attempt: GroupAttempt): Promise<GroupResult> {
    const { members, quorum, startedAt } = attempt;
    const { algorithm, queue, metrics } = this.#o;
    using trial = new Trial(this.#o, members, quorum);
    // While the plugins run, a member may be deleted, recreated or bound by another scheduler.
    const isCurrent = ({ queued }: QueuedMember): boolean => queue.get(queued.key) === queued;
    for (
      let member = trial.next as QueuedMember | undefined;
      member;
      member = trial.next as QueuedMember | undefined
    ) {
      const rejection = algorithm.needsPlugins(member.info)
        ? await this.#runPlugins(member)
        : undefined;
      if (!isCurrent(member)) break;
      if (rejection) trial.reject(rejection.plugin, rejection.message);
      else trial.advance();
    }
    metrics.observeGroupAlgorithmLatency(performance.now() - startedAt);
    const { refusal } = trial;
    if (refusal) {
      trial[Symbol.dispose]();
      // The members that had no turn need their plugins' state for the trial without the victims.
      for (const member of members)
        if (algorithm.needsPlugins(member.info) && !member.run && !trial.failed.has(member))
          await this.#runPlugins(member);
    }
    if (!members.every(isCurrent)) {
      for (const { queued } of members.filter(isCurrent))
        queue.requeueAfterError(queued.key, this.#o.clock.elapsed());
      return "error";
    }
    if (refusal) return this.#refuse(attempt, trial, refusal);
    this.#bind(attempt, trial);
    return "scheduled";
  }

  async #runPlugins(member: Member): Promise<PluginRejectedError | undefined> {
    const attempt = newAttempt(member.info);
    try {
      member.run = {
        attempt,
        evaluation: await this.#o.algorithm.runPlugins(member.info, attempt, { mayPreempt: false }),
      };
      return undefined;
    } catch (error) {
      if (error instanceof PluginRejectedError) return error;
      throw error;
    }
  }

  #bind({ group, members, startedAt }: GroupAttempt, trial: Trial): void {
    const { results, statuses, queue, clock } = this.#o;
    trial.keep();
    for (const member of members) {
      const node = trial.placed.get(member);
      if (node)
        results.trackWrite(
          results.bindingCycle(member.queued, node.name, startedAt, member.run?.attempt),
        );
      else results.handleSchedulingFailure(member.queued, trial.failed.get(member)!, startedAt);
    }
    // The members that did not fit may preempt, in an attempt of their own.
    for (const { info } of trial.failed.keys()) queue.activate(info.key, clock.elapsed());
    results.trackWrite(statuses.report(group, "Scheduled", ""));
  }

  #refuse(attempt: GroupAttempt, trial: Trial, refusal: string): GroupResult {
    const { group, members, quorum, startedAt } = attempt;
    const { results, statuses, preemptions, nominator, queue, clock } = this.#o;
    // Any failed member's event may let the whole group fit.
    const unschedulablePlugins = new Set(
      trial.failed.values().flatMap((failure) => failure.unschedulablePlugins),
    );
    for (const { info, nominatedNode } of members)
      if (nominatedNode) nominator.add(info, nominatedNode);
    if (preemptions.isInProgress(preemptionKey(group))) {
      // The deletion of its victims will requeue the group.
      for (const { queued } of members)
        queue.requeueUnschedulable(queued.key, unschedulablePlugins, clock.elapsed());
      return "waiting_on_preemption";
    }
    const preemption = this.#preempt(members, quorum);
    const message = preemption
      ? `${refusal}, pod group preemption: ${preemption.message}`
      : refusal;
    for (const member of members) {
      const { info, queued } = member;
      const node = preemption?.nominations?.get(member);
      const ofGroup = preemption?.nominations ? message : `${GROUP_UNSCHEDULABLE}, ${message}`;
      const own =
        trial.failed.get(member)?.message ?? (trial.placed.has(member) ? ofGroup : refusal);
      if (node) nominator.add(info, node);
      results.handleSchedulingFailure(
        queued,
        {
          message: own,
          unschedulablePlugins,
          nodeCount: 0,
          preemptionCandidates: [],
          groupNode: node,
        },
        startedAt,
      );
    }
    if (preemption?.victims)
      results.evictAll(
        { key: preemptionKey(group), info: members[0]!.info, node: "cluster", group },
        preemption.victims,
      );
    results.trackWrite(statuses.report(group, "Unschedulable", message));
    return preemption?.nominations ? "waiting_on_preemption" : "unschedulable";
  }

  #preempt(members: readonly Member[], quorum: Quorum): GroupPreemption | undefined {
    if (!members[0]!.info.profile.enabledPlugins.postFilter.has("DefaultPreemption"))
      return undefined;
    const { nominator } = this.#o;
    for (const { info } of members) nominator.remove(info.key);
    const preemption = preemptForGroup(this.#o, members, quorum);
    for (const { info, nominatedNode } of members)
      if (nominatedNode) nominator.add(info, nominatedNode);
    return preemption;
  }
}

/** A pod may have the same name as a group. */
const preemptionKey = (group: scheduling.PodGroup): string => `group ${keyOf(group)}`;
