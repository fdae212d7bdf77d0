// HTTP servers on TCP, TLS and unix sockets: HTTP/2, and HTTP/1.1 where asked for.

import { createPrivateKey, X509Certificate } from "node:crypto";
import { unlinkSync } from "node:fs";
import type { SecureContext } from "node:tls";
import type { Socket, SocketHandler } from "bun";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { runtime } from "../../platform/runtime/runtime.ts";
import { Http1Connection } from "../http1/connection.ts";
import { Connection } from "../http2/connection.ts";
import type { ConnectionOptions } from "../http2/options.ts";
import type { Exchange } from "../model/exchange.ts";
import type { Peer } from "../model/peer.ts";
import type { Stream, StreamListener } from "../model/stream.ts";
import type { Address, TlsServerOptions } from "../model/types.ts";
import { type ConnectionLimits, TimeoutTimer } from "./connection-timeouts.ts";
import { HttpVersionDetector } from "./http-version.ts";
import { type Keepalive, type Protocol, Session } from "./session.ts";
import { serverTls } from "./tls.ts";
import { Tunnel } from "./tunnel.ts";
import { writeOutLarge } from "./turn.ts";

/** Requests of HTTP/1.1 to speak another protocol on their connection. */
export interface Upgrades {
  /** Whether a protocol is one of them, by its name in lower case. Requests for others are answered as if they asked for none. */
  takes(protocol: string): boolean;
  /** Answers one; what came behind its head is in `head`. */
  accept(socket: Tunnel, fields: readonly string[], head: Uint8Array, peer: Peer): void;
}

export interface ListenOptions extends ConnectionOptions {
  limits?: ConnectionLimits;
  tls?: TlsServerOptions;
  /** The certificate for the server name that a client asks for (SNI); undefined selects the one in `tls`. Bun only. */
  certificateFor?(serverName: string): SecureContext | undefined;
  /** The server is a reverse proxy: see Http1Options. */
  proxy?: boolean;
  keepalive?: Keepalive;
  /** Answers a request: returns who listens to the rest of it, or nothing to refuse it. */
  request(stream: Stream, fields: readonly string[], end: boolean, peer: Peer): StreamListener | undefined;
  /** The same for requests of HTTP/1.1; absent, only HTTP/2 is spoken. */
  request1?(exchange: Exchange, fields: string[], end: boolean, peer: Peer): StreamListener | undefined;
  /** Absent, there are none. */
  upgrades?: Upgrades;
  /** Share of the requests of HTTP/2 after which their connection is drained, 0 to 1, so that clients spread over servers. Default 0. */
  goawayChance?: number;
  /** Milliseconds of silence after which the kernel asks whether the peer is there. Default: it never does. */
  tcpKeepAlive?: number;
  /** A handshake that failed: bad TLS, or a certificate that is not admitted. */
  handshakeFailed?(error: Error | undefined, address: string): void;
}

export interface Http2Listener {
  /** With the port that was picked, where 0 was asked for. */
  readonly address: Address;
  /** Shows new connections another certificate; those that are there go on. Throws, and keeps the old one, where the key is not its own. */
  useCertificate(pair: KeyPair): Promise<void>;
  /** Trusts other authorities. A client is verified once for a connection, so those that are there take no more requests. */
  useClientCa(clientCa: string): Promise<void>;
  /** Accepts no more connections, and takes no more requests on those that are there. */
  drain(): void;
  /**
   * The same, and resolves when those that run have ended, or
   * after `grace` milliseconds (default 0: they are cut off).
   */
  close(grace?: number): Promise<void>;
}

