// JSONPath for kubectl and CRD printer columns (k8s.io/client-go/util/jsonpath): a single action,
// without range, end or literal text.
//
// Existing JSONPath libraries follow RFC 9535, whose filters, unions and escapes differ from
// client-go's.
import { isObject } from "./equal.ts";

type Json = unknown;
/** Maps values to their matches. Throws a PathError on a type mismatch. */
type Step = (values: readonly Json[]) => Json[];

/**
 * A JSONPath syntax error, or an evaluation error such as indexing a value that is not an array.
 */
export class PathError extends Error {
  override name = "PathError";
}

export interface Path {
  /** Returns the values that the path selects; none if members are missing. Throws a PathError. */
  find(value: Json): Json[];
}

/** Reads the text between the braces, such as `.spec.ports[0].name`. Throws a PathError. */
export function parsePath(text: string): Path {
  const parser = new Parser(text);
  const step = sequence(parser.steps());
  return { find: (value) => step([value]) };
}

const sequence =
  (steps: readonly Step[]): Step =>
  (values) =>
    steps.reduce<Json[]>((found, step) => step(found), [...values]);

const field =
  (name: string): Step =>
  (values) =>
    values.flatMap((v) => (isObject(v) && Object.hasOwn(v, name) ? [v[name]] : []));

const members = (value: Json): Json[] => {
  // As in client-go, a wildcard on a string selects its bytes.
  if (typeof value === "string") return [...Buffer.from(value)];
  if (Array.isArray(value)) return value;
  return isObject(value) ? Object.values(value) : [];
};

const wildcard: Step = (values) => values.flatMap(members);

const descend: Step = (values) =>
  values.flatMap((value) => {
    const children = members(value);
    return children.length > 0 ? [value, ...descend(children)] : [];
  });

const constant =
  (value: Json): Step =>
  (values) =>
    values.map(() => value);

const TERMINATORS = " \t\r\n.,[]$@{}";

class Parser {
  readonly #text: string;
  #offset = 0;

  constructor(text: string) {
    this.#text = text;
  }

