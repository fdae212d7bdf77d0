// The TypeScript reference for the WebAssembly receive path, from the socket to the TUN device.
import * as L from "../../../wasm/overlay/layout.ts";
import { type DeviceTwin, type Flow, VIRTIO_HEADER_OFFSET } from "./device-twin.ts";
import type { Kernel } from "./kernel.ts";
import { FIN, FIN_PSH, type PacketMemory, TCP, UDP } from "./packet-twin.ts";

export function receivePathTwin(memory: PacketMemory, device: DeviceTwin): Pick<Kernel, "takeIn"> {
  const {
    view,
    u8,
    u32,
    hasOffload,
    isV6,
    addToCounter,
    sumWords,
    checksum,
    pseudoHeaderSum,
    lookupNextHop,
    sockaddrOffsetOf,
    packetLength,
    decrementTtl,
  } = memory;

  function flowOf(offset: number, total: number): Flow | undefined {
    const v6 = isV6(offset);
    if (!v6 && (view.getUint8(offset) !== 0x45 || (view.getUint16(offset + 6) & 0xbfff) !== 0))
      return undefined;
    const transportOffset = v6 ? 40 : 20;
    const protocol = view.getUint8(offset + (v6 ? 6 : 9));
    const minHeader = protocol === TCP ? 20 : protocol === UDP ? 8 : Number.POSITIVE_INFINITY;
    if (total < transportOffset + minHeader) return undefined;
    const headerLength =
      transportOffset +
      (protocol === TCP ? (view.getUint8(offset + transportOffset + 12) >> 4) * 4 : 8);
    if (headerLength < transportOffset + minHeader || headerLength > total) return undefined;
    const transportAt = offset + transportOffset;
    const protocolAllowsGro =
      protocol === TCP
        ? (view.getUint8(transportAt + 13) & ~(FIN_PSH | 0x40)) === 0x10
        : hasOffload(L.OFFLOAD_DATAGRAMS);
    const isWellFormed =
      protocol === TCP ||
      (view.getUint16(transportAt + 6) !== 0 &&
        view.getUint16(transportAt + 4) === total - transportOffset);
    const isCoalescable = total > headerLength && protocolAllowsGro && isWellFormed;
    return {
      offset,
      transportOffset,
      headerLength,
      protocol,
      segmentSize: total - headerLength,
      payloadBytes: total - headerLength,
      segmentCount: 1,
      isCoalescable,
      checksumVerified: false,
    };
  }
  const bytesEqual = (a: number, b: number, length: number) =>
    Buffer.compare(u8.subarray(a, a + length), u8.subarray(b, b + length)) === 0;
  const sameFlow = (a: Flow, b: Flow) =>
    isV6(a.offset) === isV6(b.offset) &&
    a.protocol === b.protocol &&
    (isV6(a.offset)
      ? bytesEqual(a.offset + 8, b.offset + 8, 32)
      : bytesEqual(a.offset + 12, b.offset + 12, 8)) &&
    bytesEqual(a.offset + a.transportOffset, b.offset + b.transportOffset, 4);
  const hasValidChecksum = (f: Flow) => {
    const length = f.headerLength + f.segmentSize - f.transportOffset;
    return (
      checksum(
        pseudoHeaderSum(f.offset, f.protocol, length),
        sumWords(f.offset + f.transportOffset, length),
      ) === 0
    );
  };

  /**
   * Whether packet `b` can be coalesced into `a`: their headers match, and `b` is the next segment
   * in sequence.
   */
  function canCoalesce(a: Flow, b: Flow): boolean {
    if (
      a.headerLength !== b.headerLength ||
      b.segmentSize > a.segmentSize ||
      a.segmentCount === 64 ||
      a.headerLength + a.payloadBytes + b.segmentSize > 65_535
    )
      return false;
    if (isV6(a.offset)) {
      if (
        !bytesEqual(a.offset, b.offset, 4) ||
        view.getUint8(a.offset + 7) !== view.getUint8(b.offset + 7)
      )
        return false;
    } else {
      if ([1, 6, 8].some((i) => view.getUint8(a.offset + i) !== view.getUint8(b.offset + i)))
        return false;
      if (
        view.getUint8(a.offset + 6) === 0 &&
        ((view.getUint16(a.offset + 4) + a.segmentCount) & 0xffff) !== view.getUint16(b.offset + 4)
      )
        return false;
    }
    if (a.protocol === UDP) return true;
    const [x, y] = [a.offset + a.transportOffset, b.offset + b.transportOffset];
    const flags = (view.getUint8(x + 13) ^ view.getUint8(y + 13)) & ~FIN_PSH;
    return (
      (view.getUint32(x + 4) + a.payloadBytes) >>> 0 === view.getUint32(y + 4) &&
      bytesEqual(x + 8, y + 8, 5) &&
      flags === 0 &&
      bytesEqual(x + 14, y + 14, 2) &&
      bytesEqual(x + 20, y + 20, a.headerLength - a.transportOffset - 20)
    );
  }

  function coalesce(at: number, total: number): void {
    const flow = hasOffload(L.OFFLOAD_HEADER) ? flowOf(at, total) : undefined;
    const endsFlow = (f: Flow, size: number) =>
      size < f.segmentSize ||
      (f.protocol === TCP && (view.getUint8(at + f.transportOffset + 13) & FIN) !== 0);
    const found =
      flow &&
      device
        .writes()
        .slice(-8)
        .findLast((w) => w.flow?.isCoalescable && sameFlow(w.flow, flow));
    if (flow && found?.flow) {
      const before = found.flow;
      before.checksumVerified ||= flow.isCoalescable && hasValidChecksum(before);
      before.isCoalescable = before.checksumVerified;
      if (
        flow.isCoalescable &&
        before.isCoalescable &&
        canCoalesce(before, flow) &&
        hasValidChecksum(flow)
      ) {
        found.iovecs.push([at + flow.headerLength, flow.segmentSize]);
        before.payloadBytes += flow.segmentSize;
        before.segmentCount++;
        const flags = before.offset + before.transportOffset + 13;
        if (flow.protocol === TCP)
          view.setUint8(
            flags,
            view.getUint8(flags) | (view.getUint8(at + flow.transportOffset + 13) & FIN_PSH),
          );
        before.isCoalescable = !endsFlow(before, flow.segmentSize);
        return;
      }
      before.isCoalescable = false;
    }
    if (flow?.isCoalescable) flow.isCoalescable = !endsFlow(flow, flow.segmentSize);
    device.writes().push({ iovecs: [[at, total]], ...(flow ? { flow } : {}) });
  }

  function finishCoalesced(): void {
    for (const [i, { flow }] of device.writes().entries()) {
      device.clearVirtio(L.AREA_IN, i);
      if (!flow || flow.segmentCount === 1) continue;
      const { offset, transportOffset, headerLength, protocol, payloadBytes, segmentSize } = flow;
      const total = headerLength + payloadBytes;
      if (isV6(offset)) view.setUint16(offset + 4, total - 40);
      else {
        view.setUint16(offset + 2, total);
        view.setUint16(offset + 10, 0);
        view.setUint16(offset + 10, checksum(sumWords(offset, 20)));
      }
      const udp = protocol === UDP;
      if (udp) view.setUint16(offset + transportOffset + 4, total - transportOffset);
      view.setUint16(
        offset + transportOffset + (udp ? 6 : 16),
        checksum(pseudoHeaderSum(offset, protocol, total - transportOffset)) ^ 0xffff,
      );
      const header = L.AREA_IN + L.WRITES + i * L.WRITE_BYTES + VIRTIO_HEADER_OFFSET;
      view.setUint8(header, 1);
      view.setUint8(header + 1, udp ? 5 : isV6(offset) ? 4 : 1);
      for (const [j, value] of [headerLength, segmentSize, transportOffset, udp ? 6 : 16].entries())
        view.setUint16(header + 2 + j * 2, value, true);
    }
  }

  function receiveDatagram(at: number, length: number, senderSockaddr: number): void {
    const total = packetLength(at, length);
    const drop = (reason: number) => addToCounter(L.AREA_IN, L.DROPPED + reason, 1);
    if (total < 0) return drop(-1 - total);
    const hop = lookupNextHop(at, 12, 8);
    if (hop < 0) return drop(L.UNKNOWN_SOURCE);
    const host = sockaddrOffsetOf(hop);
    if (
      !bytesEqual(host, senderSockaddr, 2) ||
      !(view.getUint16(host, true) === 2
        ? bytesEqual(host + 4, senderSockaddr + 4, 4)
        : bytesEqual(host + 8, senderSockaddr + 8, 16))
    )
      return drop(L.FOREIGN_SOURCE);
    const isLocal = isV6(at)
      ? [0, 8].every(
          (i) =>
            (view.getBigUint64(at + 24 + i) & view.getBigUint64(L.OWN6_MASK + i, true)) ===
            view.getBigUint64(L.OWN6 + i, true),
        )
      : (view.getUint32(at + 16) & u32(L.OWN4_MASK)) >>> 0 === u32(L.OWN4);
    if (!isLocal) return drop(L.FOREIGN_DESTINATION);
    if (view.getUint8(at + (isV6(at) ? 7 : 8)) <= 1) {
      drop(L.TTL_EXCEEDED);
      return device.queueIcmpError(L.AREA_IN, at, total, L.TTL_EXCEEDED);
    }
    decrementTtl(at);
    addToCounter(L.AREA_IN, L.PACKETS, 1);
    addToCounter(L.AREA_IN, L.BYTES, total);
    coalesce(at, total);
  }

  function takeIn(received: number): number {
    device.begin();
    for (let i = 0; i < received; i++) {
      const message = L.AREA_IN + L.MESSAGES + i * L.MESSAGE_BYTES;
      const control = L.AREA_IN + L.CONTROLS + i * L.CONTROL_BYTES;
      const buffer = L.AREA_IN + L.ARENA + i * L.IN_BUFFER_BYTES;
      const length = u32(message + L.MESSAGE_LENGTH);
      if ((u32(message + L.MESSAGE_FLAGS) & 0x20) !== 0) {
        addToCounter(L.AREA_IN, L.DROPPED + L.TRUNCATED, 1);
        continue;
      }
      const isGro =
        u32(message + L.MESSAGE_CONTROL_LENGTH) > 0 &&
        u32(control + 8) === 17 &&
        u32(control + 12) === 104;
      const size = isGro ? u32(control + 16) : length;
      const senderSockaddr = L.AREA_IN + L.NAMES + i * L.HOP_BYTES;
      let from = 0;
      do {
        receiveDatagram(buffer + from, Math.min(size, length - from), senderSockaddr);
        from += size;
      } while (from < length);
    }
    finishCoalesced();
    return device.buildWriteIovecs(L.AREA_IN);
  }

  return { takeIn };
}
