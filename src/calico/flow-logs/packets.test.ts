import { expect, test } from "bun:test";
import { isIP } from "node:net";
import { corruptBytes } from "../../testing/damaged.ts";
import { rounds, seed, seeded } from "../../testing/seed.ts";
import { connectionOf } from "./packets.ts";

const ipv4 = (protocol: string, rest: string) =>
  Buffer.from(`450000280000000040${protocol}00000a0000010a000002${rest}`, "hex");
const tcp = (flags: string) => `9c400050000000000000000050${flags}`;
const ipv6Address = (last: string) => `fd00${last.padStart(28, "0")}`;

test("a packet names its connection", () => {
  const ends = { family: "IPv4", source: "10.0.0.1", destination: "10.0.0.2" } as const;
  expect(connectionOf(ipv4("06", tcp("02")))).toEqual({
    ...ends,
    protocol: 6,
    sourcePort: 40_000,
    destinationPort: 80,
  });
  expect(connectionOf(ipv4("01", "08000000"))).toEqual({
    ...ends,
    protocol: 1,
    icmp: { type: 8, code: 0 },
  });
  const udp = Buffer.from(`6000000000081140${ipv6Address("1")}${ipv6Address("a2")}9c400035`, "hex");
  expect(connectionOf(udp)).toMatchObject({
    family: "IPv6",
    source: "fd00::1",
    destination: "fd00::a2",
    protocol: 17,
    destinationPort: 53,
  });
});

test("truncated packets and TCP segments other than SYN open none", () => {
  for (const packet of [
    Buffer.alloc(0),
    ipv4("11", "9c40"),
    ipv4("06", "9c400050"),
    ipv4("06", tcp("10")),
    ipv4("06", tcp("12")),
  ])
    expect(connectionOf(packet)).toBeUndefined();
});

test(`a damaged packet opens no connection, or one between two addresses of its family (seed ${seed})`, () => {
  const random = seeded();
  const udp = Buffer.from(`6000000000081140${ipv6Address("1")}${ipv6Address("a2")}9c400035`, "hex");
  let connections = 0;
  for (let i = 0; i < rounds(1000); i++)
    for (const packet of [ipv4("06", tcp("02")), ipv4("01", "08000000"), udp]) {
      const flow = connectionOf(Buffer.from(corruptBytes(packet, random)));
      if (!flow) continue;
      connections++;
      expect(`IPv${isIP(flow.source)} IPv${isIP(flow.destination)}`).toBe(
        `${flow.family} ${flow.family}`,
      );
    }
  expect(connections).toBeGreaterThan(rounds(1000));
});
