// Tracks the time of the change that triggered an endpoints update, from which kube-proxy measures
// network programming latency (k8s.io/endpointslice/util, trigger_time_tracker.go).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { keyOf } from "../../client/resources.ts";

const ANNOTATION = "endpoints.kubernetes.io/last-change-trigger-time";

/** Remembers the timestamps of each Service and its pods from the last sync. */
export class TriggerTimeTracker {
  readonly #services = new Map<string, { service: string; pods: Map<string, string> }>();

  /** Returns the RFC 3339 time of the earliest change since the last sync, if one is known. */
  computeTriggerTime(service: coreV1.Service, pods: readonly coreV1.Pod[]): string | undefined {
    const key = keyOf(service);
    const before = this.#services.get(key);
    const created = service.metadata.creationTimestamp ?? "";
    const current = { service: created, pods: new Map<string, string>() };
    const changed = before && created > before.service ? [created] : [];
    for (const pod of pods) {
      const time = condition(pod, "Ready")?.lastTransitionTime;
      if (!time) continue;
      const name = pod.metadata.name ?? "";
      current.pods.set(name, time);
      if (time > (before?.pods.get(name) ?? "")) changed.push(time);
    }
    this.#services.set(key, current);
    return (before ? changed.sort()[0] : created) || undefined;
  }

  forget(key: string): void {
    this.#services.delete(key);
  }
}

/** Sets the annotation, or removes it if `time` is undefined. */
export function withTriggerTime(
  annotations: Record<string, string> | undefined,
  time: string | undefined,
): Record<string, string> {
  const { [ANNOTATION]: _, ...others } = annotations ?? {};
  return time ? { ...others, [ANNOTATION]: time } : others;
}
