// Writes the condition PodGroupInitiallyScheduled.
import type * as scheduling from "../api/gen/scheduling/v1beta1.ts";
import { condition } from "../api/rules/conditions.ts";
import { INITIALLY_SCHEDULED } from "../api/rules/pod-groups.ts";
import { timestamp } from "../api/rules/time.ts";
import { ignoreNotFound, isConflict } from "../api/status.ts";
import { keyOf, podGroups } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Logger } from "../platform/log.ts";
import { type Clock, wait } from "../platform/time/clock.ts";

type Reason = "Scheduled" | "Unschedulable" | "SchedulerError";

interface Outcome {
  reason: Reason;
  message: string;
}

/** Milliseconds after which a failed write is repeated. A bound group has no further attempt. */
const RETRY_PERIOD = 1000;

export interface GroupStatusOptions {
  transport: ApiTransport;
  clock: Clock;
  log: Logger;
  signal: AbortSignal;
}

export class GroupStatusWriter {
  readonly #o: GroupStatusOptions;
  /** The newest outcome of each group whose status is being written, by UID. */
  readonly #pending = new Map<string, Outcome>();

  constructor(options: GroupStatusOptions) {
    this.#o = options;
  }

  /** Once the condition is True, it stays so. */
  async report(group: scheduling.PodGroup, reason: Reason, message: string): Promise<void> {
    const uid = group.metadata.uid!;
    const before = this.#pending.get(uid);
    if (before?.reason !== "Scheduled") this.#pending.set(uid, { reason, message });
    if (before) return;
    const { clock, log, signal } = this.#o;
    let known: scheduling.PodGroup | undefined = group;
    let written: Outcome | undefined;
    while (written !== this.#pending.get(uid) && !signal.aborted) {
      const outcome = this.#pending.get(uid)!;
      try {
        known = await this.#write(group, known, outcome);
        written = outcome;
      } catch (error) {
        known = undefined;
        if (isConflict(error)) continue;
        log.error("Failed to update the status of a PodGroup", error, { podGroup: keyOf(group) });
        await wait(clock, RETRY_PERIOD, signal);
      }
    }
    this.#pending.delete(uid);
  }

  /** @param known the group's last version, which is read if it is undefined */
  async #write(
    { metadata: { namespace, name = "", uid } }: scheduling.PodGroup,
    known: scheduling.PodGroup | undefined,
    { reason, message }: Outcome,
  ): Promise<scheduling.PodGroup | undefined> {
    const { transport, clock } = this.#o;
    const target = { ...podGroups, namespace, name };
    const group = known ?? (await transport.get<scheduling.PodGroup>(target).catch(ignoreNotFound));
    if (!group || group.metadata.uid !== uid) return undefined;
    const old = condition(group, INITIALLY_SCHEDULED);
    if (old?.status === "True" || (old?.reason === reason && old.message === message)) return group;
    const status = reason === "Scheduled" ? "True" : "False";
    const lastTransitionTime =
      old?.status === status ? old.lastTransitionTime : timestamp(clock.now());
    const { resourceVersion, generation: observedGeneration } = group.metadata;
    const conditions = [
      {
        type: INITIALLY_SCHEDULED,
        status,
        reason,
        message,
        observedGeneration,
        lastTransitionTime,
      },
    ];
    // With the resourceVersion, a stale cache cannot turn True back to False.
    const body = { metadata: { resourceVersion }, status: { conditions } };
    return await transport
      .patch<scheduling.PodGroup>({ ...target, subresource: "status" }, "strategic", body)
      .catch(ignoreNotFound);
  }
}
