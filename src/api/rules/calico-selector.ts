// Calico's selectors: expressions over labels such as "role == 'db' && has(zone)".
// Kubernetes LabelSelectors are converted to them, so that all policies share one index.
import type * as metaV1 from "../gen/meta/v1.ts";
import { labelSelectorAsSelector } from "./selectors.ts";

export type Selector =
  | { readonly op: "all" }
  | { readonly op: "has"; readonly key: string }
  | { readonly op: "in" | "notin"; readonly key: string; readonly values: readonly string[] }
  | {
      readonly op: "contains" | "starts with" | "ends with";
      readonly key: string;
      readonly value: string;
    }
  | { readonly op: "not"; readonly term: Selector }
  | { readonly op: "and" | "or"; readonly terms: readonly Selector[] };

/** An object's inherited and own labels, as layers. The first layer with a key wins. */
export type Labels = readonly Readonly<Record<string, string>>[];

export const all: Selector = { op: "all" };

export function labelOf(labels: Labels, key: string): string | undefined {
  for (const layer of labels) if (Object.hasOwn(layer, key)) return layer[key];
  return undefined;
}

export function matches(selector: Selector, labels: Labels): boolean {
  switch (selector.op) {
    case "all":
      return true;
    case "and":
      return selector.terms.every((t) => matches(t, labels));
    case "or":
      return selector.terms.some((t) => matches(t, labels));
    case "not":
      return !matches(selector.term, labels);
  }
  const value = labelOf(labels, selector.key);
  switch (selector.op) {
    case "has":
      return value !== undefined;
    case "in":
      return value !== undefined && selector.values.includes(value);
    case "notin":
      return value === undefined || !selector.values.includes(value);
    case "contains":
      return value?.includes(selector.value) ?? false;
    case "starts with":
      return value?.startsWith(selector.value) ?? false;
    case "ends with":
      return value?.endsWith(selector.value) ?? false;
  }
}

/** Builds a flattened conjunction, without all() terms. */
export function and(...terms: (Selector | undefined)[]): Selector {
  const flat = terms.flatMap((t) =>
    t === undefined || t.op === "all" ? [] : t.op === "and" ? t.terms : [t],
  );
  return flat.length === 0 ? all : flat.length === 1 ? flat[0]! : { op: "and", terms: flat };
}

const quoted = (text: string) => (text.includes("'") ? `"${text}"` : `'${text}'`);

/** Returns the canonical text, which parseSelector() accepts. */
export function format(selector: Selector): string {
  switch (selector.op) {
    case "all":
      return "all()";
    case "has":
      return `has(${selector.key})`;
    case "in":
    case "notin":
      if (selector.values.length === 1)
        return `${selector.key} ${selector.op === "in" ? "==" : "!="} ${quoted(selector.values[0]!)}`;
      return `${selector.key} ${selector.op === "in" ? "in" : "not in"} {${selector.values.map(quoted).join(", ")}}`;
    case "not":
      return `!(${format(selector.term)})`;
    case "and":
    case "or":
      return `(${selector.terms.map(format).join(selector.op === "and" ? " && " : " || ")})`;
    default:
      return `${selector.key} ${selector.op} ${quoted(selector.value)}`;
  }
}

/** Joins a label's key and value into one string, for use as an index key. */
export const labelIndexKey = (key: string, value: string): string => `${key}\0${value}`;

/**
 * Returns the key-value pairs under which a selector is indexed. Every matching object has at least
 * one of these labels. Returns undefined if the selector has no such labels, like has(zone). For a
 * conjunction, the most selective term is used.
 */
export function indexKeysOf(selector: Selector): readonly string[] | undefined {
  switch (selector.op) {
    case "in":
      return selector.values.map((v) => labelIndexKey(selector.key, v));
    case "and":
      return selector.terms
        .map((term) => ({ keys: indexKeysOf(term), isSelective: !isInherited(term) }))
        .filter(({ keys }) => keys !== undefined)
        .sort(
          (a, b) =>
            Number(b.isSelective) - Number(a.isSelective) || a.keys!.length - b.keys!.length,
        )[0]?.keys;
    case "or": {
      const each = selector.terms.map(indexKeysOf);
      return each.every((a) => a !== undefined) ? each.flat() : undefined;
    }
    default:
      return undefined;
  }
}

/** Inherited labels are shared by many objects, and so are less selective. */
const isInherited = (s: Selector) =>
  "key" in s && /^(pcns\.|pcsa\.|projectcalico\.org\/)/.test(s.key);

/**
 * Converts a LabelSelector, with a prefix before each label. The caller must handle a missing
 * selector. Throws SelectorError.
 */
export function fromLabelSelector(selector: metaV1.LabelSelector, prefix = ""): Selector {
  const terms = labelSelectorAsSelector(selector).requirements.map(
    ({ key, operator, values }): Selector => {
      const name = prefix + key;
      if (operator === "exists") return { op: "has", key: name };
      if (operator === "!") return { op: "not", term: { op: "has", key: name } };
      return { op: operator === "notin" ? "notin" : "in", key: name, values };
    },
  );
  return and(...terms);
}
