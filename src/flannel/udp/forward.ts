// The loop that forwards packets between the TUN device and the socket. It blocks in system calls,
// so routes and the stop flag reach it through shared memory.
import * as L from "../../../wasm/overlay/layout.ts";
import { Errno, errno, libc } from "../../platform/ffi.ts";
import { BusyPoll } from "./busy-poll.ts";
import type { Kernel } from "./kernel.ts";

export interface WorkerTask {
  memory: WebAssembly.Memory;
  tun: number;
  socket: number;
  /** An eventfd that wakes the worker to stop. */
  wake: number;
}

/** The packet processing between the loop's system calls. */
export type ForwardingKernel = Omit<Kernel, "sum" | "lookup4" | "lookup6">;

const MSG_DONTWAIT = 0x40;
const POLLIN = 1;
/**
 * The maximum number of consecutive batches to read from the TUN device, so that receiving from the
 * socket is not starved.
 */
const MAX_BATCHES = 4;
/**
 * The errors with which UDP GSO fails if the route's MTU is too small or the device lacks checksum
 * offload.
 */
const gsoErrors: ReadonlySet<number> = new Set([Errno.EINVAL, Errno.EMSGSIZE, Errno.EIO]);
/** POLLERR, POLLHUP and POLLNVAL */
const POLL_GONE = 0x38;

/** This many datagrams in one read indicate a bulk stream. */
const STREAM_THRESHOLD = 4;
/** Microseconds to let a bulk stream's datagrams accumulate. */
const STREAM_PAUSE = 50;

/** Forwards packets until the worker is stopped or the device is deleted. */
export function forward({ memory, tun, socket, wake }: WorkerTask, kernel: ForwardingKernel): void {
  const { read, writev, sendmmsg, recvmmsg, poll, usleep, sched_yield } = libc();
  const origin = Number(new DataView(memory.buffer).getBigUint64(L.ORIGIN, true));
  const words = new Int32Array(memory.buffer);
  // bun:ffi takes an address as a number, and its types don't say so.
  const address = (offset: number) => (origin + offset) as never;

  // Drops packets when the socket is full, as a router would. Blocking would stall the receive
  // path.
  const send = (messages: number, count: number) => {
    for (let sent = 0; sent < count;) {
      const n = sendmmsg(
        socket,
        address(L.AREA_OUT + messages + sent * L.MESSAGE_BYTES),
        count - sent,
        MSG_DONTWAIT,
      );
      if (n > 0) {
        sent += n;
        continue;
      }
      const error = errno();
      if (error === Errno.EINTR) continue;
      const singles = messages === L.MESSAGES ? kernel.splitMessage(sent) : 0;
      if (singles > 0 && gsoErrors.has(error)) send(L.SINGLES, singles);
      else kernel.drop(L.AREA_OUT, L.SEND_FAILED, Math.max(singles, 1));
      sent++;
    }
  };

  const write = (area: number, count: number) => {
    for (let i = 0; i < count; i++) {
      const record = (area + L.WRITES + i * L.WRITE_BYTES) / 4;
      if (writev(tun, address(words[record]!), words[record + 1]!) < 0)
        kernel.drop(area, L.WRITE_FAILED, 1);
    }
  };

  /** Forwards up to `MAX_BATCHES` from the device. Returns whether there may be more. */
  const transmit = () => {
    for (let batch = 1; ; batch++) {
      let at = L.FIRST_OUT;
      let length = 0;
      while (at !== 0) {
        length = read(tun, address(at), L.PACKET_BYTES_MAX);
        if (length <= 0) break;
        at = kernel.takeOut(at, length);
      }
      if (batch === 1 && at === L.FIRST_OUT) return false;
      const again = length > 0 && batch < MAX_BATCHES;
      let left: number;
      do {
        send(L.MESSAGES, kernel.messagesOut(again ? 1 : 0));
        left = kernel.moreOut();
      } while (left === L.MORE_MESSAGES);
      if (left === L.ONLY_ICMP_ERRORS) write(L.AREA_OUT, kernel.icmpErrorsOut());
      if (!again) return length > 0;
    }
  };

  const maxMessages =
    (words[L.OFFLOAD / 4]! & L.OFFLOAD_SEGMENT) !== 0 ? L.IN_GRO_MESSAGES_MAX : L.IN_MESSAGES_MAX;
  const receivedPackets = () => words[(L.COUNTERS + L.COUNTERS_BYTES + 8 * L.PACKETS) / 4]!;
  /** Whether a bulk stream is arriving without GRO. */
  let isBulkStream = false;
  const receive = () => {
    const before = receivedPackets();
    const count = recvmmsg(
      socket,
      address(L.AREA_IN + L.MESSAGES),
      maxMessages,
      MSG_DONTWAIT,
      null,
    );
    if (count > 0) write(L.AREA_IN, kernel.takeIn(count));
    isBulkStream = count >= STREAM_THRESHOLD && receivedPackets() - before <= count;
    return count === maxMessages;
  };

  kernel.beginIn();
  words.set([tun, POLLIN, socket, POLLIN, wake, POLLIN], L.POLLS / 4);
  /** A descriptor's revents from the last poll(2). */
  const events = (i: number) => words[L.POLLS / 4 + 2 * i + 1]! >> 16;
  /** Bytes in both directions, modulo 2^32. */
  const forwarded = () =>
    words[(L.COUNTERS + 8 * L.BYTES) / 4]! +
    words[(L.COUNTERS + L.COUNTERS_BYTES + 8 * L.BYTES) / 4]!;
  let forwardedAtWait = forwarded();
  const busyPoll = new BusyPoll({
    now: () => performance.now(),
    ready: () => poll(address(L.POLLS), 3, 0) > 0,
    sleep: () => void poll(address(L.POLLS), 3, -1),
    yield: () => void sched_yield(),
  });
  let isSocketReadable = true;
  while (Atomics.load(words, L.STOP / 4) === 0 && (events(0) & POLL_GONE) === 0) {
    const moreIn = isSocketReadable && receive();
    // This includes replies to the packets just written, which Linux generates synchronously.
    const moreOut = transmit();
    isSocketReadable = true;
    if (moreIn || moreOut) continue;
    // Waking up for each datagram would cost more than forwarding it, and would leave little to
    // coalesce.
    if (isBulkStream) {
      isBulkStream = false;
      usleep(STREAM_PAUSE);
      continue;
    }
    busyPoll.wait((forwarded() - forwardedAtWait) >>> 0);
    forwardedAtWait = forwarded();
    isSocketReadable = events(1) !== 0;
  }
}
