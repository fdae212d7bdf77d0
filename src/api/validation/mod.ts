// What an object has to fulfil before it is stored, with the errors that
// upstream's validation gives.

import { copy, deepEqual } from "../equal.ts";
import type { FeatureGates } from "../features/gates.ts";
import { fieldAt, type KubeObject } from "../object.ts";
import type { MessageSchema } from "../schema.ts";
import type { FieldError } from "../status.ts";
import { enums } from "./enums.ts";
import { Errors, IMMUTABLE, type Validator } from "./errors.ts";
import { type NamingRules, objectMeta, objectMetaUpdate } from "./meta.ts";

/** A kind, as far as objects are held to it. */
interface Checked extends NamingRules {
  readonly schema: MessageSchema;
  readonly immutable: readonly string[];
  defaults?(object: object, gates: FeatureGates): void;
  validate?(...args: Parameters<Validator<KubeObject>>): void;
}

function immutable(kind: Checked, object: KubeObject, old: KubeObject, errors: Errors): void {
  for (const field of kind.immutable) {
    const value = fieldAt(object, field);
    if (deepEqual(value, fieldAt(old, field))) continue;
    // An earlier release may have stored the object without a default that every update now gets.
    const defaulted = copy(old);
    kind.defaults?.(defaulted, errors.gates);
    if (!deepEqual(value, fieldAt(defaulted, field))) errors.invalid(field, value, IMMUTABLE);
  }
}

/** Whether a field is one of the parts, or below one. */
const isWithin = (field: string, parts: ReadonlySet<string>): boolean =>
  field.matchAll(/[.[]|$/g).some(({ index }) => parts.has(field.slice(0, index)));

function check(kind: Checked, object: KubeObject, old: KubeObject | undefined, door: string, gates?: FeatureGates): FieldError[] {
  const errors = new Errors(gates);
  if (old) {
    objectMetaUpdate(object.metadata, old.metadata, errors);
    immutable(kind, object, old, errors);
  }
  objectMeta(kind, object.metadata, errors);
  const first = errors.list.length;
  // Looking at the old one itself, all of it counts.
  enums(kind.schema, object, errors, old === object ? undefined : old);
  const end = errors.list.length;
  kind.validate?.(object, errors, old, door);
  if (first === end) return errors.list;
  return errors.list.filter(({ field }, i) => i < first || i >= end || !isWithin(field, errors.skipped));
}

const textOf = ({ field, message }: FieldError) => `${field}: ${message}`;

/**
 * Checks a defaulted object before it is created, or against the stored one
 * before it replaces that. Empty when nothing is wrong, or nothing that the
 * stored one has not: an older version may have taken what is refused today,
 * and whoever labels it has not made it wrong.
 * @param door the subresource through which an update comes
 * @param gates which features are on; without them as 1.35 has it by default
 */
export function validate(kind: Checked, object: KubeObject, old?: KubeObject, door = "", gates?: FeatureGates): FieldError[] {
  const found = check(kind, object, old, door, gates);
  if (!old || found.length === 0) return found;
  const before = new Set(check(kind, old, old, door, gates).map(textOf));
  return found.filter((e) => !before.has(textOf(e)));
}
