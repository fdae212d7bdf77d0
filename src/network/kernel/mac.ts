// The MAC address of a VTEP.
import { createHash } from "node:crypto";

/**
 * The address is deterministic, so that it survives recreating the device.
 * @param prefix The first two bytes, such as "0E-2A".
 * @param seed Must be unique per host. Virtual machines may share the underlay's MAC address.
 */
export function vtepMac(prefix: string, seed: string): string {
  const first = prefix.toLowerCase().split(/[-:]/);
  const rest = [...createHash("sha256").update(seed).digest().subarray(0, 4)].map((byte) =>
    byte.toString(16).padStart(2, "0"),
  );
  return [...first, ...rest].join(":");
}

/**
 * Normalizes any 48-bit form that Go's net.ParseMAC accepts. Returns undefined for anything else.
 */
export function parseMac(text: unknown): string | undefined {
  if (
    typeof text !== "string" ||
    !/^([\da-f]{2}([-:][\da-f]{2}){5}|[\da-f]{4}(\.[\da-f]{4}){2})$/i.test(text)
  )
    return undefined;
  return text.toLowerCase().replace(/[-:.]/g, "").match(/../g)!.join(":");
}
