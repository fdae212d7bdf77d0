// Reads the addresses and VXLAN tunnel endpoints that nodes publish.
import { createHash } from "node:crypto";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { Family } from "../../api/rules/ip.ts";
import { parseMac } from "../../network/kernel/mac.ts";
import { addressAnnotation, tunnelHostAddress } from "../model/annotations.ts";
import type { OverlayHost } from "./routes.ts";

/** Upstream's annotation and handle names for a node's VTEP. */
export const annotationsOf = {
  IPv4: {
    address: "IPv4VXLANTunnelAddr",
    mac: "VXLANTunnelMACAddr",
    host: "IPv4Address",
    handle: "vxlan-tunnel-addr",
  },
  IPv6: {
    address: "IPv6VXLANTunnelAddr",
    mac: "VXLANTunnelMACAddrV6",
    host: "IPv6Address",
    handle: "vxlan-v6-tunnel-addr",
  },
} as const;

/** Upstream's nodes publish no MAC address, because each derives all of them from the nodes' names. */
function derivedMac(node: string, family: Family): string {
  const hash = createHash("sha1").update(family === "IPv4" ? node : `${node}-v6`);
  return `66${hash.digest("hex").slice(0, 10).replace(/../g, ":$&")}`;
}

/** Returns undefined for a node without an address of this family. */
export function overlayHostOf(node: coreV1.Node, family: Family): OverlayHost | undefined {
  const names = annotationsOf[family];
  const name = node.metadata.name!;
  const address = tunnelHostAddress(node, family);
  if (!address) return undefined;
  const tunnelAddress = addressAnnotation(node, names.address);
  const published = node.metadata.annotations?.[`projectcalico.org/${names.mac}`];
  const mac = published ? parseMac(published) : derivedMac(name, family);
  return {
    name,
    address,
    ...(tunnelAddress && mac ? { vtep: { address: tunnelAddress, mac } } : {}),
  };
}
