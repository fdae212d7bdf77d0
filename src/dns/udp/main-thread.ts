// Serves UDP on the main thread, where no worker thread is available. Responses from the zone are
// cached by the query's bytes, so a repeated query is not parsed.

import { copyBytes } from "../../platform/bytes.ts";
import type { Logger } from "../../platform/log.ts";
import { bindUdp, type HostPort, type UdpSocket } from "../../platform/sockets.ts";
import type { Answer } from "../model/answer.ts";
import { countAnswer, isIPv6Client } from "../model/counts.ts";
import { FairScheduler } from "../model/fair-queue.ts";

/** Wraps the creation of a socket, as to enter another network namespace. */
export type Enter = <T>(open: () => T) => T;

export const stayInNamespace: Enter = (open) => open();

export interface UdpOptions {
  /** Returns undefined to drop the query. */
  answer(data: Uint8Array, from: string): Answer | Promise<Answer | undefined> | undefined;
  /** Whether the same query bytes are likely to recur. */
  isCacheable(data: Uint8Array): boolean;
  /** The index of the response's metric series in `counts`. */
  seriesIndexOf(query: Uint8Array, answer: Answer): number;
  counts: Int32Array;
  /** The zone's generation. */
  generation: Uint32Array;
  log: Logger;
}

export interface UdpServer {
  readonly port: number;
  close(): Promise<void>;
}

interface Datagram {
  socket: UdpSocket;
  data: Buffer;
  port: number;
  address: string;
}

interface CachedResponse {
  answers: readonly Uint8Array[];
  rotation: number;
  seriesIndex: number;
}

const MAX_CACHED = 20_000;
const MAX_UNSENT = 1000;
/** A send can fail with the ICMP error of an earlier datagram. */
const MAX_SEND_ATTEMPTS = 3;

export class MainThreadUdp implements UdpServer {
  readonly #options: UdpOptions;
  readonly #cache = new Map<string, CachedResponse>();
  readonly #misses = new FairScheduler<Datagram>((datagram) => this.#resolve(datagram));
  #generation = 0;
  #socket: UdpSocket | undefined;
  #unsent: { data: Uint8Array; port: number; address: string }[] = [];

  private constructor(options: UdpOptions) {
    this.#options = options;
  }

  /** Throws an Error with code EADDRINUSE or EACCES. */
  static async open(
    at: HostPort,
    options: UdpOptions,
    enter = stayInNamespace,
  ): Promise<MainThreadUdp> {
    const udp = new MainThreadUdp(options);
    udp.#socket = await enter(() =>
      bindUdp(at, {
        data: (socket, data, port, address) => udp.#onDatagram(socket, data, port, address),
        drain: (socket) => {
          for (const { data, port, address } of udp.#unsent.splice(0))
            udp.#send(socket, data, port, address);
        },
        // Errors are expected: replying to a client that has closed its socket causes an ICMP port
        // unreachable error.
        error: (error) => options.log.info("UDP socket error", { err: error.message }, 4),
      }),
    );
    return udp;
  }

  get port(): number {
    return this.#socket?.port ?? 0;
  }

  async close(): Promise<void> {
    this.#socket?.close();
    this.#socket = undefined;
  }

  #onDatagram(socket: UdpSocket, data: Buffer, port: number, address: string): void {
    if (data.length < 12) return;
    const cached = this.#lookUp(data);
    if (cached) {
      const bytes = cached.answers[cached.rotation++ % cached.answers.length]!;
      bytes[0] = data[0]!;
      bytes[1] = data[1]!;
      countAnswer(
        this.#options.counts,
        cached.seriesIndex,
        data.length,
        bytes.length,
        isIPv6Client(address),
      );
      this.#send(socket, bytes, port, address);
      return;
    }
    this.#misses.submit(address, { socket, data: Buffer.from(data), port, address });
  }

  #resolve({ socket, data, port, address }: Datagram): void {
    if (this.#socket !== socket) return;
    const answer = this.#options.answer(data, address);
    if (answer instanceof Promise)
      void answer.then((a) => a && this.#send(socket, a.bytes, port, address));
    else if (answer) {
      this.#store(data, answer);
      this.#send(socket, answer.bytes, port, address);
    }
  }

  /** The key is the bytes after the ID: flags, question and OPT. */
  #lookUp(data: Buffer): CachedResponse | undefined {
    const generation = this.#options.generation[0]!;
    if (this.#generation !== generation || this.#cache.size > MAX_CACHED) {
      this.#cache.clear();
      this.#generation = generation;
    }
    return this.#cache.get(data.toString("latin1", 2));
  }

  #store(data: Buffer, answer: Answer): void {
    const { bytes, rotations = [bytes], generation } = answer;
    if (generation === this.#generation && this.#options.isCacheable(data))
      this.#cache.set(data.toString("latin1", 2), {
        answers: rotations,
        rotation: 1,
        seriesIndex: this.#options.seriesIndexOf(data, answer),
      });
  }

  /**
   * Queues the datagram if the socket's send buffer is full. Drops the datagram if the queue is
   * full too.
   */
  #send(socket: UdpSocket, data: Uint8Array, port: number, address: string): void {
    if (this.#socket !== socket) return;
    if (!this.#trySend(socket, data, port, address) && this.#unsent.length < MAX_UNSENT)
      this.#unsent.push({ data: copyBytes(data), port, address });
  }

  /**
   * Retries after an error, which may belong to an earlier datagram. The response is dropped if the
   * error persists.
   * @returns false if the socket is full
   */
  #trySend(socket: UdpSocket, data: Uint8Array, port: number, address: string): boolean {
    for (let attempt = 1; ; attempt++) {
      try {
        return socket.send(data, port, address);
      } catch (error) {
        if (attempt < MAX_SEND_ATTEMPTS) continue;
        this.#options.log.info(
          "Failed to send DNS response",
          { err: (error as Error).message, to: address },
          4,
        );
        return true;
      }
    }
  }
}
