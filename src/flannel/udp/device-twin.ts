// The TypeScript reference for the WebAssembly kernel's writes to the TUN device: packets and ICMP
// errors.
import * as L from "../../../wasm/overlay/layout.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { icmpTypes, maxQuotedBytes, maySendIcmp } from "./icmp-twin.ts";
import type { PacketMemory } from "./packet-twin.ts";

/** The offset of the virtio-net header in a write record. */
export const VIRTIO_HEADER_OFFSET = 48;

export interface Flow {
  offset: number;
  transportOffset: number;
  headerLength: number;
  protocol: number;
  segmentSize: number;
  /** Bytes of payload, and how many packets they came in. */
  payloadBytes: number;
  segmentCount: number;
  isCoalescable: boolean;
  checksumVerified: boolean;
}

export interface Write {
  iovecs: [at: number, length: number][];
  flow?: Flow;
}

export type DeviceTwin = ReturnType<typeof deviceTwin>;

export function deviceTwin({
  view,
  u8,
  u32,
  hasOffload,
  setPointer,
  setU64,
  isV6,
  sumWords,
  checksum,
  pseudoHeaderSum,
}: PacketMemory) {
  let writes: Write[] = [];
  let icmpErrorCount = 0;
  const begin = () => {
    writes = [];
    icmpErrorCount = 0;
  };

  function buildWriteIovecs(area: number): number {
    let iovec = area + L.WRITE_IOVECS;
    for (const [i, { iovecs }] of writes.entries()) {
      const record = area + L.WRITES + i * L.WRITE_BYTES;
      const all = hasOffload(L.OFFLOAD_HEADER)
        ? [[record + VIRTIO_HEADER_OFFSET, L.HEADER_BYTES] as const, ...iovecs]
        : iovecs;
      view.setUint32(record, iovec, true);
      view.setUint32(record + 4, all.length, true);
      for (const [at, length] of all) {
        setPointer(iovec, at);
        setU64(iovec + 8, length);
        iovec += L.IOVEC_BYTES;
      }
    }
    return writes.length;
  }

  function queueIcmpError(area: number, at: number, length: number, reason: number): void {
    const v6 = isV6(at);
    const device = v6
      ? copyBytes(u8, L.DEVICE6, L.DEVICE6 + 16)
      : copyBytes(u8, L.DEVICE4, L.DEVICE4 + 4).reverse();
    if (
      icmpErrorCount === L.ICMP_ERRORS_MAX ||
      device.every((b) => b === 0) ||
      !maySendIcmp(u8.subarray(at, at + length))
    )
      return;
    const to = area + L.ICMP_ERRORS + icmpErrorCount * L.ICMP_ERROR_BYTES;
    const ip = v6 ? 40 : 20;
    const quoted = Math.min(length, maxQuotedBytes(v6));
    u8.fill(0, to, to + ip + 8);
    const [type, code] = icmpTypes[v6 ? 6 : 4][reason]!;
    view.setUint8(to + ip, type);
    view.setUint8(to + ip + 1, code);
    if (reason === L.TOO_BIG) view.setUint32(to + ip + 4, u32(L.MTU));
    u8.copyWithin(to + ip + 8, at, at + quoted);
    if (v6) {
      u8.set([0x60, 0, 0, 0, (8 + quoted) >> 8, (8 + quoted) & 255, 58, 64, ...device], to);
      u8.copyWithin(to + 24, at + 8, at + 24);
    } else {
      u8.set(
        [0x45, 0, (28 + quoted) >> 8, (28 + quoted) & 255, 0, 0, 0, 0, 64, 1, 0, 0, ...device],
        to,
      );
      u8.copyWithin(to + 16, at + 12, at + 16);
      view.setUint16(to + 10, checksum(sumWords(to, 20)));
    }
    view.setUint16(
      to + ip + 2,
      checksum(sumWords(to + ip, 8 + quoted), v6 ? pseudoHeaderSum(to, 58, 8 + quoted) : 0),
    );
    icmpErrorCount++;
    clearVirtio(area, writes.length);
    writes.push({ iovecs: [[to, ip + 8 + quoted]] });
  }
  const clearVirtio = (area: number, write: number) => {
    const virtio = area + L.WRITES + write * L.WRITE_BYTES + VIRTIO_HEADER_OFFSET;
    u8.fill(0, virtio, virtio + L.HEADER_BYTES);
  };

  return { begin, buildWriteIovecs, queueIcmpError, clearVirtio, writes: () => writes };
}
