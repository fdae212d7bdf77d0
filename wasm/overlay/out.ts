// The send path, from the TUN device to the socket, with segmentation of GSO packets.

import { copyBlock } from "./blocks";
import { fold, sum, sumOf20Bytes, unfoldedSum } from "./checksum";
import { countForwarded, drop } from "./counters";
import { buildWriteIovecs, recentWrite, resetWrites } from "./device";
import { queueIcmpError, resetIcmpErrors } from "./icmp";
import {
  AREA_OUT,
  ARENA,
  GSO_HEADERS,
  HEADER_BYTES,
  HEADERS_MAX,
  HOP_BYTES,
  MALFORMED,
  MORE_MESSAGES,
  MTU,
  NEXT_HOPS,
  NO_ROUTE,
  NOTHING,
  OFFLOAD,
  OFFLOAD_HEADER,
  ONLY_ICMP_ERRORS,
  OUT_ARENA_BYTES,
  PACKET_BYTES_MAX,
  TOO_BIG,
  TTL_EXCEEDED,
} from "./layout";
import {
  decrementTtl,
  decrementTtl4,
  hopsLeft,
  isV6,
  packetLength,
  TCP,
  UDP,
  uint16At,
} from "./packet";
import { acquire, lookup4, lookup6, release } from "./routes";
import {
  DATAGRAM_MAX,
  datagram,
  hasCapacity,
  isShort,
  keepLast,
  messageCount,
  resetMessages,
} from "./send";

const GSO_TCP4 = 1;
const GSO_TCP6 = 4;
const GSO_UDP = 5;
const GSO_ECN = 0x80;
const NEEDS_CHECKSUM = 1;
const SEGMENT_AREA: i32 = AREA_OUT + ARENA;
const HEADERS: i32 = AREA_OUT + GSO_HEADERS;

const FIN_PSH = 0x09;
const CWR = 0x80;

/** The batch's routing table, or 0 before its first packet. */
let table: i32 = 0;
/** Whether the arena has packets that are to be sent. */
let stacked: bool = false;
/** Whether the last message is held back. */
let kept: bool = false;

// The GSO packet that is being segmented: its remaining payload, and the values that its segments
// share.
let next: i32 = 0;
let end: i32 = 0;
let headerLength: i32 = 0;
let transport: i32 = 0;
let size: i32 = 0;
let hop: i32 = 0;
// The next segment's IP ID, TCP sequence number and TCP flags.
let id: u32 = 0;
let sequence: u32 = 0;
let flags: u32 = 0;
// The checksums of the constant fields of the IP header, and of the transport header with its
// pseudo-header.
let outer: u32 = 0;
let inner: u64 = 0;

/** Starts a batch. */
function start(): void {
  table = acquire();
  stacked = false;
  resetWrites(AREA_OUT);
  resetIcmpErrors(AREA_OUT);
}

function route(at: i32): i32 {
  if (isV6(at)) return lookup6(table, bswap<u64>(load<u64>(at, 24)), bswap<u64>(load<u64>(at, 32)));
  return lookup4(table, bswap<u32>(load<u32>(at, 16)));
}

function nameOf(hop: i32): i32 {
  return table + load<i32>(table, NEXT_HOPS) + hop * HOP_BYTES;
}

function reject(at: i32, length: i32, reason: i32): bool {
  drop(AREA_OUT, reason, 1);
  queueIcmpError(at, length, reason);
  next = end;
  return false;
}

/** Whether routers may fragment the packet. */
function mayFragment(at: i32): bool {
  return !isV6(at) && (load<u8>(at, 6) & 0x40) === 0;
}

/** Completes an offloaded checksum. Returns false if its position is outside the packet. */
function finishChecksum(at: i32, total: i32, start: i32, offset: i32): bool {
  if (start + offset + 2 > total) return false;
  const check = ~sum(at + start, total - start) & 0xffff;
  // In UDP, 0 means that there is no checksum.
  store<u16>(at + (start + offset), check === 0 ? 0xffff : check);
  return true;
}

