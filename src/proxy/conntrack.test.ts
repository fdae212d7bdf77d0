import { expect, test } from "bun:test";
import { Maglev } from "../network/maglev/maglev.ts";
import { isStale, udpFrontends } from "./conntrack.ts";
import { FamilyTable } from "./family-table.ts";
import { service, slice } from "./testing.ts";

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

const ports = [{ port: 53, protocol: "UDP" as const }];
const dns = service("dns", { clusterIP: "10.96.0.10", ports });
const backend = { ip: "10.244.0.9" };

test.each([
  ["is deleted (kubernetes#141371)", true, undefined, [backend]],
  ["loses its last endpoint (kubernetes#139629)", true, dns, []],
  ["gains an endpoint", false, dns, [backend, { ip: "10.244.0.8" }]],
  [
    "has a finished pod with the same IP (kubernetes#135593)",
    false,
    dns,
    [backend, { ...backend, ready: false }],
  ],
])("when a UDP Service %s, its flow is stale: %p", (_, expected, next, backends) => {
  const table = new FamilyTable("IPv4", {
    name: "t",
    podCidrs: [],
    maglev: new Maglev(),
    localhostNodePorts: false,
    loadBalancing: "auto",
  });
  table.set("dns", dns, [slice("dns", [backend], ports)], { node: "n1" });
  table.takeUdpChanges();
  table.set("dns", next, [slice("dns", [...backends], ports)], { node: "n1" });
  const flow = {
    protocol: "udp",
    source: "10.244.0.5",
    sourcePort: 1,
    destination: "10.96.0.10",
    destinationPort: 53,
    backend: backend.ip,
    backendPort: 53,
  } as const;
  expect(isStale(flow, udpFrontends(table.takeUdpChanges()), () => false)).toBe(expected);
});
