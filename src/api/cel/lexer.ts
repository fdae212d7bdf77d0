// Splits a CEL expression into tokens.
import type { Issue } from "./ast.ts";
import { Uint, type Value } from "./model/values.ts";

export interface Token {
  readonly kind: "end" | "ident" | "quoted" | "literal" | "symbol";
  readonly text: string;
  readonly at: number;
  readonly value?: Value;
}

export class SyntaxIssue extends Error implements Issue {
  readonly at: number;
  constructor(at: number, message: string) {
    super(message);
    this.at = at;
  }
}

const SPACE = /(?:[\t\n\f\r ]|\/\/[^\n]*)+/y;
const WORD = /[A-Za-z_][A-Za-z0-9_]*/y;
const QUOTED = /`([A-Za-z0-9_.\-/ ]+)`/y;
const NUMBER = /0x[0-9a-fA-F]+[uU]?|(?:\d+\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+|\.\d+(?:[eE][+-]?\d+)?)|\d+[uU]?/y;
const STRING = /([rR]?[bB]?|[bB][rR])("""|'''|"|')/y;
const SYMBOL = /==|!=|<=|>=|&&|\|\||[-+*/%<>!?:.,()[\]{}]/y;

const escapes: Record<string, number> = { a: 7, b: 8, f: 12, n: 10, r: 13, t: 9, v: 11, "\\": 92, "'": 39, '"': 34, "`": 96, "?": 63 };

function match(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

export function tokenize(source: string): Token[] {
  const tokens: Token[] = [];
  let at = 0;
  for (;;) {
    at += match(SPACE, source, at)?.[0].length ?? 0;
    if (at >= source.length) break;
    const token = next(source, at);
    tokens.push(token);
    at += token.text.length;
  }
  tokens.push({ kind: "end", text: "<EOF>", at: source.length });
  return tokens;
}

function next(source: string, at: number): Token {
  const quote = match(STRING, source, at);
  if (quote) return text(source, at, quote[1]!.toLowerCase(), quote[2]!);
  const number = match(NUMBER, source, at)?.[0];
  if (number) return { kind: "literal", text: number, at, value: numberOf(number, at) };
  const word = match(WORD, source, at)?.[0];
  if (word) return { kind: "ident", text: word, at };
  const quoted = match(QUOTED, source, at)?.[0];
  if (quoted) return { kind: "quoted", text: quoted, at };
  const symbol = match(SYMBOL, source, at)?.[0];
  if (symbol) return { kind: "symbol", text: symbol, at };
  throw new SyntaxIssue(at, `Syntax error: token recognition error at: '${String.fromCodePoint(source.codePointAt(at)!)}'`);
}

function numberOf(text: string, at: number): Value {
  if (/^0x|^\d+[uU]?$/.test(text)) {
    const unsigned = /[uU]$/.test(text);
    const value = BigInt(unsigned ? text.slice(0, -1) : text);
    // The magnitude of the smallest int is one more than the largest int.
    if (value > (unsigned ? 2n ** 64n - 1n : 2n ** 63n)) throw new SyntaxIssue(at, `invalid ${unsigned ? "uint" : "int"} literal`);
    return unsigned ? new Uint(value) : value;
  }
  const value = Number(text);
  if (!Number.isFinite(value)) throw new SyntaxIssue(at, "invalid double literal");
  return value;
}

function text(source: string, at: number, prefix: string, quote: string): Token {
  const [raw, isBytes] = [prefix.includes("r"), prefix.includes("b")];
  const begin = at + prefix.length + quote.length;
  const parts: (string | number)[] = [];
  let i = begin;
  while (!source.startsWith(quote, i)) {
    const c = source[i];
    if (c === undefined || (quote.length === 1 && c === "\n"))
      throw new SyntaxIssue(at, `Syntax error: token recognition error at: '${source.slice(at, i)}'`);
    if (c !== "\\" || raw) {
      const plain = source.slice(i, i + (source.codePointAt(i)! > 0xffff ? 2 : 1));
      parts.push(plain);
      i += plain.length;
      continue;
    }
    const { value, length } = escapeSequence(source, i, isBytes);
    parts.push(value);
    i += length;
  }
  const whole = source.slice(at, i + quote.length);
  if (!isBytes)
    return { kind: "literal", text: whole, at, value: parts.map((p) => (typeof p === "string" ? p : String.fromCodePoint(p))).join("") };
  const bytes = parts.map((p) => (typeof p === "string" ? Buffer.from(p) : Buffer.of(p)));
  return { kind: "literal", text: whole, at, value: new Uint8Array(Buffer.concat(bytes)) };
}

function escapeSequence(source: string, at: number, isBytes: boolean): { value: number; length: number } {
  const c = source[at + 1] ?? "";
  const single = escapes[c];
  if (single !== undefined) return { value: single, length: 2 };
  const digits = { x: 2, X: 2, u: 4, U: 8 }[c];
  const code = digits ? source.slice(at + 2, at + 2 + digits) : source.slice(at + 1, at + 4);
  const value = digits ? Number.parseInt(code, 16) : Number.parseInt(code, 8);
  const valid = digits ? new RegExp(`^[0-9a-fA-F]{${digits}}$`).test(code) && !(isBytes && digits > 2) : /^[0-3][0-7]{2}$/.test(code);
  if (!valid || value > 0x10ffff || (value >= 0xd800 && value < 0xe000)) throw new SyntaxIssue(at, "Syntax error: invalid escape sequence");
  return { value, length: digits ? 2 + digits : 4 };
}