/** Parses a GSO packet. Returns false if it contradicts its virtio-net header. */
function parseGso(at: i32, total: i32, header: i32): bool {
  const kind = load<u8>(header, 1) & ~GSO_ECN;
  const protocol = kind === GSO_UDP ? UDP : TCP;
  transport = load<u16>(header, 6);
  size = load<u16>(header, 4);
  if (kind !== GSO_UDP && kind !== (isV6(at) ? GSO_TCP6 : GSO_TCP4)) return false;
  const smallest = isV6(at) ? 40 : (load<u8>(at) & 15) << 2;
  if (size === 0 || transport < smallest || transport + 20 > HEADERS_MAX || transport + 8 > total)
    return false;
  if (!isV6(at) && (transport !== smallest || load<u8>(at, 9) !== protocol)) return false;
  headerLength = transport + (protocol === UDP ? 8 : (load<u8>(at + transport, 12) >> 4) << 2);
  if (
    headerLength >= total ||
    headerLength > HEADERS_MAX ||
    (protocol === TCP && headerLength < transport + 20)
  )
    return false;
  next = at + headerLength;
  end = at + total;
  return true;
}

/** Saves the headers as a template, with the per-segment fields zeroed. */
function saveHeaders(at: i32): void {
  for (let i = 0; i < headerLength; i += 16) copyBlock(HEADERS + i, at + i);
  const from = HEADERS + transport;
  const udp = headerLength === transport + 8;
  if (isV6(at)) inner = sum(HEADERS + 8, 32);
  else {
    inner = sum(HEADERS + 12, 8);
    id = bswap<u16>(load<u16>(HEADERS, 4));
    // One store clears both the length and the ID.
    store<u32>(HEADERS, 0, 2);
    store<u16>(HEADERS, 0, 10);
    outer = sum(HEADERS, transport);
  }
  if (udp) store<u32>(from, 0, 4);
  else {
    sequence = bswap<u32>(load<u32>(from, 4));
    flags = load<u8>(from, 13);
    store<u32>(from, 0, 4);
    store<u8>(from, 0, 13);
    store<u16>(from, 0, 16);
  }
  inner += ((udp ? UDP : TCP) << 8) + sum(from, headerLength - transport);
}

/** Copies the template in whole blocks. The shortest headers take two. */
function copyHeaders(to: i32): void {
  copyBlock(to, HEADERS);
  copyBlock(to + 16, HEADERS + 16);
  if (headerLength <= 32) return;
  copyBlock(to + 32, HEADERS + 32);
  if (headerLength <= 48) return;
  copyBlock(to + 48, HEADERS + 48);
  for (let i = 64; i < headerLength; i += 16) copyBlock(to + i, HEADERS + i);
}

/**
 * Writes as many segments as fit, back to back. Checksums use known values, because reading fresh
 * stores back in another width stalls the CPU for as long as half a packet takes.
 */
function segmentPacket(): void {
  const v6 = isV6(HEADERS);
  const udp = headerLength === transport + 8;
  const name = nameOf(hop);
  let packets = 0;
  let at = SEGMENT_AREA;
  while (next < end && at + headerLength + 16 <= next && hasCapacity()) {
    const length = min(size, end - next);
    copyHeaders(at);
    if (v6) store<u16>(at, bswap<u16>(<u16>(headerLength - 40 + length)), 4);
    else {
      const total = bswap<u16>(<u16>(headerLength + length));
      const own = bswap<u16>(<u16>id);
      store<u16>(at, total, 2);
      store<u16>(at, own, 4);
      store<u16>(at, <u16>~fold(<u64>outer + total + own), 10);
      id++;
    }
    const from = at + transport;
    const rest = bswap<u16>(<u16>(headerLength - transport + length));
    let added = inner + rest + unfoldedSum(next, length);
    // The C library's vectors are wider than WebAssembly's, so this beats copying while summing.
    memory.copy(at + headerLength, next, length);
    next += length;
    if (udp) {
      const check = ~fold(added + rest) & 0xffff;
      store<u16>(from, rest, 4);
      store<u16>(from, check === 0 ? 0xffff : check, 6);
    } else {
      const number = bswap<u32>(sequence);
      const own = next < end ? flags & ~FIN_PSH : flags;
      added += <u64>number + (own << 8);
      store<u32>(from, number, 4);
      store<u8>(from, own, 13);
      store<u16>(from, <u16>~fold(added), 16);
      sequence += length;
      flags &= ~CWR;
    }
    datagram(name, at, headerLength + length);
    at += headerLength + length;
    packets++;
  }
  countForwarded(AREA_OUT, packets, at - SEGMENT_AREA);
}

/**
 * Chooses the packet's next hop and decrements its TTL. Returns false if it is rejected.
 * @param largest the size of its largest datagram
 */
