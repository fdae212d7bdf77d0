// Compiles KWOK's Stage objects into rules.
import {
  type CompiledExpression,
  CostTracker,
  compileExpression,
  fromUntypedJson,
  types,
} from "../../api/cel/mod.ts";
import { fieldAt, type KubeObject } from "../../api/object.ts";
import { duration } from "../../api/options/option.ts";
import type { FuncMap } from "../../api/template/functions.ts";
import { compileGoTemplate } from "../../api/template/run.ts";
import { compileJq } from "../jq/run.ts";
import { quoted, templateFunctions } from "./functions.ts";
import type { StageContext, StageRule, Step } from "./rule.ts";
import type {
  ExpressionFrom,
  MatchExpression,
  Stage,
  StageFinalizers,
  StagePatch,
  StageStep,
} from "./types.ts";
import { yaml } from "./yaml.ts";

type Test = (object: KubeObject) => boolean;

/** The CEL cost limit of one expression. */
const CEL_LIMIT = 1_000_000;

function cel(source: string): (object: KubeObject) => unknown {
  const compiled: CompiledExpression | { error: string } = compileExpression(source, {
    variables: { self: types.dynType },
  });
  if ("error" in compiled) throw new Error(compiled.error);
  return (object) =>
    compiled.program(
      (name) => (name === "self" ? fromUntypedJson(object) : undefined),
      new CostTracker(CEL_LIMIT),
    );
}

function compileMatchExpression({
  cel: byCel,
  jq,
  key = jq?.key,
  operator = jq?.operator,
  values = jq?.values ?? [],
}: MatchExpression): Test {
  if (byCel) {
    const run = cel(byCel.expression);
    return (object) => {
      try {
        return run(object) === true;
      } catch {
        // An object that lacks a referenced field does not match.
        return false;
      }
    };
  }
  if (!key) throw new Error("a match expression needs a key, jq or cel");
  const run = compileJq(key);
  const has = (object: KubeObject) =>
    run(object)?.some((v) => typeof v !== "object" && values.includes(String(v))) ?? false;
  const exists = (object: KubeObject) => (run(object)?.length ?? 0) > 0;
  const isSetOperator = operator === "In" || operator === "NotIn";
  if (!isSetOperator && operator !== "Exists" && operator !== "DoesNotExist")
    throw new Error(`${key}: operator ${JSON.stringify(operator)} is not supported`);
  if (isSetOperator && values.length === 0)
    throw new Error(`${key}: for 'in', 'notin' operators, values set can't be empty`);
  if (!isSetOperator && values.length > 0)
    throw new Error(`${key}: values set must be empty for exists and does not exist`);
  if (operator === "In") return has;
  if (operator === "NotIn") return (object) => !has(object);
  if (operator === "Exists") return exists;
  return (object) => !exists(object);
}

const hasAll =
  (required: Readonly<Record<string, string>>, field: "labels" | "annotations"): Test =>
  ({ metadata }) =>
    Object.entries(required).every(([key, value]) => metadata[field]?.[key] === value);

/**
 * Compiles a CEL or jq expression into a function that returns its first result. Returns undefined
 * if no expression is set.
 */
function valueFrom(
  from: ExpressionFrom | undefined,
): ((object: KubeObject) => unknown) | undefined {
  if (from?.cel) return cel(from.cel.expression);
  const source = from?.jq?.expression ?? from?.expressionFrom;
  if (!source) return undefined;
  const run = compileJq(source);
  return (object) => run(object)?.[0];
}

const durationOption = duration(0, "");

/** Compiles a delay. The expression may yield a timestamp or a duration. */
function compileDelay(
  fixed: number | undefined,
  from: ExpressionFrom | undefined,
): (object: KubeObject, now: number) => number | undefined {
  const value = valueFrom(from);
  if (!value) return () => fixed;
  return (object, now) => {
    const evaluated = value(object);
    if (typeof evaluated !== "string" || evaluated === "")
      return evaluated === "" ? undefined : fixed;
    if (/^\d{4}-/.test(evaluated)) return Date.parse(evaluated) - now;
    try {
      return durationOption.parse(evaluated);
    } catch {
      // As in KWOK, an invalid value is ignored.
      return fixed;
    }
  };
}

