// Builds the messages for sendmmsg. With UDP GSO (UDP_SEGMENT), one message carries several
// datagrams for the same host, which must have the same size except for a shorter last one.
import { sameBlock } from "./blocks";
import {
  AREA_OUT,
  CONTROL_BYTES,
  CONTROLS,
  HOP_BYTES,
  IOVEC_BYTES,
  KEPT,
  KEPT_MAX,
  KEPT_NAME,
  MESSAGE_BYTES,
  MESSAGE_CONTROL,
  MESSAGE_CONTROL_LENGTH,
  MESSAGE_FLAGS,
  MESSAGE_IOVEC_COUNT,
  MESSAGE_IOVECS,
  MESSAGE_NAME,
  MESSAGE_NAME_LENGTH,
  MESSAGES,
  NAME_LENGTH,
  OFFLOAD,
  OFFLOAD_SEGMENT,
  ORIGIN,
  OUT_MAX,
  SEND_IOVECS,
  SINGLE_IOVECS,
  SINGLES,
} from "./layout";

/** The maximum UDP payload over IPv4. */
export const DATAGRAM_MAX = 65_507;
/** UDP_MAX_SEGMENTS of older kernels. */
const SEGMENTS_MAX = 64;
const SOL_UDP = 17;
const UDP_SEGMENT = 103;

let messages: i32 = 0;
let datagrams: i32 = 0;
let iovecs: i32 = AREA_OUT + SEND_IOVECS;
/** The end of the last iovec's data. */
let iovecEnd: i32 = 0;
// The last message's destination, segment size, datagram count and bytes, and whether it accepts
// more.
let host: i32 = 0;
let size: i32 = 0;
let count: i32 = 0;
let bytes: i32 = 0;
let open: bool = false;

/** Whether another datagram fits. */
export function hasCapacity(): bool {
  return datagrams < OUT_MAX;
}

export function messageCount(): i32 {
  return messages;
}

export function resetMessages(): void {
  messages = 0;
  datagrams = 0;
  iovecs = AREA_OUT + SEND_IOVECS;
  open = false;
}

/** Whether the last message is short and more datagrams may join it. */
export function isShort(): bool {
  return open && count < SEGMENTS_MAX && bytes <= KEPT_MAX;
}

/** Resets the list to only its last message, which is moved out of the read buffer. */
export function keepLast(): void {
  const message = AREA_OUT + MESSAGES + (messages - 1) * MESSAGE_BYTES;
  const name = <i32>(load<u64>(message, MESSAGE_NAME) - load<u64>(ORIGIN));
  if (name !== AREA_OUT + KEPT_NAME) memory.copy(AREA_OUT + KEPT_NAME, name, HOP_BYTES);
  const from = <i32>(load<u64>(message, MESSAGE_IOVECS) - load<u64>(ORIGIN));
  const end = from + load<i32>(message, MESSAGE_IOVEC_COUNT) * IOVEC_BYTES;
  let to = AREA_OUT + KEPT;
  for (let iovec = from; iovec < end; iovec += IOVEC_BYTES) {
    memory.copy(to, <i32>(load<u64>(iovec) - load<u64>(ORIGIN)), load<i32>(iovec, 8));
    to += load<i32>(iovec, 8);
  }
  messages = 0;
  datagrams = count;
  iovecs = AREA_OUT + SEND_IOVECS;
  host = AREA_OUT + KEPT_NAME;
  start(host);
  if (count > 1) enableGso();
  add(AREA_OUT + KEPT, bytes);
}

/** Starts a message. */
function start(name: i32): void {
  const message = AREA_OUT + MESSAGES + messages * MESSAGE_BYTES;
  store<u64>(message, load<u64>(ORIGIN) + name, MESSAGE_NAME);
  store<i32>(message, load<i32>(name, NAME_LENGTH), MESSAGE_NAME_LENGTH);
  store<u64>(message, load<u64>(ORIGIN) + iovecs, MESSAGE_IOVECS);
  store<u64>(message, 0, MESSAGE_IOVEC_COUNT);
  store<u64>(message, 0, MESSAGE_CONTROL);
  store<u64>(message, 0, MESSAGE_CONTROL_LENGTH);
  store<u32>(message, 0, MESSAGE_FLAGS);
  messages++;
  iovecEnd = 0;
}

