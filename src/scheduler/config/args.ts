// Validates the arguments of built-in plugins, with upstream's messages
// (pkg/scheduler/apis/config/validation/validation_pluginargs.go).
import { parseDuration } from "../../api/codec/time.ts";
import { qualifiedName } from "../../api/names.ts";
import type { Errors } from "../../api/validation/errors.ts";
import {
  validateNodeSelector,
  validateNodeSelectorTerm,
} from "../../api/validation/node-selector.ts";
import type { PluginArgs, ResourceSpec, ShapePoint } from "./types.ts";

type Check<A> = (args: A, at: string, errors: Errors) => void;

const strategies = ["LeastAllocated", "MostAllocated", "RequestedToCapacityRatio"];
const actions = ["DoNotSchedule", "ScheduleAnyway"];

function validateRange(
  value: number | undefined,
  min: number,
  max: number,
  at: string,
  errors: Errors,
): void {
  if (value !== undefined && (value < min || value > max))
    errors.invalid(at, value, `not in valid range [${min}, ${max}]`);
}

function validateFunctionShape(
  points: readonly ShapePoint[] = [],
  at: string,
  errors: Errors,
): void {
  if (points.length === 0) return errors.required(at, "at least one point must be specified");
  const i = points.findIndex((p, n) => n > 0 && points[n - 1]!.utilization >= p.utilization);
  if (i > 0)
    errors.invalid(
      `${at}[${i}].utilization`,
      points[i]!.utilization,
      "values must be sorted in increasing order",
    );
  points.forEach((p, n) => {
    validateRange(p.utilization, 0, 100, `${at}[${n}].utilization`, errors);
    validateRange(p.score, 0, 10, `${at}[${n}].score`, errors);
  });
}

function validateResources(
  resources: readonly ResourceSpec[] = [],
  at: string,
  errors: Errors,
): void {
  resources.forEach(({ name, weight = 1 }, i) => {
    if (weight < 0 || weight > 100)
      errors.invalid(
        `${at}[${i}].weight`,
        weight,
        `resource weight of ${name} not in valid range (0, 100]`,
      );
  });
}

