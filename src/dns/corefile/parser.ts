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

export interface ParserContext {
  env: Readonly<Record<string, string | undefined>>;
  /** The contents of the files that match an `import` pattern, by path. */
  readGlob(pattern: string): ReadonlyMap<string, string>;
}

const MAX_IMPORT_DEPTH = 20;

class Parser {
  readonly #sources: ParserContext;
  readonly #snippets: Map<string, Directive[]>;
  readonly #tokens: readonly Token[];
  readonly #depth: number;
  #position = 0;

  constructor(
    tokens: readonly Token[],
    sources: ParserContext,
    snippets = new Map<string, Directive[]>(),
    depth = 0,
  ) {
    this.#tokens = tokens;
    this.#sources = sources;
    this.#snippets = snippets;
    this.#depth = depth;
  }

  blocks(): Block[] {
    const found: Block[] = [];
    while (this.#position < this.#tokens.length) {
      const first = this.#tokens[this.#position]!;
      if (first.text === "import") {
        const [, ...args] = this.#restOfLine().map((t) => t.text);
        for (const [file, text] of this.#readImportedFiles(first, args))
          found.push(...this.#parserForImport(text, file).blocks());
        continue;
      }
      const keys: string[] = [];
      for (
        let token = this.#tokens[this.#position];
        token?.text !== "{";
        token = this.#tokens[++this.#position]
      ) {
        if (!token || token.text === "}")
          throw syntaxError(
            first,
            `expects { behind ${keys.join(" ") || "a server block's zones"}`,
          );
        keys.push(...token.text.split(",").filter((key) => key !== ""));
      }
      this.#position++;
      const directives = this.#parseDirectives(first);
      const snippet = keys.length === 1 ? /^\((.+)\)$/.exec(keys[0]!)?.[1] : undefined;
      if (snippet) this.#snippets.set(snippet, directives);
      else found.push({ keys, directives, line: first.line });
    }
    return found;
  }

  /** Parses directives up to the end of the block, or of the file at the top level. */
  #parseDirectives(opener: Token | undefined): Directive[] {
    const found: Directive[] = [];
    for (;;) {
      const token = this.#tokens[this.#position];
      if (!token) {
        if (opener) throw syntaxError(opener, "the block that starts here is not closed");
        return found;
      }
      if (token.text === "}") {
        if (!opener) throw syntaxError(token, "unexpected }");
        this.#position++;
        return found;
      }
      const [name, ...rest] = this.#restOfLine();
      const hasBlock = rest.at(-1)?.text === "{";
      const args = (hasBlock ? rest.slice(0, -1) : rest).map((t) => t.text);
      if (name!.text === "import") found.push(...this.#expandImport(name!, args));
      else {
        const { text, ...where } = name!;
        found.push({
          name: text,
          args,
          options: hasBlock ? this.#parseDirectives(name) : [],
          ...where,
        });
      }
    }
  }

  #restOfLine(): Token[] {
    const { line, file } = this.#tokens[this.#position]!;
    const start = this.#position;
    while (
      this.#tokens[this.#position]?.line === line &&
      this.#tokens[this.#position]?.file === file
    ) {
      // "}" may end a block on the line of its last directive.
      if (this.#position > start && this.#tokens[this.#position]!.text === "}") break;
      this.#position++;
      if (this.#tokens[this.#position - 1]!.text === "{") break;
    }
    return this.#tokens.slice(start, this.#position);
  }

  #expandImport(at: Token, args: readonly string[]): Directive[] {
    const snippet = this.#snippets.get(args[0] ?? "");
    if (snippet) return snippet;
    return [...this.#readImportedFiles(at, args)].flatMap(([file, text]) =>
      this.#parserForImport(text, file).#parseDirectives(undefined),
    );
  }

  #readImportedFiles(
    at: Token,
    [pattern, ...more]: readonly string[],
  ): ReadonlyMap<string, string> {
    if (!pattern || more.length > 0) throw syntaxError(at, "import takes one snippet or file");
    if (this.#depth >= MAX_IMPORT_DEPTH) throw syntaxError(at, `import ${pattern}: import cycle`);
    const found = this.#sources.readGlob(pattern);
    if (found.size === 0 && !/[*?[]/.test(pattern))
      throw syntaxError(at, `import ${pattern}: no such snippet or file`);
    return found;
  }

  #parserForImport(text: string, file: string): Parser {
    return new Parser(
      tokenize(text, this.#sources.env, file),
      this.#sources,
      this.#snippets,
      this.#depth + 1,
    );
  }
}

const syntaxError = ({ line, file }: Token, message: string) =>
  new ConfigError(line, message, file);

/** Reads a Corefile. Throws a ConfigError that names the line. */
export const parseServerBlocks = (text: string, sources: ParserContext): Block[] =>
  new Parser(tokenize(text, sources.env), sources).blocks();
