// Finds the objects of a label selector, and the selectors of an object, without a scan of the
// namespace. Only a selector that requires no label value needs one.
import type { KubeObject } from "../../api/object.ts";
import type { LabelSelector } from "../../api/rules/selectors.ts";
import type { Informer } from "../../client/informer.ts";

const LABEL_INDEX = "label";

const termsOf = ({ metadata: { namespace, labels } }: KubeObject): string[] =>
  Object.entries(labels ?? {}).map(([key, value]) => `${namespace}/${key}=${value}`);

/** Returns the rarest terms of which every selected object has exactly one. */
function rarestTerms(
  namespace: string | undefined,
  selector: LabelSelector,
  countOf: (term: string) => number,
): string[] | undefined {
  let rarest: string[] | undefined;
  let fewest = Number.POSITIVE_INFINITY;
  for (const { key, operator, values } of selector.requirements) {
    if (operator !== "=" && operator !== "==" && operator !== "in") continue;
    const terms = Array.from(new Set(values), (value) => `${namespace}/${key}=${value}`);
    const count = terms.reduce((sum, term) => sum + countOf(term), 0);
    if (count >= fewest) continue;
    rarest = terms;
    fewest = count;
  }
  return rarest;
}

/** Call it before the informer starts: indexing a full cache is one long turn. */
export const indexByLabel = <T extends KubeObject>(informer: Informer<T>): Informer<T> =>
  informer.addIndex(LABEL_INDEX, termsOf);

/** The cached objects that a selector matches. The informer needs `indexByLabel`. */
export function selectObjects<T extends KubeObject>(
  informer: Informer<T>,
  namespace: string | undefined,
  selector: LabelSelector,
): T[] {
  if (selector.isNothing) return [];
  const { lister } = informer;
  const terms = rarestTerms(namespace, selector, (term) =>
    informer.countByIndex(LABEL_INDEX, term),
  );
  const candidates = terms
    ? ([] as T[]).concat(...terms.map((term) => lister.byIndex(LABEL_INDEX, term)))
    : lister.list(namespace);
  return candidates.filter(({ metadata }) => selector.matches(metadata.labels));
}

/** Selectors, by the key of the object that has them. */
export class SelectorIndex {
  /** A selector without terms is under its namespace. */
  readonly #byTerm = new Map<string, Map<string, LabelSelector>>();
  readonly #termsByKey = new Map<string, string[]>();

  set(key: string, namespace: string | undefined, selector: LabelSelector): void {
    this.delete(key);
    const countOf = (term: string): number => this.#byTerm.get(term)?.size ?? 0;
    const terms = rarestTerms(namespace, selector, countOf) ?? [namespace ?? ""];
    this.#termsByKey.set(key, terms);
    for (const term of terms)
      this.#byTerm.getOrInsertComputed(term, () => new Map()).set(key, selector);
  }

  delete(key: string): void {
    for (const term of this.#termsByKey.get(key) ?? []) {
      const selectors = this.#byTerm.get(term)!;
      selectors.delete(key);
      if (selectors.size === 0) this.#byTerm.delete(term);
    }
    this.#termsByKey.delete(key);
  }

  /** The keys of the selectors that match the object. */
  selecting(object: KubeObject): string[] {
    if (this.#byTerm.size === 0) return [];
    const { namespace = "", labels } = object.metadata;
    const keys: string[] = [];
    for (const term of [namespace, ...termsOf(object)])
      for (const [key, selector] of this.#byTerm.get(term) ?? [])
        if (selector.matches(labels)) keys.push(key);
    return keys;
  }
}
