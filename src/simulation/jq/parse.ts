// Parses a subset of jq: paths, pipes, operators, conditionals, objects and function calls. def,
// reduce, foreach and variables are rejected.

export type Expr =
  /** The identity filter, `.`. */
  | { type: "self" }
  /** Recursive descent, `..`. */
  | { type: "all" }
  | { type: "value"; value: unknown }
  | { type: "text"; parts: (string | Expr)[] }
  | { type: "field"; operand: Expr; key: Expr }
  | { type: "slice"; operand: Expr; from?: Expr; to?: Expr }
  | { type: "each"; operand: Expr }
  | { type: "try"; operand: Expr }
  | { type: "minus"; operand: Expr }
  | { type: "binary"; operator: string; left: Expr; right: Expr }
  | { type: "list"; operand?: Expr }
  | { type: "object"; entries: [key: Expr, value: Expr][] }
  | { type: "if"; condition: Expr; thenBranch: Expr; elseBranch: Expr }
  | { type: "call"; name: string; args: Expr[] };

const self: Expr = { type: "self" };
const TOKEN =
  /\s*(?:#[^\n]*\s*)*(\.\.|\.?[A-Za-z_]\w*|\.|[0-9]+(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?|"|==|!=|<=|>=|\/\/|[-+*/%<>|,;:()[\]{}?$@]|$)/y;

/** Operators by increasing precedence. `|` and `,` bind less tightly than all of them. */
const precedenceLevels: readonly (readonly string[])[] = [
  ["//"],
  ["or"],
  ["and"],
  ["==", "!=", "<", "<=", ">", ">="],
  ["+", "-"],
  ["*", "/", "%"],
];
const unsupportedKeywords = new Set([
  "def",
  "reduce",
  "foreach",
  "as",
  "label",
  "import",
  "include",
  "try",
  "catch",
]);

class Parser {
  readonly #source: string;
  #at = 0;
  #token = "";

  constructor(source: string) {
    this.#source = source;
    this.#next();
  }

  #fail(reason: string): never {
    throw new Error(`${JSON.stringify(this.#source)}: ${reason}`);
  }

  #next(): string {
    const before = this.#token;
    TOKEN.lastIndex = this.#at;
    const found = TOKEN.exec(this.#source);
    if (!found)
      this.#fail(`unexpected ${JSON.stringify(this.#source.slice(this.#at).trim()[0] ?? "end")}`);
    this.#token = found[1]!;
    this.#at = TOKEN.lastIndex;
    return before;
  }

  #is(token: string): boolean {
    return this.#token === token;
  }
  #accept(token: string): boolean {
    if (!this.#is(token)) return false;
    this.#next();
    return true;
  }
  #expect(token: string): void {
    if (!this.#accept(token))
      this.#fail(
        `expected ${JSON.stringify(token)}, not ${JSON.stringify(this.#token || "the end")}`,
      );
  }

  parse(): Expr {
    const expr = this.#pipe();
    if (this.#token !== "") this.#fail(`unexpected ${JSON.stringify(this.#token)}`);
    return expr;
  }

  #pipe(): Expr {
    const left = this.#comma();
    return this.#accept("|") ? { type: "binary", operator: "|", left, right: this.#pipe() } : left;
  }

  #comma(): Expr {
    let left = this.#operators(0);
    while (this.#accept(","))
      left = { type: "binary", operator: ",", left, right: this.#operators(0) };
    return left;
  }

  #operators(level: number): Expr {
    const operators = precedenceLevels[level];
    if (!operators) return this.#unary();
    let left = this.#operators(level + 1);
    while (operators.includes(this.#token)) {
      const operator = this.#next();
      // `//` is right-associative.
      const right = this.#operators(operator === "//" ? level : level + 1);
      left = { type: "binary", operator, left, right };
    }
    return left;
  }

  #unary(): Expr {
    return this.#accept("-")
      ? { type: "minus", operand: this.#unary() }
      : this.#postfix(this.#term());
  }

  #postfix(operand: Expr): Expr {
    for (;;) {
      if (/^\.[A-Za-z_]/.test(this.#token))
        operand = { type: "field", operand, key: { type: "value", value: this.#next().slice(1) } };
      else if (this.#accept("?")) operand = { type: "try", operand };
      else if (this.#token === ".") {
        this.#next();
        if (this.#is('"')) operand = { type: "field", operand, key: this.#text() };
        else if (!this.#is("[")) this.#fail("expected a field after the dot");
      } else if (this.#accept("[")) operand = this.#index(operand);
      else return operand;
    }
  }

  /** Parses what follows "[". */
  #index(operand: Expr): Expr {
    if (this.#accept("]")) return { type: "each", operand };
    const from = this.#token === ":" ? undefined : this.#pipe();
    if (this.#accept("]")) return { type: "field", operand, key: from! };
    this.#expect(":");
    const to = this.#token === "]" ? undefined : this.#pipe();
    this.#expect("]");
    return { type: "slice", operand, ...(from ? { from } : {}), ...(to ? { to } : {}) };
  }

  #term(): Expr {
    const token = this.#token;
    if (token === '"') return this.#text();
    if (/^\.[A-Za-z_]/.test(token)) return self;
    if (token === ".") {
      this.#next();
      return this.#token === '"' ? { type: "field", operand: self, key: this.#text() } : self;
    }
    if (/^[0-9]/.test(token)) return { type: "value", value: Number(this.#next()) };
    if (this.#accept("..")) return { type: "all" };
    if (this.#accept("(")) {
      const inner = this.#pipe();
      this.#expect(")");
      return inner;
    }
    if (this.#accept("[")) {
      if (this.#accept("]")) return { type: "list" };
      const operand = this.#pipe();
      this.#expect("]");
      return { type: "list", operand };
    }
    if (this.#accept("{")) return this.#object();
    if (/^[A-Za-z_]/.test(token)) return this.#word(this.#next());
    if (token === "$" || token === "@") this.#fail(`${token}… is not supported`);
    return this.#fail(`unexpected ${JSON.stringify(token || "end")}`);
  }

  #word(name: string): Expr {
    if (unsupportedKeywords.has(name)) this.#fail(`${name} is not supported`);
    const constants: Record<string, unknown> = { true: true, false: false, null: null };
    if (Object.hasOwn(constants, name)) return { type: "value", value: constants[name] };
    if (name === "if") return this.#condition();
    const args: Expr[] = [];
    if (this.#accept("(")) {
      do args.push(this.#pipe());
      while (this.#accept(";"));
      this.#expect(")");
    }
    return { type: "call", name, args };
  }

  #condition(): Expr {
    const condition = this.#pipe();
    this.#expect("then");
    const thenBranch = this.#pipe();
    if (this.#accept("elif"))
      return { type: "if", condition, thenBranch, elseBranch: this.#condition() };
    const elseBranch = this.#accept("else") ? this.#pipe() : self;
    this.#expect("end");
    return { type: "if", condition, thenBranch, elseBranch };
  }

  #object(): Expr {
    const entries: [Expr, Expr][] = [];
    while (!this.#accept("}")) {
      let key: Expr;
      if (this.#token === '"') key = this.#text();
      else if (this.#accept("(")) {
        key = this.#pipe();
        this.#expect(")");
      } else if (/^[A-Za-z_]/.test(this.#token)) key = { type: "value", value: this.#next() };
      else this.#fail(`unexpected ${JSON.stringify(this.#token || "end")} as a key`);
      entries.push([
        key,
        this.#accept(":") ? this.#operators(0) : { type: "field", operand: self, key },
      ]);
      if (this.#token !== "}") this.#expect(",");
    }
    return { type: "object", entries };
  }

  /** Parses an interpolated string. The current token is its opening quote. */
  #text(): Expr {
    const parts: (string | Expr)[] = [];
    let raw = "";
    for (;;) {
      const c = this.#source[this.#at++];
      if (c === undefined) this.#fail("unterminated string");
      if (c === '"') break;
      if (c !== "\\") raw += c;
      else if (this.#source[this.#at] === "(") {
        parts.push(JSON.parse(`"${raw}"`) as string);
        raw = "";
        this.#at++;
        this.#next();
        parts.push(this.#pipe());
        if (this.#token !== ")") this.#fail('expected ")"');
      } else raw += c + (this.#source[this.#at++] ?? "");
    }
    parts.push(JSON.parse(`"${raw.replaceAll("\n", "\\n").replaceAll("\t", "\\t")}"`) as string);
    this.#next();
    return parts.length === 1 ? { type: "value", value: parts[0] } : { type: "text", parts };
  }
}

/** @throws {Error} if the expression is invalid or unsupported */
export const parse = (source: string): Expr => new Parser(source).parse();
