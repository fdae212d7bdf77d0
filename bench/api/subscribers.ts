// Watches a collection while another client changes it: `bun subscribers.ts < JOB` prints "ready"
// when all watches are open, and the result as JSON when they have all events. They stay open until
// the process is killed.
import { Connection, Template } from "./connection.ts";

export interface Subscription {
  path: string;
  /** Protobuf's media type. The default is JSON. */
  accept?: string;
  watchers: number;
  /** Events per watcher. */
  events: number;
}

type Job = Subscription & { host: string; token: string };

export interface SubscriptionResult {
  /** The watches that the server ended before their last event, as it does with slow ones. */
  ended: number;
}

/** Returns the number of events that end in the next chunk of a stream. */
type EventCounter = (chunk: Uint8Array) => number;

/** Each event ends with a newline, and has no other. */
const countLines: EventCounter = (chunk) => {
  const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
  let count = 0;
  for (let i = bytes.indexOf(10); i >= 0; i = bytes.indexOf(10, i + 1)) count++;
  return count;
};

/** Each event follows its length, which takes four bytes. */
function frameCounter(): EventCounter {
  let prefixBytes = 0;
  let remaining = 0;
  return (chunk) => {
    let count = 0;
    for (let i = 0; i < chunk.length;) {
      if (prefixBytes < 4) {
        remaining = remaining * 256 + chunk[i++]!;
        prefixBytes++;
        continue;
      }
      const taken = Math.min(remaining, chunk.length - i);
      i += taken;
      remaining -= taken;
      if (remaining > 0) continue;
      prefixBytes = 0;
      count++;
    }
    return count;
  };
}

/** Resolves once the watch is open. `complete` is false if it ends before its last event. */
async function watch(job: Job): Promise<{ complete: Promise<boolean> }> {
  const { host, token, path, accept, events } = job;
  const opened = Promise.withResolvers<void>();
  const complete = Promise.withResolvers<boolean>();
  const count = accept ? frameCounter() : countLines;
  let seen = 0;
  const connection = await Connection.open(host, {
    head(_, status) {
      if (status === 200) opened.resolve();
      else opened.reject(new Error(`a watch was answered with ${status}`));
    },
    data(_, bytes, start, end) {
      seen += count(bytes.subarray(start, end));
      if (seen >= events) complete.resolve(true);
    },
    end: () => complete.resolve(false),
    failed(error) {
      opened.reject(error);
      complete.reject(error);
    },
  });
  connection.request(new Template({ method: "GET", path, accept }, host, token), 0);
  connection.flush();
  await opened.promise;
  if (events === 0) complete.resolve(true);
  return { complete: complete.promise };
}

if (import.meta.main) {
  const job = (await Bun.stdin.json()) as Job;
  const watches = await Promise.all(Array.from({ length: job.watchers }, () => watch(job)));
  console.log("ready");
  const outcomes = await Promise.all(watches.map(({ complete }) => complete));
  const result: SubscriptionResult = { ended: outcomes.filter((isComplete) => !isComplete).length };
  console.log(JSON.stringify(result));
}
