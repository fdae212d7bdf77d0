// Decides which dropped packets get an ICMP error, and of which type.
import * as L from "../../../wasm/overlay/layout.ts";

/** The ICMP type and code for each IP version and drop reason. */
export const icmpTypes: Record<4 | 6, Record<number, readonly [type: number, code: number]>> = {
  4: { [L.NO_ROUTE]: [3, 0], [L.TTL_EXCEEDED]: [11, 0], [L.TOO_BIG]: [3, 4] },
  6: { [L.NO_ROUTE]: [1, 0], [L.TTL_EXCEEDED]: [3, 0], [L.TOO_BIG]: [2, 0] },
};

/**
 * How many bytes of the dropped packet an ICMP error may include, so that the error fits the
 * minimum MTU.
 */
export const maxQuotedBytes = (v6: boolean): number => (v6 ? 1280 - 48 : 576 - 28);

/**
 * No ICMP error is sent for multicast, invalid sources, other ICMP errors or non-first fragments.
 */
export function maySendIcmp(packet: Uint8Array): boolean {
  if (packet[0]! >> 4 === 6) {
    const source = packet.subarray(8, 24);
    const error = packet[6] === 58 && (packet[40] ?? 0) < 128;
    return source[0] !== 0xff && packet[24] !== 0xff && source.some((b) => b !== 0) && !error;
  }
  const [source, destination] = [packet[12]!, packet[16]!];
  const type = packet[(packet[0]! & 15) * 4] ?? 3;
  const isLaterFragment = (packet[6]! & 0x1f) !== 0 || packet[7] !== 0;
  const error = packet[9] === 1 && type !== 0 && type !== 8 && type < 13;
  return (
    source !== 0 &&
    source !== 127 &&
    source < 224 &&
    destination < 224 &&
    !isLaterFragment &&
    !error
  );
}
