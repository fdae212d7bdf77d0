// Parses Go's text/template syntax, which KWOK's stages, crictl and Corefiles use.

export type Value =
  | { type: "dot" }
  | { type: "nil" }
  | { type: "constant"; value: unknown }
  | { type: "field"; of: Value; names: string[] }
  | { type: "variable"; name: string }
  | { type: "call"; name: string; args: Value[] }
  | { type: "pipe"; pipe: Pipe };

export interface Pipe {
  /** The variables of `$a := …`, `$a = …` or `range $i, $a := …`. */
  variables: string[];
  /** True for `:=`, which declares the variables, and false for `=`, which assigns to them. */
  declares: boolean;
  /** Each command gets the previous one's result as its last argument. */
  stages: Value[];
}

export type Node =
  | { type: "text"; text: string }
  | { type: "print"; pipe: Pipe }
  | { type: "if" | "with" | "range"; pipe: Pipe; body: Node[]; otherwise: Node[] }
  | { type: "template"; name: string; pipe: Pipe | undefined }
  | { type: "break" | "continue" };

export interface Template {
  nodes: Node[];
  namedTemplates: Map<string, Node[]>;
}

const WORD =
  /\s*("(?:[^"\\\n]|\\.)*"|`[^`]*`|'(?:[^'\\]|\\.)'|\$?(?:\.[A-Za-z_]\w*)+|\$\w*(?:\.[A-Za-z_]\w*)*|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|\w+|:=|[|=,().])(?=(\.[A-Za-z_]\w*)*)/y;

/** Splits the text between {{ and }} into tokens. */
function tokenize(text: string): string[] {
  const found: string[] = [];
  WORD.lastIndex = 0;
  for (let at = 0; text.slice(at).trim() !== ""; at = WORD.lastIndex) {
    WORD.lastIndex = at;
    const word = WORD.exec(text);
    if (!word)
      throw new Error(`unexpected ${JSON.stringify(text.slice(at).trim())} in {{${text}}}`);
    found.push(word[1]!);
  }
  return found;
}

class Action {
  readonly #text: string;
  readonly #words: string[];
  readonly #isDefined: (name: string) => boolean;

  constructor(text: string, isDefined: (name: string) => boolean) {
    this.#text = text;
    this.#words = tokenize(text);
    this.#isDefined = isDefined;
  }

