// The one parser of YAML and JSON configuration. It reads YAML 1.1 with merge keys, as upstream's
// components do, so `no` is false. Read the text with `readTextFile`, and check the result with
// shape.ts. Import it lazily: the parser is large.

import { roundIntegers } from "../codec/exact.ts";
import { decodeYaml, YamlError } from "../codec/yaml.ts";
import { noBreakSpaceHint } from "./no-break-space.ts";

export interface ParseOptions {
  /** Accepts duplicate keys and uses the last value. By default, a duplicate key is an error. */
  readonly allowDuplicates?: boolean;
  /** Receives the path of each duplicate key that was accepted. */
  readonly onDuplicate?: (path: string) => void;
}

/**
 * Matches before a line that starts a document, and after one that ends a document. YAML allows
 * neither within a scalar.
 */
const BOUNDARY = /(?<=\n)(?=---(?:\s|$))|(?<=(?:^|\n)\.\.\.(?:[ \t][^\n]*)?\n)/;

function decode(text: string, { allowDuplicates, onDuplicate }: ParseOptions): unknown {
  const decoded = decodeYaml(text);
  if (decoded.duplicatesMessage !== undefined && !allowDuplicates)
    throw new YamlError(`yaml: ${decoded.duplicatesMessage.split("\n")[1]!.trim()}`);
  for (const path of decoded.duplicates) onDuplicate?.(path);
  return decoded.value;
}

/** The error of one document, with its line counted from the start of the file. */
function withFilePosition(error: unknown, before: string, document: string): unknown {
  if (!(error instanceof YamlError)) return error;
  const offset = before.split("\n").length - 1;
  const message = error.message.replace(
    /^yaml: line (\d+)/,
    (_, line: string) => `yaml: line ${Number(line) + offset}`,
  );
  return new YamlError(message + noBreakSpaceHint(document, offset), { cause: error });
}

/**
 * The values of all documents that are not empty, with exact integers, for objects that are sent
 * on. @throws YamlError with the line
 */
export function parseManifestDocuments(source: string, options: ParseOptions = {}): unknown[] {
  // Strip byte order marks, which concatenated files have in the middle, and %YAML directives,
  // which would change how `no` is parsed.
  const text = source.replace(/\r\n?/g, "\n").replace(/^(\ufeff|%YAML .*)/gm, "");
  const parts = text.split(BOUNDARY);
  return parts.flatMap((part, i) => {
    let value: unknown;
    try {
      value = decode(part, options);
    } catch (error) {
      throw withFilePosition(error, parts.slice(0, i).join(""), part);
    }
    return value === null || value === undefined ? [] : [value];
  });
}

/**
 * The documents of a configuration, whose integers are all numbers. @throws YamlError with the line
 */
export const parseDocuments = (source: string, options?: ParseOptions): unknown[] =>
  roundIntegers(parseManifestDocuments(source, options));

/** The value of the only document; undefined if there is none. @throws YamlError with the line */
export function parseDocument(source: string, options?: ParseOptions): unknown {
  const documents = parseDocuments(source, options);
  if (documents.length > 1)
    throw new YamlError(
      `yaml: expected one document, found ${documents.length} separated by "---"`,
    );
  return documents[0];
}
