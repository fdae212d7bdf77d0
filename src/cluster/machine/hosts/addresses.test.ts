import { expect, test } from "bun:test";
import { parseCidr } from "../../model/cidr.ts";
import { chooseHostNetwork, hostNetwork } from "./addresses.ts";

const taken = (cidr: string, cluster?: string) => ({
  link: "eth0",
  cidr: parseCidr(cidr),
  description: "",
  ...(cluster ? { cluster } : {}),
});

test("the network is derived from the cluster ID, so that clusters seldom collide", () => {
  expect(chooseHostNetwork("00000000", undefined, [])).toBe("100.64.0.0/24");
  expect(chooseHostNetwork("e424e47e", undefined, [])).toBe("100.100.126.0/24");
  expect(chooseHostNetwork("ffffffff", undefined, [])).toBe("100.127.255.0/24");
});

test("another cluster's network is skipped, wrapping around at the end of the range", () => {
  expect(chooseHostNetwork("ffffffff", undefined, [taken("100.127.255.0/24", "e424e47e")])).toBe(
    "100.64.0.0/24",
  );
});

test("a range in which a VPN has an address is avoided", () => {
  expect(chooseHostNetwork("00000001", undefined, [taken("100.101.102.103/32")])).toBe(
    "198.18.1.0/24",
  );
});

test("with both ranges in use a free network of the first is taken", () => {
  expect(
    chooseHostNetwork("00000000", undefined, [taken("100.64.0.9/32"), taken("198.18.0.0/16")]),
  ).toBe("100.64.1.0/24");
});

test("the stored network stays while it is free", () => {
  expect(chooseHostNetwork("00000000", "100.99.1.0/24", [])).toBe("100.99.1.0/24");
  expect(chooseHostNetwork("00000000", "100.99.1.0/24", [taken("100.99.0.0/16")])).not.toBe(
    "100.99.1.0/24",
  );
});

test("running out of networks is an error with a remedy", () => {
  expect(() =>
    chooseHostNetwork("00000000", undefined, [taken("100.64.0.0/10"), taken("198.18.0.0/15")]),
  ).toThrow("remove routes to");
});

test("the machine has the first address, and each node one of its own", () => {
  const net = hostNetwork("100.100.126.0/24");
  expect([net.gateway, net.address(1), net.address(99)]).toEqual([
    "100.100.126.1",
    "100.100.126.2",
    "100.100.126.100",
  ]);
});
