// A slow scanner of JSON text, which locates a syntax error or duplicate keys.
import { MAX_STRICT_ERRORS } from "../limits.ts";

/** Invalid JSON, with the message of Go's encoding/json. */
export class JsonSyntaxError extends SyntaxError {
  override name = "JsonSyntaxError";
  /** The index of the unexpected character, or the length of a truncated text. */
  readonly offset: number;
  constructor(message: string, offset: number, options?: ErrorOptions) {
    super(message, options);
    this.offset = offset;
  }
}

/** Returns the paths of duplicate keys. Throws a JsonSyntaxError, which quotes one character. */
export function scanJson(text: string): string[] {
  const walker = new Walker(text);
  walker.run();
  return walker.duplicates;
}

const LITERAL = /[\w+-]/;

class Walker {
  readonly duplicates: string[] = [];
  #offset = 0;
  readonly #text: string;
  constructor(text: string) {
    this.#text = text;
  }

  run(): void {
    this.#space();
    this.#value("", "looking for beginning of value");
    this.#space();
    if (this.#offset < this.#text.length) throw this.#invalid("after top-level value");
  }

  #space(): void {
    while (" \t\r\n".includes(this.#text[this.#offset] ?? "x")) this.#offset++;
  }

  #invalid(where: string): JsonSyntaxError {
    if (this.#offset >= this.#text.length)
      return new JsonSyntaxError("unexpected end of JSON input", this.#offset);
    const c = String.fromCodePoint(this.#text.codePointAt(this.#offset)!);
    const shown = c === "'" ? `'\\''` : c === '"' ? `'"'` : `'${JSON.stringify(c).slice(1, -1)}'`;
    return new JsonSyntaxError(`invalid character ${shown} ${where}`, this.#offset);
  }

  #value(path: string, where: string): void {
    const c = this.#text[this.#offset];
    if (c === "{") this.#object(path);
    else if (c === "[") this.#array(path);
    else if (c === '"') this.#string();
    else if (c !== undefined && /[-\d]/.test(c)) this.#number();
    else if (c === "t") this.#word("true");
    else if (c === "f") this.#word("false");
    else if (c === "n") this.#word("null");
    else throw this.#invalid(where);
  }

  #object(path: string): void {
    const seen = new Set<string>();
    this.#offset++;
    this.#space();
    if (this.#text[this.#offset] === "}") {
      this.#offset++;
      return;
    }
    for (;;) {
      if (this.#text[this.#offset] !== '"')
        throw this.#invalid("looking for beginning of object key string");
      const key = this.#string();
      const keyPath = path === "" ? key : `${path}.${key}`;
      if (seen.has(key) && this.duplicates.length < MAX_STRICT_ERRORS)
        this.duplicates.push(keyPath);
      seen.add(key);
      this.#space();
      if (this.#text[this.#offset] !== ":") throw this.#invalid("after object key");
      this.#offset++;
      this.#space();
      this.#value(keyPath, "looking for beginning of value");
      this.#space();
      const c = this.#text[this.#offset];
      if (c !== "," && c !== "}") throw this.#invalid("after object key:value pair");
      this.#offset++;
      if (c === "}") return;
      this.#space();
    }
  }

  #array(path: string): void {
    this.#offset++;
    this.#space();
    if (this.#text[this.#offset] === "]") {
      this.#offset++;
      return;
    }
    for (let i = 0; ; i++) {
      this.#value(`${path}[${i}]`, "looking for beginning of value");
      this.#space();
      const c = this.#text[this.#offset];
      if (c !== "," && c !== "]") throw this.#invalid("after array element");
      this.#offset++;
      if (c === "]") return;
      this.#space();
    }
  }

  #string(): string {
    const start = this.#offset++;
    for (;;) {
      const c = this.#text[this.#offset];
      if (c === undefined || c < " ") throw this.#invalid("in string literal");
      this.#offset++;
      if (c === '"') return JSON.parse(this.#text.slice(start, this.#offset)) as string;
      if (c !== "\\") continue;
      const e = this.#text[this.#offset];
      if (e === undefined || !'"\\/bfnrtu'.includes(e))
        throw this.#invalid("in string escape code");
      this.#offset++;
      for (let i = 0; e === "u" && i < 4; i++, this.#offset++) {
        if (!/[\da-fA-F]/.test(this.#text[this.#offset] ?? ""))
          throw this.#invalid("in \\u hexadecimal character escape");
      }
    }
  }

  #digits(where: string): void {
    if (!/\d/.test(this.#text[this.#offset] ?? "")) throw this.#invalid(where);
    while (/\d/.test(this.#text[this.#offset] ?? "")) this.#offset++;
  }

  #number(): void {
    if (this.#text[this.#offset] === "-") {
      this.#offset++;
      if (!/\d/.test(this.#text[this.#offset] ?? "")) throw this.#invalid("in numeric literal");
    }
    if (this.#text[this.#offset] === "0") this.#offset++;
    else this.#digits("in numeric literal");
    if (this.#text[this.#offset] === ".") {
      this.#offset++;
      this.#digits("after decimal point in numeric literal");
    }
    if (/[eE]/.test(this.#text[this.#offset] ?? "")) {
      this.#offset++;
      if (/[+-]/.test(this.#text[this.#offset] ?? "")) this.#offset++;
      this.#digits("in exponent of numeric literal");
    }
  }

  #word(word: string): void {
    for (let i = 0; i < word.length; i++, this.#offset++) {
      if (this.#text[this.#offset] !== word[i])
        throw this.#invalid(`in literal ${word} (expecting '${word[i]}')`);
    }
    if (LITERAL.test(this.#text[this.#offset] ?? "")) throw this.#invalid("after top-level value");
  }
}
