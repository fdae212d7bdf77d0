// The admission plugins DefaultTolerationSeconds, Priority, PodGroupProtection and RuntimeClass, which
// set the fields that scheduling depends on.

import type * as core from "../../api/gen/core/v1.ts";
import type * as nodeV1 from "../../api/gen/node/v1.ts";
import type * as scheduling from "../../api/gen/scheduling/v1.ts";
import type { PodGroup } from "../../api/gen/scheduling/v1beta1.ts";
import { compareQuantity } from "../../api/quantity.ts";
import { POD_GROUP_FINALIZER } from "../../api/rules/pod-groups.ts";
import { nodeTaints } from "../../api/rules/well-known.ts";
import { forbidden } from "../../api/status.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import {
  type AdmissionPluginFactory,
  isPodCreate,
  isPodWrite,
  nameInErrors,
  refusal,
} from "./model/admission.ts";
import { mergeTolerations } from "./model/tolerations.ts";

/** Adds default tolerations for the not-ready and unreachable taints. */
export const defaultTolerationSeconds: AdmissionPluginFactory = (
  _,
  { notReadyToleration, unreachableToleration },
) => ({
  admit(request) {
    if (!isPodWrite(request)) return;
    const { spec } = request.object as unknown as core.Pod;
    const tolerations = spec.tolerations ?? [];
    const add = (key: string, tolerationSeconds: number) => {
      if (
        !tolerations.some(
          (t) => (t.key === key || !t.key) && (t.effect === "NoExecute" || !t.effect),
        )
      )
        spec.tolerations = [
          ...(spec.tolerations ?? []),
          { key, operator: "Exists", effect: "NoExecute", tolerationSeconds },
        ];
    };
    add(nodeTaints.notReady, notReadyToleration);
    add(nodeTaints.unreachable, unreachableToleration);
  },
});

/**
 * The default PriorityClass. If concurrent writes have left several defaults, returns the class
 * with the lowest value.
 */
function defaultClass(
  source: Parameters<AdmissionPluginFactory>[0],
): scheduling.PriorityClass | undefined {
  let found: scheduling.PriorityClass | undefined;
  for (const c of source.list(
    "scheduling.k8s.io",
    "priorityclasses",
  ) as Iterable<scheduling.PriorityClass>)
    if (c.globalDefault && (!found || c.value < found.value)) found = c;
  return found;
}

/** Returns the class that a spec names, or names the default class in it. */
async function resolveClass(
  source: Parameters<AdmissionPluginFactory>[0],
  request: AdmissionRequest,
  spec: { priorityClassName?: string | undefined },
): Promise<scheduling.PriorityClass | undefined> {
  const { priorityClassName: name } = spec;
  if (!name) {
    const fallback = defaultClass(source);
    if (fallback) spec.priorityClassName = fallback.metadata.name;
    return fallback;
  }
  const found = await source.get("scheduling.k8s.io", "priorityclasses", undefined, name);
  if (!found) throw refusal(request, `no PriorityClass with name ${name} was found`);
  return found as scheduling.PriorityClass;
}

const isPodGroupCreate = ({ operation, kind }: AdmissionRequest): boolean =>
  operation === "create" && kind.kind === "PodGroup" && kind.group === "scheduling.k8s.io";

async function setGroupPriority(
  source: Parameters<AdmissionPluginFactory>[0],
  request: AdmissionRequest,
): Promise<void> {
  const { spec } = request.object as unknown as PodGroup;
  const value = (await resolveClass(source, request, spec))?.value ?? 0;
  spec.priority ??= value;
  if (spec.priority !== value)
    throw refusal(
      request,
      `priority set in the pod group (${spec.priority}) must match the priority computed (${value}) based on the priority class set in the spec`,
    );
}

/** Keeps a PodGroup until its pods have ended. A controller removes the finalizer. */
export const podGroupProtection: AdmissionPluginFactory = () => ({
  admit(request) {
    if (!isPodGroupCreate(request)) return;
    const { metadata } = request.object;
    const { finalizers = [] } = metadata;
    if (!finalizers.includes(POD_GROUP_FINALIZER))
      metadata.finalizers = [...finalizers, POD_GROUP_FINALIZER];
  },
});

/**
 * Resolves the priorityClassName of a pod or a PodGroup to a priority. Also protects system classes, and allows only
 * one default class.
 */
