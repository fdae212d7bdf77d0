// The scheduler's writes to pods, other than bindings.
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as scheduling from "../api/gen/scheduling/v1beta1.ts";
import { resizeEvaluatedCondition, resizeEvaluationOf } from "../api/rules/deferred-resize.ts";
import { disruptionTarget } from "../api/rules/pods.ts";
import { timestamp } from "../api/rules/time.ts";
import { isConflict, isNotFound } from "../api/status.ts";
import { type EventSink, referenceTo } from "../client/events.ts";
import { podGroups, pods } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock } from "../platform/time/clock.ts";
import type { PodFootprint, PodInfo } from "./pod-info.ts";

export const podKind = { group: "", version: "v1", kind: "Pod" };

export interface PodWritesOptions {
  transport: ApiTransport;
  clock: Clock;
  log: Logger;
  /** The recorder of the pod's profile. */
  recorder(info: PodInfo): EventSink;
}

/** A pod that preempts, alone or for its group. */
export interface Preemptor {
  /** Its key in `Preemptions`. */
  key: string;
  info: PodInfo;
  node: string;
  group?: scheduling.PodGroup;
}

/** No method throws. Failures are logged, and the pod's next attempt repeats the write. */
export class PodWrites {
  readonly #options: PodWritesOptions;

  constructor(options: PodWritesOptions) {
    this.#options = options;
  }

  /**
   * Sets PodScheduled to False. `nominated` sets the nominated node, and null clears it. Returns
   * false if the write failed.
   */
  async markUnscheduled(
    info: PodInfo,
    reason: string,
    message: string,
    nominated?: string | null,
  ): Promise<boolean> {
    const { pod } = info;
    const before = pod.status?.conditions?.find((c) => c.type === "PodScheduled");
    const same =
      before?.status === "False" && before.reason === reason && before.message === message;
    if (
      same &&
      (nominated === undefined || (nominated ?? undefined) === pod.status?.nominatedNodeName)
    )
      return true;
    const condition: coreV1.PodCondition = {
      type: "PodScheduled",
      status: "False",
      reason,
      message,
      ...(pod.metadata.generation ? { observedGeneration: pod.metadata.generation } : {}),
      ...(before?.status === "False"
        ? {}
        : { lastTransitionTime: timestamp(this.#options.clock.now()) }),
    };
    return this.#patchStatus("update the status of a pod", info, {
      conditions: [condition],
      ...(nominated === undefined ? {} : { nominatedNodeName: nominated }),
    });
  }

  /**
   * Sets nominatedNodeName while the binding is prepared, so that components such as autoscalers
   * know the pod's node.
   */
  async nominate(info: PodInfo, node: string): Promise<void> {
    await this.#patchStatus("set the nominated node of a pod", info, { nominatedNodeName: node });
  }

  async clearNomination(info: PodInfo): Promise<void> {
    await this.#patchStatus("clear the nominated node of a pod", info, { nominatedNodeName: null });
  }

  /**
   * Records that the pod's deferred resize fits. Returns true if that was written, or if the pod is
   * gone.
   */
  markResizeEvaluated(info: PodInfo): Promise<boolean> {
    const lastTransitionTime =
      resizeEvaluationOf(info.pod)?.lastTransitionTime ?? timestamp(this.#options.clock.now());
    const condition = {
      ...resizeEvaluatedCondition,
      observedGeneration: info.pod.metadata.generation,
      lastTransitionTime,
    };
    return this.#patchStatus("mark the resize of a pod as evaluated", info, {
      conditions: [condition],
    });
  }

  /** Returns whether the victim is terminating or deleted. */
  async evict(victim: PodFootprint, { info, node, group }: Preemptor): Promise<boolean> {
    const { metadata } = victim.pod;
    if (metadata.deletionTimestamp) return true;
    const { transport, clock, recorder } = this.#options;
    const type = group ? "podgroup" : "pod";
    const related = group ? referenceTo(group, podGroups) : referenceTo(info.pod, podKind);
    const cause = `${info.profile.schedulerName}: preempting to accommodate a higher priority ${type}`;
    const condition = disruptionTarget(victim.pod, "PreemptionByScheduler", cause, clock.now());
    // Without the condition, a Job's podFailurePolicy would count the victim as a failure.
    const status = { conditions: [condition] };
    if (!(await this.#patchStatus("mark a pod for preemption", victim, status))) return false;
    const done = await this.#try("preempt a pod", victim, () =>
      transport.delete(targetOf(victim), { preconditions: { uid: metadata.uid } }),
    );
    if (!done) return false;
    recorder(info).event(
      referenceTo(victim.pod, podKind),
      "Normal",
      "Preempted",
      `Preempted by ${type} ${(group ?? info.pod).metadata.uid} on node ${node}`,
      { action: "Preempting", related },
    );
    return true;
  }

  /** The patch includes the UID, because the pod may have been recreated. */
  #patchStatus(what: string, info: PodFootprint, status: object): Promise<boolean> {
    const { uid } = info.pod.metadata;
    const body = { ...(uid ? { metadata: { uid } } : {}), status };
    return this.#try(what, info, () =>
      this.#options.transport.patch(
        { ...targetOf(info), subresource: "status" },
        "strategic",
        body,
      ),
    );
  }

  async #try(what: string, info: PodFootprint, write: () => Promise<unknown>): Promise<boolean> {
    try {
      await write();
      return true;
    } catch (error) {
      if (isNotFound(error)) return true;
      if (!isConflict(error))
        this.#options.log.error(`Failed to ${what}`, error, { pod: info.key });
      return false;
    }
  }
}

const targetOf = ({ pod }: PodFootprint) => ({
  ...pods,
  namespace: pod.metadata.namespace,
  name: pod.metadata.name ?? "",
});
