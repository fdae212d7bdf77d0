import { expect, test } from "bun:test";
import { textReply } from "../http/reply.ts";
import { chainOf, requestOf } from "../testing/filters.ts";

test("a malformed URL gets 400 before any handler runs", async () => {
  const reply = await chainOf([])(requestOf("GET /api/v1/%zz"));
  expect([reply.code, String(reply.payload)]).toEqual([
    400,
    expect.stringContaining("invalid URL escape"),
  ]);
});

test.each([
  ["/api/v1/pods", "list", false],
  ["/api/v1/pods?watch=1", "watch", true],
  ["/api/v1/watch/namespaces/a/pods/b", "watch", true],
  ["/api/v1/namespaces/a/pods%2Fb", "get", false],
  ["/api/v1/namespaces/a/pods/b/log", "get", true],
])("%s has the verb %s, and is long-running: %p", async (path, verb, isLongRunning) => {
  const request = requestOf(`GET ${path}`);
  const reply = chainOf([], (c) => textReply(200, c.env.state.requestInfo.verb!))(request);
  expect(request.state.longRunning).toBe(isLongRunning);
  expect((await reply).payload).toBe(verb);
});
