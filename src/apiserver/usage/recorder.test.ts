import { expect, test } from "bun:test";
import { StatusError } from "../../api/status.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { MemoryStore } from "../../store/memory.ts";
import { StatsRecorder } from "./recorder.ts";

test("usage and latency are sampled, even if nodes report no metrics", async () => {
  const store = new MemoryStore();
  let requests = { count: 0, seconds: 0 };
  let isSilent = false;
  const api = {
    list: async () => {
      if (isSilent) throw new StatusError({ metadata: {}, code: 503 });
      // Each is both a Node and its NodeMetrics. The last two share a machine, which counts once.
      const node = (name: string, bootID: string, cpu: string) => ({
        metadata: { name },
        status: { nodeInfo: { bootID } },
        usage: { cpu, memory: "1Ki" },
      });
      return { items: [node("a", "1", "500m"), node("b", "2", "1"), node("c", "2", "1")] };
    },
  } as unknown as ApiTransport;
  const recorder = new StatsRecorder({
    store,
    api,
    nodes: () => 3,
    pods: () => 3,
    requests: () => requests,
  });
  requests = { count: 10, seconds: 0.1 };
  await recorder.sample();
  isSilent = true;
  await recorder.sample();
  const [first, second] = recorder.samples;
  expect(first).toMatchObject({
    cpu: 1.5,
    memory: 2048,
    pods: 3,
    requestLatency: 10,
    storeLatency: expect.any(Number),
  });
  expect(first!.requests).toBeGreaterThan(0);
  expect(second).toMatchObject({ pods: 3, requests: 0, requestLatency: 0 });
  expect(second).not.toHaveProperty("cpu");
});
