// Generic receive offload: coalesces consecutive packets of a flow by the rules of Linux's GRO, so
// that they pass the network stack as one. Linux trusts the result's checksum, so each packet's is
// verified first.
import { sameBlock } from "./blocks";
import { fold, sum, sumOf20Bytes, unfoldedSum } from "./checksum";
import { extend, hasWriteCapacity, recentWrite, VIRTIO, write } from "./device";
import { OFFLOAD, OFFLOAD_DATAGRAMS, OFFLOAD_HEADER } from "./layout";
import { isV6, TCP, UDP } from "./packet";

// Further fields of device.ts's write record.
const PACKET = 16;
const STATE = 20;
const HEADER_LENGTH = 24;
const TRANSPORT = 28;
/** The payload size of every part but the last. */
const SIZE = 32;
const TOTAL = 36;
const PART_COUNT = 40;
const PROTOCOL = 44;

const CLOSED = 0;
/** The write accepts more parts, and the first part's checksum is not verified yet. */
const OPEN = 1;
const CHECKED = 2;

/** How many of the last writes may still grow. */
const MAX_OPEN_FLOWS = 8;
const PARTS_MAX = 64;
const SEGMENT_MAX = 65_535;

const FIN = 0x01;
const FIN_PSH = 0x09;
const ACK = 0x10;
const ECE = 0x40;
/** Bytes 12 to 15 of TCP's header: its length, flags and window. */
const FIN_PSH_WORD: u32 = 0x0900;

// The current packet's transport header offset, total header length and protocol.
let transport: i32 = 0;
let headerLength: i32 = 0;
let protocol: u32 = 0;

/** Whether the packet is unfragmented TCP or UDP without IP options. */
function hasFlow(at: i32, total: i32): bool {
  if (isV6(at)) {
    transport = 40;
    protocol = load<u8>(at, 6);
  } else {
    if (load<u8>(at) !== 0x45 || (load<u16>(at, 6) & 0xffbf) !== 0) return false;
    transport = 20;
    protocol = load<u8>(at, 9);
  }
  if (protocol === TCP && total >= transport + 20) {
    headerLength = transport + ((load<u8>(at + transport, 12) >> 4) << 2);
    return headerLength >= transport + 20 && headerLength <= total;
  }
  headerLength = transport + 8;
  return protocol === UDP && total >= headerLength;
}

function sameFlow(at: i32, other: i32): bool {
  if (
    load<u8>(at) >> 4 !== load<u8>(other) >> 4 ||
    load<u32>(at + transport) !== load<u32>(other + transport)
  )
    return false;
  if (!isV6(at))
    return load<u64>(at, 12) === load<u64>(other, 12) && load<u8>(at, 9) === load<u8>(other, 9);
  return (
    sameBlock(at + 8, other + 8) &&
    sameBlock(at + 24, other + 24) &&
    load<u8>(at, 6) === load<u8>(other, 6)
  );
}

/** The open write that has the packet's flow, or 0. */
function find(at: i32): i32 {
  for (let back = 0; back < MAX_OPEN_FLOWS; back++) {
    const record = recentWrite(back);
    if (record === 0) return 0;
    if (load<i32>(record, STATE) !== CLOSED && sameFlow(at, load<i32>(record, PACKET)))
      return record;
  }
  return 0;
}

/** Whether the packet is eligible for coalescing. */
function canCoalesce(at: i32, total: i32): bool {
  if (total === headerLength) return false;
  const inner = at + transport;
  if (protocol === TCP) return (load<u8>(inner, 13) & ~(FIN_PSH | ECE)) === ACK;
  const datagrams = (load<i32>(OFFLOAD) & OFFLOAD_DATAGRAMS) !== 0;
  return (
    datagrams &&
    load<u16>(inner, 6) !== 0 &&
    <i32>bswap<u16>(load<u16>(inner, 4)) === total - transport
  );
}

