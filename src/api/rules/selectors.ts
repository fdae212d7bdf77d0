// Label and field selectors: their text forms, the LabelSelector object, and matching
// (k8s.io/apimachinery/pkg/labels and pkg/fields), with upstream's error messages.
import type * as metaV1 from "../gen/meta/v1.ts";
import { labelValue, qualifiedName } from "../names.ts";
import { parseInt64 } from "./int64.ts";

/** A selector is invalid. */
export class SelectorError extends Error {
  override name = "SelectorError";
}

export type Operator = "in" | "notin" | "=" | "==" | "!=" | "exists" | "!" | "gt" | "lt";

export interface Requirement {
  readonly key: string;
  readonly operator: Operator;
  /** Sorted; empty for "exists" and "!". */
  readonly values: readonly string[];
}

export type Labels = Readonly<Record<string, string>> | undefined;

/**
 * The maximum number of terms in a selector string. It is limited because a list or watch evaluates
 * every term for every object.
 */
const MAX_TERMS = 1000;

function checkTerms(count: number): void {
  if (count > MAX_TERMS)
    throw new SelectorError(`a selector may have at most ${MAX_TERMS} terms, got ${count}`);
}

const longLists = new WeakMap<readonly string[], ReadonlySet<string>>();

function has(values: readonly string[], value: string): boolean {
  if (values.length <= 32) return values.includes(value);
  if (!longLists.has(values)) longLists.set(values, new Set(values));
  return longLists.get(values)!.has(value);
}

function requirement(key: string, operator: Operator, values: string[]): Requirement {
  const keyError = qualifiedName(key);
  if (keyError.length > 0)
    throw new SelectorError(`key: Invalid value: ${JSON.stringify(key)}: ${keyError.join("; ")}`);
  if ((operator === "in" || operator === "notin") && values.length === 0)
    throw new SelectorError(
      "values: Invalid value: []: for 'in', 'notin' operators, values set can't be empty",
    );
  for (let i = 0; i < values.length; i++) {
    const v = values[i]!;
    if ((operator === "gt" || operator === "lt") && parseInt64(v) === undefined)
      throw new SelectorError(
        `values[${i}]: Invalid value: ${JSON.stringify(v)}: for 'Gt', 'Lt' operators, the value must be an integer`,
      );
    const errors = labelValue(v);
    if (errors.length > 0)
      throw new SelectorError(
        `values[${i}][${key}]: Invalid value: ${JSON.stringify(v)}: ${errors.join("; ")}`,
      );
  }
  return { key, operator, values: [...new Set(values)].sort() };
}

/** Whether a label's value, or its absence, satisfies a requirement. */
export function satisfiesRequirement(
  { operator, values }: Pick<Requirement, "operator" | "values">,
  value: string | undefined,
): boolean {
  switch (operator) {
    case "=":
    case "==":
      return value === values[0];
    case "in":
      return value !== undefined && has(values, value);
    case "!=":
    case "notin":
      return value === undefined || !has(values, value);
    case "exists":
      return value !== undefined;
    case "!":
      return value === undefined;
    default: {
      const [number, bound] = [parseInt64(value), parseInt64(values[0])];
      return (
        number !== undefined &&
        bound !== undefined &&
        (operator === "gt" ? number > bound : number < bound)
      );
    }
  }
}

/** A label's value; undefined where it is absent. */
export const labelOf = (labels: Labels, key: string) =>
  labels !== undefined && Object.hasOwn(labels, key) ? labels[key] : undefined;

/** Matches labels. Without requirements it matches everything. */
export class LabelSelector {
  readonly requirements: readonly Requirement[];
  /** Matches no object at all. */
  readonly isNothing: boolean;
  constructor(requirements: readonly Requirement[], isNothing = false) {
    this.requirements = requirements;
    this.isNothing = isNothing;
  }
  /** Matches every object. */
  get isEverything(): boolean {
    return !this.isNothing && this.requirements.length === 0;
  }
  matches(labels: Labels): boolean {
    if (this.isNothing) return false;
    for (const r of this.requirements)
      if (!satisfiesRequirement(r, labelOf(labels, r.key))) return false;
    return true;
  }
  /** The one value that the selector demands for a key, if there is one. */
  requiresExact(key: string): string | undefined {
    const r = this.requirements.find(
      (q) =>
        q.key === key &&
        (q.operator === "=" ||
          q.operator === "==" ||
          (q.operator === "in" && q.values.length === 1)),
    );
    return r?.values[0];
  }
  toString(): string {
    return this.requirements.map(formatRequirement).join(",");
  }
}

