// The TypeScript reference for the WebAssembly send path, from the TUN device to the socket.
import * as layout from "../../../wasm/overlay/layout.ts";
import { copyBytes } from "../../platform/bytes.ts";
import type { DeviceTwin } from "./device-twin.ts";
import type { Kernel } from "./kernel.ts";
import { FIN_PSH, type PacketMemory, TCP, UDP } from "./packet-twin.ts";

/** TCP's flag "congestion window reduced", which only the first segment keeps. */
const CWR = 0x80;
/** Linux's limit on the datagrams of one message with UDP_SEGMENT. */
const MAX_SEGMENTS = 64;
/** The largest payload of a UDP datagram over IPv4. */
const MAX_UDP_PAYLOAD = 65_507;
/** The control message that makes the kernel split a message: CMSG_LEN, CMSG_SPACE and its type. */
const segmentControl = { length: 18, space: 24, level: UDP, type: 103 } as const;
/** The offsets of the fields of `struct virtio_net_hdr`. */
const virtioField = { flags: 0, gsoType: 1, gsoSize: 4, csumStart: 6, csumOffset: 8 } as const;
const gsoTypes = { none: 0, tcpV4: 1, tcpV6: 4, udp: 5 } as const;
const GSO_ECN = 0x80;
const NEEDS_CHECKSUM = 1;
const DONT_FRAGMENT = 0x40;
/** Bytes, without options. */
const headerBytes = { ipV6: 40, tcp: 20, udp: 8 } as const;

