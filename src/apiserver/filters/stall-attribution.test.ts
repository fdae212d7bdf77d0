import { expect, test } from "bun:test";
import { textReply } from "../http/reply.ts";
import { StallMonitor } from "../http/stalls.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import { withStallAttribution } from "./stall-attribution.ts";

test("a stall in a handler is attributed to its request", async () => {
  let now = 0;
  const stalls = new StallMonitor({ elapsed: () => now }, () => 0);
  const chain = chainOf([withStallAttribution(stalls, { serves: () => true })], () => {
    now += 500;
    return textReply(200, "");
  });
  await chain(requestOf("GET /api/v1/pods"));
  stalls.tick();
  expect(stalls.metrics()).toMatch(
    /^kubun_event_loop_stall_seconds_count\{.*resource="pods".*\} 1$/m,
  );
});
