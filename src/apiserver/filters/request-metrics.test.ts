import { expect, test } from "bun:test";
import { tooManyRequests } from "../../api/status.ts";
import { InFlight } from "../http/inflight.ts";
import { ApiMetrics } from "../http/metrics.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import { withFlowControlExit } from "./flow-control-exit.ts";
import { withMaxInFlightLimit } from "./max-in-flight.ts";
import { withRequestMetrics } from "./request-metrics.ts";

test("a 429 counts as a termination if it comes from a filter, and not from a handler", async () => {
  const metrics = new ApiMetrics();
  const inflight = new InFlight(1, 1);
  inflight.acquire(true);
  const filters = [
    withRequestMetrics(metrics, { serves: () => true, kind: () => undefined }),
    withMaxInFlightLimit(inflight),
    withFlowControlExit,
  ];
  for (const request of [requestOf("GET /api/v1/nodes"), requestOf("POST /api/v1/nodes")]) {
    await chainOf(filters, () => Promise.reject(tooManyRequests("later", 1)))(request);
    request.done();
  }
  const text = metrics.text(inflight, new Map(), new Map());
  expect(text.match(/^apiserver_request_total\{.*code="429"/gm)).toHaveLength(2);
  expect(text.match(/^apiserver_request_terminations_total\{.*/gm)).toEqual([
    expect.stringContaining('verb="POST"'),
  ]);
});