export function sendPathTwin(
  memory: PacketMemory,
  device: DeviceTwin,
): Pick<Kernel, "takeOut" | "messagesOut" | "moreOut" | "icmpErrorsOut"> {
  const {
    view,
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
  const segmentArea = layout.AREA_OUT + layout.ARENA;

  function datagram(hop: number, at: number, length: number): void {
    addToCounter(layout.AREA_OUT, layout.PACKETS, 1);
    addToCounter(layout.AREA_OUT, layout.BYTES, length);
    datagrams++;
    const last = messages.at(-1);
    const [, size = 0] = last?.datagrams[0] ?? [];
    const fits =
      last?.hop === hop &&
      last.datagrams.at(-1)![1] === size &&
      length <= size &&
      last.datagrams.length < MAX_SEGMENTS;
    if (hasOffload(layout.OFFLOAD_SEGMENT) && fits && last.bytes + length <= MAX_UDP_PAYLOAD) {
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
      sizes.length < MAX_SEGMENTS &&
      sizes.at(-1) === sizes[0] &&
      (last?.bytes ?? 0) <= layout.KEPT_MAX;
    isLastHeldBack =
      (willReadMore || pendingGso !== undefined) &&
      last !== undefined &&
      hasOffload(layout.OFFLOAD_SEGMENT) &&
      canGrow;
    const sent = isLastHeldBack ? messages.slice(0, -1) : messages;
    let iovec = layout.AREA_OUT + layout.SEND_IOVECS;
    for (const [i, { hop, datagrams: all }] of sent.entries()) {
      const message = layout.AREA_OUT + layout.MESSAGES + i * layout.MESSAGE_BYTES;
      const control = layout.AREA_OUT + layout.CONTROLS + i * layout.CONTROL_BYTES;
      u8.fill(0, message, message + layout.MESSAGE_LENGTH);
      setPointer(message + layout.MESSAGE_NAME, sockaddrOffsetOf(hop));
      view.setUint32(
        message + layout.MESSAGE_NAME_LENGTH,
        u32(sockaddrOffsetOf(hop) + layout.NAME_LENGTH),
        true,
      );
      setPointer(message + layout.MESSAGE_IOVECS, iovec);
      setU64(message + layout.MESSAGE_IOVEC_COUNT, all.length);
      for (const [at, length] of all) {
        setPointer(iovec, at);
        setU64(iovec + 8, length);
        iovec += layout.IOVEC_BYTES;
      }
      if (all.length === 1) continue;
      setU64(control, segmentControl.length);
      view.setUint32(control + 8, segmentControl.level, true);
      view.setUint32(control + 12, segmentControl.type, true);
      setU64(control + 16, all[0]![1]);
      setPointer(message + layout.MESSAGE_CONTROL, control);
      setU64(message + layout.MESSAGE_CONTROL_LENGTH, segmentControl.space);
    }
    return sent.length;
  }

  /** Parses a GSO packet's headers. Returns undefined if they contradict its virtio-net header. */
  function segmentOf(
    at: number,
    total: number,
    virtio: number,
  ): { transport: number; headerLength: number; size: number } | undefined {
    const kind = view.getUint8(virtio + virtioField.gsoType) & ~GSO_ECN;
    const transport = view.getUint16(virtio + virtioField.csumStart, true);
    const size = view.getUint16(virtio + virtioField.gsoSize, true);
    const v6 = isV6(at);
    if (kind !== gsoTypes.udp && kind !== (v6 ? gsoTypes.tcpV6 : gsoTypes.tcpV4)) return undefined;
    const protocol = kind === gsoTypes.udp ? UDP : TCP;
    const ip = v6 ? headerBytes.ipV6 : (view.getUint8(at) & 15) * 4;
    if (v6 ? transport < ip : transport !== ip || view.getUint8(at + 9) !== protocol)
      return undefined;
    if (
      size === 0 ||
      transport + headerBytes.tcp > layout.HEADERS_MAX ||
      transport + headerBytes.udp > total
    )
      return undefined;
    const headerLength =
      transport +
      (protocol === UDP ? headerBytes.udp : (view.getUint8(at + transport + 12) >> 4) * 4);
    return headerLength >= total ||
      headerLength > layout.HEADERS_MAX ||
      (protocol === TCP && headerLength < transport + headerBytes.tcp)
      ? undefined
      : { transport, headerLength, size };
  }

  function segmentPacket(): void {
    if (!pendingGso) return;
    const { headers, transport, size, hop, end } = pendingGso;
    const headerLength = headers.length;
    const udp = headerLength === transport + headerBytes.udp;
    let at = segmentArea;
    while (
      pendingGso.at < end &&
      at + headerLength + 16 <= pendingGso.at &&
      datagrams < layout.OUT_MAX
    ) {
      const length = Math.min(size, end - pendingGso.at);
      const transportAt = at + transport;
      u8.copyWithin(at + headerLength, pendingGso.at, pendingGso.at + length);
      u8.set(headers, at);
      // The IP header gets the length, and for IPv4 the next ID and a new checksum.
      if (isV6(at)) view.setUint16(at + 4, headerLength - headerBytes.ipV6 + length);
      else {
        view.setUint16(at + 2, headerLength + length);
        view.setUint16(at + 4, view.getUint16(at + 4) + pendingGso.segmentedBytes / size);
        view.setUint16(at + 10, 0);
        view.setUint16(at + 10, checksum(sumWords(at, transport)));
      }
      // UDP gets its length, and TCP its sequence number and flags. Both get a new checksum.
      if (udp) view.setUint16(transportAt + 4, headerBytes.udp + length);
      else {
        view.setUint32(
          transportAt + 4,
          view.getUint32(transportAt + 4) + pendingGso.segmentedBytes,
        );
        const last = pendingGso.at + length === end;
        view.setUint8(
          transportAt + 13,
          view.getUint8(transportAt + 13) &
            ~(last ? 0 : FIN_PSH) &
            ~(pendingGso.segmentedBytes > 0 ? CWR : 0),
        );
      }
      view.setUint16(transportAt + (udp ? 6 : 16), 0);
      const check = checksum(
        pseudoHeaderSum(at, udp ? UDP : TCP, headerLength - transport + length),
        sumWords(transportAt, headerLength - transport + length),
      );
      view.setUint16(transportAt + (udp ? 6 : 16), udp && check === 0 ? 0xffff : check);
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
    const virtio = hasOffload(layout.OFFLOAD_HEADER);
    const packet = virtio ? at + layout.HEADER_BYTES : at;
    const total = packetLength(packet, virtio ? length - layout.HEADER_BYTES : length);
    // The next packet is aligned to 64 bytes, and leaves at least that much room before it.
    const after = Math.floor((at + length + 127) / 64) * 64 - layout.HEADER_BYTES;
    const nextReadOffset =
      after + layout.PACKET_BYTES_MAX <= segmentArea + layout.OUT_ARENA_BYTES ? after : 0;
    const drop = (reason: number, sendsIcmp: boolean) => {
      addToCounter(layout.AREA_OUT, layout.DROPPED + reason, 1);
      if (sendsIcmp) device.queueIcmpError(layout.AREA_OUT, packet, total, reason);
      return nextReadOffset;
    };
    if (total < 0) return drop(-1 - total, false);
    const isGso = virtio && view.getUint8(at + virtioField.gsoType) !== gsoTypes.none;
    const segment = isGso ? segmentOf(packet, total, at) : undefined;
    if (isGso && !segment) return drop(layout.MALFORMED, false);
    // The offsets of the destination address in IPv4 and IPv6.
    const hop = lookupNextHop(packet, 16, 24);
    const largest = segment ? segment.headerLength + segment.size : total;
    const mayFragment = !isV6(packet) && (view.getUint8(packet + 6) & DONT_FRAGMENT) === 0;
    if (hop < 0) return drop(layout.NO_ROUTE, true);
    if (view.getUint8(packet + (isV6(packet) ? 7 : 8)) <= 1) return drop(layout.TTL_EXCEEDED, true);
    if (largest > MAX_UDP_PAYLOAD || (largest > u32(layout.MTU) && !mayFragment))
      return drop(layout.TOO_BIG, true);
    decrementTtl(packet);
    if (segment) {
      const { transport, headerLength, size } = segment;
      pendingGso = {
        at: packet + headerLength,
        end: packet + total,
        segmentedBytes: 0,
        headers: copyBytes(u8, packet, packet + headerLength),
        transport,
        size,
        hop,
      };
      if (!segmentAreaInUse) segmentPacket();
      return 0;
    }
    if (virtio && (view.getUint8(at + virtioField.flags) & NEEDS_CHECKSUM) !== 0) {
      const start = view.getUint16(at + virtioField.csumStart, true);
      const offset = view.getUint16(at + virtioField.csumOffset, true);
      if (start + offset + 2 > total) return drop(layout.MALFORMED, false);
      view.setUint16(
        packet + start + offset,
        checksum(sumWords(packet + start, total - start)) || 0xffff,
      );
    }
    datagram(hop, packet, total);
    segmentAreaInUse = true;
    return datagrams < layout.OUT_MAX ? nextReadOffset : 0;
  }

  /** Moves the last message out of the read buffer. */
  function holdBackLast(): void {
    const last = messages.at(-1)!;
    let to = layout.AREA_OUT + layout.KEPT;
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
        return layout.MORE_MESSAGES;
      }
      const hasIcmpErrors = started && device.writes().length > 0;
      started = false;
      return hasIcmpErrors ? layout.ONLY_ICMP_ERRORS : layout.NOTHING;
    },
    icmpErrorsOut: () => device.buildWriteIovecs(layout.AREA_OUT),
  };
}
