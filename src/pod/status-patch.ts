// The difference of two pod statuses as a strategic merge patch, so that
// conditions that other components write concurrently are not lost.

import { deepEqual } from "../api/equal.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { resizeEvaluatedCondition } from "../api/rules/deferred-resize.ts";
import { isTerminalPhase } from "../api/rules/pods.ts";
import { illegallyRestarted, statusLists } from "../api/rules/restarts.ts";
import { isKubeletCondition } from "./status.ts";

type Addresses = { ip: string }[];

function addressPatch(before: Addresses = [], after: Addresses = []): unknown[] {
  const gone = before.filter((b) => !after.some((a) => a.ip === b.ip));
  return [...after, ...gone.map((g) => ({ $patch: "delete", ip: g.ip }))];
}

/** The API server writes a missing `lastProbeTime` as null. */
const isSameCondition = (a: coreV1.PodCondition, b: coreV1.PodCondition): boolean =>
  deepEqual({ lastProbeTime: null, ...a }, { lastProbeTime: null, ...b });

/** Returns the status patch that turns `before` into `after`; undefined when nothing changes. */
export function statusPatch(
  before: coreV1.PodStatus,
  after: coreV1.PodStatus,
  deleteEvaluatedCondition = false,
): Record<string, unknown> | undefined {
  const patch: Record<string, unknown> = {};
  const a = before as Record<string, unknown>;
  const b = after as Record<string, unknown>;
  for (const key of new Set([...Object.keys(a), ...Object.keys(b)])) {
    if (key === "conditions" || deepEqual(a[key], b[key])) continue;
    // Never delete a field that another component owns: the status that the kubelet computes may
    // simply omit it.
    if (b[key] === undefined && !kubeletFields.has(key)) continue;
    if (key === "podIPs" || key === "hostIPs")
      patch[key] = addressPatch(a[key] as Addresses, b[key] as Addresses);
    else if (key === "resources" || key === "allocatedResources")
      patch[key] = { $patch: "replace", ...(b[key] as object) };
    else patch[key] = b[key] ?? null;
  }
  const conditions = (after.conditions ?? []).filter(
    (c) => isKubeletCondition(c) && !before.conditions?.some((old) => isSameCondition(old, c)),
  );
  const removedConditions = (before.conditions ?? []).filter(
    (c) => isKubeletCondition(c) && !after.conditions?.some((a) => a.type === c.type),
  );
  const changes = [
    ...conditions.map((c) => ({ reason: null, message: null, ...c })),
    ...(deleteEvaluatedCondition
      ? [...removedConditions, resizeEvaluatedCondition]
      : removedConditions
    ).map(({ type }) => ({
      $patch: "delete",
      type,
    })),
  ];
  if (changes.length > 0) patch.conditions = changes;
  return Object.keys(patch).length > 0 ? patch : undefined;
}

/**
 * A permanently terminated container can run again, in a new sandbox or on a node that lost its
 * containers. The API server would reject the whole status, so such containers keep the terminated
 * state that was last sent.
 */
export function preserveTerminatedStates(
  spec: coreV1.PodSpec,
  sent: coreV1.PodStatus,
  desired: coreV1.PodStatus,
): coreV1.PodStatus {
  let status = desired;
  for (const list of statusLists) {
    const terminated = illegallyRestarted(spec, list, sent, desired);
    if (terminated.length > 0)
      status = {
        ...status,
        [list]: desired[list]!.map(
          (current) => terminated.find(({ name }) => name === current.name) ?? current,
        ),
      };
  }
  return status;
}

/** A pod never leaves a terminal phase, even if another client has set it. */
export function preserveTerminalPhase(
  inApi: coreV1.PodStatus | undefined,
  desired: coreV1.PodStatus,
): coreV1.PodStatus {
  const { phase, reason, message } = inApi ?? {};
  return isTerminalPhase(phase) && !isTerminalPhase(desired.phase)
    ? { ...desired, phase, reason, message }
    : desired;
}

const kubeletFields: ReadonlySet<string> = new Set([
  "phase",
  "message",
  "reason",
  "hostIP",
  "hostIPs",
  "podIP",
  "podIPs",
  "startTime",
  "initContainerStatuses",
  "containerStatuses",
  "ephemeralContainerStatuses",
  "observedGeneration",
]);

/** The part of a status that the scheduler and the controllers write. */
export const nonKubeletFields = (status: coreV1.PodStatus = {}): coreV1.PodStatus =>
  Object.fromEntries(Object.entries(status).filter(([field]) => !kubeletFields.has(field)));
