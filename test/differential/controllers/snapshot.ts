// A scenario's objects in a form that is equal in two clusters that did the same:
// without UIDs, times, addresses, hashes and generated names.
import type * as appsV1 from "../../../src/api/gen/apps/v1.ts";
import type * as coreV1 from "../../../src/api/gen/core/v1.ts";
import type { KubeObject } from "../../../src/api/object.ts";
import type { Difference } from "../findings.ts";
import { SCOPE } from "./scenario.ts";

type Json = unknown;

export const RESYNC = "example.com/resync";

/** Keys whose values depend on timing or chance. */
const dropped = new Set([
  RESYNC,
  "managedFields",
  "resourceVersion",
  "generation",
  "observedGeneration",
  "lastUpdateTime",
  "lastProbeTime",
  "timeAdded",
  "lastTransitionTime",
  "endpoints.kubernetes.io/last-change-trigger-time",
]);

/** Lists whose order depends on timing or chance. */
const unordered = new Set([
  "conditions",
  "taints",
  "volumesAttached",
  "endpoints",
  "addresses",
  "notReadyAddresses",
  "subsets",
  "ports",
  "finalizers",
]);

/** Parts of strings that depend on timing or chance, and what stands in their place. */
const masks: readonly (readonly [RegExp, string])[] = [
  [/^\d{4}-\d\d-\d\dT.*Z$/, "TIME"],
  [/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, "UID"],
  [/^10\.\d+\.\d+\.\d+$/, "IP"],
  [/-[bcdfghjklmnpqrstvwxz2456789]{5}(?![\w-])/g, "-RANDOM"],
  // Of several such pods, upstream names the first in a Go map.
  [/(?<=^found no controllers for pod )".*"$/, "POD"],
  // The scheduler's message counts the nodes of the other scenarios too.
  [/\b0\/\d+ nodes/g, "0/N nodes"],
  [
    / \d+ (node\(s\) (didn't match Pod's node aff|didn't satisfy plugin|had untolerated|were unsched)|Preemption is not helpful)[^,.]*[,.]/g,
    "",
  ],
  [/(?<=^0\/N nodes.*)[,.](?= |$)/g, ""],
];

/** Why a nominated pod waits depends on whether the scheduler has tried it again. */
function withoutRetryMessage(object: Partial<coreV1.Pod>): object {
  const { status } = object;
  if (!status?.nominatedNodeName) return object;
  return {
    ...object,
    status: { ...status, conditions: status.conditions?.map(({ message: _, ...rest }) => rest) },
  };
}

interface Described {
  description: Json;
  text: string;
}

export class Describer {
  readonly #scope: string;
  /** The image of each revision, by the hash of its template. */
  readonly #images = new Map<string, string>();

  #described = new WeakMap<object, Described>();

  constructor(scope: string) {
    this.#scope = scope;
  }

  /** Call this for each object before any is described. */
  learn(object: KubeObject): void {
    const { spec, data } = object as appsV1.ReplicaSet & { data?: appsV1.ReplicaSet };
    if (
      object.kind !== "ControllerRevision" &&
      !(object.kind === "ReplicaSet" && object.metadata.labels?.["pod-template-hash"])
    )
      return;
    const hash = object.metadata.name!.split("-").at(-1)!;
    if (this.#images.has(hash)) return;
    this.#images.set(hash, (data?.spec ?? spec)!.template!.spec!.containers[0]!.image!);
    this.#described = new WeakMap();
  }

  /**
   * Sorted by name and node first, so that objects that differ are still compared with their
   * counterparts.
   */
  inOrder<T extends object>(objects: readonly T[]): { object: T; description: Json }[] {
    const all = objects.map((object) => {
      if (!this.#described.has(object)) {
        const description = this.#describe(withoutRetryMessage(object)) as Partial<coreV1.Pod>;
        this.#described.set(object, {
          description,
          text: JSON.stringify([
            description.metadata?.name,
            description.spec?.nodeName,
            description,
          ]),
        });
      }
      return { object, ...this.#described.get(object)! };
    });
    return sorted(all, ({ text }) => text);
  }

  #describe(value: Json, key = ""): Json {
    if (typeof value === "string") return this.#text(value);
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) {
      const items = value.map((item) => this.#describe(item));
      return unordered.has(key) ? sorted(items) : items;
    }
    const fields = Object.entries(value)
      .map(
        ([name, field]) =>
          [
            name.replace(this.#scope, SCOPE),
            dropped.has(name) ? undefined : this.#describe(field, name),
          ] as const,
      )
      .filter(([, field]) => field !== undefined);
    return fields.length === 0 ? undefined : Object.fromEntries(sorted(fields, ([name]) => name));
  }

  #text(text: string): string {
    let result = text.replaceAll(this.#scope, SCOPE);
    for (const [hash, image] of this.#images) result = result.replaceAll(hash, `HASH(${image})`);
    return masks.reduce((masked, [pattern, mask]) => masked.replace(pattern, mask), result);
  }
}

function sorted<T>(items: readonly T[], textOf: (item: T) => string = JSON.stringify): T[] {
  const keyed = items.map((item) => ({ item, text: textOf(item) }));
  return keyed
    .sort((a, b) => Number(a.text > b.text) - Number(a.text < b.text))
    .map(({ item }) => item);
}

/** Their paths are such as "StatefulSet.status.replicas", without list indexes. */
export function* differences(ours: Json, upstream: Json, path = ""): Generator<Difference> {
  const isTree = (value: Json): value is Record<string, Json> =>
    typeof value === "object" && value !== null;
  const haveOneShape =
    isTree(ours) && isTree(upstream) && (!Array.isArray(ours) || ours.length === upstream.length);
  if (!haveOneShape) {
    if (ours !== upstream) yield { path: path.slice(1), ours, upstream };
    return;
  }
  for (const key of new Set([...Object.keys(ours), ...Object.keys(upstream)]))
    yield* differences(ours[key], upstream[key], Array.isArray(ours) ? path : `${path}.${key}`);
}
