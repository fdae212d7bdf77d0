// Applies the defaults and constraints of LimitRanges to pods and PVCs
// (k8s.io/kubernetes/plugin/pkg/admission/limitranger).

import type * as core from "../../api/gen/core/v1.ts";
import { exactMilliValue, formatQuantity, parseQuantity } from "../../api/quantity.ts";
import {
  containerLimits,
  containerRequests,
  type Quantities,
  quantities,
} from "../../api/rules/resources.ts";
import { aggregateMessages, forbidden } from "../../api/status.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import type { AdmissionPluginFactory } from "./model/admission.ts";

const ANNOTATION = "kubernetes.io/limit-ranger";

/** Pods are checked on create and resize, and PVCs on every write. */
function isLimited({ operation, kind, subresource, old }: AdmissionRequest): boolean {
  if (
    kind.group !== "" ||
    (operation !== "create" && operation !== "update") ||
    old?.metadata.deletionTimestamp
  )
    return false;
  if (kind.kind === "Pod") return operation === "create" ? !subresource : subresource === "resize";
  return kind.kind === "PersistentVolumeClaim" && !subresource;
}

export const limitRanger: AdmissionPluginFactory = (source) => {
  const rangesOf = ({ object }: AdmissionRequest) =>
    source.list("", "limitranges", object.metadata.namespace ?? "") as Iterable<core.LimitRange>;
  return {
    admit(request) {
      if (!isLimited(request) || request.kind.kind !== "Pod") return;
      for (const range of rangesOf(request)) applyDefaults(request.object as core.Pod, range);
    },
    validate(request) {
      if (!isLimited(request)) return;
      const { kind, object, old } = request;
      for (const { spec } of rangesOf(request)) {
        const limits = spec?.limits ?? [];
        const violations =
          kind.kind === "Pod"
            ? podViolations(object as core.Pod, old as core.Pod | undefined, limits)
            : claimViolations(
                object as core.PersistentVolumeClaim,
                old as core.PersistentVolumeClaim | undefined,
                limits,
              );
        const messages = [...new Set(violations)];
        if (messages.length === 0) continue;
        const why = aggregateMessages(messages);
        throw forbidden({ resource: kind.plural }, object.metadata.name ?? "", why);
      }
    },
  };
};

/** Applies the range's defaults to containers, and records them in an annotation. */
function applyDefaults({ metadata, spec }: core.Pod, range: core.LimitRange): void {
  const defaults = { requests: {} as Record<string, string>, limits: {} as Record<string, string> };
  for (const item of range.spec?.limits ?? []) {
    if (item.type !== "Container") continue;
    Object.assign(defaults.requests, item.defaultRequest);
    Object.assign(defaults.limits, item.default);
  }
  const set: string[] = [];
  const fill = (container: core.Container, containerType: string) => {
    for (const [field, word] of [["requests", "request"] as const, ["limits", "limit"] as const]) {
      const specified = container.resources?.[field];
      const missing = Object.keys(defaults[field]).filter(
        (name) => specified?.[name] === undefined,
      );
      if (missing.length === 0) continue;
      container.resources = {
        ...container.resources,
        [field]: { ...defaults[field], ...specified },
      };
      set.push(`${missing.sort().join(", ")} ${word} for ${containerType} ${container.name}`);
    }
  };
  for (const container of spec.containers ?? []) fill(container, "container");
  for (const container of spec.initContainers ?? []) fill(container, "init container");
  if (set.length > 0)
    metadata.annotations = {
      ...metadata.annotations,
      [ANNOTATION]: `LimitRanger plugin set: ${set.join("; ")}`,
    };
}

type Violations = Iterable<string>;

interface Usage {
  requests: Quantities;
  limits: Quantities;
}

/** A usage, and which of its values the write sets. A LimitRange applies only to those. */
interface Change extends Usage {
  setsRequest(name: string): boolean;
  setsLimit(name: string): boolean;
}

const changeOf = (usage: Usage, old: Usage | undefined): Change => ({
  ...usage,
  setsRequest: (name) => !old || old.requests.get(name)?.nano !== usage.requests.get(name)?.nano,
  setsLimit: (name) => !old || old.limits.get(name)?.nano !== usage.limits.get(name)?.nano,
});

/** The usages in a pod that a LimitRange item of this type constrains. */
function usagesOf({ spec }: core.Pod, type: string): Usage[] {
  if (type === "Container")
    return [...spec.containers, ...(spec.initContainers ?? [])].map(({ resources }) => ({
      requests: quantities(resources?.requests),
      limits: quantities(resources?.limits),
    }));
  if (type !== "Pod") return [];
  const requests = withPodLevel(containerRequests(spec), spec.resources?.requests);
  return [{ requests, limits: withPodLevel(containerLimits(spec), spec.resources?.limits) }];
}

