import { expect, test } from "bun:test";
import { setLogWriter } from "../../platform/log.ts";
import { freePorts } from "../../testing/ports.ts";
import { RunningClock } from "../../testing/running-clock.ts";
import { until } from "../../testing/until.ts";
import { PeerLink } from "./link.ts";

test("an unreachable peer is logged once per URL, not once per attempt", async () => {
  const urls = freePorts(2).map((port) => `http://127.0.0.1:${port}`);
  const lines: string[] = [];
  const restore = setLogWriter((line) => lines.push(line));
  let unreachable = 0;
  using clock = new RunningClock();
  const link = new PeerLink({
    id: 2n,
    urls,
    headers: {},
    tls: undefined,
    idleTimeout: 100,
    clock,
    onUnreachable: () => unreachable++,
    onStreamError: () => {},
    onRoundTrip: () => {},
  });
  try {
    await until("attempts at both", () => {
      link.send({ type: "heartbeat", from: 1n, to: 2n, term: 1, commit: 0, context: 0 } as never);
      return unreachable >= 6;
    });
  } finally {
    link.close();
    restore();
  }
  const hosts = urls.map((url) => new URL(url).host);
  // Ignore lines from other tests' links.
  const warnings = lines.filter(
    (line) => line.includes("Failed to reach peer") && hosts.some((host) => line.includes(host)),
  );
  expect(warnings.length).toBe(2);
  for (const host of hosts)
    expect(warnings.some((line) => line.includes(`connection to ${host} failed`))).toBe(true);
});
