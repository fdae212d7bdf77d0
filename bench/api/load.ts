// The load generator: `bun load.ts < JOB` prints "ready" when connected, sends the requests, and
// prints the result as JSON. SIGTERM stops it early.
import { Connection, type Handler, type Prepared, Template } from "./connection.ts";

export interface Load {
  request: Prepared;
  /** The job ends after this many requests, or with the first response after `seconds`. */
  requests?: number;
  seconds?: number;
  /** The first request's number. Default 0. */
  from?: number;
  /** The numbers repeat after this many requests. */
  modulus?: number;
  /** Concurrent requests, on up to four connections. Default 1. */
  inFlight?: number;
  /** The maximum request rate. */
  perSecond?: number;
  /** Sends GETs with go-client.go instead. */
  inGo?: boolean;
  /** A GET that go-client.go repeats on the same connection meanwhile. */
  alongside?: Prepared;
}

export interface Job extends Load {
  /** "127.0.0.1:6443" */
  host: string;
  token: string;
}

export interface LoadResult {
  requests: number;
  perSecond: number;
  /** Milliseconds. */
  p99: number;
  /** The load generator's CPU utilization, from 0 to 1. */
  busy: number;
}

async function run(job: Job): Promise<LoadResult> {
  const {
    host,
    requests = Infinity,
    seconds = Infinity,
    from = 0,
    modulus = Infinity,
    inFlight = 1,
    perSecond = Infinity,
  } = job;
  const template = new Template(job.request, host, job.token);
  const connections = Math.min(inFlight, 4);
  const latencies: number[] = [];
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  let sent = 0;
  let startedAt = 0;
  let last = seconds * 1000;
  process.on("SIGTERM", () => (last = 0));
  const open = async () => {
    const sentAt = new Map<number, number>();
    const refused = new Map<number, number>();
    const send = (number: number) =>
      sentAt.set(connection.request(template, from + (number % modulus)), performance.now());
    const next = () => {
      const now = performance.now() - startedAt;
      if (sent === requests || (sent > 0 && now > last))
        return latencies.length === sent ? resolve() : undefined;
      const number = sent++;
      const early = (number / perSecond) * 1000 - now;
      if (early <= 0) return void send(number);
      setTimeout(() => {
        send(number);
        connection.flush();
      }, early);
    };
    const handler: Handler = {
      head(stream, status) {
        if (status >= 300) refused.set(stream, status);
      },
      data(stream, chunk, start, end) {
        if (refused.has(stream))
          reject(new Error(`${refused.get(stream)}: ${Buffer.from(chunk.subarray(start, end))}`));
      },
      end(stream) {
        latencies.push(performance.now() - sentAt.get(stream)!);
        sentAt.delete(stream);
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
  startedAt = performance.now();
  for (const start of starts) start();
  await promise;
  const elapsed = (performance.now() - startedAt) / 1000;
  const { user, system } = process.cpuUsage(cpu);
  latencies.sort((a, b) => a - b);
  return {
    requests: sent,
    perSecond: sent / elapsed,
    p99: latencies[Math.floor(sent * 0.99)]!,
    busy: (user + system) / 1e6 / elapsed,
  };
}

if (import.meta.main) {
  console.log(JSON.stringify(await run((await Bun.stdin.json()) as Job)));
  process.exit(0);
}