function* podViolations(
  pod: core.Pod,
  old: core.Pod | undefined,
  limits: readonly core.LimitRangeItem[],
): Violations {
  for (const item of limits) {
    const before = old && usagesOf(old, item.type);
    for (const [i, usage] of usagesOf(pod, item.type).entries())
      yield* limitViolations(item, changeOf(usage, before?.[i]));
  }
}

/**
 * Replaces the containers' total CPU and memory with the pod-level values, if set. LimitRanges
 * ignore pod overhead.
 */
function withPodLevel(
  sum: Quantities,
  specified: Readonly<Record<string, string>> | undefined,
): Quantities {
  for (const name of ["cpu", "memory"])
    if (specified?.[name] !== undefined) sum.set(name, parseQuantity(specified[name]));
  return sum;
}

/** Only a PVC's requests are checked. */
function* claimViolations(
  claim: core.PersistentVolumeClaim,
  old: core.PersistentVolumeClaim | undefined,
  limits: readonly core.LimitRangeItem[],
): Violations {
  const usageOf = ({ spec }: core.PersistentVolumeClaim): Usage => ({
    requests: quantities(spec?.resources?.requests),
    limits: new Map(),
  });
  const change = changeOf(usageOf(claim), old && usageOf(old));
  for (const { type, min, max } of limits) {
    if (type !== "PersistentVolumeClaim") continue;
    yield* minViolations({ type, min }, change);
    for (const [name, maximum] of byName(max)) {
      const bound = `maximum ${name} usage per ${type} is ${maximum}`;
      if (!change.setsRequest(name)) continue;
      const request = change.requests.get(name);
      if (!request) yield `${bound}.  No request is specified`;
      else if (exactMilliValue(request) > exactMilliValue(parseQuantity(maximum)))
        yield `${bound}, but request is ${formatQuantity(request)}`;
    }
  }
}

function* limitViolations(item: core.LimitRangeItem, change: Change): Violations {
  const { requests, limits, setsRequest, setsLimit } = change;
  const { type, max, maxLimitRequestRatio } = item;
  yield* minViolations(item, change);
  for (const [name, maximum] of byName(max)) {
    const bound = `maximum ${name} usage per ${type} is ${maximum}`;
    const [request, limit, enforced] = [
      requests.get(name),
      limits.get(name),
      exactMilliValue(parseQuantity(maximum)),
    ];
    if (!limit && setsLimit(name)) yield `${bound}.  No limit is specified`;
    else if (limit && setsLimit(name) && exactMilliValue(limit) > enforced)
      yield `${bound}, but limit is ${formatQuantity(limit)}`;
    else if (request && setsRequest(name) && exactMilliValue(request) > enforced)
      yield `${bound}, but request is ${formatQuantity(request)}`;
  }
  for (const [name, maximum] of byName(maxLimitRequestRatio)) {
    if (!setsRequest(name) && !setsLimit(name)) continue;
    const bound = `${name} max limit to request ratio per ${type} is ${maximum}`;
    const [request, limit] = [requests.get(name), limits.get(name)];
    if (!request?.nano) yield `${bound}, but no request is specified or request is 0`;
    else if (!limit?.nano) yield `${bound}, but no limit is specified or limit is 0`;
    else {
      const ratio = Number(exactMilliValue(limit)) / Number(exactMilliValue(request));
      if (ratio * 1000 > Number(exactMilliValue(parseQuantity(maximum))))
        yield `${bound}, but provided ratio is ${ratio.toFixed(6)}`;
    }
  }
}

function* minViolations(
  { type, min }: core.LimitRangeItem,
  { requests, limits, setsRequest, setsLimit }: Change,
): Violations {
  for (const [name, minimum] of byName(min)) {
    const bound = `minimum ${name} usage per ${type} is ${minimum}`;
    const [request, limit, enforced] = [
      requests.get(name),
      limits.get(name),
      exactMilliValue(parseQuantity(minimum)),
    ];
    if (!request && setsRequest(name)) yield `${bound}.  No request is specified`;
    else if (request && setsRequest(name) && exactMilliValue(request) < enforced)
      yield `${bound}, but request is ${formatQuantity(request)}`;
    else if (limit && setsLimit(name) && exactMilliValue(limit) < enforced)
      yield `${bound}, but limit is ${formatQuantity(limit)}`;
  }
}

const byName = (list: Readonly<Record<string, string>> | undefined): [string, string][] =>
  Object.entries(list ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
