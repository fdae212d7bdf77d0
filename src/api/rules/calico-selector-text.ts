// Parses Calico's selector expressions. "||" has the lowest precedence, then "&&", then "!".
import { all, and, type Selector } from "./calico-selector.ts";

export class SelectorSyntaxError extends Error {
  override name = "SelectorSyntaxError";
}

export interface ParseOptions {
  /** A prefix for each label, such as "pcns." in a namespace selector. */
  prefix?: string;
  /** The meaning of all() and global(). If this is absent, global() is rejected. */
  all?: Selector | undefined;
  global?: Selector;
}

const TOKEN =
  /\s*(?:(&&|\|\||==|!=|[!(){},])|'([^']*)'|"([^"]*)"|(has|all|global)\s*\(\s*([\w./-]*)\s*\)|(not\s*in|in|contains|starts\s*with|ends\s*with)(?![\w./-])|([\w./-]+))/y;

interface Token {
  kind: "sign" | "text" | "call" | "operator" | "label" | "end";
  text: string;
  argument?: string;
}

function tokens(source: string): Token[] {
  const found: Token[] = [];
  TOKEN.lastIndex = 0;
  while (source.slice(TOKEN.lastIndex).trim() !== "") {
    const at = TOKEN.lastIndex;
    const m = TOKEN.exec(source);
    if (!m)
      throw new SelectorSyntaxError(
        `unexpected characters in selector: ${JSON.stringify(source.slice(at).trim())}`,
      );
    const [, sign, single, double, call, argument, operator, label] = m;
    if (sign !== undefined) found.push({ kind: "sign", text: sign });
    else if (single !== undefined || double !== undefined)
      found.push({ kind: "text", text: (single ?? double)! });
    else if (call !== undefined) found.push({ kind: "call", text: call, argument: argument ?? "" });
    // A word is only an operator after a label, so labels may have the same names.
    else if (operator !== undefined && found.at(-1)?.kind === "label")
      found.push({ kind: "operator", text: operator.replace(/^(not|starts|ends)\s*/, "$1 ") });
    else found.push({ kind: "label", text: (label ?? operator)! });
  }
  return found;
}

class Parser {
  readonly #tokens: Token[];
  readonly #options: ParseOptions;
  #at = 0;
  constructor(source: string, options: ParseOptions) {
    this.#tokens = tokens(source);
    this.#options = options;
  }

  #next(): Token {
    return this.#tokens[this.#at++] ?? { kind: "end", text: "the end" };
  }
  /** Consumes the next token if it is this punctuation. */
  #accept(sign: string): boolean {
    const token = this.#tokens[this.#at];
    if (token?.kind !== "sign" || token.text !== sign) return false;
    this.#at++;
    return true;
  }
  #expect(sign: string): void {
    if (!this.#accept(sign))
      throw new SelectorSyntaxError(`expected ${sign}, found ${this.#next().text}`);
  }
  #string(): string {
    const token = this.#next();
    if (token.kind !== "text")
      throw new SelectorSyntaxError(`expected a string in quotes, found ${token.text}`);
    return token.text;
  }

  all(): Selector {
    if (this.#tokens.length === 0) return all;
    const selector = this.#or();
    if (this.#at < this.#tokens.length)
      throw new SelectorSyntaxError(`unexpected ${this.#next().text} at the end of the selector`);
    return selector;
  }
  #or(): Selector {
    const terms = [this.#and()];
    while (this.#accept("||")) terms.push(this.#and());
    return terms.length === 1 ? terms[0]! : { op: "or", terms };
  }
  #and(): Selector {
    const terms = [this.#operation()];
    while (this.#accept("&&")) terms.push(this.#operation());
    return and(...terms);
  }

  #operation(): Selector {
    if (this.#accept("!")) return { op: "not", term: this.#operation() };
    if (this.#accept("(")) {
      const inner = this.#or();
      this.#expect(")");
      return inner;
    }
    const token = this.#next();
    if (token.kind === "call") return this.#call(token);
    if (token.kind !== "label")
      throw new SelectorSyntaxError(`expected a label, found ${token.text}`);
    const key = (this.#options.prefix ?? "") + token.text;
    if (this.#accept("==")) return { op: "in", key, values: [this.#string()] };
    if (this.#accept("!=")) return { op: "notin", key, values: [this.#string()] };
    const operator = this.#next();
    switch (operator.kind === "operator" ? operator.text : "") {
      case "in":
        return { op: "in", key, values: this.#set() };
      case "not in":
        return { op: "notin", key, values: this.#set() };
      case "contains":
      case "starts with":
      case "ends with":
        return { op: operator.text as "contains", key, value: this.#string() };
      default:
        throw new SelectorSyntaxError(
          `expected an operator after ${token.text}, found ${operator.text}`,
        );
    }
  }

  #call({ text, argument = "" }: Token): Selector {
    if (text === "has") {
      if (argument === "") throw new SelectorSyntaxError("has() needs a label");
      return { op: "has", key: (this.#options.prefix ?? "") + argument };
    }
    if (argument !== "") throw new SelectorSyntaxError(`${text}() takes no label`);
    if (text === "all") return this.#options.all ?? all;
    if (!this.#options.global)
      throw new SelectorSyntaxError("global() can only be used in a namespaceSelector");
    return this.#options.global;
  }

  #set(): string[] {
    this.#expect("{");
    const values = new Set<string>();
    while (!this.#accept("}")) {
      values.add(this.#string());
      if (!this.#accept(",")) {
        this.#expect("}");
        break;
      }
    }
    return [...values].sort();
  }
}

/** An empty text selects everything. Throws a SelectorSyntaxError. */
export const parseSelector = (source: string, options: ParseOptions = {}): Selector =>
  new Parser(source, options).all();
