// `passthrough.ts LOCAL_IP REMOTE_IP` runs the udp backend's loop of system calls with no packet
// processing, which is the upper limit for any WebAssembly kernel. It prints "ready", and forwards
// until it is killed.
//
// Packets from the TUN device are sent unchanged in UDP GSO messages, each with its length and its
// virtio-net header. This works only over a veth link with offloads, which delivers such a message
// in one piece.
import { type ForwardingKernel, forward } from "../../src/flannel/udp/forward.ts";
import { loadKernel } from "../../src/flannel/udp/kernel.ts";
import { OverlayMemory } from "../../src/flannel/udp/memory.ts";
import { checkSyscall, libc, ptr } from "../../src/platform/ffi.ts";
import { openDatagramSocket, socketAddress } from "../../src/platform/linux/datagram-socket.ts";
import { openTun } from "../../src/platform/linux/tun.ts";
import { mustRun } from "../../src/platform/process.ts";
import * as L from "../../wasm/overlay/layout.ts";

// These three settings are the same as the udp backend's.
const PORT = 8285;
const MTU = 1472;
const SOCKET_BUFFER = 4 << 20;

const DEVICE = "passthrough0";
const SOL_UDP = 17;
const UDP_SEGMENT = 103;
/** The offset of iov_len in a struct iovec. */
const IOVEC_LENGTH = 8;
/** The size of the length that precedes each packet in a message. */
const PREFIX_BYTES = 4;
const MAX_UDP_PAYLOAD = 65_507;

/**
 * Returns a kernel that only fills in the arguments of the system calls. `remote` is the other
 * host's sockaddr.
 */
function passthroughKernel(memory: WebAssembly.Memory, remote: Uint8Array): ForwardingKernel {
  const words = new Uint32Array(memory.buffer);
  const view = new DataView(memory.buffer);
  const origin = Number(view.getBigUint64(L.ORIGIN, true));
  const setPointer = (field: number, target: number): void => {
    words[field / 4] = (origin + target) >>> 0;
    words[field / 4 + 1] = (origin + target) / 2 ** 32;
  };
  const setIovec = (iovec: number, start: number, length: number): void => {
    setPointer(iovec, start);
    words[(iovec + IOVEC_LENGTH) / 4] = length;
  };
  const setWrite = (index: number, start: number, length: number): void => {
    const iovec = L.AREA_IN + L.WRITE_IOVECS + index * L.IOVEC_BYTES;
    const record = (L.AREA_IN + L.WRITES + index * L.WRITE_BYTES) / 4;
    setIovec(iovec, start, length);
    words[record] = iovec;
    words[record + 1] = 1;
  };
  // The loop reads these counters to decide whether to poll or to sleep.
  const countForwarded = (counters: number, length: number): void => {
    words[(counters + 8 * L.PACKETS) / 4]! += Math.ceil(length / MTU);
    words[(counters + 8 * L.BYTES) / 4]! += length;
  };
  const sendIovec = (message: number): number =>
    L.AREA_OUT + L.SEND_IOVECS + message * L.IOVEC_BYTES;

  new Uint8Array(memory.buffer).set(remote, L.AREA_OUT + L.NAMES);
  for (let i = 0; i < L.OUT_MAX; i++) {
    const message = L.AREA_OUT + L.MESSAGES + i * L.MESSAGE_BYTES;
    setPointer(message + L.MESSAGE_NAME, L.AREA_OUT + L.NAMES);
    words[(message + L.MESSAGE_NAME_LENGTH) / 4] = remote.length;
    setPointer(message + L.MESSAGE_IOVECS, sendIovec(i));
    words[(message + L.MESSAGE_IOVEC_COUNT) / 4] = 1;
  }

  let [queuedMessages, queuedPackets, messageStart] = [0, 0, 0];
  return {
    // The real kernel still prepares the receive buffers and counts failed calls.
    ...loadKernel(memory),
    takeOut(start, length) {
      const end = start + length;
      view.setUint32(start - PREFIX_BYTES, length);
      if (queuedMessages === 0 || end - messageStart > MAX_UDP_PAYLOAD) {
        messageStart = start - PREFIX_BYTES;
        queuedMessages++;
      }
      queuedPackets++;
      setIovec(sendIovec(queuedMessages - 1), messageStart, end - messageStart);
      countForwarded(L.COUNTERS, length);
      // A GSO packet ends the batch, as it does in the real kernel.
      return length > L.HEADER_BYTES + MTU || queuedPackets === L.OUT_MAX ? 0 : end + PREFIX_BYTES;
    },
    messagesOut: () => queuedMessages,
    moreOut() {
      queuedMessages = 0;
      queuedPackets = 0;
      return L.NOTHING;
    },
    takeIn(messages) {
      let writes = 0;
      for (let i = 0; i < messages; i++) {
        let offset = L.AREA_IN + L.ARENA + i * L.IN_BUFFER_BYTES;
        const end =
          offset + words[(L.AREA_IN + L.MESSAGES + i * L.MESSAGE_BYTES + L.MESSAGE_LENGTH) / 4]!;
        while (offset < end) {
          const length = view.getUint32(offset);
          setWrite(writes++, offset + PREFIX_BYTES, length);
          countForwarded(L.COUNTERS + L.COUNTERS_BYTES, length);
          offset += PREFIX_BYTES + length;
        }
      }
      return writes;
    },
  };
}

const [local, remote] = process.argv
  .slice(2)
  .map((ip) => socketAddress(Uint8Array.from(ip.split("."), Number), PORT));
const tun = openTun(DEVICE, true);
const socket = openDatagramSocket(local!, SOCKET_BUFFER, true);
checkSyscall(
  libc().setsockopt(socket.fd, SOL_UDP, UDP_SEGMENT, ptr(Int32Array.of(MTU)), 4),
  "setsockopt UDP_SEGMENT",
);
await mustRun(["ip", "link", "set", DEVICE, "mtu", String(MTU), "up"]);
await mustRun(["ip", "route", "add", "10.244.0.0/16", "dev", DEVICE]);

const overlay = new OverlayMemory();
overlay.offload = L.OFFLOAD_HEADER | L.OFFLOAD_SEGMENT;
console.log("ready");
// poll(2) ignores the negative descriptor.
forward(
  { memory: overlay.memory, tun: tun.fd, socket: socket.fd, wake: -1 },
  passthroughKernel(overlay.memory, remote!),
);
