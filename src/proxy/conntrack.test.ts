import { expect, test } from "bun:test";
import { isStale } from "./conntrack.ts";

test("a conntrack entry is stale if its endpoint was removed, or if the Service had no endpoint when it was created", () => {
  const now = {
    addresses: new Map([["10.96.0.10:53", new Set(["10.244.0.9:5353"])]]),
    nodePorts: new Map([[30053, new Set<string>()]]),
  };
  const entry = (
    destination: string,
    destinationPort: number,
    backend: string,
    backendPort: number,
  ) =>
    isStale(
      {
        protocol: "udp",
        source: "10.244.0.5",
        sourcePort: 1,
        destination,
        destinationPort,
        backend,
        backendPort,
      },
      now,
      (ip) => ip === "192.0.2.1",
    );
  expect(entry("10.96.0.10", 53, "10.244.0.9", 5353)).toBe(false);
  expect(entry("10.96.0.10", 53, "10.244.0.8", 5353)).toBe(true);
  expect(entry("10.96.0.10", 53, "10.96.0.10", 53)).toBe(true);
  expect(entry("10.96.0.99", 53, "10.244.0.8", 5353)).toBe(false);
  expect(entry("192.0.2.1", 30053, "10.244.0.8", 5353)).toBe(true);
  expect(entry("192.0.2.2", 30053, "10.244.0.8", 5353)).toBe(false);
});
