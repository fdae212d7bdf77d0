// Compiles and evaluates a CRD's CEL validation rules (x-kubernetes-validations).

import { Buffer } from "../../platform/buffer.ts";
import {
  CelError,
  type CompiledExpression,
  CostExceeded,
  CostTracker,
  compileExpression,
  type Environment,
  fromJson,
  fromUntypedJson,
  Optional,
  PER_CALL_COST_LIMIT,
  PER_OBJECT_COST_BUDGET,
  type Schema,
  typeOfSchema,
  types,
  type Value,
  withTypeAndObjectMeta,
} from "../cel/mod.ts";
import { isObject } from "../equal.ts";
import type { FeatureGates } from "../features/gates.ts";
import type { JSONSchemaProps, ValidationRule } from "../gen/apiextensions/v1.ts";
import { isInSlice, leaveSlice, PartMemo } from "../known-parts.ts";
import type { FieldError } from "../status.ts";
import { ErrorList, Errors } from "../validation/errors.ts";
import { type CorrelatedOldValue, correlateOldItems, isUnchanged } from "./check.ts";
import { findField } from "./field-path.ts";
import { itemsOf, type Json } from "./fields.ts";
import { celMetrics } from "./metrics.ts";

interface Rule {
  readonly rule: ValidationRule;
  /** A stored rule may no longer compile. */
  readonly compiled: CompiledExpression | { readonly error: string };
  readonly message?: CompiledExpression;
}

/** The rules of a schema node and its descendants. */
export interface CelRuleTree {
  readonly schema: JSONSchemaProps;
  readonly nodeRules: readonly Rule[];
  readonly items?: CelRuleTree;
  readonly values?: CelRuleTree;
  readonly properties: ReadonlyMap<string, CelRuleTree>;
  readonly isRoot: boolean;
  /** Whether a rule of the node or of a descendant reads the old value. */
  readonly hasTransitions: boolean;
}

type RuleOptions = Pick<Environment, "isNew" | "version">;

/** Compiles the rules of a schema and its descendants. Returns undefined if there are none. */
export function compileRules(
  schema: JSONSchemaProps | undefined,
  isRoot = false,
  options: RuleOptions = {},
): CelRuleTree | undefined {
  if (!schema) return undefined;
  const rules = (schema["x-kubernetes-validations"] ?? []).filter(({ rule }) => rule.trim() !== "");
  const type =
    rules.length > 0 ? typeOfSchema(schema as Schema, { isResource: isRoot }) : undefined;
  const nodeRules = type ? rules.map((rule) => compileRule(rule, type, options)) : [];
  const properties = new Map<string, CelRuleTree>();
  for (const [name, property] of Object.entries(schema.properties ?? {})) {
    const child = compileRules(property, false, options);
    if (child) properties.set(name, child);
  }
  const items = compileRules(itemsOf(schema), false, options);
  const values =
    typeof schema.additionalProperties === "object"
      ? compileRules(schema.additionalProperties, false, options)
      : undefined;
  if (nodeRules.length === 0 && properties.size === 0 && !items && !values) return undefined;
  return {
    schema,
    nodeRules,
    properties,
    isRoot,
    hasTransitions:
      nodeRules.some(({ compiled }) => usesOldSelf(compiled)) ||
      [items, values, ...properties.values()].some((child) => child?.hasTransitions),
    ...(items && { items }),
    ...(values && { values }),
  };
}

export const checkRuleType = ({ kind }: types.Type): string | undefined =>
  kind === "bool" ? undefined : "cel expression must evaluate to a bool";

function compileRule(rule: ValidationRule, self: types.Type, options: RuleOptions): Rule {
  const variables = { self, oldSelf: rule.optionalOldSelf ? types.optional(self) : self };
  const started = performance.now();
  const compiled = compileExpression(rule.rule, {
    ...options,
    variables,
    checkResultType: checkRuleType,
  });
  const message = rule.messageExpression
    ? compileExpression(rule.messageExpression, { ...options, variables })
    : undefined;
  celMetrics.compilation.observe((performance.now() - started) / 1000);
  return { rule, compiled, ...(message && !("error" in message) && { message }) };
}

/** Stops evaluation when the cost budget is exhausted. */
class CostBudgetExhausted extends Error {}

export interface RuleResults {
  readonly errors: readonly FieldError[];
  /**
   * Rule failures that validation ratcheting downgraded to warnings, because the update did not
   * change the value.
   */
  readonly warnings: readonly string[];
}

export function checkRules(
  object: Json,
  rules: CelRuleTree | undefined,
  old: Json | undefined,
  gates: FeatureGates,
): RuleResults {
  const [run, started] = [new RuleEvaluator(gates), performance.now()];
  try {
    if (rules)
      run.check(object, rules, "", old === undefined ? undefined : { value: old }, () => false);
  } catch (e) {
    if (!(e instanceof CostBudgetExhausted)) throw e;
  }
  celMetrics.evaluation.observe((performance.now() - started) / 1000);
  return { errors: run.errors.list, warnings: run.warnings };
}

