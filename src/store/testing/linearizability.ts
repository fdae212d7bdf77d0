// A linearizability checker: each operation must take effect at one instant between its call and
// its return (Herlihy and Wing 1990). It uses Wing and Gong's search with Lowe's memoization,
// separately for each key.

interface Span {
  client: number;
  key: string;
  /** When the operation was called, on any clock that all clients share. */
  call: number;
  /**
   * When the response arrived. Infinity means never, so the operation may take effect at any time
   * after its call, or not at all.
   */
  return: number;
}

/** A value, or null where there is no key. */
export type Value = string | null;

export type Operation = Span &
  (
    | { type: "get"; value: Value }
    /** `previous` is the value that the put reports as replaced, if that was requested. */
    | { type: "put"; value: string; previous?: Value }
    /** `deleted` is whether the key existed. It is undefined if no response arrived. */
    | { type: "delete"; deleted?: boolean }
    /**
     * Writes `value` if the key equals `expect`. `succeeded` is undefined without a response.
     * `found` is the value read on failure.
     */
    | { type: "cas"; expect: Value; value: Value; succeeded?: boolean; found?: Value }
  );

export type Verdict =
  | { linearizable: true }
  | {
      linearizable: false;
      key: string;
      /**
       * `prefix` is the longest valid ordering found. `stuck` has the candidates for the next
       * operation, all of which failed.
       */
      prefix: Operation[];
      stuck: Operation[];
    };

/**
 * Returns the key's value after the operation, or undefined if its response is impossible for a key
 * that holds `value`.
 */
function step(value: Value, o: Operation): { value: Value } | undefined {
  switch (o.type) {
    case "get":
      return value === o.value ? { value } : undefined;
    case "put":
      return o.previous === undefined || o.previous === value ? { value: o.value } : undefined;
    case "delete":
      return o.deleted === undefined || o.deleted === (value !== null)
        ? { value: null }
        : undefined;
    case "cas": {
      const equal = value === o.expect;
      if (o.succeeded !== undefined && o.succeeded !== equal) return undefined;
      if (!equal && o.found !== undefined && o.found !== value) return undefined;
      return { value: equal ? o.value : value };
    }
  }
}

/** Whether there is an order of the operations that explains every answer. */
export function checkLinearizable(operations: Iterable<Operation>): Verdict {
  const keys = new Map<string, Operation[]>();
  for (const o of operations) {
    // A get without a response constrains nothing.
    if (o.type === "get" && o.return === Number.POSITIVE_INFINITY) continue;
    const list = keys.get(o.key);
    if (list) list.push(o);
    else keys.set(o.key, [o]);
  }
  for (const [key, list] of keys) {
    const verdict = new Search(key, list).run();
    if (!verdict.linearizable) return verdict;
  }
  return { linearizable: true };
}

/** Throws with the longest valid order if the history is not linearizable. */
export function assertLinearizable(operations: Iterable<Operation>): void {
  const verdict = checkLinearizable(operations);
  if (verdict.linearizable) return;
  const lines = (list: Operation[]) => list.map((o) => `  ${describe(o)}`).join("\n");
  throw new Error(
    `not linearizable: key ${verdict.key}: after\n${lines(verdict.prefix.slice(-10))}\nnone of these can follow:\n${lines(verdict.stuck)}`,
  );
}

function describe(o: Operation): string {
  const { client, key: _, call, return: end, ...what } = o;
  return `client ${client} [${call}, ${end}] ${JSON.stringify(what)}`;
}

/** A search state. */
interface Node {
  value: Value;
  /** All answered operations with an index below this value have been linearized. */
  prefix: number;
  /** The indexes, in ascending order, of linearized answered operations after `prefix`. */
  afterPrefix: readonly number[];
  /** The indexes, in ascending order, of linearized operations that received no response. */
  unanswered: readonly number[];
  /** Whether the last operation was unanswered, in which case the next must observe its effect. */
  mustBeObserved: boolean;
  parent: Node | undefined;
  lastOperation: Operation | undefined;
}

/** The maximum number of search states to visit per key before the checker gives up. */
const MAX_CONFIGURATIONS = 4_000_000;

class Search {
  readonly #key: string;
  /** Sorted by call time. */
  readonly #answered: Operation[];
  readonly #unanswered: Operation[];
  /** For each value with a single writer, the completed operations that read it. */
  readonly #readers = new Map<Value, number[]>();
  readonly #seen = new Set<string>();
  #deepest: Node | undefined;
  #depth = -1;

