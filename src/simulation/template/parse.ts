// Parses Go's text/template syntax, which KWOK's stages use.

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
  defined: Map<string, Node[]>;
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
    if (!word) throw new Error(`unexpected ${JSON.stringify(text.slice(at).trim())} in {{${text}}}`);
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
  get first(): string | undefined {
    return this.#words[0];
  }
  take(): string | undefined {
    return this.#words.shift();
  }
  end(): void {
    if (this.#words.length > 0) this.fail(`unexpected ${this.#words[0]}`);
  }

  pipe(inParentheses = false): Pipe {
    const variables: string[] = [];
    let declares = false;
    const sign = this.#words[1] === "," ? this.#words[3] : this.#words[1];
    if (/^\$\w+$/.test(this.first ?? "") && (sign === ":=" || sign === "=")) {
      variables.push(this.take()!);
      if (this.first === ",") {
        this.take();
        variables.push(this.take()!);
      }
      declares = this.take() === ":=";
    }
    const stages: Value[] = [];
    do stages.push(this.#command());
    while (this.first === "|" && this.take());
    if (inParentheses ? this.take() !== ")" : this.#words.length > 0) this.fail(`unexpected ${this.first ?? "end"}`);
    return { variables, declares, stages };
  }

  #command(): Value {
    if (this.first === undefined || this.first === "|" || this.first === ")") this.fail("missing value for command");
    const isCall = /^[A-Za-z_]/.test(this.first) && !["true", "false", "nil"].includes(this.first);
    if (!isCall) {
      const value = this.#operand();
      if (this.first !== undefined && this.first !== "|" && this.first !== ")")
        this.fail(`can't give arguments to ${JSON.stringify(value)}`);
      return value;
    }
    const name = this.take()!;
    if (!this.#isDefined(name)) this.fail(`function ${JSON.stringify(name)} not defined`);
    const args: Value[] = [];
    while (this.first !== undefined && this.first !== "|" && this.first !== ")") args.push(this.#operand());
    return { type: "call", name, args };
  }

  #operand(): Value {
    const word = this.take()!;
    if (word === "(") {
      const inner: Value = { type: "pipe", pipe: this.pipe(true) };
      return this.first?.startsWith(".") && this.first !== "." ? this.#fields(inner, this.take()!) : inner;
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
  const defined = new Map<string, Node[]>();
  const open: OpenBlock[] = [{ nodes: [], close: () => {} }];
  const top = () => open.at(-1)!;

  const begin = (type: "if" | "with" | "range", pipe: Pipe, ends = 1) => {
    const node = { type, pipe, body: [] as Node[], otherwise: [] as Node[] };
    top().nodes.push(node);
    const close = () => {
      for (let i = 1; i < ends; i++) open.pop();
    };
    const part: OpenBlock = {
      nodes: node.body,
      close,
      otherwise(action) {
        open.pop();
        open.push({ nodes: node.otherwise, close });
        const keyword = action.take();
        if (keyword === undefined) return;
        if (keyword !== "if" && keyword !== "with") action.fail(`unexpected ${keyword} after else`);
        // One {{end}} closes the whole chain.
        begin(keyword as "if" | "with", action.pipe(), ends + 1);
      },
    };
    open.push(part);
  };

  const act = (action: Action) => {
    const { first } = action;
    if (first === "if" || first === "with" || first === "range") {
      action.take();
      begin(first, action.pipe());
    } else if (first === "else") {
      action.take();
      const { otherwise } = top();
      if (!otherwise) action.fail("unexpected else");
      otherwise(action);
    } else if (first === "end") {
      if (open.length === 1) action.fail("unexpected end");
      open.pop()!.close();
    } else if (first === "define" || first === "block") {
      action.take();
      const name = JSON.parse(action.take() ?? '""') as string;
      const nodes: Node[] = [];
      defined.set(name, nodes);
      if (first === "block") top().nodes.push({ type: "template", name, pipe: action.pipe() });
      else action.end();
      open.push({ nodes, close: () => {} });
    } else if (first === "template") {
      action.take();
      const name = JSON.parse(action.take() ?? '""') as string;
      top().nodes.push({ type: "template", name, pipe: action.first === undefined ? undefined : action.pipe() });
    } else if (first === "break" || first === "continue") top().nodes.push({ type: first });
    else top().nodes.push({ type: "print", pipe: action.pipe() });
  };

  // "{{-" and "-}}" trim the adjacent whitespace.
  const ACTION = /\{\{(-\s)?\s*(\/\*[\s\S]*?\*\/|(?:"(?:[^"\\]|\\.)*"|`[^`]*`|[^"`])*?)\s*(\s-)?\}\}/g;
  let last = 0;
  let trims = false;
  const put = (piece: string) => piece && top().nodes.push({ type: "text", text: piece });
  for (const found of text.matchAll(ACTION)) {
    let before = text.slice(last, found.index);
    if (trims) before = before.trimStart();
    if (found[1]) before = before.trimEnd();
    put(before);
    trims = found[3] !== undefined;
    last = found.index + found[0].length;
    const inside = found[2]!;
    if (!inside.startsWith("/*")) act(new Action(inside, isDefined));
  }
  const rest = text.slice(last);
  if (rest.includes("{{")) throw new Error(`unclosed action: ${JSON.stringify(rest.slice(rest.indexOf("{{"), rest.indexOf("{{") + 40))}`);
  put(trims ? rest.trimStart() : rest);
  if (open.length > 1) throw new Error("unexpected EOF: an {{end}} is missing");
  return { nodes: open[0]!.nodes, defined };
}