/** Whether the packet directly follows the write's data. */
function continues(record: i32, at: i32, total: i32): bool {
  const first = load<i32>(record, PACKET);
  const parts = load<i32>(record, PART_COUNT);
  const before = load<i32>(record, TOTAL);
  const length = total - headerLength;
  if (
    headerLength !== load<i32>(record, HEADER_LENGTH) ||
    length > load<i32>(record, SIZE) ||
    parts === PARTS_MAX ||
    headerLength + before + length > SEGMENT_MAX
  )
    return false;
  if (isV6(at)) {
    if (load<u32>(at) !== load<u32>(first) || load<u8>(at, 7) !== load<u8>(first, 7)) return false;
  } else {
    if (
      load<u8>(at, 1) !== load<u8>(first, 1) ||
      load<u8>(at, 8) !== load<u8>(first, 8) ||
      load<u8>(at, 6) !== load<u8>(first, 6)
    )
      return false;
    // Without the DF flag, IP IDs must be consecutive, as Linux would regenerate them.
    if (
      load<u8>(at, 6) === 0 &&
      bswap<u16>(load<u16>(at, 4)) !== <u16>(bswap<u16>(load<u16>(first, 4)) + parts)
    )
      return false;
  }
  if (protocol === UDP) return true;
  const inner = at + transport;
  const other = first + transport;
  if (
    bswap<u32>(load<u32>(inner, 4)) !== bswap<u32>(load<u32>(other, 4)) + before ||
    load<u32>(inner, 8) !== load<u32>(other, 8)
  )
    return false;
  if (((load<u32>(inner, 12) ^ load<u32>(other, 12)) & ~FIN_PSH_WORD) !== 0) return false;
  return sameOptions(inner, other);
}

function sameOptions(inner: i32, other: i32): bool {
  // Timestamps alone, as Linux sends them.
  if (headerLength - transport === 32)
    return (
      load<u64>(inner, 20) === load<u64>(other, 20) && load<u32>(inner, 28) === load<u32>(other, 28)
    );
  for (let i = 20; i < headerLength - transport; i += 4)
    if (load<u32>(inner + i) !== load<u32>(other + i)) return false;
  return true;
}

/** The sum of the pseudo-header. */
function pseudo(at: i32, length: i32): u64 {
  const addresses = isV6(at) ? <u64>sum(at + 8, 32) : <u64>load<u32>(at, 12) + load<u32>(at, 16);
  return addresses + (protocol << 8) + bswap<u16>(<u16>length);
}

function hasValidChecksum(at: i32, total: i32): bool {
  return (
    fold(pseudo(at, total - transport) + unfoldedSum(at + transport, total - transport)) === 0xffff
  );
}

/** Whether this packet must be the write's last part. */
function ends(record: i32, at: i32, length: i32): bool {
  return (
    length < load<i32>(record, SIZE) ||
    (protocol === TCP && (load<u8>(at + transport, 13) & FIN) !== 0)
  );
}

function append(record: i32, at: i32, total: i32): void {
  const length = total - headerLength;
  const first = load<i32>(record, PACKET);
  extend(record, at + headerLength, length);
  store<i32>(record, load<i32>(record, TOTAL) + length, TOTAL);
  store<i32>(record, load<i32>(record, PART_COUNT) + 1, PART_COUNT);
  if (protocol === TCP)
    store<u8>(
      first + transport,
      load<u8>(first + transport, 13) | (load<u8>(at + transport, 13) & FIN_PSH),
      13,
    );
  if (ends(record, at, length)) store<i32>(record, CLOSED, STATE);
}

/**
 * Appends the packet to an open write of its flow, or starts a new write. Returns the write if the
 * packet was appended and more may follow, else 0.
 */
export function coalesce(at: i32, total: i32): i32 {
  if ((load<i32>(OFFLOAD) & OFFLOAD_HEADER) === 0 || !hasFlow(at, total)) {
    write(at, total);
    return 0;
  }
  const eligible = canCoalesce(at, total);
  const found = find(at);
  if (found !== 0) {
    if (load<i32>(found, STATE) === OPEN) {
      const first = load<i32>(found, PACKET);
      store<i32>(
        found,
        eligible &&
          hasValidChecksum(first, load<i32>(found, HEADER_LENGTH) + load<i32>(found, SIZE))
          ? CHECKED
          : CLOSED,
        STATE,
      );
    }
    if (
      eligible &&
      load<i32>(found, STATE) === CHECKED &&
      continues(found, at, total) &&
      hasValidChecksum(at, total)
    ) {
      append(found, at, total);
      return load<i32>(found, STATE) === CLOSED ? 0 : found;
    }
    // Nothing may overtake this packet.
    store<i32>(found, CLOSED, STATE);
  }
  const record = write(at, total);
  store<i32>(record, at, PACKET);
  store<i32>(record, headerLength, HEADER_LENGTH);
  store<i32>(record, transport, TRANSPORT);
  store<i32>(record, total - headerLength, SIZE);
  store<i32>(record, total - headerLength, TOTAL);
  store<i32>(record, 1, PART_COUNT);
  store<u32>(record, protocol, PROTOCOL);
  store<i32>(record, eligible && !ends(record, at, total - headerLength) ? OPEN : CLOSED, STATE);
  return 0;
}

/**
 * Whether the IP header is valid, and is that of `model` before its TTL was decremented.
 * @param distance the number of packets from `model` to this one
 */
