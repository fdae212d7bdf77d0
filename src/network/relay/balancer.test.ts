// @integration
import { expect, test } from "bun:test";
import { Balancer, BalancerState } from "./balancer.ts";
import type { Frontend } from "./model.ts";
import { sockaddrOf } from "./sockets.ts";

const backends = (...hosts: number[]) => hosts.map((n) => ({ ip: `10.0.0.${n}`, port: 80 }));
const client = (ip: string, port = 1000) => sockaddrOf({ ip, port });
const balancer = (settings: Partial<Frontend>, state = new BalancerState(1)) =>
  new Balancer(
    { protocol: "tcp", ip: "", port: 1, pools: [{ backends: backends(1, 2, 3) }], ...settings },
    state,
  );

test("random choices are even", () => {
  const random = balancer({});
  const names = Array.from({ length: 3000 }, () => random.choose(client("192.0.2.1"), 0)!.name);
  const shares = [...Map.groupBy(names, (name) => name).values()].map(({ length }) => length);
  expect(shares).toHaveLength(3);
  for (const share of shares) expect(Math.abs(share - 1000)).toBeLessThan(100);
});

test.each([
  ["192.0.2.129", "10.0.0.1:80"],
  ["192.0.2.127", "10.0.0.2:80"],
  ["192.0.3.1", undefined],
  ["198.51.100.1", undefined],
  ["fd00:8000::1", "10.0.0.1:80"],
  ["fd00:7fff::1", undefined],
])("the client %s gets %s", (ip, expected) => {
  const pools = [
    { clients: ["192.0.2.128/25", "fd00:8000::/17"], backends: backends(1) },
    { clients: ["192.0.3.0/24"], backends: [] },
    { backends: backends(2) },
  ];
  const allowedClients = ["192.0.2.0/23", "fd00:8000::/18"];
  expect(balancer({ pools, allowedClients }).choose(client(ip), 0)?.name).toBe(expected);
});

test("session affinity spans a group's frontends, and ends when the client is idle too long", () => {
  const state = new BalancerState(1);
  const affinity = { group: "web", seconds: 10 };
  const pinned = balancer({ affinity, pools: [{ backends: backends(2) }] }, state);
  const all = balancer({ affinity }, state);
  const from = client("192.0.2.1");
  const choices = (step: number): Set<string> => {
    pinned.choose(from, 0);
    return new Set(Array.from({ length: 50 }, (_, i) => all.choose(from, (i + 1) * step)!.name));
  };
  expect(choices(10_000)).toEqual(new Set(["10.0.0.2:80"]));
  expect(choices(10_001).size).toBe(3);
});

test("session affinity moves away from a backend that failed", () => {
  const sticky = balancer({ affinity: { group: "web", seconds: 10 } });
  const from = client("192.0.2.1");
  const first = sticky.choose(from, 0)!.name;
  const second = sticky.choose(from, 0, [first])!.name;
  expect(second).not.toBe(first);
  expect(sticky.choose(from, 0)!.name).toBe(second);
});
