// Load in a process of its own: `bun load.ts JOB` says "ready" when it is connected,
// sends the job's requests, and says a line of JSON. SIGTERM ends the job early.
import { Connection, type Handler, type Prepared, Template } from "./connection.ts";

export interface Load {
  request: Prepared;
  /** It ends after so many requests, or with the first answer after so many seconds. */
  requests?: number;
  seconds?: number;
  /** The first request's number; 0. */
  from?: number;
  /** After so many requests the numbers repeat. */
  among?: number;
  /** Requests under way, on up to four connections; 1. */
  inFlight?: number;
  /** The most requests that are begun in a second. */
  perSecond?: number;
}

export interface Job extends Load {
  /** "127.0.0.1:6443" */
  host: string;
  token: string;
}

export interface Loaded {
  requests: number;
  perSecond: number;
  /** Milliseconds. */
  p99: number;
  /** Share of the time in which this process had work. */
  busy: number;
}

async function run(job: Job): Promise<Loaded> {
  const { host, requests = Infinity, seconds = Infinity, from = 0, among = Infinity, inFlight = 1, perSecond = Infinity } = job;
  const template = new Template(job.request, host, job.token);
  const connections = Math.min(inFlight, 4);
  const took: number[] = [];
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  let sent = 0;
  let begun = 0;
  let last = seconds * 1000;
  process.on("SIGTERM", () => (last = 0));
  const open = async () => {
    const asked = new Map<number, number>();
    const refused = new Map<number, number>();
    const ask = (number: number) => asked.set(connection.ask(template, from + (number % among)), performance.now());
    const next = () => {
      const now = performance.now() - begun;
      if (sent === requests || (sent > 0 && now > last)) return took.length === sent ? resolve() : undefined;
      const number = sent++;
      const early = (number / perSecond) * 1000 - now;
      if (early <= 0) return void ask(number);
      setTimeout(() => {
        ask(number);
        connection.flush();
      }, early);
    };
    const handler: Handler = {
      head(stream, status) {
        if (status >= 300) refused.set(stream, status);
      },
      data(stream, chunk, start, end) {
        if (refused.has(stream)) reject(new Error(`${refused.get(stream)}: ${Buffer.from(chunk.subarray(start, end))}`));
      },
      end(stream) {
        took.push(performance.now() - asked.get(stream)!);
        asked.delete(stream);
        next();
      },
      failed: reject,
    };
    const connection = await Connection.open(host, handler);
    return () => {
      for (let i = 0; i < inFlight / connections; i++) next();
      connection.flush();
    };
  };
  const starts = await Promise.all(Array.from({ length: connections }, open));
  console.log("ready");
  const cpu = process.cpuUsage();
  begun = performance.now();
  for (const start of starts) start();
  await promise;
  const elapsed = (performance.now() - begun) / 1000;
  const { user, system } = process.cpuUsage(cpu);
  took.sort((a, b) => a - b);
  return { requests: sent, perSecond: sent / elapsed, p99: took[Math.floor(sent * 0.99)]!, busy: (user + system) / 1e6 / elapsed };
}

if (import.meta.main) {
  console.log(JSON.stringify(await run(JSON.parse(process.argv[2]!) as Job)));
  process.exit(0);
}
