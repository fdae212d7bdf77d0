// Counts the events of many watches: `bun watchers.ts < JOB` prints "ready" when all are open, makes
// the changes, and prints the result as JSON.
import { Connection, type Handler, type Prepared, Template } from "./connection.ts";

export interface Watches {
  path: string;
  watchers: number;
  /** A request that causes one event for every watcher. */
  change: Prepared;
  /** Events per watcher. */
  events: number;
}

type WatchJob = Watches & { host: string; token: string };

export interface WatchResult {
  /** From the first change to the last event. */
  seconds: number;
  /** This process's CPU utilization, from 0 to 1. */
  busy: number;
}

/**
 * Streams per connection. Opening more at once would overflow the queues of API Priority and
 * Fairness.
 */
const STREAMS = 100;
/**
 * Wait for all watchers after this many changes, because upstream closes a watch that falls further
 * behind.
 */
const BURST = 10;

async function run({
  host,
  token,
  path,
  watchers,
  change,
  events,
}: WatchJob): Promise<WatchResult> {
  const failure = Promise.withResolvers<never>();
  const count = { open: 0, changed: 0, seen: 0 };
  let check = () => {};
  const reached = (counter: keyof typeof count, number: number) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    check = () => void (count[counter] >= number && resolve());
    check();
    return Promise.race([promise, failure.promise]);
  };
  const counting = (counter: keyof typeof count) => (_: number, status: number) => {
    if (status !== 200) failure.reject(new Error(`a request was answered with ${status}`));
    count[counter]++;
    check();
  };
  const watching: Handler = {
    head: counting("open"),
    // Each event ends with a newline, and has no other.
    data(_, bytes, start, end) {
      for (let i = bytes.indexOf(10, start); i >= 0 && i < end; i = bytes.indexOf(10, i + 1))
        count.seen++;
      check();
    },
    end: () => failure.reject(new Error("a watch ended")),
    failed: failure.reject,
  };
  const watch = new Template({ method: "GET", path }, host, token);
  while (count.open < watchers) {
    const connection = await Connection.open(host, watching);
    const more = Math.min(watchers - count.open, STREAMS);
    for (let i = 0; i < more; i++) connection.request(watch, 0);
    connection.flush();
    await reached("open", count.open + more);
  }
  const writer = await Connection.open(host, {
    head: counting("changed"),
    data() {},
    end() {},
    failed: failure.reject,
  });
  const update = new Template(change, host, token);
  console.log("ready");
  const [startedAt, cpu] = [performance.now(), process.cpuUsage()];
  for (let n = 1; n <= events; n++) {
    writer.request(update, n);
    writer.flush();
    await reached("changed", n);
    if (n % BURST === 0 || n === events) await reached("seen", n * watchers);
  }
  const seconds = (performance.now() - startedAt) / 1000;
  const { user, system } = process.cpuUsage(cpu);
  return { seconds, busy: (user + system) / 1e6 / seconds };
}

if (import.meta.main) {
  console.log(JSON.stringify(await run((await Bun.stdin.json()) as WatchJob)));
  process.exit(0);
}
