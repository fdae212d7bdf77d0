// Parses the part of the Dockerfile language that needs no program to run
// (docs.docker.com/reference/dockerfile): instructions, continuation lines,
// comments, the JSON form, quotes and variables.

export interface Instruction {
  /** In capitals. */
  name: string;
  /** Line of its beginning, from 1. */
  line: number;
  /** Options such as --chown, before the arguments. */
  flags: Record<string, string>;
  /** Every value of --exclude, which may be repeated. */
  excludes: string[];
  /** The rest of it, as written. */
  rest: string;
  /** The arguments, if they are written as a JSON list. */
  json?: string[];
}

/** A Dockerfile that can't be built; the message says the line. */
export class DockerfileError extends Error {
  override name = "DockerfileError";
  constructor(line: number, message: string, options?: ErrorOptions) {
    super(`Dockerfile line ${line}: ${message}`, options);
  }
}

/** Valid in a Dockerfile, but left to Docker, Podman or Buildah. */
export class Unsupported extends Error {
  override name = "Unsupported";
}

/** A DockerfileError for something valid that the built-in builder does not do. */
export const unsupportedAt = (line: number, message: string): DockerfileError =>
  new DockerfileError(line, message, { cause: new Unsupported(message) });

/** A backslash at a line's end joins it with the next; two of them are one. */
const CONTINUED = /(^|[^\\])\\[ \t]*$/;

