// The thread that carries packets: those of the TUN device to the socket, those of
// the socket to the device. It blocks in system calls, so it hears of new routes and
// of its end through the shared memory. There is one: a second for the other
// direction brought no more on two processors, and took longer for every answer.
import * as L from "../../../wasm/overlay/layout.ts";
import { Errno, errno, libc } from "../../platform/ffi.ts";
import { BusyPoll } from "./busy-poll.ts";
import { loadKernel } from "./kernel.ts";

export interface WorkerTask {
  memory: WebAssembly.Memory;
  tun: number;
  socket: number;
  /** An eventfd, readable when the worker shall end. */
  wake: number;
}

const MSG_DONTWAIT = 0x40;
const POLLIN = 1;
/** After so many from the device, those from the socket have their turn. */
const BATCHES = 4;
/** Why the kernel doesn't cut a message into datagrams: a route's MTU is smaller, or a device can't do checksums. */
const uncut: ReadonlySet<number> = new Set([Errno.EINVAL, Errno.EMSGSIZE, Errno.EIO]);
/** POLLERR, POLLHUP and POLLNVAL */
const POLL_GONE = 0x38;

/** So many datagrams at once are a stream: more will come soon. */
const STREAM = 4;
/** Microseconds until the worker looks for them. */
const PAUSE = 50;

/** Carries packets until it is told to end, or the device is gone. */
function carry({ memory, tun, socket, wake }: WorkerTask): void {
  const { read, writev, sendmmsg, recvmmsg, poll, usleep, sched_yield } = libc();
  const kernel = loadKernel(memory);
  const origin = Number(new DataView(memory.buffer).getBigUint64(L.ORIGIN, true));
  const words = new Int32Array(memory.buffer);
  // bun:ffi takes an address as a number, and its types don't say so.
  const address = (offset: number) => (origin + offset) as never;

  // Where the network is slower than the pods, packets are dropped here, as any
  // router does it: waiting would hold up those that come in.
  const send = (messages: number, count: number) => {
    for (let sent = 0; sent < count; ) {
      const n = sendmmsg(socket, address(L.AREA_OUT + messages + sent * L.MESSAGE_BYTES), count - sent, MSG_DONTWAIT);
      if (n > 0) {
        sent += n;
        continue;
      }
      const error = errno();
      if (error === Errno.EINTR) continue;
      const singles = messages === L.MESSAGES ? kernel.apart(sent) : 0;
      if (singles > 0 && uncut.has(error)) send(L.SINGLES, singles);
      else kernel.drop(L.AREA_OUT, L.SEND_FAILED, Math.max(singles, 1));
      sent++;
    }
  };

  const write = (area: number, count: number) => {
    for (let i = 0; i < count; i++) {
      const own = (area + L.WRITES + i * L.WRITE_BYTES) / 4;
      if (writev(tun, address(words[own]!), words[own + 1]!) < 0) kernel.drop(area, L.WRITE_FAILED, 1);
    }
  };

  /** Carries what is there, a few batches at most. Returns whether there may be more. */
  const out = () => {
    for (let batch = 1; ; batch++) {
      let at = L.FIRST_OUT;
      let length = 0;
      while (at !== 0) {
        length = read(tun, address(at), L.LARGEST);
        if (length <= 0) break;
        at = kernel.takeOut(at, length);
      }
      if (batch === 1 && at === L.FIRST_OUT) return false;
      const again = length > 0 && batch < BATCHES;
      let left: number;
      do {
        send(L.MESSAGES, kernel.messagesOut(again ? 1 : 0));
        left = kernel.moreOut();
      } while (left === L.MORE_MESSAGES);
      if (left === L.ONLY_ANSWERS) write(L.AREA_OUT, kernel.answersOut());
      if (!again) return length > 0;
    }
  };

  const most = (words[L.OFFLOAD / 4]! & L.OFFLOAD_SEGMENT) !== 0 ? L.IN_JOINED_MAX : L.IN_MESSAGES_MAX;
  const taken = () => words[(L.COUNTERS + L.COUNTERS_BYTES + 8 * L.PACKETS) / 4]!;
  /** Whether a stream comes, of which each datagram is a message. */
  let streams = false;
  const take = () => {
    const before = taken();
    const count = recvmmsg(socket, address(L.AREA_IN + L.MESSAGES), most, MSG_DONTWAIT, null);
    if (count > 0) write(L.AREA_IN, kernel.takeIn(count));
    streams = count >= STREAM && taken() - before <= count;
    return count === most;
  };

  kernel.beginIn();
  words.set([tun, POLLIN, socket, POLLIN, wake, POLLIN], L.POLLS / 4);
  /** What poll(2) last said of a descriptor. */
  const events = (i: number) => words[L.POLLS / 4 + 2 * i + 1]! >> 16;
  /** Bytes in both directions, modulo 2^32. */
  const forwarded = () => words[(L.COUNTERS + 8 * L.BYTES) / 4]! + words[(L.COUNTERS + L.COUNTERS_BYTES + 8 * L.BYTES) / 4]!;
  let forwardedAtWait = forwarded();
  const busyPoll = new BusyPoll({
    now: () => performance.now(),
    ready: () => poll(address(L.POLLS), 3, 0) > 0,
    sleep: () => void poll(address(L.POLLS), 3, -1),
    yield: () => void sched_yield(),
  });
  let arrived = true;
  while (Atomics.load(words, L.STOP / 4) === 0 && (events(0) & POLL_GONE) === 0) {
    const moreIn = arrived && take();
    // Also what answers the packets that were just written, which the kernel does at once.
    const moreOut = out();
    arrived = true;
    if (moreIn || moreOut) continue;
    // Being woken for each datagram of a stream would take longer than carrying it,
    // and few would be joined to a segment.
    if (streams) {
      streams = false;
      usleep(PAUSE);
      continue;
    }
    busyPoll.wait((forwarded() - forwardedAtWait) >>> 0);
    forwardedAtWait = forwarded();
    arrived = events(1) !== 0;
  }
}

declare const self: Worker;
self.onmessage = ({ data }: MessageEvent<WorkerTask>) => {
  carry(data);
  postMessage("ended");
};