class SocketPeer implements Peer {
  readonly address: string;
  readonly #socket: Socket<unknown>;
  #certificate: Uint8Array | null | undefined;
  readonly certificateError: string | undefined;
  readonly unverified: Uint8Array | undefined;
  constructor(socket: Socket<unknown>, unix: boolean, certificateError: string | undefined) {
    this.#socket = socket;
    this.certificateError = certificateError;
    const raw = certificateError === undefined ? undefined : socket.getPeerCertificate()?.raw;
    this.unverified = raw && new Uint8Array(raw);
    this.address = unix ? "@" : addressOf(socket);
  }
  get serverName(): string | undefined {
    return this.#socket.getServername();
  }
  get certificate(): Uint8Array | undefined {
    if (this.#certificate === undefined) {
      const raw = this.#socket.authorized ? this.#socket.getPeerCertificate()?.raw : undefined;
      this.#certificate = raw ? new Uint8Array(raw) : null;
    }
    return this.#certificate ?? undefined;
  }
}

/** "127.0.0.1:40000" or "[::1]:40000". */
function addressOf({ remoteAddress: host, remotePort }: Socket<unknown>): string {
  return `${host.includes(":") ? `[${host}]` : host}:${remotePort}`;
}

/** Whoever has the socket: a session of HTTP, or what it has become. */
type Owner = Session | Tunnel;

