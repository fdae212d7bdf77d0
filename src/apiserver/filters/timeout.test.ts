import { expect, test } from "bun:test";
import { textReply } from "../http/reply.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import type { Filter } from "./context.ts";
import { withFlowControlExit } from "./flow-control-exit.ts";
import { withRequestDeadline } from "./request-deadline.ts";
import { withTimeoutForNonLongRunningRequests } from "./timeout.ts";

test.each([
  ["the server's timeout", 4, ""],
  ["?timeout=", 3_600_000, "?timeout=1ms"],
])("after %s, the client gets 504 and the handler a disconnect", async (_, limit, query) => {
  const request = requestOf(`GET /api/v1/pods${query}`);
  const reply = await chainOf(
    [withRequestDeadline, withTimeoutForNonLongRunningRequests(limit)],
    () => new Promise(() => {}),
  )(request);
  expect([reply.code, request.signal.aborted]).toEqual([504, false]);
  request.done();
  expect(request.signal.aborted).toBe(true);
});

test("a request that timed out in a filter is not served later, and keeps its response", async () => {
  const resumed = Promise.withResolvers<void>();
  const ended = Promise.withResolvers<Response>();
  const queue: Filter = async (c, next) => {
    await resumed.promise;
    await next().finally(() => ended.resolve(c.res));
  };
  let isServed = false;
  const chain = chainOf(
    [withTimeoutForNonLongRunningRequests(4), queue, withFlowControlExit],
    () => {
      isServed = true;
      return textReply(200, "");
    },
  );
  const reply = await chain(requestOf("DELETE /api/v1/nodes/a"));
  resumed.resolve();
  expect(await ended.promise).toBe(reply);
  expect([reply.code, isServed]).toEqual([504, false]);
});