function finalizers({
  add = [],
  remove = [],
  empty,
}: StageFinalizers): (present: readonly string[]) => string[] {
  const removed = new Set(remove.map((f) => f.value));
  return (present) => {
    const kept = empty ? [] : present.filter((f) => !removed.has(f));
    return [...kept, ...add.map((f) => f.value).filter((f) => !kept.includes(f))];
  };
}

const patchTypes = {
  "": undefined,
  json: "json",
  merge: "merge",
  strategic: "strategic",
  apply: "apply",
} as const;

type StepBuilder = (object: KubeObject, context: StageContext) => Step[];

/** Compiles a template whose output is YAML. */
function compileTemplate(
  text: string,
  functions: (context: StageContext, object: KubeObject) => FuncMap,
): (o: KubeObject, a: StageContext) => unknown {
  let context!: StageContext;
  let object!: KubeObject;
  // The parser needs the functions' names now, but they are bound to an object only when the
  // template runs.
  const names = Object.keys(
    functions({ now: "", nodeIp: () => undefined, podIp: () => undefined }, { metadata: {} }),
  );
  const lateBound = Object.fromEntries(
    names.map((name) => [name, (...args: never[]) => functions(context, object)[name]!(...args)]),
  );
  const render = compileGoTemplate(text.trim(), lateBound);
  return (o, a) => {
    [object, context] = [o, a];
    return yaml().decodeYaml(render(o)).value;
  };
}

function compilePatch(
  { subresource, root, template: text = "", type = "", impersonation }: StagePatch,
  builtInKind: boolean,
): StepBuilder {
  if (impersonation)
    throw new Error("impersonation is not supported: all writes are the simulation's own");
  if (!Object.hasOwn(patchTypes, type) || type === "apply")
    throw new Error(`unknown patch type ${type}`);
  const patchType =
    patchTypes[type as keyof typeof patchTypes] ?? (builtInKind ? "strategic" : "merge");
  const render = compileTemplate(text, templateFunctions);
  return (object, context) => {
    let body = render(object, context);
    if (body === null || body === undefined) return [];
    if (root && patchType === "json")
      body = (body as { path: string }[]).map((op) => ({ ...op, path: `/${root}${op.path}` }));
    else if (root) body = { [root]: body };
    return [{ type: "patch", patchType, body, ...(subresource ? { subresource } : {}) }];
  };
}

function compileStep(s: StageStep, builtInKind: boolean): StepBuilder[] {
  const builders: StepBuilder[] = [];
  const { event, finalizers: finalizerChanges, apply } = s;
  if (event) builders.push(() => [{ type: "event", event }]);
  if (finalizerChanges) {
    const updateFinalizers = finalizers(finalizerChanges);
    builders.push(() => [{ type: "finalizers", updateFinalizers }]);
  }
  if (s.delete) builders.push(() => [{ type: "delete" }]);
  else if (s.patch) builders.push(compilePatch(s.patch, builtInKind));
  if (apply) {
    if (apply.impersonation)
      throw new Error("impersonation is not supported: all writes are the simulation's own");
    const patchType = patchTypes[(apply.type ?? "") as keyof typeof patchTypes] ?? "apply";
    if (patchType === "json") throw new Error("unknown apply type json");
    const render = compileTemplate(apply.template ?? "", templateFunctions);
    const { subresource } = apply;
    builders.push((object, context) => [
      {
        type: "apply",
        patchType,
        object: render(object, context) as KubeObject,
        ...(subresource ? { subresource } : {}),
      },
    ]);
  }
  return builders;
}

