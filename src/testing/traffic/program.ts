// The process of a traffic agent. It takes calls on standard input, a line of JSON each.
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { Flow, type FlowTarget, resolve, serve } from "./flows.ts";

/** The number of times that each outcome has occurred. */
export type Tally = Record<string, number>;

export interface StreamOptions {
  /** Milliseconds between messages. */
  period: number;
  /** Milliseconds after which a message counts as "timeout". */
  timeout: number;
  /** Whether each message has a connection or socket of its own. */
  isFresh: boolean;
}

const flows = new Map<string, Flow>();
const streams = new Map<string, { stop: AbortController; tally: Tally; done: Promise<void> }>();

async function askOnce(target: FlowTarget, timeout: number): Promise<string> {
  const flow = new Flow(target);
  return flow.ask(timeout).finally(() => flow.close());
}

async function runStream(
  target: FlowTarget,
  { period, timeout, isFresh }: StreamOptions,
  tally: Tally,
  signal: AbortSignal,
): Promise<void> {
  const flow = isFresh ? undefined : new Flow(target);
  const pending: Promise<unknown>[] = [];
  while (!signal.aborted) {
    const asked = flow?.ask(timeout) ?? askOnce(target, timeout);
    pending.push(asked.then((outcome) => (tally[outcome] = (tally[outcome] ?? 0) + 1)));
    await delay(period);
  }
  await Promise.all(pending);
  flow?.close();
}

const methods = {
  serve,
  resolve,
  askOnce,
  /** Uses the flow with this ID, which the first call opens. */
  ask: (id: string, target: FlowTarget, timeout: number): Promise<string> =>
    flows.getOrInsertComputed(id, () => new Flow(target)).ask(timeout),
  close(id: string): void {
    flows.get(id)?.close();
    flows.delete(id);
  },
  /** Sends messages in the background, without waiting for the answers. */
  startStream(id: string, target: FlowTarget, options: StreamOptions): void {
    const stop = new AbortController();
    const tally = {};
    streams.set(id, { stop, tally, done: runStream(target, options, tally, stop.signal) });
  },
  tally: (id: string): Tally => streams.get(id)!.tally,
  async stopStream(id: string): Promise<Tally> {
    const { stop, tally, done } = streams.get(id)!;
    stop.abort();
    await done;
    return tally;
  },
  /** Without a response, the status is 0. */
  async http(
    url: string,
    init: BunFetchRequestInit = {},
  ): Promise<{ status: number; text: string }> {
    try {
      const response = await fetch(url, { ...init, keepalive: false });
      return { status: response.status, text: await response.text() };
    } catch (error) {
      return { status: 0, text: String(error) };
    }
  },
};

export type Methods = typeof methods;

createInterface(process.stdin)
  .on("line", async (line) => {
    const [id, method, args] = JSON.parse(line) as [number, keyof Methods, never[]];
    try {
      const result = await (methods[method] as (...args: never[]) => unknown)(...args);
      console.log(JSON.stringify({ id, result }));
    } catch (error) {
      console.log(JSON.stringify({ id, error: String(error) }));
    }
  })
  .on("close", () => process.exit(0));
