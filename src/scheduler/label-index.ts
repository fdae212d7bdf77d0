// Indexes nodes and selectors by pod label. A new selector scans only the nodes that have pods with
// a label it requires, and a new pod is matched only against selectors that require one of its
// labels.
import type { Label } from "../api/rules/label-matcher.ts";
import type { NodeInfo } from "./node-info.ts";
import type { PodFootprint } from "./pod-info.ts";

interface LabelEntry<T> {
  /** The number of pods with the label on each node. */
  readonly nodes: Map<NodeInfo, number>;
  readonly subscribers: T[];
}

type ByValue<T> = Map<string, LabelEntry<T>>;

function entryOf<T>(values: ByValue<T>, value: string): LabelEntry<T> {
  let found = values.get(value);
  if (!found) {
    found = { nodes: new Map(), subscribers: [] };
    values.set(value, found);
  }
  return found;
}

/** Updates the node's count, and returns the label's subscribers. */
function count<T>(
  values: ByValue<T>,
  value: string,
  nodeInfo: NodeInfo,
  sign: 1 | -1,
): readonly T[] {
  const { nodes, subscribers } = entryOf(values, value);
  const pods = (nodes.get(nodeInfo) ?? 0) + sign;
  if (pods > 0) nodes.set(nodeInfo, pods);
  else nodes.delete(nodeInfo);
  if (nodes.size === 0 && subscribers.length === 0) values.delete(value);
  return subscribers;
}

export class LabelIndex<T> {
  /** Every label is indexed, because indexing a key at its first use would visit all pods. */
  readonly #keys = new Map<string, ByValue<T>>();
  #subscribed: Label[] = [];

  /**
   * Records that a pod was added to a node (1) or removed (-1), and notifies the subscribers that
   * may match it.
   */
  add(
    { pod }: PodFootprint,
    nodeInfo: NodeInfo,
    sign: 1 | -1,
    notify: (subscriber: T) => void,
  ): void {
    const { labels } = pod.metadata;
    for (const key in labels) {
      const values = this.#valuesOf(key);
      count(values, labels[key]!, nodeInfo, sign).forEach(notify);
      if (values.size === 0) this.#keys.delete(key);
    }
  }

  /**
   * Subscribes to the rarest of `labels`, which must not be empty. Returns the nodes that may
   * already have matching pods.
   */
  subscribe(labels: readonly Label[], subscriber: T): Iterable<NodeInfo> {
    const cost = ([key, value]: Label) => {
      const found = this.#keys.get(key)?.get(value);
      return found ? found.nodes.size + found.subscribers.length : 0;
    };
    const [key, value] = labels.reduce((rarest, label) =>
      cost(label) < cost(rarest) ? label : rarest,
    );
    const { nodes, subscribers } = entryOf(this.#valuesOf(key), value);
    if (subscribers.push(subscriber) === 1) this.#subscribed.push([key, value]);
    return nodes.keys();
  }

  unsubscribeAll(): void {
    for (const [key, value] of this.#subscribed) {
      const values = this.#valuesOf(key);
      const { nodes, subscribers } = values.get(value)!;
      subscribers.length = 0;
      if (nodes.size === 0) values.delete(value);
      if (values.size === 0) this.#keys.delete(key);
    }
    this.#subscribed = [];
  }

  #valuesOf(key: string): ByValue<T> {
    let values = this.#keys.get(key);
    if (!values) {
      values = new Map();
      this.#keys.set(key, values);
    }
    return values;
  }
}
