import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { parseAddress } from "../../api/rules/ip.ts";
import { overlayHostOf } from "./hosts.ts";

const node = (annotations: Record<string, string>): coreV1.Node => ({
  metadata: { name: "n2", annotations },
  spec: {},
  status: {
    addresses: [
      { type: "ExternalIP", address: "198.51.100.2" },
      { type: "InternalIP", address: "fd00::2" },
      { type: "InternalIP", address: "192.0.2.2" },
    ],
  },
});

test.each([
  ["IPv4", "192.0.2.2", "10.8.0.1", "66:40:24:34:76:fc"],
  ["IPv6", "fd00::2", "fd08::1", "66:f4:09:ca:1b:0c"],
] as const)(
  "a node with only an %s VXLAN tunnel address has its InternalIP and upstream's MAC address",
  (family, address, tunnel, mac) => {
    const annotations = { [`projectcalico.org/${family}VXLANTunnelAddr`]: tunnel };
    expect(overlayHostOf(node(annotations), family)).toEqual({
      name: "n2",
      address: parseAddress(address)!,
      vtep: { address: parseAddress(tunnel)!, mac },
    });
  },
);

test("a node that Calico has not annotated is no host of the overlay", () => {
  expect(overlayHostOf(node({}), "IPv4")).toBeUndefined();
});
