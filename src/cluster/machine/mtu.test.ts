import { expect, test } from "bun:test";
import { chooseMtu } from "./mtu.ts";

const ipv6 = { podCidr: "fd00:10::/56", serviceCidr: "fd00:96::/112" };

test("the flag wins over the uplink, and the uplink over Ethernet's 1500", () => {
  expect(chooseMtu({ mtu: 1300 }, 1400)).toBe(1300);
  expect(chooseMtu({ mtu: 0 }, 9001)).toBe(9001);
  expect(chooseMtu({}, undefined)).toBe(1500);
});

test("dual-stack pods keep the 1280 bytes that IPv6 needs, also in a tunnel", () => {
  expect(chooseMtu({ ipv6 }, 1200)).toBe(1280);
  expect(chooseMtu({ ipv6, network: { name: "calico" } }, 1280)).toBe(1350);
  expect(() => chooseMtu({ ipv6, mtu: 1200 }, 1500)).toThrow(
    "networking.mtu 1200: this cluster's network needs at least 1280",
  );
});
