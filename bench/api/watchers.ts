// Many watches in a process of its own, which only counts: `bun watchers.ts JOB` says
// "ready" when all stand, makes the changes, and says a line of JSON when each has had them.
import { Connection, type Handler, type Prepared, Template } from "./connection.ts";

export interface Watches {
  path: string;
  watchers: number;
  /** Causes one event for each. */
  change: Prepared;
  /** That each is to get. */
  events: number;
}

type WatchJob = Watches & { host: string; token: string };

export interface Watched {
  /** From the first change to the last event. */
  seconds: number;
  /** Share of it in which this process had work. */
  busy: number;
}

/** As many as every server allows. More that begin at once would overflow the queues of API Priority and Fairness. */
const STREAMS = 100;
/** Changes after which all watchers catch up: upstream ends a watch that is further behind. */
const BURST = 10;

async function run({ host, token, path, watchers, change, events }: WatchJob): Promise<Watched> {
  const failure = Promise.withResolvers<never>();
  const count = { standing: 0, changed: 0, seen: 0 };
  let check = () => {};
  const reached = (what: keyof typeof count, number: number) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    check = () => void (count[what] >= number && resolve());
    check();
    return Promise.race([promise, failure.promise]);
  };
  const counting = (what: keyof typeof count) => (_: number, status: number) => {
    if (status !== 200) failure.reject(new Error(`a request was answered with ${status}`));
    count[what]++;
    check();
  };
  const watching: Handler = {
    head: counting("standing"),
    // Each event ends with a newline, and has no other.
    data(_, bytes, start, end) {
      for (let i = bytes.indexOf(10, start); i >= 0 && i < end; i = bytes.indexOf(10, i + 1)) count.seen++;
      check();
    },
    end: () => failure.reject(new Error("a watch ended")),
    failed: failure.reject,
  };
  const watch = new Template({ method: "GET", path }, host, token);
  while (count.standing < watchers) {
    const connection = await Connection.open(host, watching);
    const more = Math.min(watchers - count.standing, STREAMS);
    for (let i = 0; i < more; i++) connection.ask(watch, 0);
    connection.flush();
    await reached("standing", count.standing + more);
  }
  const writer = await Connection.open(host, { head: counting("changed"), data() {}, end() {}, failed: failure.reject });
  const update = new Template(change, host, token);
  console.log("ready");
  const [begun, cpu] = [performance.now(), process.cpuUsage()];
  for (let n = 1; n <= events; n++) {
    writer.ask(update, n);
    writer.flush();
    await reached("changed", n);
    if (n % BURST === 0 || n === events) await reached("seen", n * watchers);
  }
  const seconds = (performance.now() - begun) / 1000;
  const { user, system } = process.cpuUsage(cpu);
  return { seconds, busy: (user + system) / 1e6 / seconds };
}

if (import.meta.main) {
  console.log(JSON.stringify(await run(JSON.parse(process.argv[2]!) as WatchJob)));
  process.exit(0);
}
