// UDP on the thread of all the rest, where there is none for it alone. What was
// answered from the zone is answered again by its bytes, without reading them.

import type { Logger } from "../../platform/log.ts";
import { bindUdp, type HostPort, type UdpSocket } from "../../platform/sockets.ts";
import type { Answer } from "../model/answer.ts";
import { countAnswer } from "../model/counts.ts";
import { FairScheduler } from "../model/fair-queue.ts";

export interface UdpOptions {
  /** Undefined for what gets no answer. */
  answer(data: Uint8Array, from: string): Answer | Promise<Answer | undefined> | undefined;
  /** Whether others may ask the same, byte by byte. */
  isCommon(data: Uint8Array): boolean;
  /** The place of an answer's kind among the counts. */
  kindOf(query: Uint8Array, answer: Answer): number;
  counts: Int32Array;
  /** The zone's, which grows when it changes. */
  generation: Uint32Array;
  log: Logger;
}

/** What answers questions over UDP. */
export interface Udp {
  readonly port: number;
  close(): Promise<void>;
}

interface Datagram {
  socket: UdpSocket;
  data: Buffer;
  port: number;
  address: string;
}

interface Known {
  answers: readonly Uint8Array[];
  turn: number;
  count: number;
}

/** Questions known by their bytes. */
const MAX_KNOWN = 20_000;
const MAX_REFUSED = 1000;
/** Calls for one datagram: each can be told of one that came to nothing before. */
const SEND_TRIES = 3;

export class PlainUdp implements Udp {
  readonly #options: UdpOptions;
  readonly #known = new Map<string, Known>();
  readonly #unknown = new FairScheduler<Datagram>((datagram) => this.#ask(datagram));
  #generation = 0;
  #socket: UdpSocket | undefined;
  #refused: { data: Uint8Array; port: number; address: string }[] = [];

  private constructor(options: UdpOptions) {
    this.#options = options;
  }

  /** Throws an Error with code EADDRINUSE or EACCES. */
  static async open(at: HostPort, options: UdpOptions): Promise<PlainUdp> {
    const udp = new PlainUdp(options);
    udp.#socket = await bindUdp(at, {
      data: (socket, data, port, address) => udp.#datagram(socket, data, port, address),
      drain: (socket) => {
        for (const { data, port, address } of udp.#refused.splice(0)) udp.#send(socket, data, port, address);
      },
      // A client that is gone has its host say so.
      error: (error) => options.log.info("UDP socket error", { err: error.message }, 4),
    });
    return udp;
  }

  get port(): number {
    return this.#socket?.port ?? 0;
  }

  async close(): Promise<void> {
    this.#socket?.close();
    this.#socket = undefined;
  }

  #datagram(socket: UdpSocket, data: Buffer, port: number, address: string): void {
    if (data.length < 12) return;
    const known = this.#recall(data);
    if (known) {
      const bytes = known.answers[known.turn++ % known.answers.length]!;
      bytes[0] = data[0]!;
      bytes[1] = data[1]!;
      countAnswer(this.#options.counts, known.count, data.length, bytes.length);
      this.#send(socket, bytes, port, address);
      return;
    }
    this.#unknown.submit(address, { socket, data: Buffer.from(data), port, address });
  }

  #ask({ socket, data, port, address }: Datagram): void {
    if (this.#socket !== socket) return;
    const answer = this.#options.answer(data, address);
    if (answer instanceof Promise) void answer.then((a) => a && this.#send(socket, a.bytes, port, address));
    else if (answer) {
      this.#remember(data, answer);
      this.#send(socket, answer.bytes, port, address);
    }
  }

  /** By the bytes after the id: flags, question, and OPT. */
  #recall(data: Buffer): Known | undefined {
    const generation = this.#options.generation[0]!;
    if (this.#generation !== generation || this.#known.size > MAX_KNOWN) {
      this.#known.clear();
      this.#generation = generation;
    }
    return this.#known.get(data.toString("latin1", 2));
  }

  #remember(data: Buffer, answer: Answer): void {
    const { bytes, rotations = [bytes], generation } = answer;
    if (generation === this.#generation && this.#options.isCommon(data))
      this.#known.set(data.toString("latin1", 2), { answers: rotations, turn: 1, count: this.#options.kindOf(data, answer) });
  }

  /** What the socket does not take now goes out when it can; past a bound it is lost, as UDP may be. */
  #send(socket: UdpSocket, data: Uint8Array, port: number, address: string): void {
    if (this.#socket !== socket) return;
    if (!this.#sent(socket, data, port, address) && this.#refused.length < MAX_REFUSED)
      this.#refused.push({ data: data.slice(), port, address });
  }

  /**
   * A datagram whose client was gone makes the next call throw, which then has
   * sent nothing: it is repeated. Where the network is what refuses, the answer is lost.
   * @returns false where the socket takes no more for now
   */
  #sent(socket: UdpSocket, data: Uint8Array, port: number, address: string): boolean {
    for (let attempt = 1; ; attempt++) {
      try {
        return socket.send(data, port, address);
      } catch (error) {
        if (attempt < SEND_TRIES) continue;
        this.#options.log.info("Failed to send DNS response", { err: (error as Error).message, to: address }, 4);
        return true;
      }
    }
  }
}
