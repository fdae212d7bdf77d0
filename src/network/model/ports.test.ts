import { expect, test } from "bun:test";
import { describeClaim, isLoopback, normalized, overlap, servingListener } from "./ports.ts";
import { tcp } from "./testing.ts";

const web = { protocol: "tcp", port: 80 };
const [OWN, OTHER_OWN, FOREIGN] = ["192.0.2.1", "192.0.2.2", "203.0.113.1"];
const ALL = undefined;

test.each<[held: string | undefined, wanted: string | undefined, conflicts: boolean]>([
  [ALL, ALL, true],
  [ALL, OWN, true],
  [OWN, ALL, true],
  [OWN, OWN, true],
  [OWN, OTHER_OWN, false],
  [ALL, FOREIGN, false],
  [FOREIGN, ALL, false],
  [FOREIGN, FOREIGN, true],
  ["203.0.113.0/24", FOREIGN, true],
  ["203.0.113.0/24", OWN, false],
  ["192.0.2.0/24", ALL, false],
])("a port that is held on %p conflicts with a claim on %p: %p", (held, wanted, conflicts) => {
  const isLocal = (ip: string): boolean => ip.startsWith("192.0.2.");
  expect(overlap({ ...web, address: held }, { ...web, address: wanted }, isLocal)).toBe(conflicts);
});

test.each([
  ["0.0.0.0", "80/tcp"],
  ["::", "80/tcp"],
  [OWN, "192.0.2.1 port 80/tcp"],
])("a published socket on %s claims %s, and gives way to a pod", (ip, claim) => {
  const listener = servingListener("a Service", "relayed", tcp(ip, 80));
  expect(describeClaim(listener)).toBe(claim);
  expect(listener).toMatchObject({ owner: "a Service", access: "relayed", yields: true });
});

test("all of 127.0.0.0/8 and ::1 are the loopback", () => {
  expect(["127.0.0.53", "::1", "::10", OWN].filter(isLoopback)).toEqual(["127.0.0.53", "::1"]);
});

test("the order and repetition of sockets do not change the rules", () => {
  const sockets = [tcp(OWN, 53), tcp(OWN, 80), { ...tcp(OWN, 53), protocol: "udp" }];
  expect(normalized([...sockets.toReversed(), ...sockets])).toEqual(sockets);
});