function formatRequirement(r: Requirement): string {
  switch (r.operator) {
    case "exists":
      return r.key;
    case "!":
      return `!${r.key}`;
    case "in":
    case "notin":
      return `${r.key} ${r.operator} (${r.values.join(",")})`;
    case "gt":
      return `${r.key}>${r.values[0]}`;
    case "lt":
      return `${r.key}<${r.values[0]}`;
    default:
      return `${r.key}${r.operator}${r.values[0]}`;
  }
}

export const everything = new LabelSelector([]);
export const nothing = new LabelSelector([], true);

const TOKEN = /\s*(?:(==|!=|[=!<>(),])|([^\s=!<>(),]+))/y;
const BINARY_OPERATORS = "in, notin, =, ==, !=, gt, lt";
const operators: Record<string, Operator> = {
  in: "in",
  notin: "notin",
  "=": "=",
  "==": "==",
  "!=": "!=",
  ">": "gt",
  "<": "lt",
};

class LabelParser {
  readonly #tokens: { text: string; word: boolean }[] = [];
  #at = 0;
  constructor(text: string) {
    for (let m = TOKEN.exec(text); m; m = TOKEN.exec(text))
      this.#tokens.push({ text: m[0].trim(), word: m[2] !== undefined });
  }

  #peek(): { text: string; word: boolean } {
    return this.#tokens[this.#at] ?? { text: "", word: false };
  }
  #next() {
    const t = this.#peek();
    this.#at++;
    return t;
  }

  parse(): Requirement[] {
    const list: Requirement[] = [];
    for (;;) {
      const t = this.#peek();
      if (this.#at >= this.#tokens.length) return list;
      if (!t.word && t.text !== "!")
        throw new SelectorError(`found '${t.text}', expected: !, identifier, or 'end of string'`);
      try {
        list.push(this.#requirement());
      } catch (error) {
        if (!(error instanceof SelectorError)) throw error;
        throw new SelectorError(`unable to parse requirement: ${error.message}`);
      }
      if (this.#at >= this.#tokens.length) return list;
      const comma = this.#next();
      if (comma.text !== ",")
        throw new SelectorError(`found '${comma.text}', expected: ',' or 'end of string'`);
      const after = this.#peek();
      if (!after.word && after.text !== "!")
        throw new SelectorError(`found '${after.text}', expected: identifier after ','`);
    }
  }

  #requirement(): Requirement {
    let key = this.#next();
    const negated = key.text === "!";
    if (negated) key = this.#next();
    if (!key.word) throw new SelectorError(`found '${key.text}', expected: identifier`);
    const t = this.#peek();
    if (negated) return requirement(key.text, "!", []);
    if (this.#at >= this.#tokens.length || t.text === ",")
      return requirement(key.text, "exists", []);
    this.#at++;
    const operator = Object.hasOwn(operators, t.text) ? operators[t.text] : undefined;
    if (operator === undefined)
      throw new SelectorError(`found '${t.text}', expected: ${BINARY_OPERATORS}`);
    if (operator === "in" || operator === "notin")
      return requirement(key.text, operator, this.#set());
    const value = this.#peek();
    if (this.#at >= this.#tokens.length || value.text === ",")
      return requirement(key.text, operator, [""]);
    if (!value.word) throw new SelectorError(`found '${value.text}', expected: identifier`);
    this.#at++;
    return requirement(key.text, operator, [value.text]);
  }

  #set(): string[] {
    const open = this.#next();
    if (open.text !== "(") throw new SelectorError(`found '${open.text}' expected: '('`);
    const values: string[] = [];
    let wantValue = true;
    for (;;) {
      const t = this.#next();
      if (t.word) {
        if (!wantValue) throw new SelectorError(`found '${t.text}', expected: ',' or ')'`);
        values.push(t.text);
        wantValue = false;
      } else if (t.text === ",") {
        if (wantValue) values.push("");
        wantValue = true;
      } else if (t.text === ")") {
        // "(a,)" includes the empty value, and "()" has only that value.
        if (wantValue) values.push("");
        return values;
      } else throw new SelectorError(`found '${t.text}', expected: ',', or identifier`);
    }
  }
}

const byKey = (a: Requirement, b: Requirement): number =>
  a.key < b.key ? -1 : a.key > b.key ? 1 : 0;

/** Reads `app=web,tier in (a,b),!canary`. Throws a SelectorError. */
export function parseLabelSelector(text: string): LabelSelector {
  const requirements = new LabelParser(text).parse();
  checkTerms(requirements.length);
  return new LabelSelector(requirements.sort(byKey));
}

/**
 * Builds a selector that requires key=value for each label. An empty set of labels matches
 * everything.
 */
export function selectorFromSet(labels: Labels): LabelSelector {
  const keys = Object.keys(labels ?? {}).sort();
  return new LabelSelector(keys.map((key) => ({ key, operator: "=", values: [labels![key]!] })));
}

/** The operators of matchExpressions. */
export const expressionOperators: Readonly<Record<string, Operator>> = {
  In: "in",
  NotIn: "notin",
  Exists: "exists",
  DoesNotExist: "!",
};

/**
 * Compiles a metav1.LabelSelector. A missing selector matches nothing, and an empty one matches
 * everything. Throws a SelectorError.
 */
export function labelSelectorAsSelector(
  selector: metaV1.LabelSelector | null | undefined,
): LabelSelector {
  if (selector === undefined || selector === null) return nothing;
  const list: Requirement[] = [];
  for (const [key, v] of Object.entries(selector.matchLabels ?? {}))
    list.push(requirement(key, "=", [v]));
  for (const e of selector.matchExpressions ?? []) {
    const operator = Object.hasOwn(expressionOperators, e.operator)
      ? expressionOperators[e.operator]
      : undefined;
    if (operator === undefined)
      throw new SelectorError(
        `${JSON.stringify(e.operator)} is not a valid label selector operator`,
      );
    if ((operator === "exists" || operator === "!") && (e.values?.length ?? 0) > 0)
      throw new SelectorError(
        "values: Invalid value: values set must be empty for exists and does not exist",
      );
    list.push(requirement(e.key, operator, [...(e.values ?? [])]));
  }
  if (list.length === 0) return everything;
  return new LabelSelector(list.sort(byKey));
}

/**
 * The text of a LabelSelector object as kubectl prints it: "a=b,c in (d)"; "<none>" when absent or
 * empty.
 */
export function formatLabelSelector(selector: metaV1.LabelSelector | null | undefined): string {
  const s = labelSelectorAsSelector(selector);
  return s.toString() || "<none>";
}

export interface FieldRequirement {
  /** A path such as "spec.nodeName". */
  readonly field: string;
  readonly operator: "=" | "!=";
  readonly value: string;
}

/** Matches fields by name. Without requirements it matches everything. */
export class FieldSelector {
  readonly requirements: readonly FieldRequirement[];
  constructor(requirements: readonly FieldRequirement[]) {
    this.requirements = requirements;
  }
  get isEverything(): boolean {
    return this.requirements.length === 0;
  }
  /** `get` gives a field's value, "" when it is absent. */
  matches(get: (field: string) => string): boolean {
    for (const r of this.requirements)
      if ((get(r.field) === r.value) !== (r.operator === "=")) return false;
    return true;
  }
  requiresExact(field: string): string | undefined {
    return this.requirements.find((r) => r.field === field && r.operator === "=")?.value;
  }
  toString(): string {
    return this.requirements
      .map((r) => `${r.field}${r.operator}${r.value.replace(/[\\,=]/g, "\\$&")}`)
      .join(",");
  }
}

/** The selector for one value of a field, which may have any characters. */
export const fieldEquals = (field: string, value: string): string =>
  new FieldSelector([{ field, operator: "=", value }]).toString();

function unescapeValue(text: string): string {
  return text.replace(/\\(.)?|[,=]/g, (match, c: string | undefined) => {
    if (c === "\\" || c === "," || c === "=") return c;
    throw new SelectorError(
      match.startsWith("\\")
        ? `invalid field selector: invalid escape sequence: ${match}`
        : `invalid field selector: unescaped character in value: '${match}'`,
    );
  });
}

/**
 * Reads `metadata.name=x,status.phase!=Running`; `\` escapes `,`, `=` and itself. Throws a
 * SelectorError.
 */
export function parseFieldSelector(text: string): FieldSelector {
  const list: FieldRequirement[] = [];
  // Sorted, so that the order of the terms makes no difference to authorizers and their caches.
  for (const term of text.match(/(?:\\.|[^,\\])+|\\$/gs)?.sort() ?? []) {
    const m = /^((?:\\.|[^=!\\])*?)(!=|==|=)(.*)$/s.exec(term);
    if (!m) throw new SelectorError(`invalid selector: '${text}'; can't understand '${term}'`);
    list.push({ field: m[1]!, operator: m[2] === "!=" ? "!=" : "=", value: unescapeValue(m[3]!) });
  }
  checkTerms(list.length);
  return new FieldSelector(list);
}

/**
 * A field selector's requirements, for authorization. An invalid selector has none, and the handler
 * rejects it later.
 */
export function fieldRequirements(text: string | undefined): readonly FieldRequirement[] {
  if (!text) return [];
  try {
    return parseFieldSelector(text).requirements;
  } catch (error) {
    if (error instanceof SelectorError) return [];
    throw error;
  }
}

/** Like {@link fieldRequirements}, for a label selector. */
export function labelRequirements(text: string | undefined): readonly Requirement[] {
  if (!text) return [];
  try {
    return parseLabelSelector(text).requirements;
  } catch (error) {
    if (error instanceof SelectorError) return [];
    throw error;
  }
}
