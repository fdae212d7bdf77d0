// Validates HorizontalPodAutoscalers (pkg/apis/autoscaling/validation).

import type * as autoscaling from "../gen/autoscaling/v2.ts";
import { dns1123Label, pathSegment } from "../names.ts";
import { toNumber } from "../quantity.ts";
import type { Errors } from "./errors.ts";
import { validateContainerResourceName } from "./resource-names.ts";

const MAX_STABILIZATION_SECONDS = 3600;
const MAX_PERIOD_SECONDS = 1800;

/** @param hasGroup whether apiVersion must include a group */
function validateReference(
  ref: autoscaling.CrossVersionObjectReference | undefined,
  field: string,
  hasGroup: boolean,
  errors: Errors,
): void {
  for (const key of ["kind", "name"] as const)
    if (ref?.[key]) errors.invalidEach(`${field}.${key}`, ref[key], pathSegment(ref[key]));
    else errors.required(`${field}.${key}`);
  if (!errors.gates.has("HPAReferenceVersionValidated")) return;
  const version = ref?.apiVersion ?? "";
  if (version.split("/").length > 2)
    errors.invalid(`${field}.apiVersion`, version, `unexpected GroupVersion string: ${version}`);
  else if (hasGroup && !/^[^/]+\//.test(version))
    errors.invalid(`${field}.apiVersion`, version, "apiVersion must specify API group");
}

function validateMetric(
  id: autoscaling.MetricIdentifier | undefined,
  field: string,
  errors: Errors,
): void {
  if (id?.name) errors.invalidEach(`${field}.name`, id.name, pathSegment(id.name));
  else errors.required(`${field}.name`, "must specify a metric name");
}

function validateMetricTarget(
  target: autoscaling.MetricTarget | undefined,
  field: string,
  errors: Errors,
): void {
  const { type, averageUtilization: utilization } = target ?? {};
  if (!type) errors.required(`${field}.type`, "must specify a metric target type");
  if (!["Utilization", "Value", "AverageValue"].includes(type ?? ""))
    errors.invalid(
      `${field}.type`,
      type ?? "",
      "must be either Utilization, Value, or AverageValue",
    );
  for (const key of ["value", "averageValue"] as const) {
    const amount = target?.[key];
    if (amount !== undefined && !(toNumber(amount) > 0))
      errors.invalid(`${field}.${key}`, amount, "must be positive");
  }
  if (utilization !== undefined && utilization < 1)
    errors.invalid(`${field}.averageUtilization`, utilization, "must be greater than 0");
}

/** A resource target is either an average value or a utilization. */
function validateResourceTarget(
  target: autoscaling.MetricTarget | undefined,
  field: string,
  errors: Errors,
): void {
  validateMetricTarget(target, field, errors);
  const hasAverageValue = target?.averageValue !== undefined;
  const hasUtilization = target?.averageUtilization !== undefined;
  if (!hasAverageValue && !hasUtilization)
    errors.required(
      `${field}.averageUtilization`,
      "must set either a target raw value or a target utilization",
    );
  if (hasAverageValue && hasUtilization)
    errors.forbidden(
      `${field}.averageValue`,
      "may not set both a target raw value and a target utilization",
    );
}

const sources = {
  object(m: autoscaling.MetricSpec, field: string, errors: Errors) {
    validateReference(m.object?.describedObject, `${field}.describedObject`, false, errors);
    validateMetric(m.object?.metric, `${field}.metric`, errors);
    validateMetricTarget(m.object?.target, `${field}.target`, errors);
    if (m.object?.target?.value === undefined && m.object?.target?.averageValue === undefined)
      errors.required(
        `${field}.target.averageValue`,
        "must set either a target value or averageValue",
      );
  },
  external(m: autoscaling.MetricSpec, field: string, errors: Errors) {
    const target = m.external?.target;
    validateMetric(m.external?.metric, `${field}.metric`, errors);
    validateMetricTarget(target, `${field}.target`, errors);
    if (target?.value === undefined && target?.averageValue === undefined)
      errors.required(
        `${field}.target.averageValue`,
        "must set either a target value for metric or a per-pod target",
      );
    if (target?.value !== undefined && target.averageValue !== undefined)
      errors.forbidden(
        `${field}.target.value`,
        "may not set both a target value for metric and a per-pod target",
      );
  },
  pods(m: autoscaling.MetricSpec, field: string, errors: Errors) {
    validateMetric(m.pods?.metric, `${field}.metric`, errors);
    validateMetricTarget(m.pods?.target, `${field}.target`, errors);
    if (m.pods?.target?.averageValue === undefined)
      errors.required(
        `${field}.target.averageValue`,
        "must specify a positive target averageValue",
      );
  },
  resource(m: autoscaling.MetricSpec, field: string, errors: Errors) {
    if (!m.resource?.name) errors.required(`${field}.name`, "must specify a resource name");
    validateResourceTarget(m.resource?.target, `${field}.target`, errors);
  },
  containerResource(m: autoscaling.MetricSpec, field: string, errors: Errors) {
    const { name, container, target } = m.containerResource ?? {};
    if (name) validateContainerResourceName(name, `${field}.name`, errors);
    else errors.required(`${field}.name`, "must specify a resource name");
    if (!container) errors.required(`${field}.container`, "must specify a container");
    else errors.invalidEach(`${field}.container`, container, dns1123Label(container));
    validateResourceTarget(target, `${field}.target`, errors);
  },
};

type Source = keyof typeof sources;
const kinds = ["ContainerResource", "External", "Object", "Pods", "Resource"];

function validateMetricSpec(m: autoscaling.MetricSpec, field: string, errors: Errors): void {
  if (!m.type) errors.required(`${field}.type`, "must specify a metric source type");
  if (!kinds.includes(m.type)) errors.notSupported(`${field}.type`, m.type ?? "", kinds);
  const given = (Object.keys(sources) as Source[]).filter((s) => m[s] !== undefined);
  if (given[0]) sources[given[0]](m, `${field}.${given[0]}`, errors);
  const sourceField = kinds.includes(m.type)
    ? ((m.type[0]!.toLowerCase() + m.type.slice(1)) as Source)
    : undefined;
  if (sourceField && m[sourceField] === undefined)
    errors.required(
      `${field}.${sourceField}`,
      "must populate information for the given metric source",
    );
  if (given.length !== 1)
    for (const other of given)
      if (other !== sourceField)
        errors.forbidden(`${field}.${other}`, "must populate the given metric source only");
}

function validateScalingRules(
  rules: autoscaling.HPAScalingRules | undefined,
  field: string,
  errors: Errors,
): void {
  if (!rules) return;
  const { stabilizationWindowSeconds: window = 0, selectPolicy, policies, tolerance } = rules;
  const at = `${field}.stabilizationWindowSeconds`;
  if (window < 0) errors.invalid(at, window, "must be greater than or equal to zero");
  if (window > MAX_STABILIZATION_SECONDS)
    errors.invalid(at, window, `must be less than or equal to ${MAX_STABILIZATION_SECONDS}`);
  if (selectPolicy !== undefined && !["Max", "Min", "Disabled"].includes(selectPolicy))
    errors.notSupported(`${field}.selectPolicy`, selectPolicy, ["Disabled", "Max", "Min"]);
  if (!policies?.length) errors.required(`${field}.policies`, "must specify at least one Policy");
  (policies ?? []).forEach((p, i) => {
    const policyField = `${field}.policies[${i}]`;
    if (!["Pods", "Percent"].includes(p.type))
      errors.notSupported(`${policyField}.type`, p.type ?? "", ["Percent", "Pods"]);
    if (!(p.value > 0))
      errors.invalid(`${policyField}.value`, p.value ?? 0, "must be greater than zero");
    if (!(p.periodSeconds > 0))
      errors.invalid(
        `${policyField}.periodSeconds`,
        p.periodSeconds ?? 0,
        "must be greater than zero",
      );
    if (p.periodSeconds > MAX_PERIOD_SECONDS)
      errors.invalid(
        `${policyField}.periodSeconds`,
        p.periodSeconds,
        `must be less than or equal to ${MAX_PERIOD_SECONDS}`,
      );
  });
  if (tolerance !== undefined && toNumber(tolerance) < 0)
    errors.invalid(`${field}.tolerance`, tolerance, "must be greater than or equal to 0");
}

export function validateAutoscalerSpec(
  h: autoscaling.HorizontalPodAutoscaler,
  errors: Errors,
  old: autoscaling.HorizontalPodAutoscaler | undefined,
): void {
  const {
    minReplicas: min,
    maxReplicas: max = 0,
    metrics = [],
    behavior,
    scaleTargetRef,
  } = h.spec ?? {};
  const minimum = errors.gates.enabled("HPAScaleToZero") || old?.spec.minReplicas === 0 ? 0 : 1;
  if (min !== undefined && min < minimum)
    errors.invalid("spec.minReplicas", min, `must be greater than or equal to ${minimum}`);
  const usesNewMessages = errors.gates.has("MaxReplicasRequired");
  if (max === 0 && usesNewMessages)
    errors.required("spec.maxReplicas", "must be set and greater than 0");
  else if (max < 1)
    errors.invalid(
      "spec.maxReplicas",
      max,
      usesNewMessages ? "must be greater than or equal to 1" : "must be greater than 0",
    );
  if (min !== undefined && max < min)
    errors.invalid("spec.maxReplicas", max, "must be greater than or equal to `minReplicas`");
  // An unchanged scaleTargetRef need not have an API group, so that an existing HPA without one can
  // still be updated.
  const before = old?.spec.scaleTargetRef;
  const isUnchanged =
    before !== undefined &&
    before.apiVersion === scaleTargetRef?.apiVersion &&
    before.kind === scaleTargetRef?.kind;
  // ReplicationController is the only scalable kind of the core group.
  validateReference(
    scaleTargetRef,
    "spec.scaleTargetRef",
    !isUnchanged && scaleTargetRef?.kind !== "ReplicationController",
    errors,
  );
  metrics.forEach((m, i) => validateMetricSpec(m, `spec.metrics[${i}]`, errors));
  if (min === 0 && !metrics.some((m) => m.type === "Object" || m.type === "External"))
    errors.forbidden(
      "spec.metrics",
      "must specify at least one Object or External metric to support scaling to zero replicas",
    );
  validateScalingRules(behavior?.scaleUp, "spec.behavior.scaleUp", errors);
  validateScalingRules(behavior?.scaleDown, "spec.behavior.scaleDown", errors);
}
