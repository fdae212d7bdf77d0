// The TypeScript reference for the WebAssembly send path, from the TUN device to the socket.
import * as L from "../../../wasm/overlay/layout.ts";
import type { DeviceTwin } from "./device-twin.ts";
import type { Kernel } from "./kernel.ts";
import { FIN_PSH, type PacketMemory, TCP, UDP } from "./packet-twin.ts";

const CWR = 0x80;

export function sendPathTwin(
  memory: PacketMemory,
  device: DeviceTwin,
): Pick<Kernel, "takeOut" | "messagesOut" | "moreOut" | "icmpErrorsOut"> {
  const {
    v,
    u8,
    u32,
    hasOffload,
    setPointer,
    setU64,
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
  let messages: { hop: number; bytes: number; datagrams: [at: number, length: number][] }[] = [];
  let datagrams = 0;
  /** Whether unsent packets occupy the memory into which the next GSO packet would be segmented. */
  let segmentAreaInUse = false;
  let started = false;
  let pendingGso:
    | {
        at: number;
        end: number;
        segmentedBytes: number;
        headers: Uint8Array;
        transport: number;
        size: number;
        hop: number;
      }
    | undefined;
  const segmentArea = L.AREA_OUT + L.ARENA;

  function datagram(hop: number, at: number, length: number): void {
    addToCounter(L.AREA_OUT, L.PACKETS, 1);
    addToCounter(L.AREA_OUT, L.BYTES, length);
    datagrams++;
    const last = messages.at(-1);
    const [, size = 0] = last?.datagrams[0] ?? [];
    const fits =
      last?.hop === hop &&
      last.datagrams.at(-1)![1] === size &&
      length <= size &&
      last.datagrams.length < 64;
    if (hasOffload(L.OFFLOAD_SEGMENT) && fits && last.bytes + length <= 65_507) {
      last.datagrams.push([at, length]);
      last.bytes += length;
    } else messages.push({ hop, bytes: length, datagrams: [[at, length]] });
  }

  /**
   * Whether the last message is left unsent, so that datagrams from the next read can be appended
   * to it.
   */
  let isLastHeldBack = false;

  function buildMessages(willReadMore: boolean): number {
    const last = messages.at(-1);
    const sizes = last?.datagrams.map(([, length]) => length) ?? [];
    const canGrow =
      sizes.length < 64 && sizes.at(-1) === sizes[0] && (last?.bytes ?? 0) <= L.KEPT_MAX;
    isLastHeldBack =
      (willReadMore || pendingGso !== undefined) &&
      last !== undefined &&
      hasOffload(L.OFFLOAD_SEGMENT) &&
      canGrow;
    const sent = isLastHeldBack ? messages.slice(0, -1) : messages;
    let iovec = L.AREA_OUT + L.SEND_IOVECS;
    for (const [i, { hop, datagrams: all }] of sent.entries()) {
      const message = L.AREA_OUT + L.MESSAGES + i * L.MESSAGE_BYTES;
      const control = L.AREA_OUT + L.CONTROLS + i * L.CONTROL_BYTES;
      u8.fill(0, message, message + L.MESSAGE_LENGTH);
      setPointer(message + L.MESSAGE_NAME, sockaddrOffsetOf(hop));
      v.setUint32(
        message + L.MESSAGE_NAME_LENGTH,
        u32(sockaddrOffsetOf(hop) + L.NAME_LENGTH),
        true,
      );
      setPointer(message + L.MESSAGE_IOVECS, iovec);
      setU64(message + L.MESSAGE_IOVEC_COUNT, all.length);
      for (const [at, length] of all) {
        setPointer(iovec, at);
        setU64(iovec + 8, length);
        iovec += L.IOVEC_BYTES;
      }
      if (all.length === 1) continue;
      setU64(control, 18);
      v.setUint32(control + 8, 17, true);
      v.setUint32(control + 12, 103, true);
      setU64(control + 16, all[0]![1]);
      setPointer(message + L.MESSAGE_CONTROL, control);
      setU64(message + L.MESSAGE_CONTROL_LENGTH, 24);
    }
    return sent.length;
  }

  /** Parses a GSO packet's headers. Returns undefined if they contradict its virtio-net header. */
  function segmentOf(
    at: number,
    total: number,
    virtio: number,
  ): { transport: number; headerLength: number; size: number } | undefined {
    const kind = v.getUint8(virtio + 1) & 0x7f;
    const transport = v.getUint16(virtio + 6, true);
    const size = v.getUint16(virtio + 4, true);
    const v6 = isV6(at);
    if (kind !== 5 && kind !== (v6 ? 4 : 1)) return undefined;
    const protocol = kind === 5 ? UDP : TCP;
    const ip = v6 ? 40 : (v.getUint8(at) & 15) * 4;
    if (v6 ? transport < ip : transport !== ip || v.getUint8(at + 9) !== protocol) return undefined;
    if (size === 0 || transport + 20 > L.HEADERS_MAX || transport + 8 > total) return undefined;
    const headerLength =
      transport + (protocol === UDP ? 8 : (v.getUint8(at + transport + 12) >> 4) * 4);
    return headerLength >= total ||
      headerLength > L.HEADERS_MAX ||
      (protocol === TCP && headerLength < transport + 20)
      ? undefined
      : { transport, headerLength, size };
  }

  function segmentPacket(): void {
    if (!pendingGso) return;
    const { headers, transport, size, hop, end } = pendingGso;
    const headerLength = headers.length;
    const udp = headerLength === transport + 8;
    let at = segmentArea;
    while (
      pendingGso.at < end &&
      at + headerLength + 16 <= pendingGso.at &&
      datagrams < L.OUT_MAX
    ) {
      const length = Math.min(size, end - pendingGso.at);
      const transportAt = at + transport;
      u8.copyWithin(at + headerLength, pendingGso.at, pendingGso.at + length);
      u8.set(headers, at);
      if (isV6(at)) v.setUint16(at + 4, headerLength - 40 + length);
      else {
        v.setUint16(at + 2, headerLength + length);
        v.setUint16(at + 4, v.getUint16(at + 4) + pendingGso.segmentedBytes / size);
        v.setUint16(at + 10, 0);
        v.setUint16(at + 10, checksum(sumWords(at, transport)));
      }
      if (udp) v.setUint16(transportAt + 4, 8 + length);
      else {
        v.setUint32(transportAt + 4, v.getUint32(transportAt + 4) + pendingGso.segmentedBytes);
        const last = pendingGso.at + length === end;
        v.setUint8(
          transportAt + 13,
          v.getUint8(transportAt + 13) &
            ~(last ? 0 : FIN_PSH) &
            ~(pendingGso.segmentedBytes > 0 ? CWR : 0),
        );
      }
      v.setUint16(transportAt + (udp ? 6 : 16), 0);
      const check = checksum(
        pseudoHeaderSum(at, udp ? UDP : TCP, headerLength - transport + length),
        sumWords(transportAt, headerLength - transport + length),
      );
      v.setUint16(transportAt + (udp ? 6 : 16), udp && check === 0 ? 0xffff : check);
      datagram(hop, at, headerLength + length);
      pendingGso.at += length;
      pendingGso.segmentedBytes += length;
      at += headerLength + length;
    }
    if (pendingGso.at === end) pendingGso = undefined;
  }

  function takeOut(at: number, length: number): number {
    if (!started) {
      device.begin();
      segmentAreaInUse = false;
      started = true;
    }
    const virtio = hasOffload(L.OFFLOAD_HEADER);
    const packet = virtio ? at + L.HEADER_BYTES : at;
    const total = packetLength(packet, virtio ? length - L.HEADER_BYTES : length);
    const after = Math.floor((at + length + 127) / 64) * 64 - L.HEADER_BYTES;
    const nextReadOffset =
      after + L.PACKET_BYTES_MAX <= segmentArea + L.OUT_ARENA_BYTES ? after : 0;
    const drop = (reason: number, sendsIcmp: boolean) => {
      addToCounter(L.AREA_OUT, L.DROPPED + reason, 1);
      if (sendsIcmp) device.queueIcmpError(L.AREA_OUT, packet, total, reason);
      return nextReadOffset;
    };
    if (total < 0) return drop(-1 - total, false);
    const segment = virtio && v.getUint8(at + 1) !== 0 ? segmentOf(packet, total, at) : undefined;
    if (virtio && v.getUint8(at + 1) !== 0 && !segment) return drop(L.MALFORMED, false);
    const hop = lookupNextHop(packet, 16, 24);
    const largest = segment ? segment.headerLength + segment.size : total;
    const mayFragment = !isV6(packet) && (v.getUint8(packet + 6) & 0x40) === 0;
    if (hop < 0) return drop(L.NO_ROUTE, true);
    if (v.getUint8(packet + (isV6(packet) ? 7 : 8)) <= 1) return drop(L.TTL_EXCEEDED, true);
    if (largest > 65_507 || (largest > u32(L.MTU) && !mayFragment)) return drop(L.TOO_BIG, true);
    decrementTtl(packet);
    if (segment) {
      const { transport, headerLength, size } = segment;
      pendingGso = {
        at: packet + headerLength,
        end: packet + total,
        segmentedBytes: 0,
        headers: u8.slice(packet, packet + headerLength),
        transport,
        size,
        hop,
      };
      if (!segmentAreaInUse) segmentPacket();
      return 0;
    }
    if (virtio && (v.getUint8(at) & 1) !== 0) {
      const [start, offset] = [v.getUint16(at + 6, true), v.getUint16(at + 8, true)];
      if (start + offset + 2 > total) return drop(L.MALFORMED, false);
      v.setUint16(
        packet + start + offset,
        checksum(sumWords(packet + start, total - start)) || 0xffff,
      );
    }
    datagram(hop, packet, total);
    segmentAreaInUse = true;
    return datagrams < L.OUT_MAX ? nextReadOffset : 0;
  }

  /** Moves the last message out of the read buffer. */
  function holdBackLast(): void {
    const last = messages.at(-1)!;
    let to = L.AREA_OUT + L.KEPT;
    for (const datagram of last.datagrams) {
      u8.copyWithin(to, datagram[0], datagram[0] + datagram[1]);
      datagram[0] = to;
      to += datagram[1];
    }
    messages = [last];
    datagrams = last.datagrams.length;
  }

  return {
    takeOut,
    messagesOut: (willReadMore) => buildMessages(willReadMore !== 0),
    moreOut() {
      if (isLastHeldBack) holdBackLast();
      else {
        messages = [];
        datagrams = 0;
      }
      if (pendingGso) {
        segmentPacket();
        return L.MORE_MESSAGES;
      }
      const hasIcmpErrors = started && device.writes().length > 0;
      started = false;
      return hasIcmpErrors ? L.ONLY_ICMP_ERRORS : L.NOTHING;
    },
    icmpErrorsOut: () => device.buildWriteIovecs(L.AREA_OUT),
  };
}
