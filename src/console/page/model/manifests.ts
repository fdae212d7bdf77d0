// Splits YAML into manifests, and maps API server errors to line numbers. Import this module
// lazily: the parser is large.
import { type DecodedYaml, decodeYaml } from "../../../api/codec/yaml.ts";
import { isMap, isSeq, parseTree, type SyntaxTree } from "../../../api/config/syntax-tree.ts";
import { isObject } from "../../../api/equal.ts";
import type { KubeObject } from "../../../api/object.ts";
import { unencodedKeys } from "./secret-text.ts";

export interface Problem {
  /** The line number, starting at 1. */
  line: number;
  message: string;
}

export interface Manifest {
  apiVersion: string;
  kind: string;
  namespace: string;
  name: string;
  /** As it was written, so any field may have the wrong type. */
  object: KubeObject;
  /**
   * The line of a field such as "spec.containers[0].name", or of its nearest ancestor if the field
   * is missing.
   */
  lineOf(path: string): number;
  /** How a scalar was written, such as "yes" or "1.10". */
  sourceOf(path: string): string | undefined;
}

type Located = { range?: readonly number[] | null; type?: string; source?: string };

/** Keys may contain dots, so the path is matched against the keys that exist. */
function locate(node: unknown, path: string, offset: number): { offset: number; source?: string } {
  const [, index, rest = ""] = /^\[(\d+)\](.*)/.exec(path) ?? [];
  const item =
    isSeq(node) && index ? (node.items[Number(index)] as Located | undefined) : undefined;
  if (item) return locate(item, rest, item.range?.[0] ?? offset);
  const pairs = isMap(node) ? node.items : [];
  for (const { key, value } of pairs.toSorted((a, b) => `${b.key}`.length - `${a.key}`.length)) {
    const prefix = [`.${key}`, `[${key}]`].find(
      (one) => path.startsWith(one) && /^($|[.[])/.test(path.slice(one.length)),
    );
    if (prefix)
      return locate(value, path.slice(prefix.length), (key as Located).range?.[0] ?? offset);
  }
  // An alias has no type, and its source is its name.
  const scalar = node as Located | null;
  return { offset, source: path ? undefined : scalar?.type && scalar.source };
}

/** As in kubectl, a List is expanded into its items, which may omit their kind. */
function manifestsOf(
  object: Record<string, unknown>,
  find: (path: string) => { line: number; source?: string },
): Manifest[] {
  const { items } = object;
  const apiVersion = String(object.apiVersion ?? "");
  const kind = String(object.kind ?? "");
  if (kind.endsWith("List") && Array.isArray(items) && items.every(isObject))
    return items.flatMap((item, i) =>
      manifestsOf({ apiVersion, kind: kind.replace(/List$/, ""), ...item }, (path) =>
        find(`.items[${i}]${path}`),
      ),
    );
  const metadata = isObject(object.metadata) ? object.metadata : {};
  // The server has a Secret's values only under `data`.
  const writtenAs = (path: string): string => {
    const key = /^data(?:\.(.*)|\[(.*)\])$/.exec(path)?.slice(1).join("") ?? "";
    return isObject(object.stringData) && key in object.stringData ? `stringData.${key}` : path;
  };
  return [
    {
      apiVersion,
      kind,
      namespace: String(metadata.namespace ?? ""),
      name: String(metadata.name ?? ""),
      object: object as unknown as KubeObject,
      lineOf: (path) => find(`.${writtenAs(path)}`).line,
      sourceOf: (path) => find(`.${path}`).source,
    },
  ];
}

export interface ParsedText {
  manifests: Manifest[];
  problems: Problem[];
  /** The keys that a map has twice. */
  repeats: Problem[];
}

/** The start of a document, or of the next object in a stream of JSON. */
const DOCUMENT_START = /(?<=\n)(?=---(?:\s|$))|(?<=\}\n+)(?=\{)/;

/** The end of a document, or a lone carriage return. `decodeYaml` may ignore what follows. */
const MAY_HAVE_MORE = /^\.\.\.|\r/m;

/** Undefined if the text is invalid, or has no object. */
function tryDecodeObject(source: string): DecodedYaml | undefined {
  try {
    const decoded = decodeYaml(source);
    return isObject(decoded.value) ? decoded : undefined;
  } catch {
    // The syntax tree describes the error better.
    return undefined;
  }
}

/**
 * @param source one document
 * @param linesBefore the number of the text's lines before it
 */
function addDocument(source: string, linesBefore: number, parsed: ParsedText): void {
  // The tree takes as long again as decoding, and only a problem needs it.
  let tree: SyntaxTree | undefined;
  const treeOf = (): SyntaxTree => (tree ??= parseTree(source, "preserving"));
  const find = (path: string) => {
    const { document, lineAt } = treeOf();
    const found = locate(document.contents, path, document.contents?.range?.[0] ?? 0);
    return { line: linesBefore + lineAt(found.offset), source: found.source };
  };
  const inText = (message: string): string =>
    message.replace(/(?<=(?:^yaml:|;) line )\d+/g, (line) => `${linesBefore + Number(line)}`);
  const plain = MAY_HAVE_MORE.test(source) ? undefined : tryDecodeObject(source);
  if (!plain) {
    const { document, error } = treeOf();
    if (error)
      parsed.problems.push({ line: linesBefore + error.line, message: inText(error.message) });
    if (error || !document.contents) return;
  }
  try {
    const { value, duplicatesMessage = "" } = plain ?? decodeYaml(source);
    if (!isObject(value)) throw new Error("expected an object with apiVersion and kind");
    for (const [, line, key] of duplicatesMessage.matchAll(/line (\d+): key (".*") already/g))
      parsed.repeats.push({
        line: linesBefore + Number(line),
        message: `the key ${key} is repeated`,
      });
    parsed.manifests.push(...manifestsOf(value, find));
  } catch (error) {
    const message = inText((error as Error).message);
    const line = Number(/line (\d+)/.exec(message)?.[1] ?? find("").line);
    parsed.problems.push({ line, message });
  }
}

/** Documents that have only comments are left out. */
export function parseManifests(text: string): ParsedText {
  const parsed: ParsedText = { manifests: [], problems: [], repeats: [] };
  let linesBefore = 0;
  for (const part of text.replace(/^\ufeff|\r(?=\n)/gm, "").split(DOCUMENT_START)) {
    addDocument(part, linesBefore, parsed);
    linesBefore += part.split("\n").length - 1;
  }
  return parsed;
}

/** The server accepts these values of a Secret, but they are unlikely to be what was meant. */
export const unencodedValues = ({ object, lineOf }: Manifest, before?: KubeObject): Problem[] =>
  unencodedKeys(object, before).map((key) => ({
    line: lineOf(`data.${key}`),
    message: `data.${key} is read as base64, and decodes to bytes that are not text. To store it as it is written, move it under stringData.`,
  }));

interface Failure {
  message: string;
  causes?: readonly { field?: string; message?: string }[];
}

/**
 * Splits an error of the API server into one problem for each field.
 * @param mistakes the values that do not fit the schema, which the server describes less clearly
 */
export function problemsOf(
  { lineOf }: Manifest,
  failure: Failure,
  mistakes: ReadonlyMap<string, string> = new Map(),
): Problem[] {
  const problemAt = (field: string, message?: string): Problem => ({
    line: lineOf(field),
    message: `${field}: ${mistakes.get(field) ?? message}`,
  });
  // The error for a patch that cannot be decoded quotes the whole object.
  const ofPatch = failure.causes?.find(({ field }) => field === "patch")?.message;
  const message = ofPatch?.replace(/^Invalid value: "(\\.|[^"])*": /, "") ?? failure.message;
  const causes = ofPatch ? [] : (failure.causes ?? []);
  if (causes.length > 0 && causes.every(({ field }) => field))
    return causes.map(({ field, message }) => problemAt(field!, message));
  const strict = [...message.matchAll(/unknown field "([^"]*)"/g)];
  if (strict.length > 0)
    return strict.map(([text, path]) => ({ line: lineOf(path!), message: text }));
  if (mistakes.size > 0) return Array.from(mistakes.keys(), (field) => problemAt(field));
  const mistyped = /into Go struct field \w*\.(\S+) of type/.exec(message)?.[1];
  const renamed = /^the (name|namespace) of the .*does not match/.exec(message)?.[1];
  return [{ line: lineOf(renamed ? `metadata.${renamed}` : (mistyped ?? "kind")), message }];
}
