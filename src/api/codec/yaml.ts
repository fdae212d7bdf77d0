// YAML bodies, read and written as sigs.k8s.io/yaml does: YAML 1.1 scalars,
// but no times and no base-60 numbers. Import lazily: the parser is large.

import { Document, Scalar, type Tags, visit } from "yaml";
import { FOREVER, LARGEST_INT64 } from "../../platform/bigint-json.ts";
import { decodeText } from "../../platform/text.ts";
import type { Serializer } from "./serializer.ts";
import { JsonSyntaxError, parseJsonStrict } from "./strict.ts";
import { encodeBlocks } from "./yaml-blocks.ts";
import { withGoNumbers } from "./yaml-numbers.ts";
import { parseYamlSyntax } from "./yaml-syntax.ts";
import { MAX_YAML_DEPTH, YamlConverter, YamlValueError } from "./yaml-value.ts";

/** The input is not valid YAML. */
export class YamlError extends Error {
  override name = "YamlError";
}

export interface DecodedYaml {
  value: unknown;
  /** Paths of duplicate keys, as in parseJsonStrict. The last value wins. */
  duplicates: string[];
  /** Go's error message for the duplicates, with line numbers. */
  duplicatesMessage?: string;
}

/** The YAML 1.1 tags without timestamps and base-60 numbers, which stay strings. */
const customTags = (tags: Tags): Tags =>
  withGoNumbers(tags)
    .filter((t) => typeof t === "string" || !("format" in t && t.format === "TIME"))
    .filter((t) => typeof t === "string" || !t.tag.endsWith(":timestamp"));

/** The tags for encoding, without merge keys. */
const plainTags = (tags: Tags): Tags =>
  customTags(tags).filter((t) => typeof t === "string" || !t.tag.endsWith(":merge"));

const options = {
  version: "1.1",
  customTags,
  merge: true,
  prettyErrors: false,
  logLevel: "silent",
} as const;

function lineOf(text: string, offset: number): number {
  let line = 1;
  for (let at = text.indexOf("\n"); at >= 0 && at < offset; at = text.indexOf("\n", at + 1)) line++;
  return line;
}

function textOf(bytes: Uint8Array): string {
  try {
    return decodeText(bytes);
  } catch (cause) {
    throw new YamlError(`yaml: ${(cause as Error).message}`, { cause });
  }
}

/** The parts of the parser's messages that repeat the text, which may be a Secret's. */
const QUOTED_SOURCE =
  /(?<=\w): .*|(?<=escape sequence|Unknown directive|plain scalar) .*|(?<=^The| so) !\S*/s;

