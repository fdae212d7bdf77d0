import { expect, test } from "bun:test";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { untilTrue } from "../../testing/until.ts";
import {
  type CalicoNodeStatus,
  calicoNodeStatuses,
  type ReportClass,
} from "../resources/node-status.ts";
import { NodeStatusReporter } from "./reporter.ts";

test("a node periodically updates its own CalicoNodeStatuses, and no others", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const requests: string[] = [];
  const report = (classes: readonly ReportClass[]) => {
    requests.push(classes.join());
    return {};
  };
  const reporter = new NodeStatusReporter({
    transport: api,
    nodeName: "n1",
    report,
    clock,
    log: logger("test"),
  });
  const make = (name: string, node: string, updatePeriodSeconds: number) =>
    api.create(calicoNodeStatuses, {
      metadata: { name },
      spec: { node, classes: ["BGP"], updatePeriodSeconds },
    });
  await make("often", "n1", 10);
  await make("once", "n1", 0);
  await make("other", "n2", 10);
  const updated = async (name: string) =>
    (await api.get<CalicoNodeStatus>({ ...calicoNodeStatuses, name })).status?.lastUpdated;
  reporter.start();
  try {
    await untilTrue(
      async () => (await updated("often")) !== undefined && (await updated("once")) !== undefined,
    );
    clock.advance(10_000);
    await untilTrue(async () => (await updated("often")) === "2026-01-01T00:00:10Z");
    expect([await updated("once"), await updated("other"), requests.length]).toEqual([
      "2026-01-01T00:00:00Z",
      undefined,
      3,
    ]);
  } finally {
    await reporter.stop();
  }
});
