import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { hosts, lacks } from "../testing/needs.ts";
import { HostGateway } from "./host-gw.ts";
import { connect, dualStack, type TestHost, TestNetwork } from "./testing.ts";

const config = dualStack({ type: "host-gw" });

test("a host behind a NAT is refused", () => {
  const external = {
    name: "eth0",
    index: 2,
    mtu: 1500,
    address: "10.9.0.1",
    addressV6: "fd09::1",
    publicIP: "192.0.2.1",
  };
  expect(() => new HostGateway({ config, external, ip: undefined as never })).toThrow(
    "the public address 192.0.2.1 differs from that of eth0, 10.9.0.1: host-gw does not work across NAT",
  );
});

describe.skipIf(lacks(...hosts))("host-gw", () => {
  let network: TestNetwork;
  let hosts: readonly TestHost[];
  beforeAll(async () => {
    network = await TestNetwork.make([0, 0, 0, 1]);
    hosts = network.hosts;
  });
  afterAll(() => TestNetwork.disposeAll());

  const join = (some: readonly TestHost[]) =>
    connect(some, (h) => new HostGateway({ config, external: h.external, ip: h.ip }));

  test("pods of three hosts on one link reach each other, and deleted routes are restored", async () => {
    const [a, b, c] = hosts as [TestHost, TestHost, TestHost];
    const { apply } = await join([a, b, c]);
    const reached = () =>
      Promise.all([a.getsReply(b), b.getsReply(c, 6), c.getsReply(a), a.getsReply(c, 6)]);
    await apply();
    expect(await reached()).toEqual([true, true, true, true]);
    expect(await apply()).toEqual([[], [], []]);
    // Add a user's route to another network, and a stale route of flannel's.
    await a.run(
      "sh",
      "-c",
      "ip route add 10.99.0.0/24 via 10.9.0.3; ip route flush 10.244.2.0/24; ip -6 route flush fd44:3::/64",
    );
    await a.run("ip", "route", "add", "10.244.9.0/24", "via", "10.9.0.2", "protocol", "107");
    expect(await apply()).toEqual([
      [
        "route replace 10.244.2.0/24 via 10.9.0.2 dev eth0 protocol 107",
        "route replace fd44:3::/64 via fd09::3 dev eth0 protocol 107",
        "route delete unicast 10.244.9.0/24 via 10.9.0.2 dev eth0 metric 0",
      ],
      [],
      [],
    ]);
    expect(await a.run("ip", "route", "show", "10.99.0.0/24")).toContain("via 10.9.0.3");
    expect(await reached()).toEqual([true, true, true, true]);
  });

  test("a host behind a router is reported, and the others are still reached", async () => {
    const [a, b, , far] = hosts as [TestHost, TestHost, TestHost, TestHost];
    const { apply } = await join([a, b, far]);
    await expect(apply()).rejects.toThrow(
      /^no route to 10\.244\.\d\.0\/24: its host 10\.9\.\d\.\d is not on the link of eth0, which host-gw requires; .*; no route to fd44:\d::\/64: its host fd09/,
    );
    expect(await a.getsReply(b)).toBe(true);
    expect(await a.canPing(far)).toBe(false);
  });
});