  constructor(key: string, operations: readonly Operation[]) {
    this.#key = key;
    const byCall = operations.toSorted((a, b) => a.call - b.call);
    this.#answered = byCall.filter((o) => o.return !== Number.POSITIVE_INFINITY);
    this.#unanswered = byCall.filter((o) => o.return === Number.POSITIVE_INFINITY);
    const writers = new Map<Value, number>();
    for (const o of byCall)
      if (o.type === "put" || o.type === "cas")
        writers.set(o.value, (writers.get(o.value) ?? 0) + 1);
    for (const [value, n] of writers) if (n === 1 && value !== null) this.#readers.set(value, []);
    for (const [i, o] of this.#answered.entries())
      for (const value of observedValues(o)) this.#readers.get(value)?.push(i);
  }

  /** @throws Error if there are too many orders to try */
  run(): Verdict {
    const stack: Node[] = [
      {
        value: null,
        prefix: 0,
        afterPrefix: [],
        unanswered: [],
        mustBeObserved: false,
        parent: undefined,
        lastOperation: undefined,
      },
    ];
    for (let node = stack.pop(); node; node = stack.pop()) {
      // The remaining unanswered operations can be ordered last.
      if (node.prefix === this.#answered.length) return { linearizable: true };
      const depth = node.prefix + node.afterPrefix.length;
      if (depth > this.#depth) {
        this.#depth = depth;
        this.#deepest = node;
      }
      for (const next of this.#next(node)) if (this.#isNew(next)) stack.push(next);
      if (this.#seen.size > MAX_CONFIGURATIONS)
        throw new Error(`key ${this.#key}: too concurrent to be decided`);
    }
    return this.#failure();
  }

  /** Returns the successors, with the most likely last. */
  #next(node: Node): Node[] {
    const candidates = this.#candidates(node);
    for (const i of candidates) {
      const o = this.#answered[i]!;
      // A matching read-only operation can always go first.
      if (isDetermined(o) && step(node.value, o)?.value === node.value)
        return [this.#linearize(node, i, node.value)];
    }
    // This value is never written again, so its readers must precede the next write.
    const waiting = this.#pendingReaders(node, node.value);
    if (waiting.length > 1) return [];
    const earliestReturn = this.#earliestReturn(node);
    const unlikely: Node[] = [];
    if (waiting.length === 0) {
      let hasDelete = false;
      for (const [u, o] of this.#unanswered.entries()) {
        if (o.call > earliestReturn) break;
        // Unanswered deletes are interchangeable, so only try the first that is not yet linearized.
        // An outage can leave thousands.
        if (hasDelete && o.type === "delete") continue;
        if (node.unanswered.includes(u) || (node.mustBeObserved && isBlind(o))) continue;
        hasDelete ||= o.type === "delete";
        const after = step(node.value, o);
        if (!after || after.value === node.value) continue;
        unlikely.push({
          ...node,
          value: after.value,
          unanswered: insert(node.unanswered, u),
          mustBeObserved: true,
          parent: node,
          lastOperation: o,
        });
      }
    }
    const withoutReaders: Node[] = [];
    const likely: Node[] = [];
    for (const i of candidates.reverse()) {
      const o = this.#answered[i]!;
      if ((waiting.length > 0 && i !== waiting[0]) || (node.mustBeObserved && isBlind(o))) continue;
      const after = step(node.value, o);
      if (!after) continue;
      const next = this.#linearize(node, i, after.value);
      const readers = this.#pendingReaders(next, after.value);
      if (readers.length === 0) withoutReaders.push(next);
      else if (readers.some((r) => this.#answered[r]!.call <= this.#earliestReturn(next)))
        likely.push(next);
      else unlikely.push(next);
    }
    return [...unlikely, ...withoutReaders, ...likely];
  }

  /** Returns the readers of this value that are not ordered yet. */
  #pendingReaders(node: Node, value: Value): number[] {
    return (this.#readers.get(value) ?? []).filter(
      (i) => i >= node.prefix && !node.afterPrefix.includes(i),
    );
  }

  /**
   * Returns the earliest return time of the unordered operations. Those called later cannot be
   * next.
   */
  #earliestReturn(node: Node): number {
    let earliest = Number.POSITIVE_INFINITY;
    for (
      let i = node.prefix;
      i < this.#answered.length && this.#answered[i]!.call <= earliest;
      i++
    ) {
      if (!node.afterPrefix.includes(i)) earliest = Math.min(earliest, this.#answered[i]!.return);
    }
    return earliest;
  }

  #candidates(node: Node): number[] {
    const earliestReturn = this.#earliestReturn(node);
    const candidates: number[] = [];
    for (
      let i = node.prefix;
      i < this.#answered.length && this.#answered[i]!.call <= earliestReturn;
      i++
    ) {
      if (!node.afterPrefix.includes(i)) candidates.push(i);
    }
    return candidates;
  }

  #linearize(node: Node, i: number, value: Value): Node {
    let afterPrefix = insert(node.afterPrefix, i);
    let { prefix } = node;
    let n = 0;
    while (afterPrefix[n] === prefix) {
      prefix++;
      n++;
    }
    if (n > 0) afterPrefix = afterPrefix.slice(n);
    return {
      value,
      prefix,
      afterPrefix,
      unanswered: node.unanswered,
      mustBeObserved: false,
      parent: node,
      lastOperation: this.#answered[i],
    };
  }

  #isNew(n: Node): boolean {
    const configuration = `${n.prefix}|${n.afterPrefix}|${n.unanswered}|${n.mustBeObserved ? 1 : 0}${n.value === null ? "" : `=${n.value}`}`;
    if (this.#seen.has(configuration)) return false;
    this.#seen.add(configuration);
    return true;
  }

  #failure(): Verdict {
    const prefix: Operation[] = [];
    for (let n = this.#deepest; n?.lastOperation; n = n.parent) prefix.push(n.lastOperation);
    const stuck = this.#candidates(this.#deepest!).map((i) => this.#answered[i]!);
    return { linearizable: false, key: this.#key, prefix: prefix.reverse(), stuck };
  }
}

/** The values that the response shows the key to have had. */
function observedValues(o: Operation): Value[] {
  if (o.type === "get") return [o.value];
  if (o.type === "put") return o.previous === undefined ? [] : [o.previous];
  if (o.type === "delete") return [];
  return o.succeeded ? [o.expect] : o.found === undefined ? [] : [o.found];
}

/** Whether an operation neither depends on nor reveals the previous value. */
const isBlind = (o: Operation) =>
  (o.type === "put" && o.previous === undefined) ||
  (o.type === "delete" && o.deleted === undefined);

/** Whether the operation's response determines its effect. */
const isDetermined = (o: Operation) =>
  !isBlind(o) && (o.type !== "cas" || o.succeeded !== undefined);

function insert(sorted: readonly number[], n: number): number[] {
  let at = sorted.length;
  while (at > 0 && sorted[at - 1]! > n) at--;
  return [...sorted.slice(0, at), n, ...sorted.slice(at)];
}
