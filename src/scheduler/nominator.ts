// Tracks the nominated nodes of pods that have preempted others, until those pods are bound.
import type { Cache } from "./cache.ts";
import { haveSameLabels, type PodInfo } from "./pod-info.ts";

interface Nominated {
  info: PodInfo;
  node: string;
}

export class Nominator {
  readonly #pods = new Map<string, Nominated>();

  get size(): number {
    return this.#pods.size;
  }

  nodeOf(key: string): string | undefined {
    return this.#pods.get(key)?.node;
  }

  /** Returns whether it replaced a nomination to another node, or one with other labels. */
  add(info: PodInfo, node: string): boolean {
    const before = this.#pods.get(info.key);
    this.#pods.set(info.key, { info, node });
    return (
      before !== undefined && (before.node !== node || !haveSameLabels(before.info.pod, info.pod))
    );
  }

  /**
   * Syncs with `status.nominatedNodeName`, for example after a restart. An empty field may come
   * from a stale pod, so it clears the nomination only if the field's previous value, `before`, was
   * set. Returns whether a nomination was removed or replaced.
   */
  syncFromPodStatus(before: string | undefined, info: PodInfo): boolean {
    const node = info.pod.status?.nominatedNodeName;
    if (!node && before) return this.remove(info.key);
    const nomination = node ?? this.#pods.get(info.key)?.node;
    return !!nomination && this.add(info, nomination);
  }

  /**
   * Removes a pod's nomination. Returns whether capacity was freed: false if `node`, where the pod
   * is bound, is its nominated node.
   */
  remove(key: string, node?: string): boolean {
    const nomination = this.#pods.get(key);
    this.#pods.delete(key);
    return nomination !== undefined && nomination.node !== node;
  }

  /** Pods of lower priority that are nominated to the same node, and may no longer fit. */
  lowerPriorityNominatedPods(info: PodInfo, node: string): PodInfo[] {
    return [...this.#pods.values()]
      .filter((n) => n.node === node && n.info.priority < info.priority)
      .map((n) => n.info);
  }

  /** Runs `work` with the nominated pods of equal or higher priority added to their nodes. */
  withNominatedPods<R>(info: PodInfo, cache: Cache, work: () => R): R {
    const counted = [...this.#pods.values()].flatMap((n) => {
      const nodeInfo = cache.node(n.node);
      return nodeInfo && n.info.key !== info.key && n.info.priority >= info.priority
        ? [{ at: nodeInfo, info: n.info }]
        : [];
    });
    for (const { at: nodeInfo, info } of counted) cache.simulatePod(info, nodeInfo, 1, true);
    try {
      return work();
    } finally {
      for (const { at: nodeInfo, info } of counted) cache.simulatePod(info, nodeInfo, -1, true);
    }
  }
}