/** Adds the UDP_SEGMENT cmsg to the last message. */
function enableGso(): void {
  const message = AREA_OUT + MESSAGES + (messages - 1) * MESSAGE_BYTES;
  const control = AREA_OUT + CONTROLS + (messages - 1) * CONTROL_BYTES;
  // struct cmsghdr: the length with its data, level and type.
  store<u64>(control, 18);
  store<u32>(control, SOL_UDP, 8);
  store<u32>(control, UDP_SEGMENT, 12);
  store<u64>(control, size, 16);
  store<u64>(message, load<u64>(ORIGIN) + control, MESSAGE_CONTROL);
  store<u64>(message, 24, MESSAGE_CONTROL_LENGTH);
}

/**
 * Splits a GSO message into single datagrams at SINGLES, which Linux can fragment if they exceed
 * the route's MTU. Returns their number, or 0 if it was no GSO message.
 */
export function splitMessage(index: i32): i32 {
  const message = AREA_OUT + MESSAGES + index * MESSAGE_BYTES;
  if (load<u64>(message, MESSAGE_CONTROL_LENGTH) === 0) return 0;
  const each = load<i32>(AREA_OUT + CONTROLS + index * CONTROL_BYTES, 16);
  let iovec = <i32>(load<u64>(message, MESSAGE_IOVECS) - load<u64>(ORIGIN));
  let singles = 0;
  for (let i = load<i32>(message, MESSAGE_IOVEC_COUNT); i > 0; i--) {
    // An iovec holds whole datagrams.
    for (let from = 0; from < load<i32>(iovec, 8); from += each) {
      const single = AREA_OUT + SINGLES + singles * MESSAGE_BYTES;
      const only = AREA_OUT + SINGLE_IOVECS + singles * IOVEC_BYTES;
      store<u64>(only, load<u64>(iovec) + from);
      store<u64>(only, min(each, load<i32>(iovec, 8) - from), 8);
      memory.copy(single, message, MESSAGE_IOVECS);
      store<u64>(single, load<u64>(ORIGIN) + only, MESSAGE_IOVECS);
      store<u64>(single, 1, MESSAGE_IOVEC_COUNT);
      store<u64>(single, 0, MESSAGE_CONTROL);
      store<u64>(single, 0, MESSAGE_CONTROL_LENGTH);
      store<u64>(single, 0, MESSAGE_FLAGS);
      singles++;
    }
    iovec += IOVEC_BYTES;
  }
  return singles;
}

/** Adds an iovec to the last message, or extends the previous one if they are adjacent. */
function add(at: i32, length: i32): void {
  if (at === iovecEnd)
    store<u64>(iovecs - IOVEC_BYTES, load<u64>(iovecs - IOVEC_BYTES, 8) + length, 8);
  else {
    store<u64>(iovecs, load<u64>(ORIGIN) + at);
    store<u64>(iovecs, length, 8);
    iovecs += IOVEC_BYTES;
    const message = AREA_OUT + MESSAGES + (messages - 1) * MESSAGE_BYTES;
    store<u64>(message, load<u64>(message, MESSAGE_IOVEC_COUNT) + 1, MESSAGE_IOVEC_COUNT);
  }
  iovecEnd = at + length;
}

/** Compares contents, because a held-back message may outlive its routing table. */
function sameHost(a: i32, b: i32): bool {
  if (a === b) return true;
  // This covers the address of IPv4.
  if (load<u64>(a) !== load<u64>(b)) return false;
  return sameBlock(a, b) && sameBlock(a + 16, b + 16);
}

function hasRoomFor(length: i32): bool {
  // One test of three signs is cheaper than three comparisons.
  return ((size - length) | (SEGMENTS_MAX - 1 - count) | (DATAGRAM_MAX - bytes - length)) >= 0;
}

/** Adds a datagram. @param name the next hop's sockaddr, in the table of routes */
export function datagram(name: i32, at: i32, length: i32): void {
  datagrams++;
  if (open && sameHost(name, host) && hasRoomFor(length)) {
    if (count === 1) enableGso();
    count++;
    bytes += length;
    open = length === size;
  } else {
    start(name);
    host = name;
    size = length;
    count = 1;
    bytes = length;
    open = (load<u32>(OFFLOAD) & OFFLOAD_SEGMENT) !== 0;
  }
  add(at, length);
}
