// The one place that parses YAML text. It accepts what go-yaml does, and the specification does not:
// - Quotes and brackets that go on in lines that are not indented.
// - A comment without a space before it, after a quote, a bracket or a block scalar's header.
// - A lone dash as an item of a list in brackets, as in `[cat, -]`.
// - The escape \' in double quotes.
// - A block scalar's header in a line of its own, directly below its key.
// Unlike go-yaml, it refuses text after the end of the top-level node, which that drops silently.
import { Composer, CST, type Document, Lexer, Parser } from "yaml";

type Options = ConstructorParameters<typeof Composer>[0];

/** Private members of the library's lexer. Its version is pinned, and yaml.test.ts covers them. */
interface LexerInternals {
  /** The indentation below which the current node ends. */
  indentNext: number;
  /** The indentation of the current line. */
  readonly indentValue: number;
  readonly flowLevel: number;
  peek(length: number): string;
  pushIndicators(): Generator<string, number>;
  parseFlowCollection(): Generator<string, string>;
  parseQuotedScalar(): Generator<string, string>;
  lex(text: string): Generator<string>;
}

class GoLexer extends (Lexer as unknown as new () => LexerInternals) {
  override parseFlowCollection(): Generator<string, string> {
    return this.#atAnyIndentation(super.parseFlowCollection());
  }

  override parseQuotedScalar(): Generator<string, string> {
    return this.#atAnyIndentation(super.parseQuotedScalar());
  }

  *#atAnyIndentation(tokens: Generator<string, string>): Generator<string, string> {
    const { indentNext } = this;
    this.indentNext = 0;
    const nextState = yield* tokens;
    this.indentNext = indentNext;
    return nextState;
  }

  override *pushIndicators(): Generator<string, number> {
    const isLoneDash = this.flowLevel > 0 && /^-[,\]}]/.test(this.peek(2));
    return isLoneDash ? 0 : yield* super.pushIndicators();
  }

  /** Turns the line breaks between a key and an equally indented `|` or `>` into spaces. */
  *#withHeadersBesideKeys(tokens: Iterable<string>): Generator<string> {
    let key: { indentNext: number; blanks: string[] } | undefined;
    for (const token of tokens) {
      if (key && /^\s+$/.test(token)) {
        key.blanks.push(token);
        continue;
      }
      if (key && /^[|>]/.test(token) && this.indentValue === key.indentNext - 1) {
        this.indentNext = key.indentNext;
        yield " ".repeat(key.blanks.join("").length);
      } else yield* key?.blanks ?? [];
      yield token;
      key =
        token === ":" && this.flowLevel === 0
          ? { indentNext: this.indentValue + 1, blanks: [] }
          : undefined;
    }
    yield* key?.blanks ?? [];
  }

  override *lex(text: string): Generator<string> {
    let previous = "";
    for (const token of this.#withHeadersBesideKeys(super.lex(text))) {
      if (previous !== CST.SCALAR && token.startsWith('"')) yield* withoutEscapedApostrophes(token);
      else yield token;
      previous = token;
    }
  }
}

/** Spaces make up for the backslashes, so that later offsets stay the same. */
function withoutEscapedApostrophes(quoted: string): string[] {
  const plain = quoted.replace(/\\./gs, (escaped) => (escaped === "\\'" ? "'" : escaped));
  return plain === quoted ? [quoted] : [plain, " ".repeat(quoted.length - plain.length)];
}

function compose(tokens: Iterable<string>, options: Options): Document.Parsed[] {
  const parser = new Parser();
  function* nodes(): Generator<CST.Token> {
    for (const token of tokens) yield* parser.next(token);
    yield* parser.end();
  }
  const documents = [...new Composer(options).compose(nodes())];
  for (const document of documents)
    document.errors = document.errors.filter(
      ({ message }) => !message.startsWith("Comments must be separated"),
    );
  return documents;
}

/**
 * Returns the documents of a text, each with its syntax errors.
 * @param check sees the tokens of each attempt first, and throws if they would cost too much
 */
export function parseYamlSyntax(
  text: string,
  options: Options,
  check?: (tokens: Iterable<string>) => void,
): Document.Parsed[] {
  check?.(new Lexer().lex(text));
  const strict = compose(new Lexer().lex(text), options);
  const errors = strict.flatMap((document) => document.errors);
  if (errors.length === 0) return strict;
  check?.(new GoLexer().lex(text));
  const relaxed = compose(new GoLexer().lex(text), options);
  const [first] = relaxed.flatMap((document) => document.errors);
  // A quote or bracket that is never closed swallows the text after it, and fails somewhere there.
  const isInBoth = errors.some(({ pos, code }) => pos[0] === first?.pos[0] && code === first.code);
  return first === undefined || isInBoth ? relaxed : strict;
}
