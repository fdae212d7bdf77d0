// One connection of node:net or node:tls, as a Socket of ours.
import type { X509Certificate } from "node:crypto";
import type { Socket as NetSocket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Socket, SocketHandler } from "../../model/sockets.ts";
import { type Handle, LazyDescriptor } from "./native.ts";

/** A socket of node:net with the private fields that this adapter reads. */
export type NodeSocket = (NetSocket | TLSSocket) & { _handle?: Handle; _parent?: NodeSocket };

const isTls = (socket: NodeSocket): socket is TLSSocket => "encrypted" in socket;

/** Milliseconds that the peer has to close its side after `end`. */
const LINGER = 2000;

export class Connection<T> implements Socket<T> {
  readonly isBuffered = true;
  data!: T;
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly #socket: NodeSocket;
  readonly #descriptor = new LazyDescriptor();
  /** node:net buffers without limit, so writes are refused while this is set. */
  #isFull = false;
  #error: Error | undefined;

  constructor(socket: NodeSocket, handler: SocketHandler<T>) {
    this.#socket = socket;
    this.remoteAddress = socket.remoteAddress ?? "";
    this.remotePort = socket.remotePort ?? 0;
    socket.on("data", (chunk: Buffer) => handler.data(this, chunk));
    socket.on("drain", () => {
      this.#isFull = false;
      handler.drain?.(this);
    });
    socket.on("end", () => (handler.end ? handler.end(this) : this.end()));
    socket.on("timeout", () => handler.timeout?.(this));
    socket.on("error", (error) => {
      this.#error = error;
    });
    socket.on("close", () => {
      this.#descriptor.close();
      handler.close?.(this, this.#error);
    });
  }

  /** The socket below TLS. */
  get #transport(): NodeSocket {
    return this.#socket._parent ?? this.#socket;
  }

  get fd(): number {
    return this.#descriptor.of(this.#transport._handle!);
  }

  get localAddress(): string {
    return this.#socket.localAddress ?? "";
  }

  get authorized(): boolean {
    return isTls(this.#socket) && this.#socket.authorized;
  }

  get alpnProtocol(): string | false | null {
    return isTls(this.#socket) && this.#socket.alpnProtocol;
  }

  getPeerCertificate(withIssuers = false): { raw?: Uint8Array } | undefined {
    if (!isTls(this.#socket)) return undefined;
    return this.#socket.getPeerCertificate(withIssuers) ?? undefined;
  }

  /** On Node.js, only this has the intermediates that are out of order. */
  getPeerX509Certificate(): X509Certificate | undefined {
    return isTls(this.#socket) ? this.#socket.getPeerX509Certificate?.() : undefined;
  }

  getServername(): string | undefined {
    return (isTls(this.#socket) && this.#socket.servername) || undefined;
  }

  write(bytes: Uint8Array, start = 0, length = bytes.length - start): number {
    if (this.#socket.destroyed || this.#socket.writableEnded) return -1;
    if (this.#isFull) return 0;
    // Copy the bytes, because the caller reuses its buffer.
    const copy = Buffer.allocUnsafe(length);
    copy.set(bytes.subarray(start, start + length));
    this.#isFull = !this.#socket.write(copy);
    return length;
  }

  end(): void {
    const socket = this.#socket;
    if (socket.destroyed || socket.writableEnded) return;
    // Closing at once would reset a peer that is still sending, and it could lose our last bytes.
    socket.end(() => {
      if (socket.destroyed) return;
      const timer = setTimeout(() => socket.destroy(), LINGER).unref();
      socket.once("close", () => clearTimeout(timer));
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  terminate(): void {
    if (this.#socket.destroyed) return;
    // A Unix socket has no reset. node:net cannot reset one that is shutting down, or a TLS client,
    // which has no socket below it.
    const canReset = this.remotePort !== 0 && !this.#socket.writableEnded;
    if (canReset && !isTls(this.#transport)) this.#transport.resetAndDestroy();
    this.#socket.destroy();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  unref(): void {
    this.#socket.unref();
  }

  ref(): void {
    this.#socket.ref();
  }

  timeout(seconds: number): void {
    this.#socket.setTimeout(seconds * 1000);
  }

  setNoDelay(isOn: boolean): void {
    this.#transport.setNoDelay(isOn);
  }

  setKeepAlive(isOn: boolean, delay: number): void {
    this.#transport.setKeepAlive(isOn, delay);
  }
}
