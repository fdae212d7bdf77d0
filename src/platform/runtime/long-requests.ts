// Bun's `fetch` runs 256 requests at a time in a process, also over HTTP/2, and queues the rest.
// A running process cannot raise that limit. Requests that stay open, such as watches, therefore
// get only half of it, and further ones use node:http, which has no limit.

const MAX_IN_FETCH = 128;

let inFetch = 0;

/** The same body, with a call of `ended` when it is read to its end, fails or is canceled. */
function observed(body: ReadableStream<Uint8Array>, ended: () => void): ReadableStream<Uint8Array> {
  const reader = body.getReader();
  reader.closed.then(ended, ended);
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

/** `fetch` for a response that may stay open for hours. The caller reads its body to the end, cancels it, or aborts. */
export async function fetchLongRunning(input: string | URL, init: BunFetchRequestInit): Promise<Response> {
  if (inFetch >= MAX_IN_FETCH) return (await import("./node-fetch.ts")).nodeFetch(input, init);
  inFetch++;
  const release = (): void => void inFetch--;
  // biome-ignore lint/style/noRestrictedGlobals: the options say which proxy, or none
  const response = await fetch(input, init).catch((error: unknown) => {
    release();
    throw error;
  });
  if (response.body) return new Response(observed(response.body, release), response);
  release();
  return response;
}
