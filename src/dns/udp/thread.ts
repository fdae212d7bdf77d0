// UDP by a thread of its own, which gives again what was answered once: the thread
// of all the rest may be busy with other things, and has a call for each datagram.
import { closeSync } from "node:fs";
import { type Address, bytesOf, formatAddress } from "../../api/rules/ip.ts";
import { sendDatagram } from "../../platform/linux/datagram-batch.ts";
import { openDatagramSocket, socketAddress } from "../../platform/linux/datagram-socket.ts";
import { Wake } from "../../platform/linux/wake.ts";
import type { Logger } from "../../platform/log.ts";
import { threadFile } from "../../platform/threads.ts";
import type { Answer } from "../model/answer.ts";
import type { Udp, UdpOptions } from "./plain.ts";
import { LONGEST, type Question, type WorkerMessage, type WorkerTask } from "./worker.ts";

/** Bytes of datagrams that may wait, thousands of questions. */
const BUFFER = 4 << 20;
const MAX_REFUSED = 1000;
/** Milliseconds until a full socket is tried again. */
const AGAIN = 5;

/** Of a sockaddr_in or sockaddr_in6. */
function textOf(socket: Uint8Array): string {
  const big = (bytes: Uint8Array) => BigInt(`0x${Buffer.from(bytes).toString("hex")}`);
  if (socket.length === 16) return formatAddress({ family: "IPv4", value: big(socket.subarray(4, 8)) });
  const value = big(socket.subarray(8, 24));
  // A client of IPv4 at a socket of both.
  return formatAddress(value >> 32n === 0xffffn ? { family: "IPv4", value: value & 0xffff_ffffn } : { family: "IPv6", value });
}

export class UdpThread implements Udp {
  readonly port: number;
  readonly #options: UdpOptions;
  readonly #log: Logger;
  readonly #socket: number;
  readonly #wake = new Wake();
  readonly #ended = Promise.withResolvers<void>();
  #posted = new Int32Array(new SharedArrayBuffer(4));
  #worker: Worker;
  #closed = false;
  #refused: { answer: Uint8Array; to: Uint8Array }[] = [];

  /** Throws an Error with code EADDRINUSE or EACCES. */
  constructor(host: Address, port: number, options: UdpOptions) {
    this.#options = options;
    this.#log = options.log;
    const { fd, port: bound } = openDatagramSocket(socketAddress(bytesOf(host), port), BUFFER, false);
    this.#socket = fd;
    this.port = bound;
    this.#worker = this.#start();
  }

  #start(): Worker {
    const worker = new Worker(threadFile("dns/udp/worker.ts"), { name: "dns-udp" });
    this.#posted = new Int32Array(new SharedArrayBuffer(4));
    worker.onmessage = ({ data }: MessageEvent<Question[] | "ended">) => {
      if (data === "ended") return this.#ended.resolve();
      setImmediate(() => {
        if (!this.#closed) this.#tell("ready");
      });
      for (const question of data) this.#ask(question);
    };
    worker.onerror = (event) => {
      this.#log.error("UDP worker thread failed; restarting it", event.message);
      worker.terminate();
      if (this.#closed) this.#ended.resolve();
      else this.#worker = this.#start();
    };
    const { generation, counts } = this.#options;
    worker.postMessage({ socket: this.#socket, wake: this.#wake.fd, posted: this.#posted, generation, counts } satisfies WorkerTask);
    return worker;
  }

  #tell(message: WorkerMessage): void {
    this.#worker.postMessage(message);
    Atomics.add(this.#posted, 0, 1);
    this.#wake.wake();
  }

  #ask({ data, from }: Question): void {
    if (this.#closed) return;
    const answer = this.#options.answer(data, textOf(from));
    if (answer instanceof Promise) void answer.then((a) => a && this.#send(a.bytes, from));
    else if (answer) {
      this.#remember(data, answer);
      this.#send(answer.bytes, from);
    }
  }

  #remember(data: Uint8Array, answer: Answer): void {
    const { bytes, rotations = [bytes], generation } = answer;
    if (generation === undefined || !this.#options.isCommon(data) || rotations.some((r) => r.length > LONGEST)) return;
    const question = Buffer.from(data.buffer, data.byteOffset, data.length).toString("latin1", 2);
    this.#tell({ question, answers: rotations, generation, count: this.#options.kindOf(data, answer) });
  }

  /** What the socket does not take now goes out when it can; past a bound it is lost, as UDP may be. */
  #send(answer: Uint8Array, to: Uint8Array): void {
    if (this.#closed || sendDatagram(this.#socket, to, answer) || this.#refused.length >= MAX_REFUSED) return;
    this.#refused.push({ answer, to });
    if (this.#refused.length === 1)
      setTimeout(() => {
        for (const { answer: again, to: whom } of this.#refused.splice(0)) this.#send(again, whom);
      }, AGAIN);
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#tell("end");
    await this.#ended.promise;
    this.#worker.terminate();
    closeSync(this.#socket);
    this.#wake[Symbol.dispose]();
  }
}