  steps(): Step[] {
    const steps: Step[] = [];
    let wasRecursive = false;
    while (this.#offset < this.#text.length) {
      const recursive: boolean = this.#consume("..");
      if (recursive) {
        if (wasRecursive) throw new PathError("invalid multiple recursive descent");
        steps.push(descend);
        if (/[\p{L}\p{Nd}_]/u.test(this.#next)) steps.push(this.#field());
      } else if (this.#consume("[?(")) steps.push(this.#filter());
      else if (this.#consume(".")) steps.push(this.#field());
      else if (this.#consume("[")) steps.push(...this.#brackets());
      else if (/["']/.test(this.#next)) steps.push(this.#quoted());
      else if (/[-+\d]/.test(this.#next)) steps.push(this.#number());
      else if (/[ @$]/.test(this.#next)) {
        this.#offset++;
        continue;
      } else steps.push(this.#word());
      wasRecursive = recursive && steps.at(-1) === descend;
    }
    return steps;
  }

  get #next(): string {
    return this.#text[this.#offset] ?? "";
  }

  #consume(what: string): boolean {
    if (!this.#text.startsWith(what, this.#offset)) return false;
    this.#offset += what.length;
    return true;
  }

  #until(ends: (char: string) => boolean): string {
    const from = this.#offset;
    while (this.#offset < this.#text.length && !ends(this.#next))
      this.#offset += this.#next === "\\" ? 2 : 1;
    return this.#text.slice(from, this.#offset);
  }

  #field(): Step {
    const name = this.#until((c) => TERMINATORS.includes(c));
    return name === "*" ? wildcard : field(name.replaceAll("\\", ""));
  }

  #word(): Step {
    if (!/[\p{L}\p{Nd}_]/u.test(this.#next))
      throw new PathError(`unrecognized character in action: ${JSON.stringify(this.#next)}`);
    const word = this.#until((c) => TERMINATORS.includes(c));
    if (word === "true" || word === "false") return constant(word === "true");
    return () => {
      throw new PathError(`unrecognized identifier ${word}`);
    };
  }

  #number(): Step {
    const [text = ""] = /^[-+]?[\d.]*/.exec(this.#text.slice(this.#offset)) ?? [];
    this.#offset += text.length;
    const value = Number(text);
    if (text === "" || Number.isNaN(value)) throw new PathError(`cannot parse number ${text}`);
    return constant(value);
  }

  #quoted(): Step {
    const quote = this.#next;
    const from = ++this.#offset;
    for (; this.#next !== quote || this.#text[this.#offset - 1] === "\\"; this.#offset++)
      if (this.#offset >= this.#text.length) throw new PathError("unterminated quoted string");
    const text = this.#text
      .slice(from, this.#offset++)
      .replace(/\\(.)/g, (_, c: string) => ({ n: "\n", t: "\t", r: "\r" })[c] ?? c);
    return () => [text];
  }

  /** Unions, keys, indexes and slices. */
  #brackets(): Step[] {
    const end = this.#text.indexOf("]", this.#offset);
    if (end < 0) throw new PathError("unterminated array");
    const text = this.#text.slice(this.#offset, end);
    this.#offset = end + 1;
    const parts = text.split(",");
    if (parts.length > 1) {
      const union = parts.map((part) => sequence(new Parser(`[${part.trim()}]`).steps()));
      return [(values) => union.flatMap((step) => step(values))];
    }
    const [, key] = /^'([^']*)'$/.exec(text) ?? [];
    if (key !== undefined) return new Parser(`.${key}`).steps();
    return [slice(text === "*" ? ":" : text)];
  }

  #filter(): Step {
    const from = this.#offset;
    let quote = "";
    for (; quote !== "" || this.#next !== ")"; this.#offset++) {
      if (this.#offset >= this.#text.length) throw new PathError("unterminated filter");
      if (quote === "" && /["']/.test(this.#next)) quote = this.#next;
      else if (this.#next === quote && this.#text[this.#offset - 1] !== "\\") quote = "";
    }
    const text = this.#text.slice(from, this.#offset++);
    if (!this.#consume("]")) throw new PathError("unclosed array expect ]");
    const [, left = text, operator, right = ""] = /^([^!<>=]+)([!<>=]+)(.+?)$/.exec(text) ?? [];
    return filter(
      sequence(new Parser(left).steps()),
      operator,
      sequence(new Parser(right).steps()),
    );
  }
}

/**
 * Parses an array index or slice, such as "1", "-1", "1:3" or "::2". An index is treated as a
 * one-element slice.
 */
function slice(text: string): Step {
  const parts = /^(-?\d*)(:-?\d*)?(:-?\d*)?$/.exec(text);
  if (!parts) throw new PathError(`invalid array index ${text}`);
  const read = (part: string | undefined) =>
    part === undefined || part === "" || part === ":" ? undefined : Number(part.replace(":", ""));
  const [first, step = 1] = [read(parts[1]), read(parts[3])];
  const single = parts[2] === undefined;
  return (values) =>
    values.flatMap((value) => {
      if (value === null || value === undefined) return [];
      if (!Array.isArray(value)) throw new PathError("not an array or slice");
      const { length } = value;
      const from = (first ?? 0) < 0 ? first! + length : (first ?? 0);
      const given = single ? (first ?? 0) + 1 : (read(parts[2]) ?? length);
      const to = given < 0 || (single && given === 0) ? given + length : given;
      if (from === to) return [];
      if (from < 0 || from >= length || to < 0 || to > length || from > to)
        throw new PathError("array index out of bounds");
      if (step <= 0) throw new PathError("step must be > 0");
      return value.slice(from, to).filter((_, i) => i % step === 0);
    });
}

const comparisons: Readonly<
  Record<string, (a: string | number | boolean, b: string | number | boolean) => boolean>
> = {
  "==": (a, b) => a === b,
  "!=": (a, b) => a !== b,
  "<": (a, b) => a < b,
  "<=": (a, b) => a <= b,
  ">": (a, b) => a > b,
  ">=": (a, b) => a >= b,
};

function filter(left: Step, operator: string | undefined, right: Step): Step {
  const atMostOne = (found: Json[]) => {
    if (found.length > 1) throw new PathError("can only compare one element at a time");
    return found;
  };
  const passes = (item: Json): boolean => {
    if (operator === undefined) return left([item]).length > 0;
    const [a] = atMostOne(left([item]));
    const [b] = atMostOne(right([item]));
    if (a === undefined || b === undefined) return false;
    const compare = comparisons[operator];
    if (!compare) throw new PathError(`unrecognized filter operator ${operator}`);
    // Go treats integers and floats as different types.
    if (
      typeof a !== typeof b ||
      typeof a === "object" ||
      Number.isInteger(a) !== Number.isInteger(b)
    )
      throw new PathError("incompatible types for comparison");
    return compare(a as string, b as string);
  };
  return (values) =>
    values.flatMap((value) => {
      if (!Array.isArray(value))
        throw new PathError("not an array or slice, and cannot be filtered");
      return value.filter(passes);
    });
}
