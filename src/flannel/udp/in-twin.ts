// The TypeScript reference for the WebAssembly receive path, from the socket to the TUN device.
import * as L from "../../../wasm/overlay/layout.ts";
import { type DeviceTwin, type Flow, VIRTIO } from "./device-twin.ts";
import type { Kernel } from "./kernel.ts";
import { FIN, FIN_PSH, type PacketMemory, TCP, UDP } from "./packet-twin.ts";

export function inTwin(memory: PacketMemory, device: DeviceTwin): Pick<Kernel, "takeIn"> {
  const { v, u8, u32, has, isV6, count, words, checksum, pseudo, route, nameOf, packetLength, decrementTtl } = memory;

  function flowOf(at: number, total: number): Flow | undefined {
    const v6 = isV6(at);
    if (!v6 && (v.getUint8(at) !== 0x45 || (v.getUint16(at + 6) & 0xbfff) !== 0)) return undefined;
    const transport = v6 ? 40 : 20;
    const protocol = v.getUint8(at + (v6 ? 6 : 9));
    const minHeader = protocol === TCP ? 20 : protocol === UDP ? 8 : Number.POSITIVE_INFINITY;
    if (total < transport + minHeader) return undefined;
    const headerLength = transport + (protocol === TCP ? (v.getUint8(at + transport + 12) >> 4) * 4 : 8);
    if (headerLength < transport + minHeader || headerLength > total) return undefined;
    const transportAt = at + transport;
    const isCoalescable = protocol === TCP ? (v.getUint8(transportAt + 13) & ~(FIN_PSH | 0x40)) === 0x10 : has(L.OFFLOAD_DATAGRAMS);
    const isWellFormed = protocol === TCP || (v.getUint16(transportAt + 6) !== 0 && v.getUint16(transportAt + 4) === total - transport);
    const open = total > headerLength && isCoalescable && isWellFormed;
    return {
      at,
      transport,
      headerLength,
      protocol,
      size: total - headerLength,
      payload: total - headerLength,
      parts: 1,
      open,
      checked: false,
    };
  }
  const bytesEqual = (a: number, b: number, length: number) => Buffer.compare(u8.subarray(a, a + length), u8.subarray(b, b + length)) === 0;
  const sameFlow = (a: Flow, b: Flow) =>
    isV6(a.at) === isV6(b.at) &&
    a.protocol === b.protocol &&
    (isV6(a.at) ? bytesEqual(a.at + 8, b.at + 8, 32) : bytesEqual(a.at + 12, b.at + 12, 8)) &&
    bytesEqual(a.at + a.transport, b.at + b.transport, 4);
  const hasValidChecksum = (f: Flow) => {
    const length = f.headerLength + f.size - f.transport;
    return checksum(pseudo(f.at, f.protocol, length), words(f.at + f.transport, length)) === 0;
  };

  /** Whether packet `b` can be coalesced into `a`: their headers match, and `b` is the next segment in sequence. */
  function canCoalesce(a: Flow, b: Flow): boolean {
    if (a.headerLength !== b.headerLength || b.size > a.size || a.parts === 64 || a.headerLength + a.payload + b.size > 65_535)
      return false;
    if (isV6(a.at)) {
      if (!bytesEqual(a.at, b.at, 4) || v.getUint8(a.at + 7) !== v.getUint8(b.at + 7)) return false;
    } else {
      if ([1, 6, 8].some((i) => v.getUint8(a.at + i) !== v.getUint8(b.at + i))) return false;
      if (v.getUint8(a.at + 6) === 0 && ((v.getUint16(a.at + 4) + a.parts) & 0xffff) !== v.getUint16(b.at + 4)) return false;
    }
    if (a.protocol === UDP) return true;
    const [x, y] = [a.at + a.transport, b.at + b.transport];
    const flags = (v.getUint8(x + 13) ^ v.getUint8(y + 13)) & ~FIN_PSH;
    return (
      (v.getUint32(x + 4) + a.payload) >>> 0 === v.getUint32(y + 4) &&
      bytesEqual(x + 8, y + 8, 5) &&
      flags === 0 &&
      bytesEqual(x + 14, y + 14, 2) &&
      bytesEqual(x + 20, y + 20, a.headerLength - a.transport - 20)
    );
  }

  function coalesce(at: number, total: number): void {
    const flow = has(L.OFFLOAD_HEADER) ? flowOf(at, total) : undefined;
    const endsFlow = (f: Flow, size: number) => size < f.size || (f.protocol === TCP && (v.getUint8(at + f.transport + 13) & FIN) !== 0);
    const found =
      flow &&
      device
        .writes()
        .slice(-8)
        .findLast((w) => w.flow?.open && sameFlow(w.flow, flow));
    if (flow && found?.flow) {
      const before = found.flow;
      before.checked ||= flow.open && hasValidChecksum(before);
      before.open = before.checked;
      if (flow.open && before.open && canCoalesce(before, flow) && hasValidChecksum(flow)) {
        found.iovecs.push([at + flow.headerLength, flow.size]);
        before.payload += flow.size;
        before.parts++;
        const flags = before.at + before.transport + 13;
        if (flow.protocol === TCP) v.setUint8(flags, v.getUint8(flags) | (v.getUint8(at + flow.transport + 13) & FIN_PSH));
        before.open = !endsFlow(before, flow.size);
        return;
      }
      before.open = false;
    }
    if (flow?.open) flow.open = !endsFlow(flow, flow.size);
    device.writes().push({ iovecs: [[at, total]], ...(flow ? { flow } : {}) });
  }

  function finishCoalesced(): void {
    for (const [i, { flow }] of device.writes().entries()) {
      device.clearVirtio(L.AREA_IN, i);
      if (!flow || flow.parts === 1) continue;
      const { at, transport, headerLength, protocol, payload, size } = flow;
      const total = headerLength + payload;
      if (isV6(at)) v.setUint16(at + 4, total - 40);
      else {
        v.setUint16(at + 2, total);
        v.setUint16(at + 10, 0);
        v.setUint16(at + 10, checksum(words(at, 20)));
      }
      const udp = protocol === UDP;
      if (udp) v.setUint16(at + transport + 4, total - transport);
      v.setUint16(at + transport + (udp ? 6 : 16), checksum(pseudo(at, protocol, total - transport)) ^ 0xffff);
      const header = L.AREA_IN + L.WRITES + i * L.WRITE_BYTES + VIRTIO;
      v.setUint8(header, 1);
      v.setUint8(header + 1, udp ? 5 : isV6(at) ? 4 : 1);
      for (const [j, value] of [headerLength, size, transport, udp ? 6 : 16].entries()) v.setUint16(header + 2 + j * 2, value, true);
    }
  }

  function takeDatagram(at: number, length: number, name: number): void {
    const total = packetLength(at, length);
    const drop = (reason: number) => count(L.AREA_IN, L.DROPPED + reason, 1);
    if (total < 0) return drop(-1 - total);
    const hop = route(at, 12, 8);
    if (hop < 0) return drop(L.UNKNOWN_SOURCE);
    const host = nameOf(hop);
    if (
      !bytesEqual(host, name, 2) ||
      !(v.getUint16(host, true) === 2 ? bytesEqual(host + 4, name + 4, 4) : bytesEqual(host + 8, name + 8, 16))
    )
      return drop(L.FOREIGN_SOURCE);
    const isLocal = isV6(at)
      ? [0, 8].every((i) => (v.getBigUint64(at + 24 + i) & v.getBigUint64(L.OWN6_MASK + i, true)) === v.getBigUint64(L.OWN6 + i, true))
      : (v.getUint32(at + 16) & u32(L.OWN4_MASK)) >>> 0 === u32(L.OWN4);
    if (!isLocal) return drop(L.FOREIGN_DESTINATION);
    if (v.getUint8(at + (isV6(at) ? 7 : 8)) <= 1) {
      drop(L.TTL_EXCEEDED);
      return device.queueIcmpError(L.AREA_IN, at, total, L.TTL_EXCEEDED);
    }
    decrementTtl(at);
    count(L.AREA_IN, L.PACKETS, 1);
    count(L.AREA_IN, L.BYTES, total);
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
        count(L.AREA_IN, L.DROPPED + L.TRUNCATED, 1);
        continue;
      }
      const isGro = u32(message + L.MESSAGE_CONTROL_LENGTH) > 0 && u32(control + 8) === 17 && u32(control + 12) === 104;
      const size = isGro ? u32(control + 16) : length;
      const name = L.AREA_IN + L.NAMES + i * L.HOP_BYTES;
      let from = 0;
      do {
        takeDatagram(buffer + from, Math.min(size, length - from), name);
        from += size;
      } while (from < length);
    }
    finishCoalesced();
    return device.buildWriteIovecs(L.AREA_IN);
  }

  return { takeIn };
}