/** Listens at `address`; throws what the system says, such as EADDRINUSE. */
export async function listen(address: Address, options: ListenOptions): Promise<Http2Listener> {
  const owners = new Set<Owner>();
  const unix = "unix" in address;
  const timeouts = new TimeoutTimer(options.limits ?? {});
  const undetected = new HttpVersionDetector<Socket<Owner | undefined>>(timeouts);
  const certificateErrors = new WeakMap<object, string>();
  const { goawayChance = 0, upgrades } = options;
  let closing = false;
  let ending = false;
  let allClosed: (() => void) | undefined;

  const own = (socket: Socket<Owner | undefined>, owner: Owner) => {
    socket.data = owner;
    owners.add(owner);
    timeouts.watch(owner);
  };
  const disown = (owner: Owner) => {
    timeouts.forget(owner);
    owners.delete(owner);
    if (owners.size === 0) allClosed?.();
  };

  const start = (socket: Socket<Owner | undefined>, version: 1 | 2): Session => {
    const peer = new SocketPeer(socket, unix, certificateErrors.get(socket));
    const connection = version === 1 ? http1(socket, peer) : http2(peer);
    const wake = () => session.wake();
    const session: Session = new Session<Protocol>(
      socket,
      connection(wake, () => session),
    );
    undetected.remove(socket);
    own(socket, session);
    if (options.keepalive && version === 2) session.keepAlive({ withoutStreams: true, ...options.keepalive });
    if (closing) session.connection.drain();
    session.wake();
    return session;
  };

  const http2 = (peer: Peer) => (wake: () => void) => {
    const connection: Connection = new Connection(
      "server",
      {
        wake,
        request(stream, fields, end) {
          if (goawayChance > 0 && Math.random() < goawayChance) connection.drain();
          return options.request(stream, fields, end, peer);
        },
      },
      options,
    );
    return connection;
  };

  const http1 = (socket: Socket<Owner | undefined>, peer: Peer) => (wake: () => void, session: () => Session) =>
    new Http1Connection(
      {
        wake,
        request: (exchange, fields, end) => options.request1?.(exchange, fields, end, peer),
        upgrade(fields, rest, unsent) {
          if (!upgrades?.takes(fields.at(-1)!)) return false;
          const tunnel = new Tunnel(socket, unsent);
          session().detach();
          own(socket, tunnel);
          disown(session());
          upgrades.accept(tunnel, fields, rest, peer);
          return true;
        },
        pause: (paused) => void (paused ? socket.pause() : socket.resume()),
      },
      options.tls ? "https" : "http",
      { maxHead: options.maxHeaderListSize, proxy: options.proxy },
    );

  const handler: SocketHandler<Owner | undefined> = {
    binaryType: "uint8array",
    open(socket) {
      if (!unix) {
        socket.setNoDelay(true);
        if (options.tcpKeepAlive) socket.setKeepAlive(true, options.tcpKeepAlive);
      }
      undetected.add(socket);
      if (!options.tls && !options.request1) start(socket, 2);
    },
    handshake(socket, success, error) {
      const failed = () => options.handshakeFailed?.(error ?? undefined, addressOf(socket));
      if (!success) failed();
      // A certificate that was given has to be right even where none is asked for.
      const wrong = options.tls?.clientCa && error && (options.tls.requireClientCert || socket.getPeerCertificate()?.raw);
      if (wrong && options.tls?.admitUnverified) certificateErrors.set(socket, error.message);
      else if (wrong) {
        if (success) failed();
        return void socket.terminate();
      }
      if (!socket.data && (!options.request1 || socket.alpnProtocol === "h2")) start(socket, 2);
    },
    data(socket, chunk: Uint8Array) {
      if (socket.data) {
        socket.data.data(chunk);
        if (options.proxy) writeOutLarge(chunk.length);
        return;
      }
      const known = undetected.receive(socket, chunk);
      if (known?.version === 2 && options.tls?.http1Only) socket.terminate();
      else if (known) start(socket, options.request1 ? known.version : 2).data(known.bytes);
    },
    drain(socket) {
      socket.data?.drained();
    },
    end(socket) {
      if (socket.data) socket.data.inputEnded();
      else socket.terminate();
    },
    close(socket, error) {
      const owner = socket.data;
      undetected.remove(socket);
      if (!owner) return;
      owner.lost(error);
      disown(owner);
    },
    error(socket, error) {
      socket.data?.lost(error);
    },
  };
  const { certificateFor } = options;
  // Bun's types lack this handler. It is the one behind the SNICallback of its node:tls.
  if (certificateFor) Object.assign(handler, { serverName: (_: unknown, name: string) => certificateFor(name)?.context });
  let { tls } = options;
  const open = (at: Address) => {
    const common = { socket: handler, data: undefined, ...(tls ? { tls: serverTls(tls) } : {}) };
    return "unix" in at
      ? runtime.listen<Owner | undefined>({ unix: at.unix, ...common })
      : runtime.listen<Owner | undefined>({ hostname: at.host, port: at.port, ...common });
  };
  if (unix) await removeStaleSocket(address.unix);
  // On Deno it is a promise.
  let listener = await open(address);
  const bound = unix ? address : { host: address.host, port: (listener as { port: number }).port };
  const drain = () => {
    if (closing) return;
    closing = true;
    listener.stop(false);
    undetected.close();
    if (unix) removeSocket(address.unix);
    for (const owner of owners) owner.connection.drain();
  };
  let reopened: Promise<unknown> = Promise.resolve();
  /** A listener of Bun's keeps the certificates that it was made with. */
  const reopen = (changed: Partial<TlsServerOptions>) => {
    const done = reopened.then(async () => {
      if (closing) return;
      tls &&= { ...tls, ...changed };
      listener.stop(false);
      listener = await open(bound);
      if (closing) listener.stop(false);
    });
    reopened = done.catch(() => undefined);
    return done;
  };
  return {
    address: bound,
    async useCertificate(pair) {
      if (!new X509Certificate(pair.cert).checkPrivateKey(createPrivateKey(pair.key)))
        throw new Error("private key does not match public key");
      await reopen(pair);
    },
    async useClientCa(clientCa) {
      await reopen({ clientCa });
      undetected.close();
      for (const owner of owners) owner.connection.drain();
    },
    drain,
    async close(grace = 0) {
      if (ending) return;
      ending = true;
      drain();
      if (owners.size === 0) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      allClosed = resolve;
      const cutOff = setTimeout(() => {
        for (const owner of owners) {
          owner.terminate();
          // Bun tells of the end of a socket that was half closed only seconds later.
          owner.lost();
        }
        resolve();
      }, grace);
      await promise;
      clearTimeout(cutOff);
    },
  };
}

/** Removes a socket that a dead process left; one that somebody answers stays, and listen fails. */
async function removeStaleSocket(path: string): Promise<void> {
  try {
    const socket = await runtime.connect({ unix: path, socket: { data() {}, connectError() {} } });
    socket.terminate();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ECONNREFUSED") removeSocket(path);
  }
}

function removeSocket(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}
