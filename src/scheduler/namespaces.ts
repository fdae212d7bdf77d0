import type * as coreV1 from "../api/gen/core/v1.ts";
import type { Labels } from "../api/rules/selectors.ts";
import type { NamespaceLabels } from "./inter-pod-affinity.ts";

/** Caches the labels of namespaces. */
export class Namespaces implements NamespaceLabels {
  readonly #labels = new Map<string, Labels>();
  generation = 0;

  labelsOf(namespace: string): Labels {
    return this.#labels.get(namespace);
  }

  /** Returns whether the labels changed. */
  set({ metadata }: Pick<coreV1.Namespace, "metadata">): boolean {
    const name = metadata.name!;
    const before = this.#labels.get(name);
    const labels = metadata.labels ?? {};
    if (before && JSON.stringify(before) === JSON.stringify(labels)) return false;
    this.#labels.set(name, labels);
    this.generation++;
    return true;
  }

  delete({ metadata }: coreV1.Namespace): void {
    this.#labels.delete(metadata.name!);
    this.generation++;
  }
}