/** The known fields by path, so that a misspelled one is rejected. */
const fields: Readonly<Record<string, string>> = {
  spec: "resourceRef selector weight weightFrom delay immediateNextStage next steps",
  "spec.selector": "matchLabels matchAnnotations matchExpressions",
  "spec.delay": "durationMilliseconds durationFrom jitterDurationMilliseconds jitterDurationFrom",
  "spec.next": "event finalizers delete patches statusTemplate statusSubresource statusPatchAs",
};

function checkFields(stage: Stage): void {
  for (const [path, known] of Object.entries(fields)) {
    const found = fieldAt(stage, path) ?? {};
    const unknown = Object.keys(found).find((name) => !known.split(" ").includes(name));
    if (unknown !== undefined) throw new Error(`unknown field "${path}.${unknown}"`);
  }
}

/**
 * Returns `spec.steps` if it is set, and otherwise converts `spec.next` to the equivalent steps.
 */
function stepsOf({ spec: { steps = [], next } }: Stage): StageStep[] {
  if (steps.length > 0 || !next) return steps;
  const {
    event,
    finalizers: finalizerChanges,
    patches = [],
    statusTemplate,
    statusSubresource = "status",
    statusPatchAs,
  } = next;
  const status: StagePatch[] = statusTemplate
    ? [
        {
          subresource: statusSubresource,
          root: "status",
          template: statusTemplate,
          ...(statusPatchAs ? { impersonation: statusPatchAs } : {}),
        },
      ]
    : [];
  return [
    ...(event ? [{ event }] : []),
    ...(finalizerChanges ? [{ finalizers: finalizerChanges }] : []),
    ...(patches.length > 0 ? patches : status).map((p) => ({ patch: p })),
    ...(next.delete ? [{ delete: true }] : []),
  ];
}

/**
 * Returns undefined for a stage without a selector, which KWOK also ignores.
 * @throws {Error} with the stage's name if it is invalid or unsupported
 */
export function compileStage(stage: Stage): StageRule | undefined {
  const { spec } = stage;
  const name = stage.metadata?.name ?? "";
  try {
    if (!spec?.resourceRef?.kind) throw new Error("spec.resourceRef.kind: Required value");
    checkFields(stage);
    if (!spec.selector) return undefined;
    const { apiGroup = "v1", kind } = spec.resourceRef;
    const { matchLabels = {}, matchAnnotations = {}, matchExpressions = [] } = spec.selector;
    const tests = [
      hasAll(matchLabels, "labels"),
      hasAll(matchAnnotations, "annotations"),
      ...matchExpressions.map(compileMatchExpression),
    ];
    const {
      durationMilliseconds = 0,
      durationFrom,
      jitterDurationMilliseconds,
      jitterDurationFrom,
    } = spec.delay ?? {};
    const minDelay = compileDelay(durationMilliseconds, durationFrom);
    const maxDelay = compileDelay(jitterDurationMilliseconds, jitterDurationFrom);
    const weight = valueFrom(spec.weightFrom);
    const isPodOrNode = apiGroup === "v1" && (kind === "Pod" || kind === "Node");
    const builders = stepsOf(stage).flatMap((s) => compileStep(s, isPodOrNode));
    return {
      name,
      kind: `${apiGroup}/${kind}`,
      immediateNextStage: spec.immediateNextStage ?? false,
      matches: (object) => tests.every((test) => test(object)),
      weight(object) {
        const evaluated = weight?.(object);
        if (evaluated === undefined || evaluated === null) return spec.weight ?? 0;
        return Number.isNaN(Number(evaluated)) ? undefined : Math.trunc(Number(evaluated));
      },
      delay(object, now, random) {
        const [from, to] = [minDelay(object, now), maxDelay(object, now)];
        if (from === undefined) return 0;
        return Math.max(
          0,
          to === undefined ? from : to <= from ? to : from + random() * (to - from),
        );
      },
      steps: (object, context) => builders.flatMap((make) => make(object, context)),
    };
  } catch (error) {
    throw new Error(`stage ${quoted(name)}: ${(error as Error).message}`);
  }
}
