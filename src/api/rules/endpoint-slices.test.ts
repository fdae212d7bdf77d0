import { expect, test } from "bun:test";
import type * as discovery from "../gen/discovery/v1.ts";
import { explainUnusablePorts, usablePort, usablePorts } from "./endpoint-slices.ts";

const sliceOf = (...ports: discovery.EndpointPort[]): discovery.EndpointSlice => ({
  metadata: { name: "web-1" },
  addressType: "IPv4",
  endpoints: [],
  ports,
});

test("only the ports 1 to 65535 of an EndpointSlice are usable", () => {
  const slice = sliceOf(...[-1, 0, 1, 65_535, 65_536].map((port) => ({ name: `p${port}`, port })));
  expect(usablePorts(slice)).toEqual([
    { name: "p1", protocol: "TCP", port: 1 },
    { name: "p65535", protocol: "TCP", port: 65_535 },
  ]);
  expect(usablePort(slice, "p65535")).toBe(65_535);
  expect(usablePort(slice, "p65536")).toBeUndefined();
  expect(usablePort(sliceOf({ port: 80 }))).toBe(80);
});

test("a number out of range is explained, and a port without a number is no mistake", () => {
  expect(explainUnusablePorts(sliceOf({ port: 80 }, { port: 80_800 }))).toBe(
    "Ignoring port 80800 of the EndpointSlice web-1: a port must be between 1 and 65535",
  );
  expect(explainUnusablePorts(sliceOf({ name: "all" }))).toBeUndefined();
  expect(usablePorts(sliceOf({ name: "all" }))).toEqual([]);
});

test("a slice with more than 100,000 combinations of an address and a port has no usable port", () => {
  const ports = Array.from({ length: 100 }, (_, i) => ({ name: `p${i}`, port: 80 }));
  const endpoints = Array.from({ length: 500 }, () => ({ addresses: ["192.0.2.1", "192.0.2.2"] }));
  expect(usablePorts({ ...sliceOf(...ports), endpoints })).toHaveLength(100);
  const large = { ...sliceOf(...ports, { port: 80 }), endpoints };
  expect(usablePorts(large)).toEqual([]);
  expect(explainUnusablePorts(large)).toContain("more than 100000 combinations");
});
