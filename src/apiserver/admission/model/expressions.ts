// The CEL environment of admission policies and match conditions
// (k8s.io/apiserver/pkg/admission/plugin/cel).

import { jsonPatch } from "../../../api/cel/library/strings.ts";
import {
  CelError,
  type CompiledExpression,
  type CompileError,
  CostExceeded,
  CostTracker,
  compileExpression,
  fromJson,
  fromUntypedJson,
  PER_CALL_COST_LIMIT,
  type Schema,
  typeOfSchema,
  types,
  type Value,
  type Variables,
} from "../../../api/cel/mod.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type * as admission from "../../../api/gen/admission/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { aggregateMessages } from "../../../api/status.ts";
import type { Errors } from "../../../api/validation/errors.ts";
import type { KubernetesVersion } from "../../../api/version.ts";
import type { UserInfo } from "../../model/request.ts";
import type { Authorize } from "./authorizer.ts";
import {
  authorizerFunctions,
  authorizerTypes,
  authorizerValue,
  requestResource,
} from "./authorizer.ts";

const text: Schema = { type: "string" };
const number: Schema = { type: "integer" };
const time: Schema = { type: "string", format: "date-time" };
const stringList: Schema = { type: "array", items: text };
const objectOfStrings = (...names: string[]): Schema => ({
  type: "object",
  properties: Object.fromEntries(names.map((name) => [name, text])),
  required: names,
});
const kind = objectOfStrings("group", "version", "kind");
const resource = objectOfStrings("group", "version", "resource");

const condition: Schema = {
  type: "object",
  properties: { type: text, status: text, reason: text, message: text, lastTransitionTime: time },
};

const request: Schema = {
  type: "object",
  required: ["kind", "resource", "requestKind", "requestResource", "name", "operation", "userInfo"],
  properties: {
    kind,
    resource,
    subResource: text,
    requestKind: kind,
    requestResource: resource,
    requestSubResource: text,
    uid: text,
    name: text,
    namespace: text,
    operation: text,
    dryRun: { type: "boolean" },
    options: { "x-kubernetes-preserve-unknown-fields": true },
    userInfo: {
      type: "object",
      properties: {
        username: text,
        uid: text,
        groups: stringList,
        extra: { type: "object", additionalProperties: stringList },
      },
    },
  },
};

const namespace: Schema = {
  type: "object",
  nullable: true,
  properties: {
    metadata: {
      type: "object",
      properties: {
        name: text,
        generateName: text,
        namespace: text,
        uid: text,
        UID: text,
        resourceVersion: text,
        finalizers: stringList,
        labels: { type: "object", additionalProperties: text },
        annotations: { type: "object", additionalProperties: text },
        creationTimestamp: time,
        deletionTimestamp: time,
        deletionGracePeriodSeconds: number,
        generation: number,
      },
    },
    spec: { type: "object", properties: { finalizers: stringList } },
    status: {
      type: "object",
      properties: { phase: text, conditions: { type: "array", items: condition } },
    },
  },
};

/**
 * As in upstream's declarations, field names are not escaped. `dynamicFields` are those that have
 * no type in the schema.
 */
function toDeclaredType(type: types.Type, dynamicFields: readonly string[] = []): types.Type {
  if (!type.fields) return type;
  const fields = [...type.fields].map(([name, field]) => {
    const unescaped = name === "__namespace__" ? "namespace" : name;
    return [unescaped, toDeclaredType(field)] as const;
  });
  return {
    ...type,
    fields: new Map([...fields, ...dynamicFields.map((name) => [name, types.dynType] as const)]),
  };
}

const commonVariables: Readonly<Record<string, types.Type>> = {
  object: types.dynType,
  oldObject: types.dynType,
  request: toDeclaredType(typeOfSchema(request)!, ["options"]),
  namespaceObject: toDeclaredType(typeOfSchema(namespace)!),
};
const authorizer = {
  authorizer: authorizerTypes.authorizer,
  "authorizer.requestResource": authorizerTypes.resource,
};

const jsonPatchType = types.object(
  "JSONPatch",
  new Map(
    Object.entries({
      op: types.stringType,
      from: types.stringType,
      path: types.stringType,
      value: types.dynType,
    }),
  ),
);

/**
 * The CEL types that mutations construct: JSONPatch{…}, and Object{…}, Object.spec{…} and so on
 * with any fields.
 */
function patchTypes(name: string): types.Type | undefined {
  if (name === jsonPatchType.name) return jsonPatchType;
  return /^Object($|\.)/.test(name) ? types.object(name) : undefined;
}

const patchEnvironment = { types: patchTypes, functions: { ...authorizerFunctions, ...jsonPatch } };

/** The optional parts of the environment. */
export interface CompileOptions {
  readonly hasParams?: boolean;
  /** Enables Object and JSONPatch literals. */
  readonly hasPatchTypes?: boolean;
  /** Message expressions have no `authorizer`. */
  readonly withoutAuthorizer?: boolean;
  /**
   * The types of the policy's spec.variables that the expression can use. A variable can use only
   * those declared before it.
   */
  readonly variableTypes?: ReadonlyMap<string, types.Type>;
  /** The types of the object and the parameters. Both default to dyn. */
  readonly object?: types.Type;
  readonly params?: types.Type;
  /** Whether the expression is new, rather than already stored. */
  readonly isNew?: boolean;
  /** The feature gates that apply to a new expression. */
  readonly gates?: FeatureGates;
  /** The version whose results the functions give. */
  readonly version?: KubernetesVersion;
}

