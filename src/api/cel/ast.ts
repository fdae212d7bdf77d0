// The syntax tree of a CEL expression. Macros such as all() are expanded to comprehensions, so the
// checker, the cost estimator and the compiler handle few node types.
import type { Value } from "./model/values.ts";

interface Node {
  /** Unique within a tree. */
  readonly id: number;
  /** The offset in the source of the operator, or of a call's parenthesis. */
  readonly offset: number;
}

export type Literal = Node & { readonly kind: "literal"; readonly value: Value };
export type Ident = Node & { readonly kind: "ident"; readonly name: string };
/**
 * A field selection, operand.field. If `testOnly` is true, the node is the presence test
 * has(operand.field).
 */
export type Select = Node & {
  readonly kind: "select";
  readonly operand: Expr;
  readonly field: string;
  readonly testOnly: boolean;
};
export type Call = Node & {
  readonly kind: "call";
  readonly name: string;
  readonly target?: Expr;
  readonly args: readonly Expr[];
};
export interface Element {
  readonly value: Expr;
  /** The element is omitted if its value is an empty optional. */
  readonly optional: boolean;
}
export interface Entry extends Element {
  readonly key: Expr;
}
export interface Field extends Element {
  readonly name: string;
  readonly offset: number;
}
export type ListLiteral = Node & { readonly kind: "list"; readonly elements: readonly Element[] };
export type MapLiteral = Node & { readonly kind: "map"; readonly entries: readonly Entry[] };
export type Struct = Node & {
  readonly kind: "struct";
  readonly type: string;
  readonly fields: readonly Field[];
};
export type Comprehension = Node & {
  readonly kind: "loop";
  readonly range: Expr;
  /**
   * The loop variable, which holds a list's element or a map's key. In a two-variable loop, it
   * holds the list index or map key.
   */
  readonly iterVar: string;
  /** The second variable, which holds a list's element or a map's value. */
  readonly iterVar2?: string;
  readonly accuVar: string;
  readonly accuInit: Expr;
  readonly condition: Expr;
  readonly step: Expr;
  readonly resultExpr: Expr;
};
/** cel.bind(name, value, body). */
export type Bind = Node & {
  readonly kind: "bind";
  readonly name: string;
  readonly value: Expr;
  readonly body: Expr;
};

export type Expr =
  Literal | Ident | Select | Call | ListLiteral | MapLiteral | Struct | Comprehension | Bind;

/**
 * Returns "a.b.c" for a chain of field selections on an identifier. Such a chain may be the
 * qualified name of a variable or type.
 */
export function qualifiedName(e: Expr): string | undefined {
  let fields = "";
  let at = e;
  for (; at.kind === "select" && !at.testOnly; at = at.operand) fields = `.${at.field}${fields}`;
  return at.kind === "ident" ? at.name + fields : undefined;
}

export function childrenOf(e: Expr): readonly Expr[] {
  switch (e.kind) {
    case "literal":
    case "ident":
      return [];
    case "select":
      return [e.operand];
    case "call":
      return e.target ? [e.target, ...e.args] : e.args;
    case "list":
      return e.elements.map(({ value }) => value);
    case "map":
      return e.entries.flatMap(({ key, value }) => [key, value]);
    case "struct":
      return e.fields.map(({ value }) => value);
    case "loop":
      return [e.range, e.accuInit, e.condition, e.step, e.resultExpr];
    case "bind":
      return [e.value, e.body];
  }
}

/** The accumulator of a macro's loop; no expression can name it. */
export const ACCUMULATOR = "@result";

/** A compilation error and its offset. */
export interface Issue {
  readonly offset: number;
  readonly message: string;
}

/** Formats issues as upstream does: each with its source line and a caret. */
export function formatIssues(source: string, issues: readonly Issue[]): string {
  return issues
    .toSorted((a, b) => a.offset - b.offset)
    .map(({ offset, message }) => {
      if (source === "") return `ERROR: <input>:1:0: ${message}`;
      const before = [...source.slice(0, offset)].join("");
      const line = before.split("\n").length;
      const column = [...before.slice(before.lastIndexOf("\n") + 1)].length;
      const text = source.split("\n")[line - 1] ?? "";
      return `ERROR: <input>:${line}:${column + 1}: ${message}\n | ${text}\n | ${".".repeat(column)}^`;
    })
    .join("\n");
}