/**
 * The cost of a part whose rules all held. Its transition rules, if it has any, ran with that same
 * part as the old value.
 */
const heldUnchanged = new PartMemo<{ readonly cost: number; readonly gates: FeatureGates }>();

/** What the rules may cost in one slice of a large object. */
const SLICE_COST_LIMIT = 100_000;

class RuleEvaluator {
  readonly errors: Errors;
  readonly warnings: string[] = [];
  #remainingBudget = PER_OBJECT_COST_BUDGET;
  #costOfSlice = 0;

  constructor(gates: FeatureGates) {
    this.errors = new Errors(gates);
  }

  /** @param unchanged whether an enclosing value is unchanged */
  check(
    value: Json,
    rules: CelRuleTree,
    at: string,
    before: CorrelatedOldValue | undefined,
    unchanged: () => boolean,
  ): void {
    if (value === null) return;
    if (rules.hasTransitions && value !== before?.value)
      return this.#checkAll(value, rules, at, before, unchanged);
    const { gates } = this.errors;
    const held = heldUnchanged.get(value, rules);
    // If the budget ends inside of the part, the error has to say where.
    if (held?.gates === gates && held.cost <= this.#remainingBudget) {
      this.#remainingBudget -= held.cost;
      return;
    }
    const budget = this.#remainingBudget;
    const failures = this.#failures;
    this.#checkAll(value, rules, at, before, unchanged);
    if (this.#failures === failures)
      heldUnchanged.set(value, rules, { cost: budget - this.#remainingBudget, gates });
  }

  get #failures(): number {
    return this.errors.list.length + this.warnings.length;
  }

  #checkAll(
    value: Json,
    rules: CelRuleTree,
    at: string,
    before: CorrelatedOldValue | undefined,
    unchanged: () => boolean,
  ): void {
    const same = before ? lazy(() => isUnchanged(value, before, rules.schema)) : unchanged;
    this.#checkOwnRules(value, rules, at, before, same);
    if (Array.isArray(value)) {
      const found = before && correlateOldItems(rules.schema, before.value);
      if (rules.items)
        for (const [i, item] of value.entries())
          this.check(item, rules.items, `${at}[${i}]`, found?.(item), same);
      return;
    }
    if (!isObject(value)) return;
    const old = isObject(before?.value) ? before.value : undefined;
    const oldValueOf = (name: string): CorrelatedOldValue | undefined =>
      old && Object.hasOwn(old, name) ? { value: old[name]! } : undefined;
    if (rules.values)
      for (const [name, field] of Object.entries(value))
        this.check(field, rules.values, `${at}[${name}]`, oldValueOf(name), same);
    for (const [name, child] of rules.properties)
      if (Object.hasOwn(value, name))
        this.check(value[name]!, child, at === "" ? name : `${at}.${name}`, oldValueOf(name), same);
  }

  #checkOwnRules(
    value: Json,
    { nodeRules, schema, isRoot }: CelRuleTree,
    at: string,
    before: CorrelatedOldValue | undefined,
    unchanged: () => boolean,
  ): void {
    if (nodeRules.length === 0) return;
    const field = at === "" ? "<nil>" : at;
    const type = schema.type ?? "";
    const selfSchema = (isRoot ? withTypeAndObjectMeta(schema as Schema) : schema) as Schema;
    const self = lazy(() => fromJson(value, selfSchema));
    // A missing or null old value has no oldSelf.
    const oldSelf =
      before && before.value !== null ? lazy(() => fromJson(before.value, selfSchema)) : undefined;
    // Older versions of cel-go unwrap an object or a list in an optional variable to plain JSON,
    // which has no formats or list types.
    const losesSchema =
      oldSelf &&
      typeof before?.value === "object" &&
      !this.errors.gates.has("TypedOptionalOldSelf");
    const optionalOldSelf = losesSchema ? lazy(() => fromUntypedJson(before.value)) : oldSelf;
    for (const { rule, compiled, message } of nodeRules) {
      if ("error" in compiled) {
        this.errors.invalid(field, type, `rule compile error: ${compiled.error}`);
        continue;
      }
      const isTransition = usesOldSelf(compiled);
      if (isTransition && !oldSelf && !rule.optionalOldSelf) continue;
      const variables = bindVariables(
        self,
        rule.optionalOldSelf ? () => new Optional(optionalOldSelf?.()) : oldSelf,
      );
      const trimmed = rule.message?.trim() || rule.rule.trim();
      const result = this.#evaluate(compiled, variables, field, type, trimmed);
      if (result === true || result === undefined) continue;
      leaveSlice();
      // As upstream, a message's oldSelf is never optional, and exists only if a rule of this node
      // uses it too.
      const messageVariables = bindVariables(
        self,
        nodeRules.some((other) => usesOldSelf(other.compiled)) ? oldSelf : undefined,
      );
      const why =
        (message && this.#evaluateMessage(message, messageVariables)) ??
        (rule.message ? rule.message.trim() : `failed rule: ${trimmed}`);
      const child = rule.fieldPath ? findField(rule.fieldPath, schema) : undefined;
      const errorPath =
        child && "path" in child ? `${at}${at === "" ? "" : "."}${child.path}` : field;
      const found = failure(
        errorPath,
        this.errors.gates.has("CELErrorShowsValue") ? value : type,
        why,
        rule.reason,
      );
      // Ratcheting: an unchanged invalid value only causes a warning.
      if (!isTransition && unchanged()) this.warnings.push(`${found.field}: ${found.message}`);
      else this.errors.list.push(found);
    }
  }

  #abortEvaluation(field: string, type: string, why: string): never {
    this.errors.invalid(field, type, why);
    throw new CostBudgetExhausted();
  }

