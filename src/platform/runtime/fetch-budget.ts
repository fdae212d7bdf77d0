// Bun's `fetch` runs 256 requests at a time in a process, also over HTTP/2, and queues the rest.
// A running process cannot raise that limit. So kubun takes only a part of it, which leaves room
// for a program that imports kubun, and further requests use node:http, which has no limit.
import { unlessAborted } from "../time/wait.ts";
import type { FetchOptions } from "./model/fetch.ts";
import { verifiedFetch } from "./verified-fetch.ts";

/**
 * The maximum number of concurrent `fetch` calls in each of two pools: long-running requests, and
 * all other requests.
 */
export const FETCH_BUDGET = 100;

const inFlight = { longRunning: 0, other: 0 };

/**
 * Wraps a response body so that `onEnd` is called when the body is fully read, fails, or is
 * canceled or aborted.
 */
function withEndCallback(
  body: ReadableStream<Uint8Array>,
  onEnd: () => void,
  signal?: AbortSignal | null,
): ReadableStream<Uint8Array> {
  const reader = body.getReader();
  unlessAborted(reader.closed, signal).then(onEnd, onEnd);
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await reader.read();
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
}

/**
 * `fetch` that never waits for other requests. The caller reads the body to the end, cancels it, or
 * aborts. `init.timeout` is false for a response that may stay open for hours, and true for one
 * whose body follows its headers at once.
 */
export async function fetchUnqueued(input: string | URL, init: FetchOptions): Promise<Response> {
  const pool = init.timeout === false ? "longRunning" : "other";
  if (inFlight[pool] >= FETCH_BUDGET)
    return (await import("./node-fetch.ts")).nodeFetch(input, init);
  inFlight[pool]++;
  const release = (): void => void inFlight[pool]--;
  const response = await verifiedFetch(input, init).catch((error: unknown) => {
    release();
    throw error;
  });
  if (init.timeout !== true && response.body)
    return new Response(withEndCallback(response.body, release, init.signal), response);
  release();
  return response;
}
