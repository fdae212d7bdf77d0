// The words of a Dockerfile's instructions: quotes, escapes and variables, as BuildKit's
// frontend/dockerfile/shell reads them.
import { Unsupported, WHITESPACE } from "./dockerfile.ts";

export type Variables = ReadonlyMap<string, string>;

/** The shell's special parameters, such as $1 and $$, are variables that are never set. */
const NAME = /^(?:\p{Nd}+|[@*#?$!-]|[\p{L}\p{Nd}_]+)/u;

/** Splits at the spaces that are neither quoted nor escaped, and keeps the quotes. */
export const quotedWords = (text: string): string[] =>
  text.match(/(?:\\.?|'[^']*'?|"(?:\\.|[^"])*"?|[^\s'"\\])+/gs) ?? [];

class Expansion {
  readonly #text: string;
  readonly #variables: Variables;
  readonly #keepsQuotes: boolean;
  #at = 0;

  constructor(text: string, variables: Variables, keepsQuotes = false) {
    this.#keepsQuotes = keepsQuotes;
    this.#text = text;
    this.#variables = variables;
  }

  /** Expands to the end of the text, or up to and including an unquoted `end`. */
  run(end?: string): string {
    let out = "";
    while (this.#at < this.#text.length) {
      const c = this.#text[this.#at++]!;
      if (c === end) return out;
      if (c === "'" && !this.#keepsQuotes) out += this.#single();
      else if (c === '"' && !this.#keepsQuotes) out += this.#double();
      else if (c === "\\") out += this.#text[this.#at++] ?? "";
      else if (c === "$") out += this.#variable();
      else out += c;
    }
    if (end !== undefined)
      throw new Error(
        `syntax error: missing ${JSON.stringify(end)} in ${JSON.stringify(this.#text)}`,
      );
    return out;
  }

  #single(): string {
    const end = this.#text.indexOf("'", this.#at);
    if (end < 0)
      throw new Error("unexpected end of statement while looking for matching single-quote");
    const inside = this.#text.slice(this.#at, end);
    this.#at = end + 1;
    return inside;
  }

  #double(): string {
    let out = "";
    while (this.#at < this.#text.length) {
      const c = this.#text[this.#at++]!;
      if (c === '"') return out;
      // Inside double quotes, a backslash escapes only ", $ and another backslash.
      if (c === "\\" && /["$\\]/.test(this.#text[this.#at] ?? "")) out += this.#text[this.#at++]!;
      else if (c === "$") out += this.#variable();
      else out += c;
    }
    throw new Error("unexpected end of statement while looking for matching double-quote");
  }

  #variable(): string {
    const braced = this.#text[this.#at] === "{";
    if (braced) this.#at++;
    const [name] = NAME.exec(this.#text.slice(this.#at)) ?? [];
    if (name === undefined && !braced) return "$";
    if (name === undefined) throw new Error(`bad substitution in ${JSON.stringify(this.#text)}`);
    this.#at += name.length;
    const value = this.#variables.get(name);
    if (!braced) return value ?? "";
    const [operator] = /^(?:\}|:?[-+?])/.exec(this.#text.slice(this.#at)) ?? [];
    if (operator === undefined)
      throw new Unsupported(
        `unsupported modifier (${this.#text[this.#at] ?? ""}) in substitution of ${name}`,
      );
    this.#at += operator.length;
    if (operator === "}") return value ?? "";
    const word = this.run("}");
    const isSet = operator.startsWith(":") ? (value ?? "") !== "" : value !== undefined;
    if (operator.endsWith("+")) return isSet ? word : "";
    if (isSet) return value!;
    if (operator.endsWith("?")) throw new Error(`${name}: ${word || "parameter not set"}`);
    return word;
  }
}

/** Removes quotes from a word and substitutes variables. @throws Error for invalid syntax. */
export const expand = (word: string, variables: Variables): string =>
  new Expansion(word, variables).run();

/**
 * Substitutes variables in a here-document, where quotes are ordinary characters. @throws Error for
 * invalid syntax.
 */
export const expandDocument = (text: string, variables: Variables): string =>
  new Expansion(text, variables, true).run();

/**
 * Parses the arguments of ENV or LABEL: NAME=value pairs, or the legacy "NAME value" form, whose
 * value is the rest of the line.
 */
export function parseKeyValuePairs(
  instruction: string,
  text: string,
  variables: Variables,
): [string, string][] {
  const list = quotedWords(text);
  if (list.length > 0 && !list[0]!.includes("=")) {
    const name = text.split(WHITESPACE, 1)[0]!;
    if (name === text) throw new Error(`${instruction} must have two arguments`);
    return [
      [expand(name, variables), expand(text.slice(name.length).replace(WHITESPACE, ""), variables)],
    ];
  }
  return list.map((word) => {
    const at = word.indexOf("=");
    if (at < 0)
      throw new Error(`can't find = in ${JSON.stringify(word)}: must be of the form name=value`);
    const name = expand(word.slice(0, at), variables);
    if (name === "") throw new Error(`${instruction} names can not be blank`);
    return [name, expand(word.slice(at + 1), variables)];
  });
}
