import { type Address, bytesOf, formatAddress } from "../../api/rules/ip.ts";
import { closeDescriptor } from "../../platform/ffi.ts";
import { sendDatagram } from "../../platform/linux/datagram-batch.ts";
import { openDatagramSocket, socketAddress } from "../../platform/linux/datagram-socket.ts";
import { Waker } from "../../platform/linux/wake.ts";
import type { Logger } from "../../platform/log.ts";
import { startThread, type Thread } from "../../platform/threads.ts";
import type { Answer } from "../model/answer.ts";
import type { UdpOptions, UdpServer } from "./main-thread.ts";
import {
  type CacheMiss,
  MAX_DATAGRAM_SIZE,
  type WorkerMessage,
  type WorkerTask,
} from "./worker.ts";

/** The socket buffer holds thousands of queries. */
const SOCKET_BUFFER_SIZE = 4 << 20;
const MAX_UNSENT = 1000;
/** Milliseconds until a full socket is tried again. */
const SEND_RETRY_DELAY = 5;

/** Formats the IP address of a sockaddr_in or sockaddr_in6. */
function formatSockaddr(socket: Uint8Array): string {
  const toBigInt = (bytes: Uint8Array) => BigInt(`0x${Buffer.from(bytes).toString("hex")}`);
  if (socket.length === 16)
    return formatAddress({ family: "IPv4", value: toBigInt(socket.subarray(4, 8)) });
  const value = toBigInt(socket.subarray(8, 24));
  // A dual-stack socket shows IPv4 clients as IPv4-mapped addresses.
  return formatAddress(
    value >> 32n === 0xffffn
      ? { family: "IPv4", value: value & 0xffff_ffffn }
      : { family: "IPv6", value },
  );
}

export class UdpThread implements UdpServer {
  readonly port: number;
  readonly #options: UdpOptions;
  readonly #log: Logger;
  readonly #socket: number;
  readonly #wake = new Waker();
  readonly #workerExited = Promise.withResolvers<void>();
  #postedMessageCount = new Int32Array(new SharedArrayBuffer(4));
  #worker: Thread;
  #closed = false;
  #unsent: { answer: Uint8Array; to: Uint8Array }[] = [];

  /** Throws an Error with code EADDRINUSE or EACCES. */
  constructor(host: Address, port: number, options: UdpOptions) {
    this.#options = options;
    this.#log = options.log;
    const { fd, port: bound } = openDatagramSocket(
      socketAddress(bytesOf(host), port),
      SOCKET_BUFFER_SIZE,
      false,
    );
    this.#socket = fd;
    this.port = bound;
    this.#worker = this.#start();
  }

  #start(): Thread {
    const worker = startThread("dns/udp/worker.ts", { name: "dns-udp" });
    this.#postedMessageCount = new Int32Array(new SharedArrayBuffer(4));
    worker.onmessage = ({ data }: MessageEvent<CacheMiss[] | "ended">) => {
      if (data === "ended") return this.#workerExited.resolve();
      setImmediate(() => {
        if (!this.#closed) this.#post("ready");
      });
      for (const question of data) this.#resolve(question);
    };
    worker.onerror = (event) => {
      this.#log.error("UDP worker thread failed; restarting it", event.message);
      worker.terminate();
      if (this.#closed) this.#workerExited.resolve();
      else this.#worker = this.#start();
    };
    const { generation, counts } = this.#options;
    worker.postMessage({
      socket: this.#socket,
      wakeFd: this.#wake.fd,
      postedMessageCount: this.#postedMessageCount,
      generation,
      counts,
    } satisfies WorkerTask);
    return worker;
  }

  #post(message: WorkerMessage): void {
    this.#worker.postMessage(message);
    Atomics.add(this.#postedMessageCount, 0, 1);
    this.#wake.wake();
  }

  #resolve({ data, from }: CacheMiss): void {
    if (this.#closed) return;
    const answer = this.#options.answer(data, formatSockaddr(from));
    if (answer instanceof Promise) void answer.then((a) => a && this.#send(a.bytes, from));
    else if (answer) {
      this.#store(data, answer);
      this.#send(answer.bytes, from);
    }
  }

  #store(data: Uint8Array, answer: Answer): void {
    const { bytes, rotations = [bytes], generation } = answer;
    if (
      generation === undefined ||
      !this.#options.isCacheable(data) ||
      rotations.some((r) => r.length > MAX_DATAGRAM_SIZE)
    )
      return;
    const cacheKey = Buffer.from(data.buffer, data.byteOffset, data.length).toString("latin1", 2);
    this.#post({
      cacheKey,
      answers: rotations,
      generation,
      seriesIndex: this.#options.seriesIndexOf(data, answer),
    });
  }

  /**
   * Queues the datagram if the socket's send buffer is full. Drops the datagram if the queue is
   * full too.
   */
  #send(answer: Uint8Array, to: Uint8Array): void {
    if (this.#closed || sendDatagram(this.#socket, to, answer) || this.#unsent.length >= MAX_UNSENT)
      return;
    this.#unsent.push({ answer, to });
    if (this.#unsent.length === 1)
      setTimeout(() => {
        for (const { answer: bytes, to: client } of this.#unsent.splice(0))
          this.#send(bytes, client);
      }, SEND_RETRY_DELAY);
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#post("end");
    await this.#workerExited.promise;
    this.#worker.terminate();
    closeDescriptor(this.#socket);
    this.#wake[Symbol.dispose]();
  }
}
