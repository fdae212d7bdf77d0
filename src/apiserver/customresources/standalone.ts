// A CRD's defaulting and validation, for objects that are stored without an API server.
import { FeatureGates } from "../../api/features/gates.ts";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import type { FieldError } from "../../api/status.ts";
import { dropNulls, fillDefaults, type Json, prune } from "../../api/structural/fields.ts";
import { compileRules } from "../../api/structural/rules.ts";
import { Errors } from "../../api/validation/errors.ts";
import { validateObjectMeta } from "../../api/validation/meta.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { validateCustomResource } from "./kind/validate.ts";

export class StandaloneSchema {
  readonly #gates = new FeatureGates({}, DEFAULT_VERSION);
  readonly #schema: JSONSchemaProps;
  readonly #rules: ReturnType<typeof compileRules>;

  constructor(schema: JSONSchemaProps) {
    this.#schema = schema;
    this.#rules = compileRules(schema, true, { version: DEFAULT_VERSION });
  }

  /** Removes unknown fields, and returns their paths. */
  prune(object: KubeObject): string[] {
    return prune(object as unknown as Json, this.#schema);
  }

  setDefaults(object: KubeObject): void {
    dropNulls(object as unknown as Json, this.#schema);
    fillDefaults(object as unknown as Json, this.#schema);
  }

  validate(object: KubeObject, old?: KubeObject): readonly FieldError[] {
    const checks = { schema: this.#schema, rules: this.#rules, scale: undefined };
    return validateCustomResource(checks, object, old, "", this.#gates).errors;
  }

  validateMetadata(
    { metadata }: KubeObject,
    nameErrors: (name: string) => string[],
  ): readonly FieldError[] {
    const errors = new Errors(this.#gates);
    validateObjectMeta(
      { namespaced: metadata.namespace !== undefined, nameErrors },
      metadata,
      errors,
    );
    return errors.list;
  }
}
