// Parses IP addresses into bytes, from text or from reverse DNS names under in-addr.arpa and
// ip6.arpa.
import { bytesOf, parseAddress } from "../api/rules/ip.ts";

/** Returns 4 or 16 bytes, or undefined if the text is not an IP address. */
export function addressBytes(text: string): Uint8Array | undefined {
  const address = parseAddress(text);
  return address && bytesOf(address);
}

/** A canonical map key for an address. */
export const reverseKey = (address: Uint8Array): string => address.join(".");

/** The `reverseKey` of a reverse DNS name's address. Undefined for other names. */
export function reverseKeyFromName(name: string): string | undefined {
  if (name.endsWith(".in-addr.arpa")) {
    const bytes = addressBytes(
      name.slice(0, -".in-addr.arpa".length).split(".").reverse().join("."),
    );
    return bytes && reverseKey(bytes);
  }
  if (!name.endsWith(".ip6.arpa")) return undefined;
  const nibbles = name.slice(0, -".ip6.arpa".length).split(".").reverse();
  if (nibbles.length !== 32 || !nibbles.every((n) => /^[0-9a-f]$/.test(n))) return undefined;
  return reverseKey(
    Uint8Array.from({ length: 16 }, (_, i) =>
      Number.parseInt(nibbles[2 * i]! + nibbles[2 * i + 1]!, 16),
    ),
  );
}
