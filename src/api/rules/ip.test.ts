import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  bytesOf,
  contains,
  formatAddress,
  formatNetwork,
  nthAddress,
  nthAddressInCidr,
  nthSubnet,
  overlaps,
  parseAddress,
  parseNetwork,
} from "./ip.ts";

test.each([
  ["10.244.1.7", "10.244.1.7"],
  ["255.255.255.255", "255.255.255.255"],
  ["::", "::"],
  ["::1", "::1"],
  ["fd00:0:0:1:0:0:0:1", "fd00:0:0:1::1"],
  ["2001:DB8::0:1:0:0", "2001:db8::1:0:0"],
  ["::ffff:10.0.0.1", "::ffff:a00:1"],
  ["1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7:8"],
])("the address %s is written as %s", (text, canonical) => {
  expect(formatAddress(parseAddress(text)!)).toBe(canonical);
});

test.each([
  "",
  "10.0.0",
  "10.0.0.256",
  "010.0.0.1",
  "10.0.0.1 ",
  "1::2::3",
  ":1",
  "1:2:3:4:5:6:7",
  "g::",
  "1:2:3:4:5:6:7::8",
])("%p is not an address", (text) => {
  expect(parseAddress(text)).toBeUndefined();
});

test.each(["10.0.0.0", "10.0.0.0/33", "10.0.0.0/08", "10.0.0.0/8/8", "fd00::/129", "/8", "x/8"])(
  "%p is not a CIDR",
  (text) => {
    expect(() => parseNetwork(text)).toThrow(`invalid CIDR address: ${text}`);
  },
);

test("a CIDR contains its own addresses, and no others", () => {
  const network = parseNetwork("10.244.1.7/23");
  expect(formatNetwork(network)).toBe("10.244.0.0/23");
  expect(formatAddress(nthAddress(network, 511))).toBe("10.244.1.255");
  expect(nthAddressInCidr("10.96.0.0/12", 10)).toBe("10.96.0.10");
  expect(() => nthAddress(network, 512)).toThrow("10.244.0.0/23 has no address 512");
  expect(
    ["10.244.0.0", "10.244.1.255", "10.244.2.0", "::af4:1"].map((a) =>
      contains(network, parseAddress(a)!),
    ),
  ).toEqual([true, true, false, false]);
});

test("networks overlap where one holds the other, within a family", () => {
  const pairs = [
    ["10.0.0.0/8", "10.244.0.0/16"],
    ["10.244.0.0/16", "10.0.0.0/8"],
    ["10.1.0.0/16", "10.2.0.0/16"],
    ["0.0.0.0/0", "::/0"],
  ] as const;
  expect(pairs.map(([a, b]) => overlaps(parseNetwork(a), parseNetwork(b)))).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

test("a network splits into equal subnets", () => {
  const network = parseNetwork("10.244.0.0/22");
  expect([0, 3].map((n) => formatNetwork(nthSubnet(network, 24, n)))).toEqual([
    "10.244.0.0/24",
    "10.244.3.0/24",
  ]);
  expect(() => nthSubnet(network, 24, 4)).toThrow("10.244.0.0/22 has no /24 number 4");
  expect(() => nthSubnet(network, 16, 0)).toThrow(RangeError);
});

test("an address survives being written and read, and has its bytes", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 16, maxLength: 16 }), (bytes) => {
      const address = {
        family: "IPv6",
        value: BigInt(`0x${Buffer.from(bytes).toString("hex")}`),
      } as const;
      expect(parseAddress(formatAddress(address))).toEqual(address);
      expect(bytesOf(address)).toEqual(bytes);
    }),
  );
  expect([...bytesOf(parseAddress("10.244.1.7")!)]).toEqual([10, 244, 1, 7]);
});
