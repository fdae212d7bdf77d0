import { expect, test } from "bun:test";
import type { NodeReport } from "../../calico/resources/node-status.ts";
import { bgpProblem } from "./probes.ts";

const reportOf = (states: readonly string[], state = "Ready") =>
  ({
    agent: { birdV4: { state, lastBootTime: new Date(0).toISOString() } },
    bgp: { peersV4: states.map((each, i) => ({ state: each, peerIP: `192.0.2.${i}` })) },
  }) as NodeReport;

test.each([
  [[], 1000, undefined],
  [["Established", "Idle"], 1000, "BGP not established with 192.0.2.1"],
  [["Established", "Idle"], 31_000, undefined],
  [["Idle", "Idle"], 31_000, "BGP not established with 192.0.2.0,192.0.2.1"],
])("-bird-ready with the peers %p, %d ms after the start, reports %p", (states, now, problem) => {
  expect(bgpProblem(reportOf(states), "V4", 30_000, now)).toBe(problem as string);
});

test("-bird-ready waits for a graceful restart", () => {
  const report = reportOf(["Established"], "NotReady");
  expect(bgpProblem(report, "V4", 30_000, 1000)).toBe("graceful restart in progress");
});
