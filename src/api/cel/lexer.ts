// Splits a CEL expression into tokens.

import { Buffer } from "../../platform/buffer.ts";
import type { Issue } from "./ast.ts";
import { Uint, type Value } from "./model/values.ts";

export interface Token {
  readonly kind: "end" | "ident" | "quoted" | "literal" | "symbol";
  readonly text: string;
  readonly offset: number;
  readonly value?: Value;
}

export class SyntaxIssue extends Error implements Issue {
  readonly offset: number;
  constructor(offset: number, message: string) {
    super(message);
    this.offset = offset;
  }
}

const SPACE = /(?:[\t\n\f\r ]|\/\/[^\n]*)+/y;
const WORD = /[A-Za-z_][A-Za-z0-9_]*/y;
const QUOTED = /`([A-Za-z0-9_.\-/ ]+)`/y;
const NUMBER =
  /0x[0-9a-fA-F]+[uU]?|(?:\d+\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+|\.\d+(?:[eE][+-]?\d+)?)|\d+[uU]?/y;
const STRING = /([rR]?[bB]?|[bB][rR])("""|'''|"|')/y;
const SYMBOL = /==|!=|<=|>=|&&|\|\||[-+*/%<>!?:.,()[\]{}]/y;

const escapes: Record<string, number> = {
  a: 7,
  b: 8,
  f: 12,
  n: 10,
  r: 13,
  t: 9,
  v: 11,
  "\\": 92,
  "'": 39,
  '"': 34,
  "`": 96,
  "?": 63,
};

function match(pattern: RegExp, text: string, offset: number): RegExpExecArray | null {
  pattern.lastIndex = offset;
  return pattern.exec(text);
}

export function tokenize(source: string): Token[] {
  const tokens: Token[] = [];
  let offset = 0;
  for (;;) {
    offset += match(SPACE, source, offset)?.[0].length ?? 0;
    if (offset >= source.length) break;
    const token = nextToken(source, offset);
    tokens.push(token);
    offset += token.text.length;
  }
  tokens.push({ kind: "end", text: "<EOF>", offset: source.length });
  return tokens;
}

function nextToken(source: string, offset: number): Token {
  const quote = match(STRING, source, offset);
  if (quote) return text(source, offset, quote[1]!.toLowerCase(), quote[2]!);
  const number = match(NUMBER, source, offset)?.[0];
  if (number) return { kind: "literal", text: number, offset, value: numberOf(number, offset) };
  const word = match(WORD, source, offset)?.[0];
  if (word) return { kind: "ident", text: word, offset };
  const quoted = match(QUOTED, source, offset)?.[0];
  if (quoted) return { kind: "quoted", text: quoted, offset };
  const symbol = match(SYMBOL, source, offset)?.[0];
  if (symbol) return { kind: "symbol", text: symbol, offset };
  throw new SyntaxIssue(
    offset,
    `Syntax error: token recognition error at: '${String.fromCodePoint(source.codePointAt(offset)!)}'`,
  );
}

function numberOf(text: string, offset: number): Value {
  if (/^0x|^\d+[uU]?$/.test(text)) {
    const unsigned = /[uU]$/.test(text);
    const value = BigInt(unsigned ? text.slice(0, -1) : text);
    // The magnitude of the smallest int is one more than the largest int.
    if (value > (unsigned ? 2n ** 64n - 1n : 2n ** 63n))
      throw new SyntaxIssue(offset, `invalid ${unsigned ? "uint" : "int"} literal`);
    return unsigned ? new Uint(value) : value;
  }
  const value = Number(text);
  if (!Number.isFinite(value)) throw new SyntaxIssue(offset, "invalid double literal");
  return value;
}

function text(source: string, offset: number, prefix: string, quote: string): Token {
  const [raw, isBytes] = [prefix.includes("r"), prefix.includes("b")];
  const begin = offset + prefix.length + quote.length;
  const parts: (string | number)[] = [];
  let i = begin;
  while (!source.startsWith(quote, i)) {
    const c = source[i];
    if (c === undefined || (quote.length === 1 && c === "\n"))
      throw new SyntaxIssue(
        offset,
        `Syntax error: token recognition error at: '${source.slice(offset, i)}'`,
      );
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
  const tokenText = source.slice(offset, i + quote.length);
  if (!isBytes)
    return {
      kind: "literal",
      text: tokenText,
      offset,
      value: parts.map((p) => (typeof p === "string" ? p : String.fromCodePoint(p))).join(""),
    };
  const bytes = parts.map((p) => (typeof p === "string" ? Buffer.from(p) : Buffer.of(p)));
  return { kind: "literal", text: tokenText, offset, value: new Uint8Array(Buffer.concat(bytes)) };
}

function escapeSequence(
  source: string,
  offset: number,
  isBytes: boolean,
): { value: number; length: number } {
  const c = source[offset + 1] ?? "";
  const single = escapes[c];
  if (single !== undefined) return { value: single, length: 2 };
  const digits = { x: 2, X: 2, u: 4, U: 8 }[c];
  const code = digits
    ? source.slice(offset + 2, offset + 2 + digits)
    : source.slice(offset + 1, offset + 4);
  const value = digits ? Number.parseInt(code, 16) : Number.parseInt(code, 8);
  const valid = digits
    ? new RegExp(`^[0-9a-fA-F]{${digits}}$`).test(code) && !(isBytes && digits > 2)
    : /^[0-3][0-7]{2}$/.test(code);
  if (!valid || value > 0x10ffff || (value >= 0xd800 && value < 0xe000))
    throw new SyntaxIssue(offset, "Syntax error: invalid escape sequence");
  return { value, length: digits ? 2 + digits : 4 };
}
