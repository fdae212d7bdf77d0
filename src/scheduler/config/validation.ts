// Validates a KubeSchedulerConfiguration, with upstream's messages
// (pkg/scheduler/apis/config/validation/validation.go).

import { type Shape, shapeMismatches } from "../../api/config/shape.ts";
import { deepEqual } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import { qualifiedName } from "../../api/names.ts";
import { Errors } from "../../api/validation/errors.ts";
import { isExtendedResource } from "../../api/validation/resource-names.ts";
import { pluginArgsValidators } from "./args.ts";
import { builtInPluginsFor, resolvePluginSets } from "./plugins.ts";
import {
  argsShapes,
  configurationShape,
  type ExtenderConfig,
  type ExtensionPoint,
  extensionPoints,
  type PluginArgs,
  type ProfileConfig,
  type SchedulerConfiguration,
} from "./types.ts";

/** Whether a custom plugin implements an extension point. Undefined if there is no such plugin. */
export type ImplementsExtensionPoint = (name: string, point: ExtensionPoint) => boolean | undefined;

const schemaErrors = (value: unknown, shape: Shape, path: string): string[] =>
  Array.from(shapeMismatches(value, shape, path), ({ message }) => message);

/** Reports unknown fields and wrong types. */
export const configurationSchemaErrors = (config: unknown): string[] =>
  schemaErrors(config, configurationShape, "");

/** Plugins that v1 of the configuration removed. */
const removedPlugins = ["AzureDiskLimits", "CinderLimits", "EBSLimits", "GCEPDLimits"];

/** A built-in plugin must be enabled at both extension points of each pair, or at neither. */
const pairedPoints: Partial<Record<ExtensionPoint, ExtensionPoint>> = {
  preFilter: "filter",
  preScore: "score",
  reserve: "filter",
  preBind: "filter",
};

/** Returns all validation errors. `custom` has one entry per profile. */
export function configurationErrors(
  config: SchedulerConfiguration,
  custom: readonly ImplementsExtensionPoint[],
  gates: FeatureGates,
): string[] {
  const errors = new Errors(gates);
  const {
    profiles = [{}],
    podInitialBackoffSeconds: initialBackoff = 1,
    podMaxBackoffSeconds: maxBackoff = 10,
  } = config;
  const argsSchemaErrors: string[] = [];
  profiles.forEach((profile, i) => {
    const at = `profiles[${i}]`;
    const extendsPoint = custom[i]!;
    if (!profile.schedulerName && (profiles.length > 1 || profile.schedulerName === ""))
      errors.required(`${at}.schedulerName`);
    const firstIndex = profiles.findIndex((p) => p.schedulerName === profile.schedulerName);
    if (profile.schedulerName && firstIndex < i)
      errors.duplicate(`${at}.schedulerName`, `profiles[${firstIndex}].schedulerName`);
    validatePercentage(profile.percentageOfNodesToScore, `${at}.percentageOfNodesToScore`, errors);
    argsSchemaErrors.push(...validatePluginConfig(profile, at, extendsPoint, errors));
    validatePlugins(profile, at, extendsPoint, errors);
    const sort = profile.plugins?.queueSort ?? {};
    if (!deepEqual(profiles[0]!.plugins?.queueSort ?? {}, sort))
      errors.invalid(`${at}.plugins.queueSort`, sort, "must be the same for all profiles");
  });
  validatePercentage(config.percentageOfNodesToScore, "percentageOfNodesToScore", errors);
  if (initialBackoff <= 0)
    errors.invalid("podInitialBackoffSeconds", initialBackoff, "must be greater than 0");
  if (maxBackoff < initialBackoff)
    errors.invalid(
      "podMaxBackoffSeconds",
      maxBackoff,
      "must be greater than or equal to PodInitialBackoffSeconds",
    );
  validateExtenders(config.extenders ?? [], errors);
  return [...argsSchemaErrors, ...errors.list.map((e) => `${e.field}: ${e.message}`)];
}

function validatePercentage(value: number | undefined, at: string, errors: Errors): void {
  if (value !== undefined && (value < 0 || value > 100))
    errors.invalid(at, value, "not in valid range [0-100]");
}

/** Returns schema errors, and adds all other validation errors to `errors`. */
function validatePluginConfig(
  { pluginConfig = [] }: ProfileConfig,
  path: string,
  extendsPoint: ImplementsExtensionPoint,
  errors: Errors,
): string[] {
  const malformed: string[] = [];
  pluginConfig.forEach(({ name, args }, i) => {
    const at = `${path}.pluginConfig[${i}]`;
    if (pluginConfig.findIndex((p) => p.name === name) < i) errors.duplicate(at, name);
    if (name in argsShapes) {
      const builtInName = name as keyof PluginArgs;
      const argsErrors = schemaErrors(args ?? {}, argsShapes[builtInName], `${at}.args`);
      const kind = (args as { kind?: string } | undefined)?.kind;
      if (kind !== undefined && kind !== `${name}Args`)
        argsErrors.push(
          `${at}.args: args for plugin ${name} were not of type ${name}Args, got ${kind}`,
        );
      if (argsErrors.length === 0)
        (pluginArgsValidators[builtInName] as (a: object, at: string, e: Errors) => void)(
          args ?? {},
          `${at}.args`,
          errors,
        );
      malformed.push(...argsErrors);
    } else if (removedPlugins.includes(name)) errors.invalid(at, name, WAS_REMOVED);
    else if (name in builtInPluginsFor(errors.gates))
      errors.invalid(at, name, "this plugin takes no arguments");
    else if (extendsPoint(name, "filter") === undefined)
      errors.invalid(at, name, unknownPluginMessage(name));
  });
  return malformed;
}

