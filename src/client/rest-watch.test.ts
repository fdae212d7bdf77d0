import { expect, test } from "bun:test";
import { SILENCE, SilentConnection } from "../platform/http/silence.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { MAX_SILENCE, restWatch, type WatchSource } from "./rest-watch.ts";

/** How a connection fails: in place of its response, or after its events. */
interface Failure {
  /** Without it, the connection stays silent until the watch gives it up. */
  error?: Error;
  isOpen?: boolean;
  version?: string;
}

/** Watches over a first connection that fails. The server ends the watch on the second. */
async function outcomeOf({ error, isOpen = true, version }: Failure): Promise<object> {
  const clock = new SimulatedClock();
  const opened: unknown[] = [];
  let abandoned = 0;
  const source: WatchSource = {
    clock,
    dialer: { pool: undefined as never, abandon: () => void abandoned++ },
    async open({ resourceVersion }, signal) {
      if (opened.push(resourceVersion) > 1) return new Response("");
      const fail = (): never => {
        if (!error) clock.advance(MAX_SILENCE);
        throw error ?? new Error(signal.aborted ? "aborted" : "still waiting");
      };
      if (!isOpen) fail();
      const body = new ReadableStream({ pull: fail }, { highWaterMark: 0 });
      return new Response(body);
    },
    decode: JSON.parse,
    list: () => Promise.reject(new Error("unexpected list")),
    describe: (cause) => new Error(`GET: ${(cause as Error).message}`),
  };
  const options = version ? { resourceVersion: version } : { sendInitialEvents: true };
  const failure = await Array.fromAsync(
    restWatch(source, options, new AbortController().signal),
  ).then(
    () => undefined,
    ({ message }) => message,
  );
  return { opened, abandoned, failure };
}

const unanswered = new Error("no answer to a ping", { cause: new SilentConnection() });
const reset = new Error("reset");

test.each([
  ["its own limit", undefined],
  ["the HTTP client", unanswered],
])(
  "a watch that %s finds silent continues on a new connection, if it has a position",
  async (_, error) => {
    const failure = `GET: ${SILENCE}`;
    expect(await outcomeOf({ error, version: "7" })).toEqual({ opened: ["7", "7"], abandoned: 1 });
    expect(await outcomeOf({ error })).toEqual({ opened: [undefined], abandoned: 1, failure });
    expect(await outcomeOf({ error, version: "7", isOpen: false })).toEqual({
      opened: ["7"],
      abandoned: 1,
      failure,
    });
  },
);

test.each([
  [true, "GET: reset"],
  [false, "reset"],
])(
  "another error ends a watch that is open (%p) with %j, and keeps the connections",
  async (isOpen, failure) => {
    expect(await outcomeOf({ error: reset, version: "7", isOpen })).toEqual({
      opened: ["7"],
      abandoned: 0,
      failure,
    });
  },
);