export const pluginArgsValidators: { readonly [N in keyof PluginArgs]: Check<PluginArgs[N]> } = {
  DefaultPreemption(
    { minCandidateNodesPercentage: percentage = 10, minCandidateNodesAbsolute: count = 100 },
    at,
    errors,
  ) {
    validateRange(percentage, 0, 100, `${at}.minCandidateNodesPercentage`, errors);
    if (count < 0)
      errors.invalid(`${at}.minCandidateNodesAbsolute`, count, "not in valid range [0, inf)");
    if (percentage !== 0 || count !== 0) return;
    errors.invalid(
      `${at}.minCandidateNodesPercentage`,
      percentage,
      "cannot be zero at the same time as minCandidateNodesAbsolute",
    );
    errors.invalid(
      `${at}.minCandidateNodesAbsolute`,
      count,
      "cannot be zero at the same time as minCandidateNodesPercentage",
    );
  },
  DynamicResources({ bindingTimeout }, at, errors) {
    if (bindingTimeout === undefined) return;
    if (!errors.gates.enabled("DRADeviceBindingConditions"))
      errors.forbidden(
        `${at}.bindingTimeout`,
        "DRADeviceBindingConditions or DRAResourceClaimDeviceStatus feature gate is disabled",
      );
    else if (parseDuration(bindingTimeout) < 1e9)
      errors.invalid(`${at}.bindingTimeout`, bindingTimeout, "must be at least 1 second");
  },
  InterPodAffinity({ hardPodAffinityWeight }, at, errors) {
    validateRange(hardPodAffinityWeight, 0, 100, `${at}.hardPodAffinityWeight`, errors);
  },
  NodeAffinity({ addedAffinity }, at, errors) {
    const {
      requiredDuringSchedulingIgnoredDuringExecution: required,
      preferredDuringSchedulingIgnoredDuringExecution: preferred = [],
    } = addedAffinity ?? {};
    if (required)
      validateNodeSelector(
        required,
        `${at}.addedAffinity.requiredDuringSchedulingIgnoredDuringExecution`,
        errors,
      );
    preferred.forEach((p, i) =>
      validateNodeSelectorTerm(
        p.preference,
        `${at}.addedAffinity.preferredDuringSchedulingIgnoredDuringExecution[${i}]`,
        errors,
      ),
    );
  },
  NodeResourcesBalancedAllocation({ resources = [] }, at, errors) {
    resources.forEach(({ name, weight }, i) => {
      if (resources.findIndex((r) => r.name === name) < i)
        errors.duplicate(`${at}.resources[${i}].name`, name);
      if ((weight || 1) !== 1) errors.invalid(`${at}.resources[${i}].weight`, weight, "must be 1");
    });
  },
  NodeResourcesFit(
    { ignoredResources = [], ignoredResourceGroups = [], scoringStrategy },
    at,
    errors,
  ) {
    ignoredResources.forEach((name, i) =>
      errors.invalidEach(`${at}.ignoredResources[${i}]`, name, qualifiedName(name)),
    );
    ignoredResourceGroups.forEach((group, i) => {
      const field = `${at}.ignoredResourceGroups[${i}]`;
      if (group.includes("/"))
        errors.invalid(field, group, "resource group name can't contain '/'");
      errors.invalidEach(field, group, qualifiedName(group));
    });
    if (!scoringStrategy) return;
    const { type = "", resources, requestedToCapacityRatio } = scoringStrategy;
    if (!strategies.includes(type))
      errors.notSupported(`${at}.scoringStrategy.type`, type, strategies);
    validateResources(resources, `${at}.scoringStrategy.resources`, errors);
    if (requestedToCapacityRatio || type === "RequestedToCapacityRatio")
      validateFunctionShape(requestedToCapacityRatio?.shape, `${at}.scoringStrategy.shape`, errors);
  },
  PodTopologySpread({ defaultConstraints = [], defaultingType = "System" }, at, errors) {
    if (defaultingType !== "System" && defaultingType !== "List")
      errors.notSupported(`${at}.defaultingType`, defaultingType, ["System", "List"]);
    if (defaultingType === "System" && defaultConstraints.length > 0)
      errors.invalid(
        `${at}.defaultingType`,
        defaultingType,
        "when .defaultConstraints are not empty",
      );
    defaultConstraints.forEach((c, i) => {
      const field = `${at}.defaultConstraints[${i}]`;
      if (!(c.maxSkew > 0))
        errors.invalid(`${field}.maxSkew`, c.maxSkew ?? 0, "not in valid range (0, inf)");
      if (!c.topologyKey) errors.required(`${field}.topologyKey`, "can not be empty");
      else errors.invalidEach(`${field}.topologyKey`, c.topologyKey, qualifiedName(c.topologyKey));
      if (!c.whenUnsatisfiable) errors.required(`${field}.whenUnsatisfiable`, "can not be empty");
      else if (!actions.includes(c.whenUnsatisfiable))
        errors.notSupported(`${field}.whenUnsatisfiable`, c.whenUnsatisfiable, actions);
      if (c.labelSelector)
        errors.forbidden(
          `${field}.labelSelector`,
          "constraint must not define a selector, as they deduced for each pod",
        );
      const same = (o: typeof c) =>
        o.topologyKey === c.topologyKey && o.whenUnsatisfiable === c.whenUnsatisfiable;
      if (defaultConstraints.findIndex(same) < i)
        errors.duplicate(field, `{${c.topologyKey}, ${c.whenUnsatisfiable}}`);
    });
  },
  VolumeBinding({ bindTimeoutSeconds = 600, shape }, at, errors) {
    if (bindTimeoutSeconds < 0)
      errors.invalid(
        `${at}.bindTimeoutSeconds`,
        bindTimeoutSeconds,
        "invalid BindTimeoutSeconds, should not be a negative value",
      );
    if (errors.gates.enabled("StorageCapacityScoring")) {
      if (shape?.length) validateFunctionShape(shape, `${at}.shape`, errors);
    } else if (shape)
      errors.invalid(
        `${at}.shape`,
        shape,
        "unexpected field `shape`, remove it or turn on the feature gate StorageCapacityScoring",
      );
  },
};