/** Splits a Dockerfile into instructions. @throws DockerfileError. */
export function parseDockerfile(text: string): Instruction[] {
  const instructions: Instruction[] = [];
  const lines = text.replace(/^\ufeff/, "").split(/\r?\n/);
  let isHead = true;
  for (let i = 0; i < lines.length; i++) {
    const begin = i + 1;
    let line = lines[i]!.trim();
    // Parser directives must precede everything else, including comments.
    const directive: RegExpExecArray | null = isHead ? /^#\s*([a-z]+)\s*=\s*(.*)$/i.exec(line) : null;
    isHead = directive !== null;
    if (directive?.[1]?.toLowerCase() === "escape" && directive[2] !== "\\")
      throw unsupportedAt(begin, "another escape character is not supported");
    if (line === "" || line.startsWith("#")) continue;
    while (CONTINUED.test(line) && i + 1 < lines.length) {
      const next = lines[++i]!;
      // Comments and empty lines may stand between continued ones.
      if (!/^\s*(#|$)/.test(next)) line = line.replace(CONTINUED, "$1") + next.trimEnd();
    }
    instructions.push(instruction(line.replace(CONTINUED, "$1").trim(), begin));
  }
  return instructions;
}

function instruction(line: string, at: number): Instruction {
  const [, word, afterWord] = /^(\S+)\s*(.*)$/s.exec(line)!;
  if (!/^[A-Za-z]+$/.test(word!)) throw new DockerfileError(at, `unknown instruction: ${word}`);
  const name = word!.toUpperCase();
  const flags: Record<string, string> = {};
  const excludes: string[] = [];
  let rest = afterWord!;
  for (let m = /^--([a-z-]+)(?:=(\S*))?(?:\s+|$)/.exec(rest); m !== null; m = /^--([a-z-]+)(?:=(\S*))?(?:\s+|$)/.exec(rest)) {
    flags[m[1]!] = m[2] ?? "true";
    if (m[1] === "exclude") excludes.push(m[2] ?? "");
    rest = rest.slice(m[0].length);
  }
  if (/^(COPY|ADD|RUN)$/.test(name) && /<<-?["']?\w+/.test(rest)) throw unsupportedAt(at, "here-documents are not supported");
  return { name, line: at, flags, excludes, rest, json: jsonList(rest) };
}

function jsonList(text: string): string[] | undefined {
  if (!text.startsWith("[")) return undefined;
  try {
    const value = JSON.parse(text) as unknown;
    return Array.isArray(value) && value.every((v) => typeof v === "string") ? value : undefined;
  } catch {
    // Invalid JSON is treated as the shell form.
    return undefined;
  }
}

export type Variables = ReadonlyMap<string, string>;

const NAME = /^(?:[A-Za-z_]\w*|\d)/;

/** Words as they are written, with their quotes. @throws Error for a quote without an end. */
function rawWords(text: string): string[] {
  const found: string[] = [];
  let word = "";
  /** The quote or brace that has to come before a space ends the word. */
  let open: string | undefined;
  for (let i = 0; i < text.length; i++) {
    const c = text[i]!;
    if (c === "\\" && open !== "'") word += c + (text[++i] ?? "");
    else if (open === undefined && /\s/.test(c)) {
      if (word !== "") found.push(word);
      word = "";
    } else {
      if (c === open) open = undefined;
      else if (open === undefined && (c === "'" || c === '"')) open = c;
      else if (open === undefined && c === "{" && word.endsWith("$")) open = "}";
      word += c;
    }
  }
  if (open !== undefined) throw new Error(`unexpected end of statement while looking for matching ${open}`);
  if (word !== "") found.push(word);
  return found;
}

class Expansion {
  readonly #text: string;
  readonly #variables: Variables | undefined;
  #at = 0;

  constructor(text: string, variables: Variables | undefined) {
    this.#text = text;
    this.#variables = variables;
  }

  /** Expands to the end of the text, or up to and including an unquoted `end`. */
  run(end?: string): string {
    let out = "";
    while (this.#at < this.#text.length) {
      const c = this.#text[this.#at++]!;
      if (c === end) return out;
      if (c === "'") out += this.#single();
      else if (c === '"') out += this.#double();
      else if (c === "\\") out += this.#text[this.#at++] ?? "";
      else if (c === "$" && this.#variables !== undefined) out += this.#variable(this.#variables);
      else out += c;
    }
    if (end !== undefined) throw new Error(`syntax error: missing ${JSON.stringify(end)} in ${JSON.stringify(this.#text)}`);
    return out;
  }

  #single(): string {
    const end = this.#text.indexOf("'", this.#at);
    if (end < 0) throw new Error("unexpected end of statement while looking for matching single-quote");
    const inside = this.#text.slice(this.#at, end);
    this.#at = end + 1;
    return inside;
  }

  #double(): string {
    let out = "";
    while (this.#at < this.#text.length) {
      const c = this.#text[this.#at++]!;
      if (c === '"') return out;
      // Other backslashes stay.
      if (c === "\\" && /["$\\]/.test(this.#text[this.#at] ?? "")) out += this.#text[this.#at++]!;
      else if (c === "$" && this.#variables !== undefined) out += this.#variable(this.#variables);
      else out += c;
    }
    throw new Error("unexpected end of statement while looking for matching double-quote");
  }

  #variable(variables: Variables): string {
    const braced = this.#text[this.#at] === "{";
    if (braced) this.#at++;
    const [name] = NAME.exec(this.#text.slice(this.#at)) ?? [];
    if (name === undefined && !braced) return "$";
    if (name === undefined) throw new Error(`bad substitution in ${JSON.stringify(this.#text)}`);
    this.#at += name.length;
    const value = variables.get(name);
    if (!braced) return value ?? "";
    const [operator] = /^(?:\}|:?[-+?])/.exec(this.#text.slice(this.#at)) ?? [];
    if (operator === undefined) throw new Unsupported(`unsupported modifier (${this.#text[this.#at] ?? ""}) in substitution of ${name}`);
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

/** Removes quotes from a word and substitutes `variables`, if given. @throws Error for invalid syntax. */
export const expand = (word: string, variables?: Variables): string => new Expansion(word, variables).run();

/** The values of a line's words; quotes and backslashes join what has spaces. */
export const words = (text: string, variables?: Variables): string[] => rawWords(text).map((word) => expand(word, variables));

/** NAME=value pairs, or the old form of one name and a value to the end of the line. */
export function pairs(instruction: string, text: string, variables: Variables): [string, string][] {
  const list = rawWords(text);
  if (list.length > 0 && !list[0]!.includes("=")) {
    const [, name, value] = /^(\S+)\s+(.*)$/s.exec(text) ?? [];
    if (name === undefined) throw new Error(`${instruction} must have two arguments`);
    return [[expand(name, variables), expand(value!, variables)]];
  }
  return list.map((word) => {
    const at = word.indexOf("=");
    if (at < 0) throw new Error(`can't find = in ${JSON.stringify(word)}: must be of the form name=value`);
    const name = expand(word.slice(0, at), variables);
    if (name === "") throw new Error(`${instruction} names can not be blank`);
    return [name, expand(word.slice(at + 1), variables)];
  });
}
