import { expect, test } from "bun:test";
import { ApiMetrics } from "./metrics.ts";

test("the latency SLI leaves out the time in webhooks and queues", () => {
  const metrics = new ApiMetrics();
  metrics.observe(
    {
      verb: "POST",
      group: "",
      version: "v1",
      resource: "pods",
      subresource: "",
      scope: "namespace",
    },
    201,
    2.5,
    0,
    2,
  );
  const text = metrics.text({ readOnly: 0, mutating: 0 }, [], []);
  expect(text).toMatch(/^apiserver_request_duration_seconds_bucket\{verb="POST".*le="1"\} 0$/m);
  expect(text).toMatch(/^apiserver_request_sli_duration_seconds_bucket\{verb="POST".*le="1"\} 1$/m);
  expect(text).toMatch(/^apiserver_request_sli_duration_seconds_sum\{.*\} 0.5$/m);
});
