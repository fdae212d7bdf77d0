// @needs linux
import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { PortClaim } from "../model/ports.ts";
import { PortClaims } from "./port-claims.ts";

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "kubun-claims-"));
  for (const id of ["a", "b"]) mkdirSync(join(root, id));
  writeFileSync(join(root, "a/networks.json"), JSON.stringify({ dataDir: "/srv/first" }));
});
afterEach(() => rmSync(root, { recursive: true }));

const web: PortClaim = { protocol: "tcp", port: 80 };
const claim = (cluster: string, holder: string, ...desired: PortClaim[]): string[] => [
  ...new PortClaims(cluster, root).claim(holder, desired).values(),
];

test("the first cluster keeps a port, also when it claims it again after the second has tried", () => {
  expect(claim("a", "services", web)).toEqual([]);
  expect(claim("b", "pod", web)).toEqual(["the kubun cluster in /srv/first"]);
  expect(claim("a", "services", web)).toEqual([]);
});

test.each([
  ["releases it", () => new PortClaims("a", root).release("services")],
  ["claims other ports instead", () => claim("a", "services", { ...web, port: 81 })],
  ["is taken down", () => rmSync(join(root, "a"), { recursive: true })],
])("the second cluster gets a port when the first %s", (_, free) => {
  claim("a", "services", web);
  free();
  expect(claim("b", "services", web)).toEqual([]);
});

test.each([
  [web, { ...web, protocol: "udp" }, 0],
  [web, { ...web, address: "127.0.0.1" }, 1],
  [{ ...web, address: "127.0.0.1" }, web, 1],
  [{ ...web, address: "127.0.0.1" }, { ...web, address: "127.0.0.2" }, 0],
  [{ ...web, address: "203.0.113.7" }, { ...web, address: "203.0.113.7" }, 1],
  [{ ...web, address: "203.0.113.7" }, web, 0],
  [{ ...web, address: "203.0.113.0/24" }, { ...web, address: "203.0.113.7" }, 1],
  [{ ...web, address: "203.0.113.8/32" }, { ...web, address: "203.0.113.7" }, 0],
  [{ ...web, address: "203.0.113.0/24" }, web, 0],
])("%j and %j have %d conflicts", (first, second, conflicts) => {
  claim("a", "x", first);
  expect(claim("b", "x", second)).toHaveLength(conflicts);
});

test("a component's port is refused to every cluster, also to a holder that had it", () => {
  const claims = new PortClaims("a", root);
  const api = { ...web, owner: "the API server" };
  expect(claim("a", "pod", web)).toEqual([]);
  claims.listen("cluster", [api, { ...api, port: 81, yields: true }]);
  expect(claim("a", "pod", web, { ...web, port: 81 })).toEqual(["the API server"]);
  expect(claim("b", "pod", web)).toEqual(["the API server of the kubun cluster in /srv/first"]);
  claims.listen("cluster", []);
  expect(claim("a", "pod", web)).toEqual([]);
});
