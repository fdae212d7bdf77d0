// Parses a Corefile into server blocks and directives, expanding snippets and imports.
import { ConfigError } from "../model/config.ts";
import { type Token, tokenize } from "./lexer.ts";

export interface Directive {
  name: string;
  args: readonly string[];
  /** The nested directives inside this directive's { } block. */
  options: readonly Directive[];
  line: number;
  file?: string;
}

export interface Block {
  keys: readonly string[];
  directives: readonly Directive[];
  line: number;
}

export interface Sources {
  env: Readonly<Record<string, string | undefined>>;
  /** The contents of the files that match an `import` pattern, by path. */
  files(pattern: string): ReadonlyMap<string, string>;
}

const MAX_IMPORT_DEPTH = 20;

class Parser {
  readonly #sources: Sources;
  readonly #snippets: Map<string, Directive[]>;
  readonly #tokens: readonly Token[];
  readonly #depth: number;
  #at = 0;

  constructor(tokens: readonly Token[], sources: Sources, snippets = new Map<string, Directive[]>(), depth = 0) {
    this.#tokens = tokens;
    this.#sources = sources;
    this.#snippets = snippets;
    this.#depth = depth;
  }

  blocks(): Block[] {
    const found: Block[] = [];
    while (this.#at < this.#tokens.length) {
      const first = this.#tokens[this.#at]!;
      if (first.text === "import") {
        const [, ...args] = this.#restOfLine().map((t) => t.text);
        for (const [file, text] of this.#files(first, args)) found.push(...this.#nested(text, file).blocks());
        continue;
      }
      const keys: string[] = [];
      for (let token = this.#tokens[this.#at]; token?.text !== "{"; token = this.#tokens[++this.#at]) {
        if (!token || token.text === "}") throw syntaxError(first, `expects { behind ${keys.join(" ") || "a server block's zones"}`);
        keys.push(...token.text.split(",").filter((key) => key !== ""));
      }
      this.#at++;
      const directives = this.#directives(first);
      const snippet = keys.length === 1 ? /^\((.+)\)$/.exec(keys[0]!)?.[1] : undefined;
      if (snippet) this.#snippets.set(snippet, directives);
      else found.push({ keys, directives, line: first.line });
    }
    return found;
  }

  /** Parses directives up to the end of the block, or of the file at the top level. */
  #directives(opener: Token | undefined): Directive[] {
    const found: Directive[] = [];
    for (;;) {
      const token = this.#tokens[this.#at];
      if (!token) {
        if (opener) throw syntaxError(opener, "the block that starts here is not closed");
        return found;
      }
      if (token.text === "}") {
        if (!opener) throw syntaxError(token, "unexpected }");
        this.#at++;
        return found;
      }
      const [name, ...rest] = this.#restOfLine();
      const hasBlock = rest.at(-1)?.text === "{";
      const args = (hasBlock ? rest.slice(0, -1) : rest).map((t) => t.text);
      if (name!.text === "import") found.push(...this.#imported(name!, args));
      else {
        const { text, ...where } = name!;
        found.push({ name: text, args, options: hasBlock ? this.#directives(name) : [], ...where });
      }
    }
  }

  #restOfLine(): Token[] {
    const { line, file } = this.#tokens[this.#at]!;
    const start = this.#at;
    while (this.#tokens[this.#at]?.line === line && this.#tokens[this.#at]?.file === file) {
      // "}" may end a block on the line of its last directive.
      if (this.#at > start && this.#tokens[this.#at]!.text === "}") break;
      this.#at++;
      if (this.#tokens[this.#at - 1]!.text === "{") break;
    }
    return this.#tokens.slice(start, this.#at);
  }

  #imported(at: Token, args: readonly string[]): Directive[] {
    const snippet = this.#snippets.get(args[0] ?? "");
    if (snippet) return snippet;
    return [...this.#files(at, args)].flatMap(([file, text]) => this.#nested(text, file).#directives(undefined));
  }

  #files(at: Token, [pattern, ...more]: readonly string[]): ReadonlyMap<string, string> {
    if (!pattern || more.length > 0) throw syntaxError(at, "import takes one snippet or file");
    if (this.#depth >= MAX_IMPORT_DEPTH) throw syntaxError(at, `import ${pattern}: import cycle`);
    const found = this.#sources.files(pattern);
    if (found.size === 0 && !/[*?[]/.test(pattern)) throw syntaxError(at, `import ${pattern}: no such snippet or file`);
    return found;
  }

  #nested(text: string, file: string): Parser {
    return new Parser(tokenize(text, this.#sources.env, file), this.#sources, this.#snippets, this.#depth + 1);
  }
}

const syntaxError = ({ line, file }: Token, what: string) => new ConfigError(line, what, file);

/** Reads a Corefile. Throws a ConfigError that names the line. */
export const parseServerBlocks = (text: string, sources: Sources): Block[] => new Parser(tokenize(text, sources.env), sources).blocks();