  fail(reason: string): never {
    throw new Error(`${reason} in {{${this.#text}}}`);
  }
  get peekedToken(): string | undefined {
    return this.#words[0];
  }
  nextToken(): string | undefined {
    return this.#words.shift();
  }
  expectEnd(): void {
    if (this.#words.length > 0) this.fail(`unexpected ${this.#words[0]}`);
  }

  pipe(inParentheses = false): Pipe {
    const variables: string[] = [];
    let declares = false;
    const sign = this.#words[1] === "," ? this.#words[3] : this.#words[1];
    if (/^\$\w+$/.test(this.peekedToken ?? "") && (sign === ":=" || sign === "=")) {
      variables.push(this.nextToken()!);
      if (this.peekedToken === ",") {
        this.nextToken();
        variables.push(this.nextToken()!);
      }
      declares = this.nextToken() === ":=";
    }
    const stages: Value[] = [];
    do stages.push(this.#command());
    while (this.peekedToken === "|" && this.nextToken());
    if (inParentheses ? this.nextToken() !== ")" : this.#words.length > 0)
      this.fail(`unexpected ${this.peekedToken ?? "end"}`);
    return { variables, declares, stages };
  }

  #command(): Value {
    if (this.peekedToken === undefined || this.peekedToken === "|" || this.peekedToken === ")")
      this.fail("missing value for command");
    const isCall =
      /^[A-Za-z_]/.test(this.peekedToken) && !["true", "false", "nil"].includes(this.peekedToken);
    if (!isCall) {
      const value = this.#operand();
      if (this.peekedToken !== undefined && this.peekedToken !== "|" && this.peekedToken !== ")")
        this.fail(`can't give arguments to ${JSON.stringify(value)}`);
      return value;
    }
    const name = this.nextToken()!;
    if (!this.#isDefined(name)) this.fail(`function ${JSON.stringify(name)} not defined`);
    const args: Value[] = [];
    while (this.peekedToken !== undefined && this.peekedToken !== "|" && this.peekedToken !== ")")
      args.push(this.#operand());
    return { type: "call", name, args };
  }

  #operand(): Value {
    const word = this.nextToken()!;
    if (word === "(") {
      const inner: Value = { type: "pipe", pipe: this.pipe(true) };
      return this.peekedToken?.startsWith(".") && this.peekedToken !== "."
        ? this.#fields(inner, this.nextToken()!)
        : inner;
    }
    if (word === ".") return { type: "dot" };
    if (word.startsWith(".")) return this.#fields({ type: "dot" }, word);
    if (word.startsWith("$")) {
      const [name, ...names] = word.split(".") as [string, ...string[]];
      const variable: Value = { type: "variable", name };
      return names.length > 0 ? { type: "field", of: variable, names } : variable;
    }
    if (word === "nil") return { type: "nil" };
    if (word === "true" || word === "false") return { type: "constant", value: word === "true" };
    if (/^[-\d]/.test(word)) return { type: "constant", value: Number(word) };
    if (word.startsWith("`")) return { type: "constant", value: word.slice(1, -1) };
    if (word.startsWith('"')) return { type: "constant", value: JSON.parse(word) };
    if (/^[A-Za-z_]/.test(word)) {
      if (!this.#isDefined(word)) this.fail(`function ${JSON.stringify(word)} not defined`);
      return { type: "call", name: word, args: [] };
    }
    return this.fail(`unexpected ${word}`);
  }

  #fields(of: Value, path: string): Value {
    return { type: "field", of, names: path.split(".").slice(1) };
  }
}

interface OpenBlock {
  nodes: Node[];
  close(): void;
  /** Collects the nodes after {{else}}. */
  otherwise?: (action: Action) => void;
}

/** @param isDefined Whether a function with this name exists. */
export function parse(text: string, isDefined: (name: string) => boolean): Template {
  const namedTemplates = new Map<string, Node[]>();
  const open: OpenBlock[] = [{ nodes: [], close: () => {} }];
  const top = () => open.at(-1)!;

  const begin = (type: "if" | "with" | "range", pipe: Pipe, chainDepth = 1) => {
    const node = { type, pipe, body: [] as Node[], otherwise: [] as Node[] };
    top().nodes.push(node);
    const close = () => {
      for (let i = 1; i < chainDepth; i++) open.pop();
    };
    const part: OpenBlock = {
      nodes: node.body,
      close,
      otherwise(action) {
        open.pop();
        open.push({ nodes: node.otherwise, close });
        const keyword = action.nextToken();
        if (keyword === undefined) return;
        if (keyword !== "if" && keyword !== "with") action.fail(`unexpected ${keyword} after else`);
        // One {{end}} closes the whole chain.
        begin(keyword as "if" | "with", action.pipe(), chainDepth + 1);
      },
    };
    open.push(part);
  };

  const parseAction = (action: Action) => {
    const { peekedToken } = action;
    if (peekedToken === "if" || peekedToken === "with" || peekedToken === "range") {
      action.nextToken();
      begin(peekedToken, action.pipe());
    } else if (peekedToken === "else") {
      action.nextToken();
      const { otherwise } = top();
      if (!otherwise) action.fail("unexpected else");
      otherwise(action);
    } else if (peekedToken === "end") {
      if (open.length === 1) action.fail("unexpected end");
      open.pop()!.close();
    } else if (peekedToken === "define" || peekedToken === "block") {
      action.nextToken();
      const name = JSON.parse(action.nextToken() ?? '""') as string;
      const nodes: Node[] = [];
      namedTemplates.set(name, nodes);
      if (peekedToken === "block")
        top().nodes.push({ type: "template", name, pipe: action.pipe() });
      else action.expectEnd();
      open.push({ nodes, close: () => {} });
    } else if (peekedToken === "template") {
      action.nextToken();
      const name = JSON.parse(action.nextToken() ?? '""') as string;
      top().nodes.push({
        type: "template",
        name,
        pipe: action.peekedToken === undefined ? undefined : action.pipe(),
      });
    } else if (peekedToken === "break" || peekedToken === "continue")
      top().nodes.push({ type: peekedToken });
    else top().nodes.push({ type: "print", pipe: action.pipe() });
  };

  // "{{-" and "-}}" trim the adjacent whitespace.
  const ACTION =
    /\{\{(-\s)?\s*(\/\*[\s\S]*?\*\/|(?:"(?:[^"\\]|\\.)*"|`[^`]*`|[^"`])*?)\s*(\s-)?\}\}/g;
  let last = 0;
  let trims = false;
  const appendText = (piece: string) => piece && top().nodes.push({ type: "text", text: piece });
  for (const found of text.matchAll(ACTION)) {
    let before = text.slice(last, found.index);
    if (trims) before = before.trimStart();
    if (found[1]) before = before.trimEnd();
    appendText(before);
    trims = found[3] !== undefined;
    last = found.index + found[0].length;
    const inside = found[2]!;
    if (!inside.startsWith("/*")) parseAction(new Action(inside, isDefined));
  }
  const rest = text.slice(last);
  if (rest.includes("{{"))
    throw new Error(
      `unclosed action: ${JSON.stringify(rest.slice(rest.indexOf("{{"), rest.indexOf("{{") + 40))}`,
    );
  appendText(trims ? rest.trimStart() : rest);
  if (open.length > 1) throw new Error("unexpected EOF: an {{end}} is missing");
  return { nodes: open[0]!.nodes, namedTemplates };
}