export interface Expression {
  readonly source: string;
  readonly compiled: CompiledExpression | CompileError;
}

/** The required type of an expression, or "" for any. */
type ResultType = "" | "bool" | "string" | "string or null" | "Object" | "list(JSONPatch)";

export function compile(
  source: string,
  result: ResultType,
  scope: CompileOptions = {},
): Expression {
  const variables = {
    ...commonVariables,
    ...(!scope.withoutAuthorizer && authorizer),
    ...(scope.object && { object: scope.object, oldObject: scope.object }),
    ...(scope.hasParams && { params: scope.params ?? types.dynType }),
    ...(scope.variableTypes && {
      variables: types.object("kubernetes.variables", scope.variableTypes),
    }),
  };
  const compiled = compileExpression(source, {
    variables,
    functions: authorizerFunctions,
    checkResultType: (type) => resultTypeError(result, type),
    isNew: scope.isNew,
    gates: scope.gates,
    version: scope.version ?? scope.gates?.version,
    ...(scope.hasPatchTypes && patchEnvironment),
  });
  return { source, compiled };
}

function resultTypeError(result: ResultType, type: types.Type): string | undefined {
  const name = type.kind === "null" ? "null_type" : types.formatType(type);
  const fits =
    result === "" ||
    result === name ||
    (result === "string or null" && ["string", "null_type"].includes(name));
  if (fits) return undefined;
  const wanted = result === "string or null" ? "one of [string null_type]" : result;
  return `must evaluate to ${wanted} but got ${name}`;
}

/** Adds a validation error for the field if its expression did not compile. */
export function reportCompileError(
  { source, compiled }: Expression,
  field: string,
  errors: Errors,
): void {
  if (!("error" in compiled)) return;
  if (compiled.isInstantiationError) errors.internal(field, compiled.error);
  else errors.invalid(field, source, compiled.error);
}

/** Returns the CEL variables for one admission request. Each value is computed on first use. */
export function variablesOf(
  admissionRequest: admission.AdmissionRequest,
  user: UserInfo,
  authorize: Authorize,
  more: { readonly params?: KubeObject; readonly namespace?: KubeObject } = {},
): Variables {
  const values: Readonly<Record<string, () => Value>> = {
    object: () => fromUntypedJson(admissionRequest.object),
    oldObject: () => fromUntypedJson(admissionRequest.oldObject),
    request: () => fromUntypedJson({ ...admissionRequest, uid: "", object: null, oldObject: null }),
    params: () => fromUntypedJson(more.params),
    namespaceObject: () => fromJson(more.namespace ?? null, namespace),
    authorizer: () => authorizerValue(user, authorize),
    "authorizer.requestResource": () => requestResource(admissionRequest, user, authorize),
  };
  const cache = new Map<string, Value>();
  return (name) => {
    if (!cache.has(name) && Object.hasOwn(values, name)) cache.set(name, values[name]!());
    return cache.get(name);
  };
}

const EXHAUSTED =
  "validation failed due to running out of cost budget, no further validation rules will be run";

/** A runtime cost budget that several expressions share. */
export class CostBudget {
  #left: number;
  constructor(units: number) {
    this.#left = units;
  }

  /**
   * Throws CelError or CostExceeded if evaluation fails, and OutOfBudget if the budget is
   * exhausted.
   */
  run({ program }: CompiledExpression, variables: Variables): Value {
    const meter = new CostTracker(PER_CALL_COST_LIMIT);
    let result: { value: Value } | { error: unknown };
    try {
      result = { value: program(variables, meter) };
    } catch (error) {
      result = { error };
    }
    this.#left -= meter.actualCost;
    if (this.#left < 0) throw new OutOfBudget(EXHAUSTED);
    if ("error" in result) throw result.error;
    return result.value;
  }

  /**
   * Returns an expression's value, or its compilation or evaluation error. Throws OutOfBudget if
   * the cost budget is exhausted.
   */
  evaluate(
    { source, compiled }: Expression,
    variables: Variables,
  ): { value: Value } | { error: string } {
    if ("error" in compiled) return { error: `compilation error: ${compiled.error}` };
    try {
      return { value: this.run(compiled, variables) };
    } catch (error) {
      if (!(error instanceof CelError || error instanceof CostExceeded)) throw error;
      return { error: `expression '${source}' resulted in error: ${error.message}` };
    }
  }
}

export class OutOfBudget extends Error {
  override name = "OutOfBudget";
}

/** The total cost limit of a webhook's or policy's match conditions. */
const CONDITIONS_BUDGET = 2_500_000;

/** Evaluates match conditions. A false condition takes precedence over errors in the others. */
export function evaluateMatchConditions(
  conditions: readonly Expression[],
  variables: Variables,
  failurePolicy = "Fail",
): boolean | { error: string } {
  const budget = new CostBudget(CONDITIONS_BUDGET);
  const errors: string[] = [];
  try {
    for (const condition of conditions) {
      const result = budget.evaluate(condition, variables);
      if ("error" in result) errors.push(result.error);
      else if (result.value === false) return false;
    }
  } catch (error) {
    if (!(error instanceof OutOfBudget)) throw error;
    errors.splice(0, errors.length, error.message);
  }
  if (errors.length === 0) return true;
  if (failurePolicy === "Ignore") return false;
  return { error: aggregateMessages(errors) };
}
