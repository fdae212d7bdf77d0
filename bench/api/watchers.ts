// Many watches in a process of its own, which only counts: `bun watchers.ts JOB`
// says "ready" when all stand, and a line of JSON when each has had its events.
import { Connection, type Handler, Template } from "./connection.ts";

export interface Watches {
  path: string;
  watchers: number;
  /** That each is to get. */
  events: number;
}

type WatchJob = Watches & { host: string; token: string };

export interface Watched {
  /** From the first event to the last. */
  seconds: number;
  /** Share of it in which this process had work. */
  busy: number;
}

/** As many as every server allows. */
const STREAMS = 100;

async function run({ host, token, path, watchers, events }: WatchJob): Promise<Watched> {
  const template = new Template({ method: "GET", path }, host, token);
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const expected = watchers * events;
  let standing = 0;
  let seen = 0;
  let first = 0;
  let cpu = process.cpuUsage();
  const handler: Handler = {
    head(_, status) {
      if (status !== 200) reject(new Error(`a watch was answered with ${status}`));
      if (++standing === watchers) console.log("ready");
    },
    // Each event ends with a newline, and has no other.
    data(_, bytes, start, end) {
      if (first === 0) {
        first = performance.now();
        cpu = process.cpuUsage();
      }
      for (let i = bytes.indexOf(10, start); i >= 0 && i < end; i = bytes.indexOf(10, i + 1)) seen++;
      if (seen >= expected) resolve();
    },
    end: () => reject(new Error("a watch ended")),
    failed: reject,
  };
  for (let left = watchers; left > 0; left -= STREAMS) {
    const connection = await Connection.open(host, handler);
    for (let i = 0; i < Math.min(left, STREAMS); i++) connection.ask(template, 0);
    connection.flush();
  }
  await promise;
  const seconds = (performance.now() - first) / 1000;
  const { user, system } = process.cpuUsage(cpu);
  return { seconds, busy: (user + system) / 1e6 / seconds };
}

if (import.meta.main) {
  console.log(JSON.stringify(await run(JSON.parse(process.argv[2]!) as WatchJob)));
  process.exit(0);
}
