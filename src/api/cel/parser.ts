// A recursive descent parser for CEL.
import type { Element, Entry, Expr, Field, Issue } from "./ast.ts";
import { childrenOf, qualifiedName } from "./ast.ts";
import { SyntaxIssue, type Token, tokenize } from "./lexer.ts";
import { ExprFactory, expandCall, type OptionalMacros } from "./macros.ts";

/** Upstream's nesting limit. */
const MAX_DEPTH = 250;
/**
 * Limits chains such as `1+1+…`, so that the stack's size never decides whether a rule is valid.
 * Upstream allows 250 levels, each of which a macro can expand to four.
 */
const MAX_HEIGHT = 4 * MAX_DEPTH;
const MAX_CODE_POINTS = 100_000;

/** Binary operators and their function names, lowest precedence first. */
const levels: readonly Readonly<Record<string, string>>[] = [
  { "||": "_||_" },
  { "&&": "_&&_" },
  { "==": "_==_", "!=": "_!=_", "<": "_<_", "<=": "_<=_", ">": "_>_", ">=": "_>=_", in: "@in" },
  { "+": "_+_", "-": "_-_" },
  { "*": "_*_", "/": "_/_", "%": "_%_" },
];

const LOGICAL_LEVELS = 2;

const reserved = new Set(
  "as break const continue else false for function if import in let loop null package namespace return true var void while".split(
    " ",
  ),
);
const constants: Readonly<Record<string, boolean | null>> = {
  true: true,
  false: false,
  null: null,
};
const OPERAND =
  "{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}";

export function parse(
  source: string,
  macros: OptionalMacros,
): { expr: Expr } | { issues: Issue[] } {
  const size = [...source].length;
  if (size > MAX_CODE_POINTS)
    return {
      issues: [
        {
          offset: 0,
          message: `expression code point size exceeds limit: size: ${size}, limit ${MAX_CODE_POINTS}`,
        },
      ],
    };
  try {
    const expr = new Parser(tokenize(source), new ExprFactory(macros)).parse();
    checkHeight(expr);
    return { expr };
  } catch (e) {
    if (e instanceof SyntaxIssue) return { issues: [{ offset: e.offset, message: e.message }] };
    throw e;
  }
}

