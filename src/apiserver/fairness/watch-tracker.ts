// Counts the watches that a write notifies (k8s.io/apiserver/pkg/util/flowcontrol/watch_tracker.go).
import type { ResourceAttributes } from "../model/request.ts";

const keyOf = ({ group, resource }: ResourceAttributes, namespace = "", name = ""): string =>
  `${group}/${resource}/${namespace}/${name}`;

/** A pod's change reaches one of these at most, however many kubelets there are. */
const isForOneNode = ({ resource, fieldSelector = [] }: ResourceAttributes): boolean =>
  resource === "pods" &&
  fieldSelector.some((r) => r.field === "spec.nodeName" && r.operator === "=" && r.value !== "");

export class WatchTracker {
  readonly #counts = new Map<string, number>();

  /** Returns a function to call when the watch has ended. */
  register(watch: ResourceAttributes): () => void {
    const key = keyOf(watch, watch.namespace, watch.name);
    const weight = isForOneNode(watch) ? 0 : 1;
    this.#add(key, weight);
    return () => this.#add(key, -weight);
  }

  #add(key: string, change: number): void {
    const count = (this.#counts.get(key) ?? 0) + change;
    if (count === 0) this.#counts.delete(key);
    else this.#counts.set(key, count);
  }

  /** The watches of the whole resource, of the object's namespace and of the object itself. */
  interestedIn(write: ResourceAttributes): number {
    if (this.#counts.size === 0) return 0;
    const { namespace, name } = write;
    const count = (key: string): number => this.#counts.get(key) ?? 0;
    return (
      count(keyOf(write)) +
      (namespace ? count(keyOf(write, namespace)) : 0) +
      (name ? count(keyOf(write, namespace, name)) : 0)
    );
  }
}
