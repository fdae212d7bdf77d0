// Pods (k8s.io/kubernetes/pkg/registry/core/pod/strategy.go).

import type * as core from "../../../api/gen/core/v1.ts";
import { isTerminalPhase } from "../../../api/rules/pods.ts";
import { qosClass } from "../../../api/rules/qos.ts";
import type { Strategy } from "../../registry/registry.ts";
import { binding } from "../../subresources/binding.ts";
import { eviction } from "../../subresources/eviction.ts";
import { only, whole } from "../../subresources/subresource.ts";
import { takeAppArmorAnnotations } from "./apparmor.ts";
import { mergeLabelKeys } from "./label-keys.ts";

type Containers = core.Container[];

/** The containers as they are, but for their resources. What adds, moves or renames some goes on as it is, for validation to refuse. */
function resized(before: Containers = [], next: Containers = []): Containers {
  if (before.length !== next.length || before.some((c, i) => c.name !== next[i]!.name)) return next;
  return before.map((c, i) => ({ ...c, resources: next[i]!.resources, resizePolicy: next[i]!.resizePolicy }));
}

/** A client that knows of no observed generations leaves them as they are. */
function keepObserved(next: core.PodStatus, old: core.PodStatus): void {
  if (!next.observedGeneration && old.observedGeneration) next.observedGeneration = old.observedGeneration;
  if (!next.conditions || !old.conditions?.some((c) => c.observedGeneration)) return;
  next.conditions = next.conditions.map((c) => {
    const observedGeneration = c.observedGeneration || old.conditions!.find(({ type }) => type === c.type)?.observedGeneration;
    return observedGeneration === c.observedGeneration ? c : { ...c, observedGeneration };
  });
}

export const pod: Strategy<core.Pod> = {
  prepareCreate(p, context, gates) {
    takeAppArmorAnnotations(p, context);
    mergeLabelKeys(p, gates);
    p.status = { phase: "Pending", qosClass: qosClass(p.spec ?? {}) };
    if (p.spec?.schedulingGates?.length && !p.spec.nodeName)
      p.status.conditions = [
        {
          type: "PodScheduled",
          status: "False",
          // Go writes a time that is not there as null.
          ...({ lastProbeTime: null } as object),
          lastTransitionTime: p.metadata.creationTimestamp,
          reason: "SchedulingGated",
          message: "Scheduling is blocked due to non-empty scheduling gates",
        },
      ];
  },
  prepareStatus(next, old) {
    next.metadata.deletionTimestamp = old.metadata.deletionTimestamp;
    next.metadata.ownerReferences = old.metadata.ownerReferences;
    next.status = { ...next.status, qosClass: next.status?.qosClass ?? old.status?.qosClass };
    keepObserved(next.status, old.status ?? {});
  },
  /** A pod that never ran goes at once (podStrategy.CheckGracefulDelete). */
  gracePeriod(p, asked) {
    let period = asked ?? p.spec?.terminationGracePeriodSeconds ?? 30;
    if (!p.spec?.nodeName) period = 0;
    if (isTerminalPhase(p.status?.phase)) period = 0;
    return period < 0 ? 1 : period;
  },
  subresources: {
    binding,
    eviction,
    ephemeralcontainers: {
      read: whole,
      prepare: only<core.Pod>((next, old) => ({ spec: { ...old.spec, ephemeralContainers: next.spec?.ephemeralContainers } })),
    },
    resize: {
      read: whole,
      prepare: only<core.Pod>((next, old) => ({
        spec: {
          ...old.spec,
          containers: resized(old.spec.containers, next.spec?.containers),
          ...(old.spec.initContainers || next.spec?.initContainers
            ? { initContainers: resized(old.spec.initContainers, next.spec?.initContainers) }
            : {}),
        },
      })),
    },
  },
};
