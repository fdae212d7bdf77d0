// A node's flow log: connections counted by their endpoints and verdicts, in bounded memory. It
// does no I/O.
import {
  ListFlowsRequest_Filter as Filter,
  type Flow,
  type FlowEnd,
  type ListFlowsRequest,
} from "../../rpc/gen/kubun/cluster/v1/flows_pb.ts";

export const MAX_FLOWS = 10_000;

const keyOf = ({ source, destination, protocol, port, verdict, staged }: Flow): string =>
  JSON.stringify([
    source!.ip,
    source!.name,
    destination!.ip,
    destination!.name,
    protocol,
    port,
    verdict,
    staged,
  ]);

function matches(flow: Flow, { namespace, name, port, verdict, since }: ListFlowsRequest): boolean {
  const matchesFilter = (end: FlowEnd) =>
    (!namespace || end.namespace === namespace) &&
    (!name || [end.name, end.workload, end.ip].includes(name));
  const { allowed } = flow.verdict!;
  if (verdict === Filter.STAGED && (flow.staged?.allowed ?? allowed) === allowed) return false;
  if (verdict === (allowed ? Filter.DENIED : Filter.ALLOWED)) return false;
  return (
    (matchesFilter(flow.source!) || matchesFilter(flow.destination!)) &&
    (!port || flow.port === port) &&
    flow.lastSeen >= since
  );
}

export class FlowLog {
  evicted = 0;
  /**
   * Incremented for each connection. It starts at the current time, so that new flows sort after a
   * cursor from before a restart.
   */
  cursor: bigint;
  /** The flows in LRU order, the least recently seen first. */
  readonly #entries = new Map<string, { flow: Flow; cursor: bigint }>();
  readonly #capacity: number;

  /** @param started milliseconds since the epoch */
  constructor(started: number, capacity: number = MAX_FLOWS) {
    this.cursor = BigInt(Math.floor(started)) * 1000n;
    this.#capacity = capacity;
  }

  /** Counts one connection, seen at `time`. Takes ownership of `flow`. */
  add(flow: Flow, time: number): void {
    const key = keyOf(flow);
    const before = this.#entries.get(key)?.flow;
    const seen = BigInt(Math.floor(time));
    flow.connections = (before?.connections ?? 0n) + 1n;
    flow.firstSeen = before?.firstSeen ?? seen;
    flow.lastSeen = seen;
    this.#entries.delete(key);
    this.#entries.set(key, { flow, cursor: ++this.cursor });
    if (this.#entries.size <= this.#capacity) return;
    this.#entries.delete(this.#entries.keys().next().value!);
    this.evicted++;
  }

  /** Returns the matching flows after a cursor, the most recently seen first. */
  list(request: ListFlowsRequest, after: bigint): Flow[] {
    const found = [...this.#entries.values()].filter(
      ({ flow, cursor }) => cursor > after && matches(flow, request),
    );
    return found
      .slice(-request.limit)
      .reverse()
      .map(({ flow }) => flow);
  }
}