function checkHeight(root: Expr): void {
  // A macro can use one node twice.
  let level: ReadonlySet<Expr> = new Set([root]);
  for (let height = 0; level.size > 0; height++) {
    if (height > MAX_HEIGHT) throw new SyntaxIssue(root.offset, "max recursion depth exceeded");
    level = new Set([...level].flatMap(childrenOf));
  }
}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #factory: ExprFactory;
  #next = 0;
  #depth = 0;

  constructor(tokens: readonly Token[], factory: ExprFactory) {
    this.#tokens = tokens;
    this.#factory = factory;
  }

  parse(): Expr {
    const expr = this.#expression();
    const token = this.#peek();
    if (token.kind !== "end")
      throw new SyntaxIssue(
        token.offset,
        `Syntax error: extraneous input '${token.text}' expecting <EOF>`,
      );
    return expr;
  }

  #peek(): Token {
    return this.#tokens[this.#next]!;
  }

  #consume(): Token {
    return this.#tokens[this.#next++]!;
  }

  /** Consumes the next token if it is this symbol. */
  #accept(symbol: string): Token | undefined {
    const token = this.#peek();
    return token.kind === "symbol" && token.text === symbol ? this.#consume() : undefined;
  }

  #expect(symbol: string): Token {
    const token = this.#accept(symbol);
    if (token) return token;
    const { offset, text } = this.#peek();
    throw new SyntaxIssue(offset, `Syntax error: mismatched input '${text}' expecting '${symbol}'`);
  }

  #expression(): Expr {
    if (++this.#depth > MAX_DEPTH)
      throw new SyntaxIssue(
        this.#peek().offset,
        `expression recursion limit exceeded: ${MAX_DEPTH}`,
      );
    const condition = this.#binary(0);
    const question = this.#accept("?");
    let expr = condition;
    if (question) {
      const yes = this.#binary(0);
      this.#expect(":");
      expr = this.#factory.call(question.offset, "_?_:_", condition, yes, this.#expression());
    }
    this.#depth--;
    return expr;
  }

  #binary(level: number): Expr {
    const operators = levels[level];
    if (!operators) return this.#unary();
    if (level < LOGICAL_LEVELS) return this.#logical(level);
    let left = this.#binary(level + 1);
    for (;;) {
      const token = this.#peek();
      const name =
        token.kind === "symbol" || token.text === "in" ? operators[token.text] : undefined;
      if (name === undefined) return left;
      this.#consume();
      left = this.#factory.call(token.offset, name, left, this.#binary(level + 1));
    }
  }

  /** As upstream, a chain of || or of && becomes a balanced tree, so it may have any length. */
  #logical(level: number): Expr {
    const [symbol, name] = Object.entries(levels[level]!)[0]!;
    const terms = [this.#binary(level + 1)];
    const offsets: number[] = [];
    for (let token = this.#accept(symbol); token; token = this.#accept(symbol)) {
      offsets.push(token.offset);
      terms.push(this.#binary(level + 1));
    }
    const treeOf = (first: number, last: number): Expr => {
      if (first === last) return terms[first]!;
      const middle = (first + last) >> 1;
      const left = treeOf(first, middle);
      return this.#factory.call(offsets[middle]!, name, left, treeOf(middle + 1, last));
    };
    return treeOf(0, offsets.length);
  }

  #unary(): Expr {
    const first = this.#peek();
    const operator =
      first.kind === "symbol" && (first.text === "!" || first.text === "-")
        ? first.text
        : undefined;
    if (operator === undefined) return this.#member(this.#primary());
    let count = 0;
    while (this.#accept(operator)) count++;
    // Pairs of unary operators cancel out.
    const odd = count % 2 === 1;
    const token = this.#peek();
    if (
      operator === "-" &&
      odd &&
      token.kind === "literal" &&
      (typeof token.value === "bigint" || typeof token.value === "number")
    ) {
      this.#consume();
      return this.#member(this.#factory.literal(first.offset, -token.value));
    }
    const operand = this.#member(this.#primary());
    return odd
      ? this.#factory.call(first.offset, operator === "!" ? "!_" : "-_", operand)
      : operand;
  }

  #member(primary: Expr): Expr {
    let expr = primary;
    for (;;) {
      const dot = this.#accept(".");
      if (dot) {
        const optional = this.#accept("?") !== undefined;
        const name = this.#fieldName();
        const bracket = optional || name.kind === "quoted" ? undefined : this.#accept("(");
        if (bracket)
          expr = expandCall(this.#factory, bracket.offset, name.text, expr, this.#arguments());
        else if (optional)
          expr = this.#factory.call(
            dot.offset,
            "_?._",
            expr,
            this.#factory.literal(name.offset, unquoted(name)),
          );
        else expr = this.#factory.select(dot.offset, expr, unquoted(name));
        continue;
      }
      const bracket = this.#accept("[");
      if (bracket) {
        const name = this.#accept("?") ? "_[?_]" : "_[_]";
        const index = this.#expression();
        this.#expect("]");
        expr = this.#factory.call(bracket.offset, name, expr, index);
        continue;
      }
      const type =
        this.#peek().text === "{" && this.#peek().kind === "symbol"
          ? qualifiedName(expr)
          : undefined;
      if (type === undefined) return expr;
      expr = this.#factory.struct(this.#consume().offset, type, this.#fields());
    }
  }

  #fieldName(): Token {
    const token = this.#consume();
    if (
      (token.kind === "ident" && !Object.hasOwn(constants, token.text) && token.text !== "in") ||
      token.kind === "quoted"
    )
      return token;
    throw new SyntaxIssue(
      token.offset,
      `Syntax error: no viable alternative at input '.${token.text}'`,
    );
  }

  #primary(): Expr {
    const token = this.#consume();
    if (token.kind === "literal") {
      if (token.value === 2n ** 63n) throw new SyntaxIssue(token.offset, "invalid int literal");
      return this.#factory.literal(token.offset, token.value!);
    }
    if (token.kind === "ident") return this.#identOrCall(token, token.text);
    if (token.kind === "symbol") {
      if (token.text === "(") {
        const inner = this.#expression();
        this.#expect(")");
        return inner;
      }
      if (token.text === "[") return this.#factory.list(token.offset, this.#elements());
      if (token.text === "{") return this.#factory.map(token.offset, this.#entries());
      if (token.text === "." && this.#peek().kind === "ident")
        return this.#identOrCall(this.#consume(), `.${this.#tokens[this.#next - 1]!.text}`);
    }
    throw new SyntaxIssue(
      token.offset,
      `Syntax error: mismatched input '${token.text}' expecting ${OPERAND}`,
    );
  }

  #identOrCall(token: Token, name: string): Expr {
    if (Object.hasOwn(constants, token.text))
      return this.#factory.literal(token.offset, constants[token.text]!);
    if (token.text === "in")
      throw new SyntaxIssue(
        token.offset,
        `Syntax error: mismatched input 'in' expecting ${OPERAND}`,
      );
    if (reserved.has(token.text))
      throw new SyntaxIssue(token.offset, `reserved identifier: ${token.text}`);
    const bracket = this.#accept("(");
    return bracket
      ? expandCall(this.#factory, bracket.offset, name, undefined, this.#arguments())
      : this.#factory.ident(token.offset, name);
  }

  #arguments(): Expr[] {
    if (this.#accept(")")) return [];
    const args = [this.#expression()];
    while (this.#accept(",")) args.push(this.#expression());
    this.#expect(")");
    return args;
  }

  /** Parses items up to the closing token. A trailing comma is allowed. */
  #commaSeparated<T>(end: string, parseItem: () => T): T[] {
    const found: T[] = [];
    while (!this.#accept(end)) {
      found.push(parseItem());
      if (this.#accept(",")) continue;
      this.#expect(end);
      break;
    }
    return found;
  }

  #elements(): Element[] {
    return this.#commaSeparated("]", () => ({
      optional: this.#accept("?") !== undefined,
      value: this.#expression(),
    }));
  }

  #entries(): Entry[] {
    return this.#commaSeparated("}", () => {
      const optional = this.#accept("?") !== undefined;
      const key = this.#expression();
      this.#expect(":");
      return { optional, key, value: this.#expression() };
    });
  }

  #fields(): Field[] {
    return this.#commaSeparated("}", () => {
      const optional = this.#accept("?") !== undefined;
      const name = this.#fieldName();
      const colon = this.#expect(":");
      return { optional, name: unquoted(name), offset: colon.offset, value: this.#expression() };
    });
  }
}

const unquoted = (name: Token): string =>
  name.kind === "quoted" ? name.text.slice(1, -1) : name.text;
