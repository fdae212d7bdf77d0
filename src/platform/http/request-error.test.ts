import { expect, test } from "bun:test";
import { directFetch } from "./direct-fetch.ts";
import { causeOfRequestError } from "./request-error.ts";

test("a failed request names its URL without the query, and keeps its code or name", async () => {
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => new Promise<Response>(() => {}),
  });
  const { host } = server.url;
  const url = `http://${host}/api`;
  const timeout = await directFetch(url, { signal: AbortSignal.timeout(1) }).catch(
    (error) => error,
  );
  void server.stop(true);
  expect([timeout.name, timeout.message]).toEqual([
    "TimeoutError",
    `Get "${url}": the request timed out`,
  ]);
  await expect(directFetch(`${url}?token=secret`, { method: "POST" })).rejects.toMatchObject({
    code: expect.stringMatching(/refused/i),
    message: `Post "${url}": dial tcp ${host}: connect: connection refused`,
  });
});

test("the cause of a failure after a redirect names the server that failed", async () => {
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => Response.redirect("http://127.0.0.1:1/moved", 307),
  });
  const error = await directFetch(server.url).catch((reason) => reason);
  expect(causeOfRequestError(error)).toStartWith(
    'after a redirect: Get "http://127.0.0.1:1/moved"',
  );
});
