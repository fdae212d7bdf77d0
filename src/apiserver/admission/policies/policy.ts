// Compiles and caches an admission policy's CEL expressions, and evaluates its spec.variables.

import {
  CelError,
  CostExceeded,
  type types,
  type Value,
  type Variables,
} from "../../../api/cel/mod.ts";
import { dynType } from "../../../api/cel/model/types.ts";
import type { MapValue } from "../../../api/cel/model/values.ts";
import type {
  MutatingAdmissionPolicy,
  Mutation,
  ValidatingAdmissionPolicy,
  Validation,
} from "../../../api/gen/admissionregistration/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import type { KubernetesVersion } from "../../../api/version.ts";
import {
  type CompileOptions,
  type CostBudget,
  compile,
  type Expression,
} from "../model/expressions.ts";
import { type MatchCriteria, matchCriteriaOf } from "../model/matching.ts";

/** The fields of both validating and mutating policies. */
export type PolicySpec = ValidatingAdmissionPolicy["spec"] & MutatingAdmissionPolicy["spec"];
export type PolicyObject = KubeObject & { readonly spec: PolicySpec };

export interface Policy {
  readonly name: string;
  readonly spec: PolicySpec;
  readonly criteria: MatchCriteria;
  readonly conditions: readonly Expression[];
  readonly variables: ReadonlyMap<string, Expression>;
  readonly annotations: readonly { readonly key: string; readonly value: Expression }[];
  readonly validations: readonly {
    readonly validation: Validation;
    readonly condition: Expression;
    readonly message?: Expression;
  }[];
  readonly mutations: readonly {
    readonly type: Mutation["patchType"];
    readonly patch: Expression;
  }[];
}

const compiledPolicies = new WeakMap<PolicyObject, Policy>();

export function policyOf(policy: PolicyObject, version: KubernetesVersion): Policy {
  let found = compiledPolicies.get(policy);
  if (!found) {
    found = compilePolicy(policy, version);
    compiledPolicies.set(policy, found);
  }
  return found;
}

/**
 * Compiles a policy's spec.variables in order. Each variable can refer only to the variables
 * declared before it.
 */
export function compileVariables(
  spec: PolicySpec,
  baseScope: Pick<CompileOptions, "object" | "params" | "gates" | "isNew" | "version"> = {},
): {
  scope: CompileOptions;
  variables: readonly Expression[];
} {
  const fields = new Map<string, types.Type>();
  const variables: Expression[] = [];
  const hasParams = spec.paramKind !== undefined;
  for (const { name, expression } of spec.variables ?? []) {
    const variable = compile(expression, "", {
      hasParams,
      variableTypes: new Map(fields),
      ...baseScope,
    });
    variables.push(variable);
    if (expression.trim())
      fields.set(name, "error" in variable.compiled ? dynType : variable.compiled.type);
  }
  return {
    scope: { hasParams, ...baseScope, ...(fields.size > 0 && { variableTypes: fields }) },
    variables,
  };
}

function compilePolicy(policy: PolicyObject, version: KubernetesVersion): Policy {
  const { spec, metadata } = policy;
  const { scope, variables } = compileVariables(spec, { version });
  return {
    name: metadata.name ?? "",
    spec,
    criteria: matchCriteriaOf(
      spec.matchConstraints ?? {},
      spec.matchConstraints?.resourceRules ?? [],
    ),
    conditions: (spec.matchConditions ?? []).map(({ expression }) =>
      compile(expression, "bool", { hasParams: scope.hasParams, version }),
    ),
    variables: new Map(variables.map((variable, i) => [spec.variables![i]!.name, variable])),
    annotations: (spec.auditAnnotations ?? []).map(({ key, valueExpression }) => ({
      key,
      value: compile(valueExpression, "string or null", scope),
    })),
    validations: (spec.validations ?? []).map((validation) => ({
      validation,
      condition: compile(validation.expression, "bool", scope),
      ...(validation.messageExpression && {
        message: compile(validation.messageExpression, "string", {
          ...scope,
          withoutAuthorizer: true,
        }),
      }),
    })),
    mutations: (spec.mutations ?? []).map((mutation) => ({
      type: mutation.patchType,
      patch: compileMutation(mutation, scope),
    })),
  };
}

export function compileMutation(
  { patchType, jsonPatch, applyConfiguration }: Mutation,
  scope: CompileOptions,
): Expression {
  const [given, result] =
    patchType === "JSONPatch"
      ? ([jsonPatch, "list(JSONPatch)"] as const)
      : ([applyConfiguration, "Object"] as const);
  return compile(given?.expression?.trim() ?? "", result, { ...scope, hasPatchTypes: true });
}

/**
 * The value of the CEL variable `variables`. Each `variables.NAME` is evaluated on first use and
 * then cached.
 */
class LazyPolicyVariables implements MapValue {
  readonly isMap = true;
  readonly #expressions: ReadonlyMap<string, Expression>;
  readonly #values = new Map<string, Value>();
  readonly #evaluate: (expression: Expression) => Value;

  constructor(
    expressions: ReadonlyMap<string, Expression>,
    evaluate: (expression: Expression) => Value,
  ) {
    this.#expressions = expressions;
    this.#evaluate = evaluate;
  }
  get size(): number {
    return this.#expressions.size;
  }
  keys(): Value[] {
    return [...this.#expressions.keys()];
  }
  get(name: Value): Value | undefined {
    if (typeof name !== "string") return undefined;
    const expression = this.#expressions.get(name);
    if (!expression) return undefined;
    if (!this.#values.has(name)) this.#values.set(name, this.#read(name, expression));
    return this.#values.get(name);
  }
  #read(name: string, expression: Expression): Value {
    const variable = `composited variable ${JSON.stringify(name)}`;
    if ("error" in expression.compiled)
      throw new CelError(`${variable} fails to compile: ${expression.compiled.error}`);
    try {
      return this.#evaluate(expression);
    } catch (error) {
      if (!(error instanceof CelError || error instanceof CostExceeded)) throw error;
      throw new CelError(`${variable} fails to evaluate: ${error.message}`);
    }
  }
}

/** Adds `variables`, which exposes the policy's spec.variables, to a request's CEL variables. */
export function withPolicyVariables(
  { variables }: Policy,
  request: Variables,
  budget: CostBudget,
): Variables {
  const all: Variables = (name) => (name === "variables" ? policyVariables : request(name));
  const policyVariables: Value = new LazyPolicyVariables(variables, ({ compiled }) =>
    "error" in compiled ? null : budget.run(compiled, all),
  );
  return all;
}
