// The rules that a PodGroup shares with a Workload's templates. Upstream declares them in its types,
// so they have the messages of its declarative validation. The alpha fields are always dropped.
import { deepEqual } from "../equal.ts";
import type * as scheduling from "../gen/scheduling/v1beta1.ts";
import { dns1123Subdomain } from "../names.ts";
import { type Errors, IMMUTABLE } from "./errors.ts";

type Settings = scheduling.PodGroupSpec | scheduling.PodGroupTemplate;

const MAX_PRIORITY = 1_000_000_000;

/** Returns whether the field may be validated further: on a create, or if it is unchanged. */
export function isUnchanged<T extends object, K extends keyof T & string>(
  object: T,
  old: T | undefined,
  key: K,
  path: string,
  errors: Errors,
): boolean {
  if (!old || deepEqual(object[key], old[key])) return true;
  errors.invalid(`${path}.${key}`, null, IMMUTABLE);
  return false;
}

export function requireName(
  name: string | undefined,
  rule: (name: string) => string[],
  path: string,
  errors: Errors,
): void {
  if (name) errors.invalidEach(path, name, rule(name));
  else errors.required(path);
}

export function validateUnion(
  object: object,
  members: readonly string[],
  path: string,
  errors: Errors,
): void {
  const given = members.filter(
    (member) => (object as Record<string, unknown>)[member] !== undefined,
  );
  const names = members.map((member) => `\`${member}\``).join(", ");
  if (given.length === 0) errors.invalid(path, "", `must specify one of: ${names}`);
  if (given.length > 1)
    errors.invalid(path, `{${given.join(", ")}}`, `must specify exactly one of: ${names}`);
}

function validatePolicy(
  policy: scheduling.PodGroupSchedulingPolicy,
  old: scheduling.PodGroupSchedulingPolicy | undefined,
  path: string,
  errors: Errors,
): void {
  validateUnion(policy, ["basic", "gang"], path, errors);
  isUnchanged(policy, old, "basic", path, errors);
  const { gang } = policy;
  if (old && gang && !old.gang)
    return errors.invalid(`${path}.gang`, null, "field cannot be set once created");
  if (old?.gang && !gang)
    return errors.invalid(`${path}.gang`, null, "field cannot be cleared once set");
  if (gang && !gang.minCount) errors.required(`${path}.gang.minCount`);
  else if (gang && gang.minCount < 1)
    errors.invalid(`${path}.gang.minCount`, gang.minCount, "must be greater than or equal to 1");
}

export function validateGroupSettings(
  settings: Settings,
  old: Settings | undefined,
  path: string,
  errors: Errors,
): void {
  const { schedulingPolicy = {}, disruptionMode, priorityClassName, priority } = settings;
  validatePolicy(schedulingPolicy, old?.schedulingPolicy, `${path}.schedulingPolicy`, errors);
  if (isUnchanged(settings, old, "disruptionMode", path, errors) && disruptionMode)
    validateUnion(disruptionMode, ["single", "all"], `${path}.disruptionMode`, errors);
  if (isUnchanged(settings, old, "priorityClassName", path, errors) && priorityClassName)
    errors.invalidEach(
      `${path}.priorityClassName`,
      priorityClassName,
      dns1123Subdomain(priorityClassName),
    );
  if (isUnchanged(settings, old, "priority", path, errors) && (priority ?? 0) > MAX_PRIORITY)
    errors.invalid(`${path}.priority`, priority, `must be less than or equal to ${MAX_PRIORITY}`);
}