const WAS_REMOVED =
  'was invalid in version "kubescheduler.config.k8s.io/v1" (KubeSchedulerConfiguration is version "kubescheduler.config.k8s.io/v1")';
/** Upstream's plugins that are not built in. */
const unimplemented: Readonly<Record<string, string>> = {
  GangScheduling: "its feature gate is disabled by default, and the plugin is not implemented",
};
const unknownPluginMessage = (name: string) =>
  Object.hasOwn(unimplemented, name)
    ? unimplemented[name]!
    : "no such plugin: load custom plugins with --plugin";

function validatePlugins(
  { plugins: sets = {} }: ProfileConfig,
  path: string,
  extendsPoint: ImplementsExtensionPoint,
  errors: Errors,
): void {
  const builtIn = builtInPluginsFor(errors.gates);
  const implementsPoint = (name: string, point: ExtensionPoint) =>
    builtIn[name]?.points.includes(point) ?? extendsPoint(name, point);
  for (const point of [...extensionPoints, "multiPoint"] as const) {
    const { enabled = [], disabled = [] } = sets[point] ?? {};
    const at = `${path}.plugins.${point}`;
    enabled.forEach(({ name, weight = 0 }, i) => {
      const field = `${at}.enabled[${i}]`;
      if (removedPlugins.includes(name)) errors.invalid(field, name, WAS_REMOVED);
      else if (!(name in builtIn) && extendsPoint(name, "filter") === undefined)
        errors.invalid(field, name, unknownPluginMessage(name));
      else if (point !== "multiPoint" && !implementsPoint(name, point))
        errors.invalid(field, name, `the plugin does not extend ${point}`);
      if (enabled.findIndex((p) => p.name === name) < i) errors.duplicate(field, name);
      if (weight < 0 || weight > 1000)
        errors.invalid(`${field}.weight`, weight, "not in valid range [0, 1000]");
    });
    disabled.forEach(({ name }, i) => {
      // Disabling an unimplemented upstream plugin is harmless.
      if (
        name !== "*" &&
        !(name in builtIn) &&
        !Object.hasOwn(unimplemented, name) &&
        extendsPoint(name, "filter") === undefined
      )
        errors.invalid(`${at}.disabled[${i}]`, name, unknownPluginMessage(name));
    });
  }
  const pluginsFor = resolvePluginSets(
    sets,
    (name, point) => implementsPoint(name, point) ?? false,
  );
  const names = (point: ExtensionPoint) => new Set(pluginsFor(point).map((p) => p.name));
  for (const [dependentPoint, mainPoint] of Object.entries(pairedPoints) as [
    ExtensionPoint,
    ExtensionPoint,
  ][]) {
    const [atDependentPoint, atMainPoint] = [names(dependentPoint), names(mainPoint)];
    // PreScore without Score is harmless, and most configurations disable only `score`.
    for (const [name, { points: implemented }] of Object.entries(builtIn))
      if (
        implemented.includes(dependentPoint) &&
        implemented.includes(mainPoint) &&
        atDependentPoint.has(name) !== atMainPoint.has(name) &&
        !(dependentPoint === "preScore" && atDependentPoint.has(name))
      )
        errors.invalid(
          `${path}.plugins.${dependentPoint}`,
          name,
          `cannot be ${atDependentPoint.has(name) ? "enabled" : "disabled"} at this extension point alone: it must match ${mainPoint}`,
        );
  }
  const sorts = names("queueSort").size;
  if (sorts !== 1)
    errors.invalid(
      `${path}.plugins.queueSort`,
      sorts,
      sorts > 1 ? "only one queue sort plugin can be enabled" : "one queue sort plugin is needed",
    );
  if (names("bind").size === 0)
    errors.required(`${path}.plugins.bind`, "at least one bind plugin is needed");
}

function validateExtenders(list: readonly ExtenderConfig[], errors: Errors): void {
  const managed = new Set<string>();
  list.forEach((extender, i) => {
    const at = `extenders[${i}]`;
    if (!URL.canParse(extender.urlPrefix ?? ""))
      errors.invalid(`${at}.urlPrefix`, extender.urlPrefix ?? "", "must be a URL");
    if (extender.prioritizeVerb && !((extender.weight ?? 0) > 0))
      errors.invalid(
        `${at}.weight`,
        extender.weight ?? 0,
        "must have a positive weight applied to it",
      );
    (extender.managedResources ?? []).forEach(({ name }, n) => {
      const field = `${at}.managedResources[${n}].name`;
      const nameErrors = qualifiedName(name);
      errors.invalidEach(field, name, nameErrors);
      if (nameErrors.length === 0 && !isExtendedResource(name))
        errors.invalid(field, name, "is an invalid extended resource name");
      if (managed.has(name))
        errors.invalid(field, name, "duplicate extender managed resource name");
      managed.add(name);
    });
  });
  const binders = list.filter((e) => e.bindVerb).length;
  if (binders > 1)
    errors.invalid(
      "extenders",
      `found ${binders} extenders implementing bind`,
      "only one extender can implement bind",
    );
}
