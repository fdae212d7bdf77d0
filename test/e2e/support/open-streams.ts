// Traffic between two pods that goes on while a test restarts their network: open TCP connections and
// UDP flows, new connections and DNS queries, in both directions.
import { expect } from "bun:test";
import { ANSWER_TIMEOUT, type TrafficAgent } from "../../../src/testing/traffic/agent.ts";
import { type FlowTarget, RESOLVED_ADDRESS } from "../../../src/testing/traffic/flows.ts";
import { eventually, until } from "../../../src/testing/until.ts";

export const STREAM_PORT = 8080;
export const RESOLVER_PORT = 5353;

export interface StreamEnd {
  agent: TrafficAgent;
  /** One for each IP family. */
  addresses: readonly string[];
}

interface Stream {
  id: string;
  agent: TrafficAgent;
  target: FlowTarget;
  isFresh: boolean;
}

const answerOf = ({ target }: Stream): string =>
  target.protocol === "dns" ? RESOLVED_ADDRESS : "pod";

export class OpenStreams {
  readonly #streams: readonly Stream[];

  private constructor(streams: readonly Stream[]) {
    this.#streams = streams;
  }

  /** Starts the servers, and waits until the pods reach each other. */
  static async between(one: StreamEnd, other: StreamEnd): Promise<OpenStreams> {
    const streams: Stream[] = [];
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const)
      for (const ip of to.addresses) {
        await to.agent.call("serve", ip, STREAM_PORT, "pod");
        await to.agent.call("resolve", ip, RESOLVER_PORT);
        const add = (protocol: FlowTarget["protocol"], isFresh: boolean): void => {
          const port = protocol === "dns" ? RESOLVER_PORT : STREAM_PORT;
          const target = { protocol, ip, port, name: "a.test" };
          const id = `${isFresh ? "new" : "open"} ${protocol} to ${ip}`;
          streams.push({ id, agent: from.agent, target, isFresh });
        };
        for (const protocol of ["tcp", "udp"] as const) add(protocol, false);
        for (const protocol of ["tcp", "dns"] as const) add(protocol, true);
      }
    for (const stream of streams)
      await eventually(async () =>
        expect(await stream.agent.call("askOnce", stream.target, 1000)).toBe(answerOf(stream)),
      );
    return new OpenStreams(streams);
  }

  /**
   * Sends a message on each stream every 25 ms during `work`, and until it works again. Returns the
   * failures, such as "new tcp to 10.5.1.2: 3 ENETUNREACH".
   */
  async failuresDuring(work: () => Promise<unknown>): Promise<string[]> {
    for (const { id, agent, target, isFresh } of this.#streams) {
      // TCP sends again what was lost.
      const timeout = target.protocol === "tcp" ? 3 * ANSWER_TIMEOUT : ANSWER_TIMEOUT / 4;
      await agent.call("startStream", id, target, { period: 25, timeout, isFresh });
    }
    await this.flowing();
    await work();
    await this.flowing();
    const failures = await Promise.all(
      this.#streams.map(async (stream) =>
        Object.entries(await stream.agent.call("stopStream", stream.id))
          .filter(([outcome]) => outcome !== answerOf(stream))
          .map(([outcome, count]) => `${stream.id}: ${count} ${outcome}`),
      ),
    );
    return failures.flat();
  }

  /** Resolves once every stream has had further answers. Call it within `failuresDuring`. */
  async flowing(): Promise<void> {
    await Promise.all(
      this.#streams.map(async (stream) => {
        const answers = async (): Promise<number> =>
          (await stream.agent.call("tally", stream.id))[answerOf(stream)] ?? 0;
        const before = await answers();
        await until(`answers for ${stream.id}`, async () => (await answers()) >= before + 10);
      }),
    );
  }
}
