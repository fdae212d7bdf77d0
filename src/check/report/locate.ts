// Finds the file and the line of a problem.
import { isMap, isSeq, parseTree } from "../../api/config/syntax-tree.ts";
import type { SourceDocument } from "../model/manifest.ts";
import { idOf, idOfRef, type Manifest, type ObjectRef, refOf } from "../model/manifest.ts";
import { firstLineOf } from "../plan/parse.ts";

/** "a.b[0].c[d.e]" and 'a[name="b"]' become their keys, indexes and selectors. */
const segmentsOf = (field: string): string[] =>
  [...field.matchAll(/\[([^\]]*)\]|[^.[]+/g)].map(([whole, inBrackets]) => inBrackets ?? whole);

interface Child {
  readonly node: unknown;
  readonly offset: number | undefined;
}

const offsetOf = (node: unknown): number | undefined => (node as { range?: number[] })?.range?.[0];

function childOf(node: unknown, segment: string): Child | undefined {
  if (isMap(node)) {
    const pair = node.items.find(({ key }) => String(key) === segment);
    return pair && { node: pair.value, offset: offsetOf(pair.key) };
  }
  if (!isSeq(node)) return undefined;
  const [, key, value] = /^(\w+)="?([^",]*)/.exec(segment) ?? [];
  const item = key
    ? node.items.find((each) => isMap(each) && each.get(key) === value)
    : node.items[Number(segment)];
  return item ? { node: item, offset: offsetOf(item) } : undefined;
}

/** The line of a field, or of its nearest parent that the document has. */
export function lineOf(document: SourceDocument, field = ""): number {
  const segments = [...document.path.map(String), ...segmentsOf(field)];
  if (segments.length === 0) return firstLineOf(document);
  const tree = parseTree(document.text, "strings");
  let found: Child = { node: tree.document.contents, offset: undefined };
  for (const segment of segments) {
    const child = childOf(found.node, segment);
    if (!child) break;
    found = child;
  }
  if (found.offset === undefined) return firstLineOf(document);
  return document.line + tree.lineAt(found.offset) - 1;
}

function commonPrefixLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}

export class Sources {
  readonly #byId: Map<string, Manifest>;
  readonly #templates: Map<string | undefined, Manifest[]>;
  readonly #statefulSets: readonly Manifest[];

  /** Of two manifests of one object, the later counts. */
  constructor(manifests: readonly Manifest[]) {
    this.#byId = new Map(manifests.map((manifest) => [idOf(manifest.object), manifest]));
    this.#templates = Map.groupBy(
      manifests.filter(({ document, object }) => !document || object.metadata.generateName),
      ({ object }) => object.kind,
    );
    this.#statefulSets = manifests.filter(({ object }) => object.kind === "StatefulSet");
  }

  /** Returns the manifest of an object, or of the StatefulSet that created a PVC. */
  of(ref: ObjectRef): Manifest | undefined {
    return this.#byId.get(idOfRef(ref)) ?? this.#ownerOfClaim(ref) ?? this.#withOtherSuffix(ref);
  }

  #ownerOfClaim({ kind, name }: ObjectRef): Manifest | undefined {
    if (kind !== "PersistentVolumeClaim") return undefined;
    const prefix = name.replace(/-\d+$/, "");
    return this.#statefulSets.find(({ object }) => prefix.endsWith(`-${object.metadata.name}`));
  }

  /** A name can end in a random text or in the release's revision. */
  #withOtherSuffix({ kind, name }: ObjectRef): Manifest | undefined {
    const score = ({ object }: Manifest): number => commonPrefixLength(refOf(object).name, name);
    const best = this.#templates.get(kind)?.toSorted((a, b) => score(b) - score(a))[0];
    return best && score(best) > name.lastIndexOf("-") && score(best) > 0 ? best : undefined;
  }
}