export const priority: AdmissionPluginFactory = (source) => ({
  async admit(request) {
    if (isPodGroupCreate(request)) return setGroupPriority(source, request);
    if (!isPodWrite(request)) return;
    const pod = request.object as unknown as core.Pod;
    if (request.old) {
      // Keep the resolved values if an update omits them.
      const { priority, preemptionPolicy } = (request.old as unknown as core.Pod).spec;
      if (priority !== undefined) pod.spec.priority ??= priority;
      if (preemptionPolicy !== undefined) pod.spec.preemptionPolicy ??= preemptionPolicy;
      return;
    }
    const found = await resolveClass(source, request, pod.spec);
    const value = found?.value ?? 0;
    if (pod.spec.priority !== undefined && pod.spec.priority !== value) {
      throw forbidden(
        { resource: "pods" },
        nameInErrors(pod),
        `the integer value of priority (${pod.spec.priority}) must not be provided in pod spec; priority admission controller computed ${value} from the given PriorityClass name`,
      );
    }
    pod.spec.priority = value;
    // A pod must not override its class's preemption policy.
    const policy = found?.preemptionPolicy ?? "PreemptLowerPriority";
    pod.spec.preemptionPolicy ??= policy;
    if (pod.spec.preemptionPolicy !== policy)
      throw forbidden(
        { resource: "pods" },
        nameInErrors(pod),
        `the string value of PreemptionPolicy (${pod.spec.preemptionPolicy}) must not be provided in pod spec; priority admission controller computed ${policy} from the given PriorityClass name`,
      );
  },
  validate({ operation, kind, object }) {
    if (kind.kind !== "PriorityClass" || kind.group !== "scheduling.k8s.io") return;
    const { metadata, globalDefault } = object as scheduling.PriorityClass;
    const { name = "" } = metadata;
    const refuse = (why: string) =>
      forbidden({ group: kind.group, resource: kind.plural }, name, why);
    if (operation === "delete") return;
    const other = globalDefault && defaultClass(source)?.metadata.name;
    if (other && (operation === "create" || other !== name))
      throw refuse(
        `PriorityClass ${other} is already marked as default. Only one default can exist`,
      );
  },
});

const rejected = (pod: core.Pod, why: string) =>
  forbidden({ resource: "pods" }, nameInErrors(pod), `pod rejected: ${why}`);

async function classOf(
  source: Parameters<AdmissionPluginFactory>[0],
  pod: core.Pod,
): Promise<nodeV1.RuntimeClass> {
  const className = pod.spec.runtimeClassName!;
  const found = (await source.get("node.k8s.io", "runtimeclasses", undefined, className)) as
    | nodeV1.RuntimeClass
    | undefined;
  if (!found) throw rejected(pod, `RuntimeClass "${className}" not found`);
  return found;
}

function checkOverhead(pod: core.Pod, expected: core.PodSpec["overhead"] = {}): void {
  const { overhead = {} } = pod.spec;
  const isSame =
    Object.keys(overhead).length === Object.keys(expected).length &&
    Object.entries(expected).every(
      ([name, value]) =>
        overhead[name] !== undefined && compareQuantity(overhead[name], value) === 0,
    );
  if (!isSame) throw rejected(pod, "Pod's Overhead doesn't match RuntimeClass's defined Overhead");
}

/** Applies a RuntimeClass's overhead and scheduling constraints to its pods. */
export const runtimeClass: AdmissionPluginFactory = (source) => ({
  /** Rejects a pod whose overhead, after all mutations, is not that of its RuntimeClass. */
  async validate(request) {
    if (!isPodCreate(request)) return;
    const pod = request.object as unknown as core.Pod;
    const found = pod.spec.runtimeClassName ? await classOf(source, pod) : undefined;
    if (found?.overhead) return checkOverhead(pod, found.overhead.podFixed);
    // As upstream, `overhead: {}` counts as set. Decoding drops empty maps, so also check the
    // request body.
    if (
      pod.spec.overhead ||
      (request.options?.requestBody as Partial<core.Pod> | undefined)?.spec?.overhead
    )
      throw rejected(pod, "Pod Overhead set without corresponding RuntimeClass defined Overhead");
  },
  async admit(request) {
    if (!isPodCreate(request)) return;
    const pod = request.object as unknown as core.Pod;
    if (!pod.spec.runtimeClassName) return;
    const found = await classOf(source, pod);
    const overhead = found.overhead?.podFixed;
    if (found.overhead && pod.spec.overhead) checkOverhead(pod, overhead);
    if (overhead) pod.spec.overhead = { ...overhead };
    for (const [key, value] of Object.entries(found.scheduling?.nodeSelector ?? {})) {
      if (pod.spec.nodeSelector?.[key] !== undefined && pod.spec.nodeSelector[key] !== value) {
        throw refusal(
          request,
          `conflict: runtimeClass.scheduling.nodeSelector[${key}] = ${value}; pod.spec.nodeSelector[${key}] = ${pod.spec.nodeSelector[key]}`,
        );
      }
      pod.spec.nodeSelector = { ...pod.spec.nodeSelector, [key]: value };
    }
    if (!found.scheduling) return;
    const tolerations = mergeTolerations(pod.spec.tolerations, found.scheduling.tolerations);
    if (tolerations.length > 0) pod.spec.tolerations = tolerations;
  },
});