function repeatsIpHeader(at: i32, model: i32, distance: i32): bool {
  if (transport === 40)
    return (
      load<u64>(at) === load<u64>(model) + ((<u64>1) << 56) &&
      sameBlock(at + 8, model + 8) &&
      sameBlock(at + 24, model + 24)
    );
  const differences =
    <u64>(load<u32>(at) ^ load<u32>(model)) |
    (load<u32>(at, 6) ^ (load<u32>(model, 6) + (1 << 16))) |
    (load<u64>(at, 12) ^ load<u64>(model, 12));
  if (differences !== 0 || sumOf20Bytes(at) !== 0xffff) return false;
  if (load<u8>(at, 6) !== 0) return true;
  return bswap<u16>(load<u16>(at, 4)) === <u16>(bswap<u16>(load<u16>(model, 4)) + distance);
}

/** Whether a TCP or UDP header is that of `model`, but for its checksum and sequence number. */
function repeatsTransportHeader(inner: i32, model: i32, sequence: u32): bool {
  if (load<u32>(inner) !== load<u32>(model)) return false;
  if (protocol === UDP)
    return load<u16>(inner, 4) === load<u16>(model, 4) && load<u16>(inner, 6) !== 0;
  if (bswap<u32>(load<u32>(inner, 4)) !== sequence || load<u64>(inner, 8) !== load<u64>(model, 8))
    return false;
  return sameOptions(inner, model);
}

/**
 * Header prediction: in a bulk stream, a packet has the headers of the one before it, so the checks
 * of its source, route and flow would end the same. Appends the packets that follow `model` back to
 * back while that holds and their checksums are right, and returns their number.
 * @param model the packet for which `coalesce` has just returned `record`
 * @param available how many more datagrams of its size the same sender's message has
 */
export function appendRepeats(record: i32, model: i32, total: i32, available: i32): i32 {
  const length = total - headerLength;
  const parts = load<i32>(record, PART_COUNT);
  const before = load<i32>(record, TOTAL);
  const room = min(PARTS_MAX - parts, (SEGMENT_MAX - headerLength - before) / length);
  const limit = min(available, room);
  const pseudoSum = pseudo(model, total - transport);
  const sequence = bswap<u32>(load<u32>(model + transport, 4));
  let count = 0;
  for (let at = model + total; count < limit && hasWriteCapacity(); at += total) {
    if (!repeatsIpHeader(at, model, count + 1)) break;
    if (!repeatsTransportHeader(at + transport, model + transport, sequence + (count + 1) * length))
      break;
    if (fold(pseudoSum + unfoldedSum(at + transport, total - transport)) !== 0xffff) break;
    extend(record, at + headerLength, length);
    count++;
  }
  store<i32>(record, parts + count, PART_COUNT);
  store<i32>(record, before + count * length, TOTAL);
  return count;
}

/**
 * Rewrites the IP and transport headers of each coalesced packet, and fills in its virtio-net
 * header.
 */
export function finishCoalesced(): void {
  for (let back = 0; ; back++) {
    const record = recentWrite(back);
    if (record === 0) return;
    if (load<i32>(record, PART_COUNT) < 2) continue;
    const at = load<i32>(record, PACKET);
    transport = load<i32>(record, TRANSPORT);
    headerLength = load<i32>(record, HEADER_LENGTH);
    protocol = load<u32>(record, PROTOCOL);
    const inner = at + transport;
    const total = headerLength + load<i32>(record, TOTAL);
    const length = total - transport;
    const check = protocol === UDP ? 6 : 16;
    // struct virtio_net_hdr: flags (NEEDS_CSUM), gso_type, hdr_len, gso_size, csum_start and
    // csum_offset.
    store<u8>(record, 1, VIRTIO);
    store<u8>(record, protocol === UDP ? 5 : isV6(at) ? 4 : 1, VIRTIO + 1);
    store<u16>(record, <u16>headerLength, VIRTIO + 2);
    store<u16>(record, <u16>load<i32>(record, SIZE), VIRTIO + 4);
    store<u16>(record, <u16>transport, VIRTIO + 6);
    store<u16>(record, <u16>check, VIRTIO + 8);
    if (isV6(at)) store<u16>(at, bswap<u16>(<u16>(total - 40)), 4);
    else {
      store<u16>(at, bswap<u16>(<u16>total), 2);
      store<u16>(at, 0, 10);
      store<u16>(at, <u16>~sumOf20Bytes(at), 10);
    }
    if (protocol === UDP) store<u16>(inner, bswap<u16>(<u16>length), 4);
    // A partial checksum holds only the pseudo-header's sum.
    store<u16>(inner + check, <u16>fold(pseudo(at, length)));
  }
}
