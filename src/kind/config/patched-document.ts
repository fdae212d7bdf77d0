import { deepEqual, isObject } from "../../api/equal.ts";
import type { Json } from "../../cluster/model/kubeadm.ts";

export type { Json };

export interface FieldChange {
  path: readonly string[];
  /** Undefined if a patch has removed it. */
  value: unknown;
  /** The patch and the field: "kubeadmConfigPatches[0]: apiServer.certSANs". */
  fieldPath: string;
}

export const isArgumentList = (field: string | undefined): boolean =>
  field === "extraArgs" || field === "kubeletExtraArgs";

/** kubeadm's v1beta4 lists arguments as names and values. A repeated name gets a list of values. */
export function argumentsByName(list: readonly Json[]): Json {
  const groups = Map.groupBy(list, ({ name }) => String(name));
  return Object.fromEntries(
    groups
      .entries()
      .map(([name, all]) => [name, all.length > 1 ? all.map(({ value }) => value) : all[0]!.value]),
  );
}

/** Yields the scalars and lists of a document, keyed by their JSON-encoded paths. */
function* leaves(
  value: unknown,
  depth: number,
  path: readonly string[] = [],
): Generator<[string, unknown]> {
  const fields =
    isArgumentList(path.at(-1)) && Array.isArray(value) ? argumentsByName(value) : value;
  if (isObject(fields) && path.length < depth)
    for (const [name, inner] of Object.entries(fields))
      yield* leaves(inner, depth, [...path, name]);
  else if (value !== null) yield [JSON.stringify(path), value];
}

/**
 * A configuration that kind generates. It records which patch last changed each field, so that only
 * patched fields are translated.
 */
export class PatchedDocument {
  readonly #changes = new Map<string, FieldChange>();
  readonly #depth: number;
  #value: Json;

  /** @param depth objects at this depth count as one field */
  constructor(template: Json, depth = Number.POSITIVE_INFINITY) {
    this.#value = template;
    this.#depth = depth;
  }

  get value(): Json {
    return this.#value;
  }

  get changes(): FieldChange[] {
    return [...this.#changes.values()];
  }

  update(patched: Json, patchPath: string): void {
    const [before, after] = [
      new Map(leaves(this.#value, this.#depth)),
      new Map(leaves(patched, this.#depth)),
    ];
    for (const key of new Set([...before.keys(), ...after.keys()])) {
      const [path, value] = [JSON.parse(key) as string[], after.get(key)];
      if (!deepEqual(before.get(key), value))
        this.#changes.set(key, { path, value, fieldPath: `${patchPath}: ${path.join(".")}` });
    }
    this.#value = patched;
  }
}
