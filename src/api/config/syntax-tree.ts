// YAML as a syntax tree, for files that are edited in place and for errors that name the line of a
// key. Import it lazily: the parser is large.
import { type Document, isScalar, LineCounter, parseDocument, visit } from "yaml";
import { parseYamlSyntax } from "../codec/yaml-syntax.ts";
import { noBreakSpaceHint } from "./no-break-space.ts";

export { type Document, isMap, isSeq, YAMLMap, type YAMLSeq } from "yaml";

export interface SyntaxTree {
  /** The parsed document. Its `contents` are null if the text has only comments. */
  readonly document: Document;
  /** The first syntax error. */
  readonly error?: { readonly line: number; readonly message: string };
  /** The line of an offset in the text, from 1. */
  lineAt(offset: number): number;
}

const schemas = {
  /** Every scalar is the string that was written. */
  strings: { schema: "failsafe", merge: true },
  /**
   * Scalars are written back as they were read, whichever version of YAML the file's other readers
   * use.
   */
  preserving: { intAsBigInt: true, uniqueKeys: false },
} as const;

const isEmpty = ({ contents, errors }: Document): boolean =>
  errors.length === 0 && (contents === null || (isScalar(contents) && contents.source === ""));

/**
 * To Go, a number that no float can hold is a string, so kubectl writes an ID such as 3e912345
 * without quotes. Written back as `.inf`, it would make the whole file unreadable.
 */
function keepOverflowsAsStrings(document: Document): void {
  visit(document, {
    Scalar(_, scalar): void {
      const isInfinite = typeof scalar.value === "number" && !Number.isFinite(scalar.value);
      if (isInfinite && /\d/.test(scalar.source ?? "")) scalar.value = scalar.source;
    },
  });
}

/**
 * Parses a text with one document. Empty documents around it, as after a trailing `---`, are
 * dropped.
 */
export function parseTree(text: string, scalars: keyof typeof schemas): SyntaxTree {
  const lineCounter = new LineCounter();
  for (const { index } of text.matchAll(/^|(?<=\n)/g)) lineCounter.addNewLine(index);
  const options = { ...schemas[scalars], prettyErrors: false };
  const lineAt = (offset: number) => lineCounter.linePos(offset).line;
  const [document, second] = parseYamlSyntax(text, options).filter((each) => !isEmpty(each));
  if (document === undefined) {
    const comments: Document = parseDocument(text.replace(/^(---|\.\.\.)/gm, ""), options);
    return { document: comments, lineAt };
  }
  keepOverflowsAsStrings(document);
  const [first] = document.errors;
  if (first !== undefined)
    return {
      document,
      lineAt,
      error: { line: lineAt(first.pos[0]), message: first.message + noBreakSpaceHint(text) },
    };
  return {
    document,
    lineAt,
    ...(second && {
      error: { line: lineAt(second.range[0]), message: "expected one document, found a second" },
    }),
  };
}

/**
 * Takes all but the last of each repeated key out of a document, and returns a function that puts
 * them back. Go's readers use the last, but the document's `get` and `set` use the first.
 */
export function hideRepeatedKeys(document: Document): () => void {
  const restorations: (() => void)[] = [];
  const nameOf = (key: unknown): unknown => (isScalar(key) ? key.value : key);
  visit(document, {
    Map(_, map): void {
      const lastPairs = new Map(map.items.map((pair) => [nameOf(pair.key), pair]));
      map.items = map.items.filter((pair, index) => {
        const isLast = lastPairs.get(nameOf(pair.key)) === pair;
        if (!isLast) restorations.push(() => map.items.splice(index, 0, pair));
        return isLast;
      });
    },
  });
  return () => {
    for (const restore of restorations) restore();
  };
}