  /** Records an error and returns undefined if evaluation fails. */
  #evaluate(
    { program }: CompiledExpression,
    variables: (name: string) => Value | undefined,
    field: string,
    type: string,
    rule: string,
  ): Value | undefined {
    const abortNotice = "no further validation rules will be run";
    const meter = new CostTracker(
      isInSlice() ? SLICE_COST_LIMIT - this.#costOfSlice : PER_CALL_COST_LIMIT,
    );
    let result: Value | undefined;
    let error: Error | undefined;
    try {
      result = program(variables, meter);
    } catch (e) {
      if (!(e instanceof CelError || e instanceof CostExceeded)) throw e;
      leaveSlice();
      error = e;
    }
    this.#costOfSlice += meter.actualCost;
    if (meter.actualCost > this.#remainingBudget)
      this.#abortEvaluation(
        field,
        type,
        `validation failed due to running out of cost budget, ${abortNotice}`,
      );
    this.#remainingBudget -= meter.actualCost;
    if (!error) return result;
    if (error instanceof CostExceeded)
      this.#abortEvaluation(
        field,
        type,
        `'${error.message}': ${abortNotice} due to call cost exceeds limit for rule: ${rule}`,
      );
    if (error.message.startsWith("no such overload"))
      this.errors.invalid(
        field,
        type,
        `'${error.message}': call arguments did not match a supported operator, function or macro signature for rule: ${rule}`,
      );
    else this.errors.invalid(field, type, `${error.message} evaluating rule: ${rule}`);
    return undefined;
  }

  /** Returns undefined unless the expression yields a valid message. */
  #evaluateMessage(
    { program }: CompiledExpression,
    variables: (name: string) => Value | undefined,
  ): string | undefined {
    const meter = new CostTracker(PER_CALL_COST_LIMIT);
    try {
      const text = program(variables, meter);
      const trimmed = typeof text === "string" ? text.trim() : "";
      return trimmed !== "" && Buffer.byteLength(trimmed) <= 5 * 1024 && !trimmed.includes("\n")
        ? trimmed
        : undefined;
    } catch (e) {
      if (!(e instanceof CelError || e instanceof CostExceeded)) throw e;
      return undefined;
    } finally {
      this.#remainingBudget -= meter.actualCost;
    }
  }
}

const usesOldSelf = (compiled: Rule["compiled"]): boolean =>
  !("error" in compiled) && compiled.usedVariables.has("oldSelf");

function bindVariables(
  self: () => Value,
  oldSelf: (() => Value) | undefined,
): (name: string) => Value | undefined {
  return (name) => (name === "self" ? self() : name === "oldSelf" ? oldSelf?.() : undefined);
}

function lazy<T>(make: () => T): () => T {
  let cached: { value: T } | undefined;
  return () => {
    cached ??= { value: make() };
    return cached.value;
  };
}

function failure(
  field: string,
  value: Json,
  detail: string,
  reason: ValidationRule["reason"],
): FieldError {
  const errors = new ErrorList();
  if (reason === "FieldValueForbidden") errors.forbidden(field, detail);
  else if (reason === "FieldValueRequired") errors.required(field, detail);
  else if (typeof value === "object")
    return reason === "FieldValueDuplicate"
      ? { reason, field, message: "Duplicate value" }
      : { reason: "FieldValueInvalid", field, message: `Invalid value: ${detail}` };
  else if (reason === "FieldValueDuplicate") errors.duplicate(field, value);
  else errors.invalid(field, value, detail);
  return errors.list[0]!;
}
