// A slow, incremental JSON reader (RFC 8259) with the errors of Go's encoding/json. It locates syntax
// errors and duplicate keys. Numbers keep their text, because 64-bit integers do not fit a double.

import { MAX_STRICT_ERRORS } from "../limits.ts";

/** A JSON number, kept as source text to avoid losing precision. */
export class JsonNumber {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

export type Json =
  null | boolean | string | JsonNumber | readonly Json[] | ReadonlyMap<string, Json>;

/** Invalid JSON. Its message quotes at most one character. */
export class JsonSyntaxError extends SyntaxError {
  override name = "JsonSyntaxError";
  /** The index of the unexpected character, or the length of a truncated text. */
  readonly offset: number;
  constructor(message: string, offset: number, options?: ErrorOptions) {
    super(message, options);
    this.offset = offset;
  }
}

/** The text ends in the middle of a value. The caller can retry when more input has arrived. */
export class JsonIncomplete extends JsonSyntaxError {}

const SPACE = /[ \t\r\n]*/y;
/** A run of unescaped string characters. */
const PLAIN = /[ !#-[\]-\uffff]*/y;
const DIGITS = /[0-9]*/y;
const escapes: Record<string, string> = {
  '"': '"',
  "\\": "\\",
  "/": "/",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
};
const literals: Record<string, readonly [string, Json]> = {
  t: ["true", true],
  f: ["false", false],
  n: ["null", null],
};
const MAX_DEPTH = 1000;

/** Quotes a character as Go does. */
function quoted(char: string): string {
  if (char === "'") return "'\\''";
  if (char === '"') return `'"'`;
  // Go reports the first byte of the character.
  return `'${JSON.stringify(String.fromCharCode(new TextEncoder().encode(char)[0]!)).slice(1, -1)}'`;
}

export class JsonReader {
  /** Such as "items[0].name". The last value of such a key wins. */
  readonly duplicates: string[] = [];
  readonly #text: string;
  readonly #maxDepth: number;
  /** The keys and indexes that lead to the value that is being read. */
  readonly #path: (string | number)[] = [];
  #at = 0;

  constructor(text: string, maxDepth = MAX_DEPTH) {
    this.#text = text;
    this.#maxDepth = maxDepth;
  }

  /** Where the next value would begin. */
  get offset(): number {
    return this.#at;
  }

  /** Whether nothing but space is left. */
  get atEnd(): boolean {
    this.#skip(SPACE);
    return this.#at >= this.#text.length;
  }

  /**
   * Reads the next value.
   *
   * @param atEof no more text follows, so a trailing number is complete
   * @throws JsonIncomplete, JsonSyntaxError
   */
  value(atEof: boolean): Json {
    const value = this.#value();
    if (value instanceof JsonNumber && !atEof && this.#at === this.#text.length)
      throw new JsonIncomplete("unexpected EOF", this.#at);
    return value;
  }

  /** Reads a value that is the whole text. */
  onlyValue(): Json {
    try {
      const value = this.value(true);
      if (this.atEnd) return value;
    } catch (error) {
      if (!(error instanceof JsonIncomplete)) throw error;
      throw new JsonSyntaxError("unexpected end of JSON input", error.offset);
    }
    throw this.#syntaxError("after top-level value");
  }

  #skip(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const [found] = pattern.exec(this.#text)!;
    this.#at += found.length;
    return found;
  }

  /** Returns the next character without consuming it. Throws at the end of the text. */
  #peek(): string {
    const char = this.#text[this.#at];
    if (char === undefined) throw new JsonIncomplete("unexpected EOF", this.#at);
    return char;
  }

  #next(): string {
    this.#skip(SPACE);
    return this.#peek();
  }

  #syntaxError(context: string): JsonSyntaxError {
    const char = String.fromCodePoint(this.#text.codePointAt(this.#at)!);
    return new JsonSyntaxError(`invalid character ${quoted(char)} ${context}`, this.#at);
  }

  #valueAt(step: string | number): Json {
    this.#path.push(step);
    const value = this.#value();
    this.#path.pop();
    return value;
  }

  #recordDuplicate(name: string): void {
    if (this.duplicates.length >= MAX_STRICT_ERRORS) return;
    const steps = [...this.#path, name].map((at) =>
      typeof at === "number" ? `[${at}]` : `.${at}`,
    );
    this.duplicates.push(steps.join("").replace(/^\./, ""));
  }

  #value(): Json {
    const char = this.#next();
    if (this.#path.length > this.#maxDepth)
      throw new JsonSyntaxError("exceeded max depth", this.#at);
    if (char === "{") return this.#object();
    if (char === "[") return this.#array();
    if (char === '"') return this.#string();
    if (char === "-" || (char >= "0" && char <= "9")) return this.#number();
    const literal = literals[char];
    if (!literal) throw this.#syntaxError("looking for beginning of value");
    for (const expected of literal[0]) {
      if (this.#peek() !== expected)
        throw this.#syntaxError(`in literal ${literal[0]} (expecting '${expected}')`);
      this.#at++;
    }
    return literal[1];
  }

  #object(): Json {
    const fields = new Map<string, Json>();
    this.#at++;
    if (this.#next() === "}") return this.#close(fields);
    for (;;) {
      if (this.#next() !== '"')
        throw this.#syntaxError("looking for beginning of object key string");
      const name = this.#string();
      if (this.#next() !== ":") throw this.#syntaxError("after object key");
      this.#at++;
      if (fields.has(name)) this.#recordDuplicate(name);
      fields.set(name, this.#valueAt(name));
      if (this.#next() === "}") return this.#close(fields);
      if (this.#peek() !== ",") throw this.#syntaxError("after object key:value pair");
      this.#at++;
    }
  }

  #array(): Json {
    const items: Json[] = [];
    this.#at++;
    if (this.#next() === "]") return this.#close(items);
    for (;;) {
      items.push(this.#valueAt(items.length));
      if (this.#next() === "]") return this.#close(items);
      if (this.#peek() !== ",") throw this.#syntaxError("after array element");
      this.#at++;
    }
  }

  #close<T>(value: T): T {
    this.#at++;
    return value;
  }

  #string(): string {
    this.#at++;
    let text = "";
    for (;;) {
      text += this.#skip(PLAIN);
      const char = this.#peek();
      if (char === '"') return this.#close(text);
      if (char !== "\\") throw this.#syntaxError("in string literal");
      this.#at++;
      const letter = this.#peek();
      const plain = escapes[letter];
      if (plain === undefined && letter !== "u") throw this.#syntaxError("in string escape code");
      this.#at++;
      text += plain ?? this.#hex();
    }
  }

  #hex(): string {
    const from = this.#at;
    while (this.#at < from + 4) {
      if (!/[0-9a-fA-F]/.test(this.#peek()))
        throw this.#syntaxError("in \\u hexadecimal character escape");
      this.#at++;
    }
    return String.fromCharCode(Number.parseInt(this.#text.slice(from, this.#at), 16));
  }

  #number(): JsonNumber {
    const from = this.#at;
    if (this.#peek() === "-") this.#at++;
    if (this.#peek() === "0") this.#at++;
    else this.#digits("in numeric literal");
    if (this.#text[this.#at] === ".") {
      this.#at++;
      this.#digits("after decimal point in numeric literal");
    }
    if (/[eE]/.test(this.#text[this.#at] ?? "")) {
      this.#at++;
      if (/[+-]/.test(this.#peek())) this.#at++;
      this.#digits("in exponent of numeric literal");
    }
    return new JsonNumber(this.#text.slice(from, this.#at));
  }

  #digits(context: string): void {
    const found = this.#skip(DIGITS);
    if (found !== "") return;
    this.#peek();
    throw this.#syntaxError(context);
  }
}

/** Parses exactly one value. Throws a JsonSyntaxError. */
export const readJson = (text: string): Json => new JsonReader(text).onlyValue();

/** Returns the paths of duplicate keys. Throws a JsonSyntaxError, or a RangeError if too deep. */
export function scanJson(text: string): string[] {
  const reader = new JsonReader(text, Number.POSITIVE_INFINITY);
  reader.onlyValue();
  return reader.duplicates;
}
