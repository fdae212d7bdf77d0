// Validates objects before they are stored, with upstream's errors. Start at `validate`.

import { copy, deepEqual } from "../equal.ts";
import type { FeatureGates } from "../features/gates.ts";
import { pathSegment } from "../names.ts";
import { fieldAt, type KubeObject } from "../object.ts";
import type { MessageSchema } from "../schema.ts";
import type { FieldError } from "../status.ts";
import { withoutEmptyFields } from "./empty-fields.ts";
import { validateEnums } from "./enums.ts";
import { Errors, IMMUTABLE, type Validator } from "./errors.ts";
import { type NamingRules, validateObjectMeta, validateObjectMetaUpdate } from "./meta.ts";

/** The parts of a Kind that validation uses. */
interface ValidatedKind extends NamingRules {
  readonly schema: MessageSchema;
  readonly immutable: readonly string[];
  defaults?(object: object, gates: FeatureGates): void;
  transformForValidation?(object: KubeObject): KubeObject;
  validate?(...args: Parameters<Validator<KubeObject>>): void;
}

function validateImmutable(
  kind: ValidatedKind,
  object: KubeObject,
  old: KubeObject,
  errors: Errors,
): void {
  for (const field of kind.immutable) {
    const value = fieldAt(object, field);
    const before = fieldAt(old, field);
    if (!deepEqual(value, before) && !deepEqual(fieldAt(withoutEmptyFields(object), field), before))
      errors.invalid(field, value, IMMUTABLE);
  }
}

/** Whether a field path equals one of the paths in `parts`, or is nested under one of them. */
const isWithin = (field: string, parts: ReadonlySet<string>): boolean =>
  field.matchAll(/[.[]|$/g).some(({ index }) => parts.has(field.slice(0, index)));

/** Once a custom resource exists, its generateName need only be a path segment. */
function updateRulesOf(kind: ValidatedKind): NamingRules {
  if (!kind.schema.customShape) return kind;
  const { namespaced, allowUnqualifiedFinalizers } = kind;
  return { namespaced, allowUnqualifiedFinalizers, nameErrors: pathSegment };
}

function check(
  kind: ValidatedKind,
  object: KubeObject,
  old: KubeObject | undefined,
  subresource: string,
  gates: FeatureGates,
): FieldError[] {
  const errors = new Errors(gates);
  if (old) {
    validateObjectMetaUpdate(object.metadata, old.metadata, errors);
    validateImmutable(kind, object, old, errors);
  }
  validateObjectMeta(old ? updateRulesOf(kind) : kind, object.metadata, errors);
  const validated = kind.transformForValidation?.(object) ?? object;
  const enumErrorsStart = errors.list.length;
  // When the stored object itself is validated, no field is skipped as unchanged.
  validateEnums(kind.schema, validated, errors, old === object ? undefined : old);
  const enumErrorsEnd = errors.list.length;
  kind.validate?.(validated, errors, old, subresource);
  if (enumErrorsStart === enumErrorsEnd) return errors.list;
  return errors.list.filter(
    ({ field }, i) => i < enumErrorsStart || i >= enumErrorsEnd || !isWithin(field, errors.skipped),
  );
}

const textOf = ({ field, message }: FieldError) => `${field}: ${message}`;

function checkUpdate(
  kind: ValidatedKind,
  object: KubeObject,
  old: KubeObject,
  subresource: string,
  gates: FeatureGates,
): FieldError[] {
  const found = check(kind, object, old, subresource, gates);
  if (found.length === 0) return found;
  const before = new Set(check(kind, old, old, subresource, gates).map(textOf));
  return found.filter((e) => !before.has(textOf(e)));
}

/**
 * Validates a defaulted object for a create or an update. Errors that the stored object already has
 * are ignored (ratcheting), because an older version may have accepted it.
 * @param subresource the target of an update, or "" for the main resource
 */
export function validate(
  kind: ValidatedKind,
  object: KubeObject,
  old: KubeObject | undefined,
  subresource: string,
  gates: FeatureGates,
): FieldError[] {
  if (!old) return check(kind, object, old, subresource, gates);
  const found = checkUpdate(kind, object, old, subresource, gates);
  if (found.length === 0 || !kind.defaults) return found;
  // The stored object may lack a default that every update gets, if an older version wrote it or a
  // gate was off. Upstream applies defaults to each object that it reads.
  const defaulted = copy(old) as KubeObject;
  kind.defaults(defaulted, gates);
  return deepEqual(defaulted, old)
    ? found
    : checkUpdate(kind, object, defaulted, subresource, gates);
}