/** A Markdown code fence that was pasted with the text. */
const FENCE = /^[ \t]*(```|~~~)/m;

/**
 * Throws if the text is too deep, or has too many tokens: the parser would take seconds and much
 * memory to find out.
 */
function checkSize(text: string, lexemes: Iterable<string>, maxTokens: number): void {
  // Most texts are too short to exceed either limit, and skip this pass.
  if (text.length <= maxTokens && (text.match(/[[{?-]/g)?.length ?? 0) <= MAX_YAML_DEPTH) return;
  let [flowDepth, line, tokens] = [0, 0, 0];
  for (const token of lexemes) {
    if (token === "\n") line = 0;
    else if (token === "]" || token === "}") flowDepth--;
    else if (token === "[" || token === "{") flowDepth++;
    else if (token === "-" || token === "?") line++;
    if (flowDepth + line > MAX_YAML_DEPTH)
      throw new YamlError(`yaml: exceeded max depth of ${MAX_YAML_DEPTH}`);
    if (++tokens > maxTokens)
      throw new YamlError(`yaml: document has more than ${maxTokens} tokens; send it as JSON`);
  }
}

function convert(converter: YamlConverter, document: Document.Parsed): unknown {
  try {
    return converter.convert(document.contents);
  } catch (error) {
    throw error instanceof YamlValueError
      ? new YamlError(`yaml: ${error.message}`, { cause: error })
      : error;
  }
}

/**
 * A fast path for JSON, which most programs send and which parses 100 times faster. Undefined for
 * other text, or if a YAML error message is needed.
 */
function fromJson(text: string): DecodedYaml | undefined {
  if (!/^\s*\{/.test(text)) return undefined;
  try {
    const decoded = parseJsonStrict(text);
    return decoded.duplicates.length === 0 ? decoded : undefined;
  } catch (error) {
    if (!(error instanceof JsonSyntaxError)) throw error;
    if (error.cause instanceof RangeError)
      throw new YamlError(`yaml: ${error.message}`, { cause: error });
    return undefined;
  }
}

/**
 * Decodes the first YAML document. Bytes must be UTF-8, or UTF-16 with a byte order mark. Throws a
 * YamlError.
 * @param maxTokens bounds the memory of the parser, which takes about 200 bytes a token
 */
export function decodeYaml(
  source: string | Uint8Array,
  maxTokens = Number.POSITIVE_INFINITY,
): DecodedYaml {
  const given = typeof source === "string" ? source : textOf(source);
  // A lone carriage return also ends a line, but the parser does not support that.
  const text = given.includes("\r") ? given.replace(/\r\n?/g, "\n") : given;
  const json = fromJson(text);
  if (json) return json;
  const [document] = parseYamlSyntax(
    text,
    { ...options, uniqueKeys: false, intAsBigInt: true },
    (lexemes) => checkSize(text, lexemes, maxTokens),
  );
  if (!document) return { value: null, duplicates: [] };
  const [error] = document.errors;
  if (error?.code === "RESOURCE_EXHAUSTION")
    throw new YamlError(`yaml: exceeded max depth of ${MAX_YAML_DEPTH}`, { cause: error });
  const fenced = error && FENCE.exec(text);
  if (fenced)
    throw new YamlError(
      `yaml: line ${lineOf(text, fenced.index)}: found ${fenced[1]}, a Markdown code fence, which is not YAML`,
      {
        cause: error,
      },
    );
  if (error)
    throw new YamlError(
      `yaml: line ${lineOf(text, error.pos[0])}: ${error.message.replace(QUOTED_SOURCE, "")}`,
      {
        cause: error,
      },
    );
  const converter = new YamlConverter();
  const value = convert(converter, document);
  const found = converter.duplicates;
  const decoded = { value, duplicates: found.map((d) => d.path) };
  if (found.length === 0) return decoded;
  const lines = found.map(
    ({ name, offset }) =>
      `  line ${lineOf(text, offset)}: key ${JSON.stringify(name)} already set in map`,
  );
  return { ...decoded, duplicatesMessage: ["yaml: unmarshal errors:", ...lines].join("\n") };
}

/** YAML text of a JSON value, keys sorted. */
export const encodeYaml = (value: unknown): string => encodeBlocks(value, encodeWithLibrary);

/** The same as `encodeYaml`, but several times slower. */
export function encodeWithLibrary(value: unknown): string {
  const document = new Document(value, {
    version: "1.1",
    sortMapEntries: true,
    aliasDuplicateObjects: false,
    customTags: plainTags,
  });
  document.directives!.yaml.explicit = false;
  // Quote "<<" and timestamps. Unquoted, << is a merge key, and most parsers read a timestamp as a
  // date.
  visit(document, {
    Scalar: (_, node) => {
      if (node.value === FOREVER) node.value = LARGEST_INT64;
      if (node.value === "<<" || /^\d{4}-\d\d?-\d\d?($|[Tt ]\d)/.test(String(node.value)))
        node.type = Scalar.QUOTE_DOUBLE;
    },
  });
  return document.toString({ lineWidth: 0, indentSeq: false });
}

/**
 * The token limit for a YAML body. A typical manifest of the maximum size, 3 MiB, has about 500,000
 * tokens.
 */
const MAX_BODY_TOKENS = 1_000_000;

export const yamlSerializer: Serializer<string> = {
  decodeObject: (encoded, options) =>
    decodeYaml(encoded, options?.strict ? MAX_BODY_TOKENS : undefined),
  encodeObject: encodeYaml,
};
