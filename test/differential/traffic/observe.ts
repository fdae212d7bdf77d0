// Keeps flows open to a Service on each side, and describes what becomes of them. Each side picks
// backends at random, so flows are compared with those of upstream that had the same backend.
import { ANSWER_TIMEOUT } from "../../../src/testing/traffic/agent.ts";
import type { FlowTarget } from "../../../src/testing/traffic/flows.ts";
import {
  addressIn,
  clusterIpOf,
  hasServingEndpoint,
  isBackend,
  nodePortOf,
  type ServiceState,
} from "./model.ts";
import type { Side } from "./sides.ts";

/** What one side did. Such as "open udp to the cluster IP, on a" → "kept". */
export type Observations = Map<string, Set<string>>;

/** Milliseconds for the first attempt. Any difference is checked again with a long timeout. */
const SHORT_TIMEOUT = 400;
const LONG_TIMEOUT = ANSWER_TIMEOUT / 5;
const FLOWS_PER_FRONTEND = 4;
/** These clients only test session affinity, which other flows from their addresses would renew. */
const sessionClients = [104, 105, 106, 107, 108, 109, 110, 111];

interface Probe {
  /** Such as "open udp to the cluster IP". */
  kind: string;
  target: FlowTarget;
  /** A session makes a new connection each time. */
  isSession: boolean;
}

function probesOf(s: ServiceState): Probe[] {
  if (!s.exists) return [];
  const { family, port } = s;
  const clusterIP = { name: "the cluster IP", ip: clusterIpOf(s), port, from: "pod" } as const;
  const nodePort = {
    name: "the node port",
    ip: addressIn("outside", family, 1),
    port: nodePortOf(s),
  };
  const external = { name: "the external IP", ip: addressIn("external", family, s.id), port };
  const frontends = [clusterIP, nodePort, ...(s.hasExternalIP ? [external] : [])];
  const flows = frontends.flatMap((frontend) =>
    (["tcp", "udp"] as const).flatMap((protocol) =>
      Array.from({ length: FLOWS_PER_FRONTEND }, (_, i) => {
        const from = addressIn(frontend === clusterIP ? "pod" : "outside", family, 100 + i);
        const target = { protocol, ip: frontend.ip, port: frontend.port, from };
        return { kind: `${protocol} to ${frontend.name}`, target, isSession: false };
      }),
    ),
  );
  const sessions = (s.affinity ? sessionClients : []).map((n): Probe => {
    const from = addressIn("pod", family, n);
    return {
      kind: "session",
      target: { protocol: "tcp", ip: clusterIP.ip, port, from },
      isSession: true,
    };
  });
  return [...flows, ...sessions];
}

const idOf = ({ target, isSession }: Probe): string =>
  isSession ? `session ${target.from}` : JSON.stringify(target);

function fateOf(kind: string, backend: string, outcome: string): string {
  if (isBackend(outcome)) return outcome === backend ? "kept" : "moved";
  // A refusal and a drop are the same to a datagram, and to a session's new connection.
  return outcome === "timeout" && kind.startsWith("tcp") ? "hangs" : "ends";
}

interface Flow extends Probe {
  /** Undefined for a new flow. */
  backend?: string;
  outcome?: string;
}

/** The flows of one side to one Service. */
export class Flows {
  readonly side: Side;
  readonly #flows = new Map<string, Flow>();
  #current = new Set<string>();
  #hasAffinity = false;

  constructor(side: Side) {
    this.side = side;
  }

  /** Sends a message on each open flow, and on a new one in place of each that has ended. */
  async ask(state: ServiceState): Promise<void> {
    const probes = probesOf(state);
    this.#hasAffinity = state.affinity > 0;
    this.#current = new Set(probes.map(idOf));
    for (const [id, flow] of this.#flows)
      if (flow.isSession && !this.#current.has(id)) this.#flows.delete(id);
    for (const probe of probes)
      this.#flows.set(idOf(probe), { ...this.#flows.get(idOf(probe)), ...probe });
    await this.#ask([...this.#flows], SHORT_TIMEOUT);
  }

  /** Gives the flows without an answer more time. */
  askAgain(): Promise<void> {
    return this.#ask(
      [...this.#flows].filter(([, flow]) => flow.outcome === "timeout"),
      LONG_TIMEOUT,
    );
  }

  get observations(): Observations {
    const found: Observations = new Map();
    for (const [id, { kind, backend, outcome = "" }] of this.#flows) {
      const former = this.#current.has(id) ? "" : ", which is gone";
      const key = backend ? `open ${kind}${former}, on ${backend}` : `new ${kind}`;
      const result = backend ? fateOf(kind, backend, outcome) : this.#describeNew(outcome);
      found.getOrInsert(key, new Set()).add(result);
    }
    return found;
  }

  /** Where new flows of a kind go, by a sample that misses none of four backends. */
  async sample(state: ServiceState, key: string): Promise<Set<string>> {
    const { target } = probesOf(state).find(({ kind }) => key === `new ${kind}`)!;
    const asked = Array.from({ length: 80 }, () =>
      this.side.client.call("askOnce", target, LONG_TIMEOUT),
    );
    return new Set((await Promise.all(asked)).map((each) => this.#describeNew(each)));
  }

  /** Remembers each flow's backend, and closes those that have failed or lost their frontend. */
  async advance(state: ServiceState): Promise<void> {
    for (const [id, flow] of this.#flows) {
      // Upstream 1.34 never clears these.
      const isOrphan = flow.target.protocol === "udp" && !hasServingEndpoint(state);
      flow.backend = flow.outcome!;
      if (isBackend(flow.backend) && this.#current.has(id) && !isOrphan) continue;
      this.#flows.delete(id);
      await this.side.client.call("close", id);
    }
  }

  /** With affinity, a client shows only one of the backends that it could have got. */
  #describeNew(outcome: string): string {
    if (!isBackend(outcome)) return "fails";
    return this.#hasAffinity ? "answered" : outcome;
  }

  async #ask(flows: readonly [string, Flow][], timeout: number): Promise<void> {
    const { client } = this.side;
    await Promise.all(
      flows.map(async ([id, flow]) => {
        flow.outcome = await (flow.isSession
          ? client.call("askOnce", flow.target, timeout)
          : client.call("ask", id, flow.target, timeout));
      }),
    );
  }
}

export interface Mismatch {
  key: string;
  ours: string;
  upstream: string;
}

/** The observations of which ours has an outcome that upstream's lacks. */
export function mismatches(ours: Observations, upstream: Observations): Mismatch[] {
  return [...ours].flatMap(([key, outcomes]) => {
    const theirs = upstream.get(key);
    if (!theirs || outcomes.isSubsetOf(theirs)) return [];
    return { key, ours: [...outcomes].sort().join(), upstream: [...theirs].sort().join() };
  });
}
