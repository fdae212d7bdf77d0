// Reads the objects of a file, or of the output of `helm template`.

import { decodeYaml, YamlError } from "../../api/codec/yaml.ts";
import { parseManifestDocuments } from "../../api/config/documents.ts";
import { isObject } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { BrokenInput, type Manifest, type Place, type SourceDocument } from "../model/manifest.ts";

type Fields = Record<string, unknown>;

function splitDocuments(text: string): SourceDocument[] {
  let line = 1;
  // A split with a lookbehind is much slower.
  const starts = [0, ...Array.from(text.matchAll(/\n---(?!\S)/g), ({ index }) => index + 1)];
  return starts.map((start, index) => {
    const part = text.slice(start, starts[index + 1]);
    const document = { text: part, line, path: [] };
    line += part.split("\n").length - 1;
    return document;
  });
}

/** The line of a document's first field. */
export function firstLineOf({ text, line }: SourceDocument): number {
  const index = text.split("\n").findIndex((each) => !/^(---)?\s*(#|$)/.test(each));
  return line + Math.max(0, index);
}

type Where = (line: number) => Place;

const brokenAt = (place: Place, message: string): BrokenInput =>
  new BrokenInput(`${place.file}${place.line ? `:${place.line}` : ""}: ${message}`, place);

/** The paths of the keys that a document has twice. One that is not valid has none. */
export function duplicateKeysIn(text: string): string[] {
  try {
    return decodeYaml(text).duplicates;
  } catch (error) {
    if (error instanceof YamlError) return [];
    throw error;
  }
}

interface Parsed {
  readonly values: unknown[];
  readonly duplicateKeys?: string[];
}

/** Few documents have duplicates, so only those are parsed again. */
function parseWithDuplicates(text: string): Parsed {
  try {
    return { values: parseManifestDocuments(text) };
  } catch (error) {
    if (!(error as Error).message.includes("already set in map")) throw error;
    const values = parseManifestDocuments(text, { allowDuplicates: true });
    return { values, duplicateKeys: duplicateKeysIn(text) };
  }
}

function valuesOf(document: SourceDocument, where: Where): Parsed {
  try {
    return parseWithDuplicates(document.text);
  } catch (error) {
    const [, line = "1", problem] = /^(?:yaml: )?(?:line (\d+): )?(.*)/.exec(
      (error as Error).message,
    )!;
    // The parser's message can quote the text.
    const message =
      /\bSecret\b/.test(document.text) || /alias/i.test(problem!) ? "not valid YAML" : problem;
    throw brokenAt(where(document.line + Number(line) - 1), message!);
  }
}

function problemOf(value: unknown): string | undefined {
  if (!isObject(value)) return "the document is not an object";
  const isText = (field: unknown): boolean => typeof field === "string" && field !== "";
  const missing = ["apiVersion", "kind"].find((field) => !isText(value[field]));
  if (missing) return `the object has no ${missing}`;
  if (String(value.apiVersion).split("/").length > 2)
    return `unexpected GroupVersion string: ${value.apiVersion}`;
  const { name, generateName, namespace } = isObject(value.metadata)
    ? value.metadata
    : ({} as Fields);
  if (!isText(name ?? generateName)) return "metadata.name is missing, or is not a string";
  return typeof (namespace ?? "") === "string" ? undefined : "metadata.namespace is not a string";
}

function itemsOf(value: unknown, document: SourceDocument): [unknown, SourceDocument][] {
  if (!isObject(value) || !String(value.kind).endsWith("List") || !("items" in value))
    return [[value, document]];
  const items = Array.isArray(value.items) ? value.items : [];
  return items.flatMap((item, index) =>
    itemsOf(item, { ...document, path: [...document.path, "items", index] }),
  );
}

function manifestsIn(whole: SourceDocument, file: string, where: Where): Manifest[] {
  const { values, duplicateKeys } = valuesOf(whole, where);
  const items = values.flatMap((value) => itemsOf(value, whole));
  return items.map(([value, document]) => {
    const problem = problemOf(value);
    if (problem) throw brokenAt(where(firstLineOf(document)), problem);
    const prefix = document.path.map((step) => (step === "items" ? step : `[${step}].`)).join("");
    const own = duplicateKeys
      ?.filter((key) => key.startsWith(prefix))
      .map((key) => key.slice(prefix.length));
    return { object: value as KubeObject, file, document, duplicateKeys: own };
  });
}

/** @throws BrokenInput with the file and the line */
export const parseFile = (text: string, file: string): Manifest[] =>
  splitDocuments(text).flatMap((document) =>
    manifestsIn(document, file, (line) => ({ file, line })),
  );

/** Whether a file in a directory is meant for a cluster, unlike a CI workflow or a values file. */
export const looksLikeManifests = (text: string): boolean =>
  /^["']?(apiVersion|kind)["']?\s*:|"apiVersion"\s*:|^(--- *)?\{.*\bapiVersion:/m.test(text) &&
  // SOPS has encrypted all of it.
  !/^kind: ENC\[/m.test(text);

/** The objects of each document's text. A chart is rendered several times, mostly to the same. */
export type ParsedDocuments = Map<string, readonly Manifest[]>;

/**
 * Reads the output of `helm template`, which names each document's template in a comment.
 * @param chart the path of the chart, which replaces its name in those comments
 */
export function parseRendered(text: string, chart: string, parsed: ParsedDocuments): Manifest[] {
  let file = chart;
  return splitDocuments(text).flatMap((document) => {
    const source = /^---\n# Source: (?:[^/\n]+\/(?=templates\/|charts\/|crds\/))?(.*)/.exec(
      document.text,
    );
    if (source) file = chart === "." ? source[1]! : `${chart}/${source[1]}`;
    const objects = parsed.getOrInsertComputed(document.text, () =>
      manifestsIn(document, file, () => ({ file })),
    );
    return objects.map(({ object, duplicateKeys }) => ({ object, file, duplicateKeys }));
  });
}
