// Counts matching pods per node and per topology domain. The counts are updated as pods are added
// and removed, not recomputed in each cycle.
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as metaV1 from "../api/gen/meta/v1.ts";
import { requiredLabels } from "../api/rules/label-matcher.ts";
import type { ExistingPodTerm } from "./affinity-terms.ts";
import { LabelIndex } from "./label-index.ts";
import type { NodeInfo } from "./node-info.ts";
import type { PodFootprint } from "./pod-info.ts";

const MAX_MATCHERS = 1024;

/** A set of nodes, with each node's topology domain. */
export interface TopologyScope {
  /** Indexed by row. -1 for a node that lacks the label or is outside the scope. */
  readonly domainOf: Int32Array;
  readonly size: number;
  /** The domains that contain a node of the scope. */
  readonly nonEmptyDomains: readonly number[];
}

export class PodCount {
  /** Indexed by row. Rows beyond its length have no pods. */
  perNode = new Int32Array(64);
  total = 0;
  /** Increases whenever a count changes. */
  version = 0;
  readonly #perDomain = new Map<TopologyScope, Int32Array>();

  add(row: number, pods: number): void {
    if (row >= this.perNode.length) {
      const before = this.perNode;
      this.perNode = new Int32Array(2 ** Math.ceil(Math.log2(row + 1)));
      this.perNode.set(before);
    }
    this.perNode[row]! += pods;
    this.total += pods;
    this.version++;
    for (const [{ domainOf }, counts] of this.#perDomain)
      if (domainOf[row]! >= 0) counts[domainOf[row]!]! += pods;
  }

  /**
   * The count per domain on the scope's nodes. The array stays up to date until
   * `clearDomainCounts`.
   */
  perDomain(scope: TopologyScope): Int32Array {
    let counts = this.#perDomain.get(scope);
    if (!counts) {
      counts = new Int32Array(scope.size);
      const rows = Math.min(this.perNode.length, scope.domainOf.length);
      for (let row = 0; row < rows; row++)
        if (scope.domainOf[row]! >= 0) counts[scope.domainOf[row]!]! += this.perNode[row]!;
      this.#perDomain.set(scope, counts);
    }
    return counts;
  }

  /** Call this when nodes or their labels change. */
  clearDomainCounts(): void {
    this.#perDomain.clear();
  }
}

/** Selects the pods to count. Matchers with the same key must always give the same results. */
export interface PodMatcher {
  readonly key: string;
  /** Undefined if pods of any namespace can match. */
  readonly namespace: string | undefined;
  /** Selects a superset of the matching pods, for the label index. */
  readonly selector?: metaV1.LabelSelector;
  matches(pod: coreV1.Pod): boolean;
  readonly excludesNominated?: boolean;
}

const isMatch = (matcher: PodMatcher, pod: coreV1.Pod) =>
  (matcher.namespace === undefined || pod.metadata.namespace === matcher.namespace) &&
  matcher.matches(pod);

interface MatcherCount {
  readonly matcher: PodMatcher;
  readonly count: PodCount;
}

export class PodCounts {
  /** Increases whenever a pod is added or removed. */
  version = 0;
  readonly #nodes: () => Iterable<NodeInfo>;
  readonly #matchers = new Map<string, MatcherCount>();
  readonly #byLabel = new LabelIndex<MatcherCount>();
  /** Matchers that require no label, and so cannot use the label index. */
  readonly #byNamespace = new Map<string | undefined, MatcherCount[]>();
  readonly #existingTerms = new Map<string, { existing: ExistingPodTerm; count: PodCount }>();
  /** Nominated pods that are currently counted. */
  readonly #nominated = new Set<PodFootprint>();
  /** Keys of terms whose count has dropped to zero. `trim` removes them. */
  readonly #unusedTerms = new Set<string>();

  constructor(nodes: () => Iterable<NodeInfo>) {
    this.#nodes = nodes;
  }

  /** The affinity terms of existing pods, with the counts of the pods that have them. */
  get existing(): Iterable<{ readonly existing: ExistingPodTerm; readonly count: PodCount }> {
    return this.#existingTerms.values();
  }

  /** Records that a pod was added to a node (1) or removed (-1). */
  add(info: PodFootprint, nodeInfo: NodeInfo, sign: 1 | -1, nominated = false): void {
    this.version++;
    if (nominated && sign === 1) this.#nominated.add(info);
    else if (nominated) this.#nominated.delete(info);
    const update = ({ matcher, count }: MatcherCount) => {
      if (!(nominated && matcher.excludesNominated) && isMatch(matcher, info.pod))
        count.add(nodeInfo.row, sign);
    };
    this.#byLabel.add(info, nodeInfo, sign, update);
    this.#byNamespace.get(info.pod.metadata.namespace)?.forEach(update);
    this.#byNamespace.get(undefined)?.forEach(update);
    for (const existing of info.affinityTerms?.asExistingPod ?? []) {
      const known = this.#existingTerms.get(existing.key) ?? { existing, count: new PodCount() };
      this.#existingTerms.set(existing.key, known);
      known.count.add(nodeInfo.row, sign);
      if (known.count.total === 0) this.#unusedTerms.add(existing.key);
    }
  }

  /** Returns the matcher's count, which is maintained from the first call on. */
  countMatching(matcher: PodMatcher): PodCount {
    const known = this.#matchers.get(matcher.key);
    if (known) return known.count;
    const entry = { matcher, count: new PodCount() };
    this.#matchers.set(matcher.key, entry);
    for (const nodeInfo of this.#register(entry)) {
      let pods = 0;
      for (const info of nodeInfo.pods.values())
        if (!(matcher.excludesNominated && this.#nominated.has(info)) && isMatch(matcher, info.pod))
          pods++;
      if (pods > 0) entry.count.add(nodeInfo.row, pods);
    }
    return entry.count;
  }

  /**
   * Indexes the matcher, so that `add` keeps its count up to date. Returns the nodes that may
   * already have matching pods.
   */
  #register(entry: MatcherCount): Iterable<NodeInfo> {
    const { selector, namespace } = entry.matcher;
    const labels = requiredLabels(selector);
    if (labels.length > 0) return this.#byLabel.subscribe(labels, entry);
    const inNamespace = this.#byNamespace.get(namespace);
    if (inNamespace) inNamespace.push(entry);
    else this.#byNamespace.set(namespace, [entry]);
    return this.#nodes();
  }

  /** Drops all matchers if there are too many. Call this only while no count is in use. */
  trim(): void {
    for (const key of this.#unusedTerms)
      if (this.#existingTerms.get(key)?.count.total === 0) this.#existingTerms.delete(key);
    this.#unusedTerms.clear();
    if (this.#matchers.size < MAX_MATCHERS) return;
    this.#matchers.clear();
    this.#byLabel.unsubscribeAll();
    this.#byNamespace.clear();
  }

  clearDomainCounts(): void {
    for (const { count } of this.#matchers.values()) count.clearDomainCounts();
    for (const { count } of this.#existingTerms.values()) count.clearDomainCounts();
  }
}
