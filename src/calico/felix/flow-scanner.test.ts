import { expect, test } from "bun:test";
import type { TrackedFlow } from "../../network/conntrack.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { FlowScanner } from "./flow-scanner.ts";
import { policyGraph } from "./reach.ts";

/** A connection to a pod whose policy allows only port 53. */
function start() {
  const metadata = { name: "web", namespace: "x" };
  const ingress = [{ ports: [{ port: 53 }] }];
  const { graph, addPod } = policyGraph({
    namespaces: [],
    serviceAccounts: [],
    endpointSlices: [],
    networkPolicies: [{ metadata, spec: { podSelector: {}, policyTypes: ["Ingress"], ingress } }],
  });
  addPod({ metadata, spec: { containers: [] }, status: { podIP: "10.0.0.2" } });
  const flow: TrackedFlow = {
    protocol: "tcp",
    source: "10.0.1.2",
    sourcePort: 4000,
    destination: "10.96.0.2",
    destinationPort: 80,
    backend: "10.0.0.2",
    backendPort: 80,
  };
  const view = { isStale: false };
  let hasEnded = false;
  const clock = new SimulatedClock();
  const scanner = new FlowScanner({
    graph,
    conntrack: {
      list: async (family) => (family === "IPv4" && !hasEnded ? [flow] : []),
      async delete(_, flows) {
        hasEnded ||= flows.length > 0;
      },
      async mark(_, flows, value) {
        for (const each of flows) each.mark = value;
      },
    },
    canMark: Promise.resolve(true),
    ownAddresses: () => new Set(),
    deniesNothing: () => false,
    isStale: () => view.isStale,
    metrics: { recordTerminatedFlows() {} },
    signal: new AbortController().signal,
    clock,
    log: logger("test"),
  });
  /** The connection's state after so many milliseconds. */
  async function after(ms: number): Promise<string> {
    for (let i = 0; i <= ms; i += 20) {
      await new Promise(setImmediate);
      clock.advance(20);
    }
    await new Promise(setImmediate);
    return hasEnded ? "ended" : flow.mark ? "stopped" : "open";
  }
  function change(isAllowed: boolean): void {
    flow.backendPort = isAllowed ? 53 : 80;
    scanner.synced(1);
  }
  return { after, change, view };
}

test("a denied connection stops at once, and ends after the quiet period", async () => {
  const { after, change } = start();
  change(false);
  expect([await after(20), await after(1800), await after(300)]).toEqual([
    "stopped",
    "stopped",
    "ended",
  ]);
});

test("a connection that is allowed again continues, and a later denial has its own period", async () => {
  const { after, change } = start();
  for (let i = 0; i < 10; i++) {
    change(false);
    expect(await after(1500)).toBe("stopped");
    change(true);
    expect(await after(20)).toBe("open");
  }
});

test("further changes put the end off, but by no more than 10 s", async () => {
  const { after, change } = start();
  const states: string[] = [];
  for (let i = 0; i < 8; i++) {
    change(false);
    states.push(await after(1500));
  }
  expect(states).toEqual([...Array(7).fill("stopped"), "ended"]);
});

test("no connection ends while the policy that allows it may be unknown", async () => {
  const { after, change, view } = start();
  view.isStale = true;
  change(false);
  expect(await after(15_000)).toBe("stopped");
  view.isStale = false;
  expect(await after(2100)).toBe("ended");
});
