// A recursive descent parser for CEL.
import type { Element, Entry, Expr, Field, Issue } from "./ast.ts";
import { qualifiedName } from "./ast.ts";
import { SyntaxIssue, type Token, tokenize } from "./lexer.ts";
import { ExprFactory, expandCall } from "./macros.ts";

/** Upstream's nesting limit. */
const MAX_DEPTH = 250;
const MAX_CODE_POINTS = 100_000;

/** Binary operators and their function names, lowest precedence first. */
const levels: readonly Readonly<Record<string, string>>[] = [
  { "||": "_||_" },
  { "&&": "_&&_" },
  { "==": "_==_", "!=": "_!=_", "<": "_<_", "<=": "_<=_", ">": "_>_", ">=": "_>=_", in: "@in" },
  { "+": "_+_", "-": "_-_" },
  { "*": "_*_", "/": "_/_", "%": "_%_" },
];

const reserved = new Set(
  "as break const continue else false for function if import in let loop null package namespace return true var void while".split(" "),
);
const constants: Readonly<Record<string, boolean | null>> = { true: true, false: false, null: null };
const OPERAND = "{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}";

/** @param hasBind whether cel.bind() is available */
export function parse(source: string, hasBind = false): { expr: Expr } | { issues: Issue[] } {
  const size = [...source].length;
  if (size > MAX_CODE_POINTS)
    return { issues: [{ at: 0, message: `expression code point size exceeds limit: size: ${size}, limit ${MAX_CODE_POINTS}` }] };
  try {
    return { expr: new Parser(tokenize(source), new ExprFactory(hasBind)).parse() };
  } catch (e) {
    if (e instanceof SyntaxIssue) return { issues: [{ at: e.at, message: e.message }] };
    throw e;
  }
}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #make: ExprFactory;
  #next = 0;
  #depth = 0;

  constructor(tokens: readonly Token[], make: ExprFactory) {
    this.#tokens = tokens;
    this.#make = make;
  }

  parse(): Expr {
    const expr = this.#expression();
    const token = this.#peek();
    if (token.kind !== "end") throw new SyntaxIssue(token.at, `Syntax error: extraneous input '${token.text}' expecting <EOF>`);
    return expr;
  }

  #peek(): Token {
    return this.#tokens[this.#next]!;
  }

  #take(): Token {
    return this.#tokens[this.#next++]!;
  }

  /** Consumes the next token if it is this symbol. */
  #try(symbol: string): Token | undefined {
    const token = this.#peek();
    return token.kind === "symbol" && token.text === symbol ? this.#take() : undefined;
  }

  #expect(symbol: string): Token {
    const token = this.#try(symbol);
    if (token) return token;
    const { at, text } = this.#peek();
    throw new SyntaxIssue(at, `Syntax error: mismatched input '${text}' expecting '${symbol}'`);
  }

  #expression(): Expr {
    if (++this.#depth > MAX_DEPTH) throw new SyntaxIssue(this.#peek().at, `expression recursion limit exceeded: ${MAX_DEPTH}`);
    const condition = this.#binary(0);
    const question = this.#try("?");
    let expr = condition;
    if (question) {
      const yes = this.#binary(0);
      this.#expect(":");
      expr = this.#make.call(question.at, "_?_:_", condition, yes, this.#expression());
    }
    this.#depth--;
    return expr;
  }

  #binary(level: number): Expr {
    const operators = levels[level];
    if (!operators) return this.#unary();
    let left = this.#binary(level + 1);
    for (;;) {
      const token = this.#peek();
      const name = token.kind === "symbol" || token.text === "in" ? operators[token.text] : undefined;
      if (name === undefined) return left;
      this.#take();
      left = this.#make.call(token.at, name, left, this.#binary(level + 1));
    }
  }

  #unary(): Expr {
    const first = this.#peek();
    const operator = first.kind === "symbol" && (first.text === "!" || first.text === "-") ? first.text : undefined;
    if (operator === undefined) return this.#member(this.#primary());
    let count = 0;
    while (this.#try(operator)) count++;
    // Pairs of unary operators cancel out.
    const odd = count % 2 === 1;
    const token = this.#peek();
    if (operator === "-" && odd && token.kind === "literal" && (typeof token.value === "bigint" || typeof token.value === "number")) {
      this.#take();
      return this.#member(this.#make.literal(first.at, -token.value));
    }
    const operand = this.#member(this.#primary());
    return odd ? this.#make.call(first.at, operator === "!" ? "!_" : "-_", operand) : operand;
  }

  #member(primary: Expr): Expr {
    let expr = primary;
    for (;;) {
      const dot = this.#try(".");
      if (dot) {
        const optional = this.#try("?") !== undefined;
        const name = this.#fieldName();
        const bracket = optional || name.kind === "quoted" ? undefined : this.#try("(");
        if (bracket) expr = expandCall(this.#make, bracket.at, name.text, expr, this.#arguments());
        else if (optional) expr = this.#make.call(dot.at, "_?._", expr, this.#make.literal(name.at, unquoted(name)));
        else expr = this.#make.select(dot.at, expr, unquoted(name));
        continue;
      }
      const bracket = this.#try("[");
      if (bracket) {
        const name = this.#try("?") ? "_[?_]" : "_[_]";
        const index = this.#expression();
        this.#expect("]");
        expr = this.#make.call(bracket.at, name, expr, index);
        continue;
      }
      const type = this.#peek().text === "{" && this.#peek().kind === "symbol" ? qualifiedName(expr) : undefined;
      if (type === undefined) return expr;
      expr = this.#make.struct(this.#take().at, type, this.#fields());
    }
  }

  #fieldName(): Token {
    const token = this.#take();
    if ((token.kind === "ident" && !Object.hasOwn(constants, token.text) && token.text !== "in") || token.kind === "quoted") return token;
    throw new SyntaxIssue(token.at, `Syntax error: no viable alternative at input '.${token.text}'`);
  }

  #primary(): Expr {
    const token = this.#take();
    if (token.kind === "literal") {
      if (token.value === 2n ** 63n) throw new SyntaxIssue(token.at, "invalid int literal");
      return this.#make.literal(token.at, token.value!);
    }
    if (token.kind === "ident") return this.#named(token, token.text);
    if (token.kind === "symbol") {
      if (token.text === "(") {
        const inner = this.#expression();
        this.#expect(")");
        return inner;
      }
      if (token.text === "[") return this.#make.list(token.at, this.#elements());
      if (token.text === "{") return this.#make.map(token.at, this.#entries());
      if (token.text === "." && this.#peek().kind === "ident") return this.#named(this.#take(), `.${this.#tokens[this.#next - 1]!.text}`);
    }
    throw new SyntaxIssue(token.at, `Syntax error: mismatched input '${token.text}' expecting ${OPERAND}`);
  }

  #named(token: Token, name: string): Expr {
    if (Object.hasOwn(constants, token.text)) return this.#make.literal(token.at, constants[token.text]!);
    if (token.text === "in") throw new SyntaxIssue(token.at, `Syntax error: mismatched input 'in' expecting ${OPERAND}`);
    if (reserved.has(token.text)) throw new SyntaxIssue(token.at, `reserved identifier: ${token.text}`);
    const bracket = this.#try("(");
    return bracket ? expandCall(this.#make, bracket.at, name, undefined, this.#arguments()) : this.#make.ident(token.at, name);
  }

  #arguments(): Expr[] {
    if (this.#try(")")) return [];
    const args = [this.#expression()];
    while (this.#try(",")) args.push(this.#expression());
    this.#expect(")");
    return args;
  }

  /** Parses items up to the closing token. A trailing comma is allowed. */
  #commaSeparated<T>(end: string, one: () => T): T[] {
    const found: T[] = [];
    while (!this.#try(end)) {
      found.push(one());
      if (this.#try(",")) continue;
      this.#expect(end);
      break;
    }
    return found;
  }

  #elements(): Element[] {
    return this.#commaSeparated("]", () => ({ optional: this.#try("?") !== undefined, value: this.#expression() }));
  }

  #entries(): Entry[] {
    return this.#commaSeparated("}", () => {
      const optional = this.#try("?") !== undefined;
      const key = this.#expression();
      this.#expect(":");
      return { optional, key, value: this.#expression() };
    });
  }

  #fields(): Field[] {
    return this.#commaSeparated("}", () => {
      const optional = this.#try("?") !== undefined;
      const name = this.#fieldName();
      const colon = this.#expect(":");
      return { optional, name: unquoted(name), at: colon.at, value: this.#expression() };
    });
  }
}

const unquoted = (name: Token): string => (name.kind === "quoted" ? name.text.slice(1, -1) : name.text);
