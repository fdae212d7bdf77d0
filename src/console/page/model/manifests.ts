// Splits YAML into manifests, and maps API server errors to line numbers. Import this module
// lazily: the parser is large.
import {
  isMap,
  isSeq,
  parseTree,
  type SyntaxTree,
  type YAMLMap,
} from "../../../api/config/syntax-tree.ts";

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
  /**
   * The document's YAML, padded with leading empty lines so that the server's line numbers match
   * the editor's.
   */
  text: string;
  /**
   * The line of a field such as "spec.containers[0].name", or of its nearest ancestor if the field
   * is missing.
   */
  lineOf(path: string): number;
}

type Located = { range?: readonly number[] | null };

/** Keys may contain dots, so the path is matched against the keys that exist. */
function offsetOf(node: unknown, path: string, nodeOffset: number): number {
  const [, index, rest = ""] = /^\[(\d+)\](.*)/.exec(path) ?? [];
  const item =
    isSeq(node) && index ? (node.items[Number(index)] as Located | undefined) : undefined;
  if (item) return offsetOf(item, rest, item.range?.[0] ?? nodeOffset);
  for (const { key, value } of isMap(node) ? node.items : []) {
    const prefix = [`.${key}`, `[${key}]`].find(
      (one) => path.startsWith(one) && /^($|[.[])/.test(path.slice(one.length)),
    );
    if (prefix)
      return offsetOf(value, path.slice(prefix.length), (key as Located).range?.[0] ?? nodeOffset);
  }
  return nodeOffset;
}

/** Returns the manifests of one YAML document. As in kubectl, a List is expanded into its items. */
function manifestsOf(node: YAMLMap, source: string, tree: SyntaxTree): Manifest[] {
  const text = (...path: string[]) => String(node.getIn(path) ?? "");
  const items = node.get("items");
  if (text("kind").endsWith("List") && isSeq(items) && items.items.every(isMap))
    return items.items.flatMap((item) => manifestsOf(item as YAMLMap, source, tree));
  const [start = 0, , end] = node.range ?? [];
  const padding =
    "\n".repeat(tree.lineAt(start) - 1) +
    " ".repeat(start - source.slice(0, start).lastIndexOf("\n") - 1);
  return [
    {
      apiVersion: text("apiVersion"),
      kind: text("kind"),
      namespace: isMap(node.get("metadata")) ? text("metadata", "namespace") : "",
      name: isMap(node.get("metadata")) ? text("metadata", "name") : "",
      text: padding + source.slice(start, end),
      lineOf: (path) => tree.lineAt(offsetOf(node, `.${path}`, start)),
    },
  ];
}

/** Documents that have only comments are left out. */
export function parseManifests(text: string): { manifests: Manifest[]; problems: Problem[] } {
  const [manifests, problems]: [Manifest[], Problem[]] = [[], []];
  let before = "";
  for (const part of text.replace(/^\ufeff|\r(?=\n)/gm, "").split(/(?<=\n)(?=---(?:\s|$))/)) {
    const source = before + part;
    before += part.replace(/.+/g, "");
    const tree = parseTree(source, "strings");
    const { contents } = tree.document;
    if (tree.error) problems.push(tree.error);
    else if (isMap(contents)) manifests.push(...manifestsOf(contents, source, tree));
    else if (contents)
      problems.push({
        line: tree.lineAt(contents.range?.[0] ?? 0),
        message: "expected an object with apiVersion and kind",
      });
  }
  return { manifests, problems };
}

interface Failure {
  message: string;
  causes?: readonly { field?: string; message?: string }[];
}

/** Splits an error of the API server into one problem for each field. */
export function problemsOf({ lineOf }: Manifest, { message, causes = [] }: Failure): Problem[] {
  const invalid = causes.flatMap(({ field, message }) =>
    field ? { line: lineOf(field), message: `${field}: ${message}` } : [],
  );
  if (invalid.length > 0 && invalid.length === causes.length) return invalid;
  const strict = [...message.matchAll(/(?:unknown|duplicate) field "([^"]*)"/g)];
  if (strict.length > 0)
    return strict.map(([text, path]) => ({ line: lineOf(path!), message: text }));
  const line = /yaml:.*?line (\d+)/s.exec(message)?.[1];
  const mistyped = /into Go struct field \w*\.(\S+) of type/.exec(message)?.[1];
  const renamed = /^the (name|namespace) of the .*does not match/.exec(message)?.[1];
  const field = renamed ? `metadata.${renamed}` : (mistyped ?? "kind");
  return [{ line: line ? Number(line) : lineOf(field), message }];
}