function forward(at: i32, total: i32, largest: i32): bool {
  hop = route(at);
  if (hop < 0) return reject(at, total, NO_ROUTE);
  if (hopsLeft(at) <= 1) return reject(at, total, TTL_EXCEEDED);
  if (largest > DATAGRAM_MAX) return reject(at, total, TOO_BIG);
  if (largest > load<i32>(MTU) && !mayFragment(at)) return reject(at, total, TOO_BIG);
  decrementTtl(at);
  return true;
}

/** Returns false if the packet is dropped. */
function takeGso(at: i32, total: i32, header: i32): bool {
  if (!parseGso(at, total, header)) {
    drop(AREA_OUT, MALFORMED, 1);
    return false;
  }
  if (!forward(at, total, headerLength + size)) return false;
  saveHeaders(at);
  // Earlier packets occupy the space for the segments, and must be sent first.
  if (!stacked) segmentPacket();
  return true;
}

/** @param header the packet's virtio-net header, or 0 */
function queueSingle(at: i32, total: i32, header: i32): void {
  if (
    header !== 0 &&
    (load<u8>(header) & NEEDS_CHECKSUM) !== 0 &&
    !finishChecksum(at, total, load<u16>(header, 6), load<u16>(header, 8))
  ) {
    drop(AREA_OUT, MALFORMED, 1);
    return;
  }
  countForwarded(AREA_OUT, 1, total);
  datagram(nameOf(hop), at, total);
  stacked = true;
}

/**
 * Whether the packet is valid IPv4 without options, which `forward` would reject only for lack of a
 * route. It has no branches: in the native build, each one that is passed costs a jump.
 */
function isOrdinary(at: i32, length: i32): bool {
  const total = uint16At(at, 2);
  const margins =
    (total - 20) |
    (length - total) |
    (load<i32>(MTU) - total) |
    (DATAGRAM_MAX - total) |
    (<i32>load<u8>(at, 8) - 2);
  return ((load<u8>(at) ^ 0x45) | (sumOf20Bytes(at) ^ 0xffff) | (margins >>> 31)) === 0;
}

/** Where to read the packet after the one that ends at `end`, or 0 if the batch is full. */
function nextRead(end: i32): i32 {
  // Most packets are short: the next one may follow close behind.
  const after = ((end + 127) & ~63) - HEADER_BYTES;
  return hasCapacity() && after <= AREA_OUT + ARENA + OUT_ARENA_BYTES - PACKET_BYTES_MAX
    ? after
    : 0;
}

/**
 * Processes a packet that was read to `at`, which is FIRST_OUT for a batch's first. Returns where
 * to read the next, or 0 if the messages must be sent first.
 */
export function takeOut(at: i32, length: i32): i32 {
  if (table === 0) start();
  const skipped = (load<u32>(OFFLOAD) & OFFLOAD_HEADER) === 0 ? 0 : HEADER_BYTES;
  const header = skipped === 0 ? 0 : at;
  const packet = at + skipped;
  const isGso = skipped !== 0 && load<u8>(at, 1) !== 0;
  if (!isGso && isOrdinary(packet, length - skipped)) {
    hop = lookup4(table, bswap<u32>(load<u32>(packet, 16)));
    if (hop >= 0) {
      decrementTtl4(packet);
      queueSingle(packet, uint16At(packet, 2), header);
      return nextRead(at + length);
    }
  }
  const total = packetLength(packet, length - skipped);
  if (total < 0) drop(AREA_OUT, -1 - total, 1);
  else if (isGso) {
    if (takeGso(packet, total, header)) return 0;
  } else if (forward(packet, total, total)) queueSingle(packet, total, header);
  return nextRead(at + length);
}

/**
 * Returns the number of messages for sendmmsg. Call `moreOut` after sending them. A short last
 * message is held back while more packets can be read immediately.
 * @param again Whether the worker's next action is another read.
 */
export function messagesOut(again: bool): i32 {
  kept = (again || next < end) && isShort();
  return kept ? messageCount() - 1 : messageCount();
}

/**
 * Continues after a send: with the remaining segments of a GSO packet, and finally with the ICMP
 * errors.
 */
export function moreOut(): i32 {
  if (kept) keepLast();
  else resetMessages();
  if (next !== end) {
    segmentPacket();
    return MORE_MESSAGES;
  }
  if (table === 0) return NOTHING;
  table = 0;
  release();
  return recentWrite(0) === 0 ? NOTHING : ONLY_ICMP_ERRORS;
}

/** Returns the number of ICMP errors to write to the TUN device. */
export function icmpErrorsOut(): i32 {
  return buildWriteIovecs();
}
