// Builds the writev calls for the TUN device. A coalesced packet consists of several parts.
import { clearBlock } from "./blocks";
import {
  HEADER_BYTES,
  IOVEC_BYTES,
  OFFLOAD,
  OFFLOAD_HEADER,
  ORIGIN,
  PART_BYTES,
  PARTS,
  WRITE_BYTES,
  WRITE_IOVECS,
  WRITES,
  WRITES_MAX,
} from "./layout";

// The fields of a write record. The worker reads the first two, and gro.ts uses bytes 16 to 47.
const IOVECS = 0;
const IOVEC_COUNT = 4;
const FIRST_PART = 8;
const LAST_PART = 12;
/** The offset of the write's virtio-net header. */
export const VIRTIO = 48;
const NONE = 0;

let area: i32 = 0;
let writes: i32 = 0;
let parts: i32 = 0;

/** Starts a new list. */
export function resetWrites(start: i32): void {
  area = start;
  writes = 0;
  // Index 0 is reserved for NONE.
  parts = 1;
}

/** The write that was added `back` before the last one; 0 where there is none. */
export function recentWrite(back: i32): i32 {
  return back < writes ? area + WRITES + (writes - 1 - back) * WRITE_BYTES : 0;
}

export function hasWriteCapacity(): bool {
  return parts < WRITES_MAX;
}

function part(at: i32, length: i32): i32 {
  const to = area + PARTS + parts * PART_BYTES;
  store<i32>(to, at);
  store<i32>(to, length, 4);
  store<i32>(to, NONE, 8);
  return parts++;
}

/** Adds a packet, and returns its write record, which is zeroed from byte 16 on. */
export function write(at: i32, length: i32): i32 {
  const record = area + WRITES + writes * WRITE_BYTES;
  writes++;
  const first = part(at, length);
  store<i32>(record, first, FIRST_PART);
  store<i32>(record, first, LAST_PART);
  for (let i = 16; i < WRITE_BYTES; i += 16) clearBlock(record + i);
  return record;
}

/** Adds a part to a packet. */
export function extend(record: i32, at: i32, length: i32): void {
  const next = part(at, length);
  store<i32>(area + PARTS + load<i32>(record, LAST_PART) * PART_BYTES, next, 8);
  store<i32>(record, next, LAST_PART);
}

/** Builds the iovecs of all packets, and returns the number of packets. */
export function buildWriteIovecs(): i32 {
  const origin = load<u64>(ORIGIN);
  const virtio = (load<i32>(OFFLOAD) & OFFLOAD_HEADER) !== 0;
  let iovec = area + WRITE_IOVECS;
  for (let i = 0; i < writes; i++) {
    const record = area + WRITES + i * WRITE_BYTES;
    const start = iovec;
    store<i32>(record, iovec, IOVECS);
    if (virtio) {
      store<u64>(iovec, origin + record + VIRTIO);
      store<u64>(iovec, HEADER_BYTES, 8);
      iovec += IOVEC_BYTES;
    }
    for (let next = load<i32>(record, FIRST_PART); next !== NONE;) {
      const from = area + PARTS + next * PART_BYTES;
      store<u64>(iovec, origin + load<i32>(from));
      store<u64>(iovec, load<i32>(from, 4), 8);
      iovec += IOVEC_BYTES;
      next = load<i32>(from, 8);
    }
    store<i32>(record, (iovec - start) / IOVEC_BYTES, IOVEC_COUNT);
  }
  return writes;
}
