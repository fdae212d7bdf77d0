// HTTP/2 and, optionally, HTTP/1.1 servers on TCP, TLS and Unix sockets.

import { createPrivateKey, X509Certificate } from "node:crypto";
import { unlinkSync } from "node:fs";
import type { SecureContext } from "node:tls";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import type { Socket, SocketHandler } from "../../platform/runtime/model/sockets.ts";
import { runtime } from "../../platform/runtime/runtime.ts";
import { MAX_TIMER_DELAY } from "../../platform/time/clock.ts";
import { explainHandshakeError } from "../../platform/tls/handshake.ts";
import { Http1Connection } from "../http1/connection.ts";
import type { HeaderCasing } from "../http1/names.ts";
import { Connection } from "../http2/connection.ts";
import type { ConnectionOptions } from "../http2/options.ts";
import type { Exchange } from "../model/exchange.ts";
import { ErrorCode } from "../model/http2-errors.ts";
import type { Peer } from "../model/peer.ts";
import type { Stream, StreamListener } from "../model/stream.ts";
import type { Address, TlsServerOptions } from "../model/types.ts";
import type { ClientCertificate } from "./client-certificate.ts";
import { type ConnectionLimits, TimeoutTimer } from "./connection-timeouts.ts";
import { flushIfLarge } from "./flush.ts";
import { HttpVersionDetector } from "./http-version.ts";
import { rawSocketOf } from "./raw-socket.ts";
import { type Keepalive, type Protocol, Session } from "./session.ts";
import { addressOf, SocketPeer } from "./socket-peer.ts";
import { authenticateClient, serverTls } from "./tls.ts";
import { Tunnel } from "./tunnel.ts";

/** Handles HTTP/1.1 upgrade requests. */
export interface UpgradeHandler {
  /**
   * Whether a request can change to a protocol, given in lower case. If not, the Upgrade header is
   * ignored.
   */
  supports(protocol: string, fields: readonly string[]): boolean;
  /** Takes over the socket. `head` has the bytes that followed the request's head. */
  accept(
    socket: Tunnel,
    fields: readonly string[],
    head: Uint8Array,
    peer: Peer,
    headerCasing: HeaderCasing,
  ): void;
}

export interface ListenOptions extends ConnectionOptions {
  limits?: ConnectionLimits;
  tls?: TlsServerOptions;
  /**
   * The certificate for the server name that a client asks for (SNI); undefined selects the one in
   * `tls`.
   */
  certificateFor?(serverName: string): SecureContext | undefined;
  /** Sets SO_REUSEPORT, so that another process can listen on the same port. */
  reusePort?: boolean | undefined;
  /** The server is a reverse proxy: see Http1Options. */
  proxy?: boolean;
  keepalive?: Keepalive;
  /**
   * Handles an HTTP/2 request. Returns the listener for its body and trailers, or undefined to
   * refuse the stream.
   */
  request(
    stream: Stream,
    fields: readonly string[],
    end: boolean,
    peer: Peer,
  ): StreamListener | undefined;
  /** Handles an HTTP/1.1 request. Without this, only HTTP/2 is served. */
  request1?(
    exchange: Exchange,
    fields: string[],
    end: boolean,
    peer: Peer,
  ): StreamListener | undefined;
  upgrades?: UpgradeHandler;
  /**
   * The probability that an HTTP/2 request drains its connection, which spreads clients over
   * servers. Default 0.
   */
  goawayChance?: number;
  /** The idle time before TCP keepalive probes, in milliseconds. Default: off. */
  tcpKeepAlive?: number;
  /** Called when a TLS handshake fails or a client certificate is rejected. */
  handshakeFailed?(error: Error | undefined, address: string): void;
}

/** What the flags of a component's own process add to its listener. */
export type ListenerSettings = Pick<ListenOptions, "certificateFor" | "reusePort">;

export interface Http2Listener {
  /** The bound address, with the actual port if 0 was requested. */
  readonly address: Address;
  /**
   * Replaces the certificate for new connections. Throws, and keeps the old one, if the key does
   * not match.
   */
  useCertificate(pair: KeyPair): Promise<void>;
  /**
   * Replaces the client CA. Existing connections are drained, because each keeps the CA of its
   * handshake.
   */
  useClientCa(clientCa: string): Promise<void>;
  /** The timeouts also apply to open connections, and the header limit only to new ones. */
  useLimits(changed: Pick<ListenOptions, "limits" | "maxHeaderListSize">): void;
  /** While suspended, HTTP/2 connections are closed and refused, and HTTP/1.1 is still served. */
  suspendHttp2(isSuspended: boolean): void;
  /** Stops accepting connections and requests. */
  drain(): void;
  /**
   * Drains, and resolves when running requests have finished or were aborted after `grace`
   * milliseconds (default 0).
   */
  close(grace?: number): Promise<void>;
}

/** Milliseconds for a client to read a response before its upload is canceled. */
const RESET_DELAY = 1000;

/**
 * Resets a stream after a delay, because curl 7.88 drops a response that arrives together with
 * RST_STREAM.
 */
function resetLater(stream: Stream): void {
  setTimeout(() => stream.reset(ErrorCode.NO_ERROR), RESET_DELAY).unref();
}

/** A socket belongs to an HTTP session or, after an upgrade, to a tunnel. */
type Owner = Session | Tunnel;

/** Listens at `address`. Rejects with the system's error, such as EADDRINUSE. */
export async function listen(address: Address, options: ListenOptions): Promise<Http2Listener> {
  const owners = new Set<Owner>();
  const unix = "unix" in address;
  const timeouts = new TimeoutTimer(options.limits ?? {});
  const undetected = new HttpVersionDetector<Socket<Owner | undefined>>(timeouts);
  /** The TLS clients that may send requests. */
  const identities = new WeakMap<object, ClientCertificate | undefined>();
  const expiryTimers = new WeakMap<object, ReturnType<typeof setTimeout>>();
  let { tls } = options;
  let connectionOptions: ConnectionOptions = options;
  const { goawayChance = 0, upgrades } = options;
  let closing = false;
  let isHttp2Suspended = false;
  let isClosed = false;
  let allClosed: (() => void) | undefined;

  const setOwner = (socket: Socket<Owner | undefined>, owner: Owner) => {
    socket.data = owner;
    owners.add(owner);
    timeouts.watch(owner);
  };
  const disown = (owner: Owner) => {
    timeouts.unwatch(owner);
    owners.delete(owner);
    if (owners.size === 0) allClosed?.();
  };

  const start = (socket: Socket<Owner | undefined>, version: 1 | 2): Session | undefined => {
    if (version === 2 && isHttp2Suspended) return void socket.terminate();
    const peer = new SocketPeer(socket, unix, identities.get(socket));
    peer.serverPort = "port" in bound ? bound.port : undefined;
    const connection = version === 1 ? http1(socket, peer) : http2(socket, peer);
    const wake = () => session.wake();
    const session: Session = new Session<Protocol>(
      socket,
      connection(wake, () => session),
    );
    undetected.remove(socket);
    setOwner(socket, session);
    if (options.keepalive && version === 2)
      session.keepAlive({ withoutStreams: true, ...options.keepalive });
    if (closing) session.connection.drain();
    session.wake();
    return session;
  };

  const http2 = (socket: Socket<Owner | undefined>, peer: SocketPeer) => (wake: () => void) => {
    const connection: Connection = new Connection(
      "server",
      {
        wake,
        request(stream, fields, end) {
          if (goawayChance > 0 && Math.random() < goawayChance) connection.drain();
          return mayRequest(socket) ? options.request(stream, fields, end, peer) : undefined;
        },
        respondedEarly: options.proxy ? resetLater : undefined,
      },
      connectionOptions,
    );
    peer.goAway = () => connection.drain();
    return connection;
  };

  const http1 =
    (socket: Socket<Owner | undefined>, peer: Peer) => (wake: () => void, session: () => Session) =>
      new Http1Connection(
        {
          wake,
          request: (exchange, fields, end) =>
            mayRequest(socket) ? options.request1?.(exchange, fields, end, peer) : undefined,
          upgrade(fields, rest, unsent, headerCasing) {
            if (!upgrades?.supports(fields.at(-1)!.toLowerCase(), fields)) return false;
            if (!mayRequest(socket)) return false;
            const tunnel = new Tunnel(socket, unsent);
            session().detach();
            setOwner(socket, tunnel);
            disown(session());
            upgrades.accept(tunnel, fields, rest, peer, headerCasing);
            return true;
          },
          pause: (paused) => void (paused ? socket.pause() : socket.resume()),
          raw: options.proxy && !tls ? rawSocketOf(socket) : undefined,
        },
        options.tls ? "https" : "http",
        { maxHead: connectionOptions.maxHeaderListSize, proxy: options.proxy },
      );

  /** Closes the connection, and returns false, if its certificate is needed and no longer valid. */
  const mayRequest = (socket: Socket<Owner | undefined>): boolean => {
    if (!tls?.clientCa || tls.admitUnverified) return true;
    const error = identities.get(socket)?.errorAt(Date.now());
    if (!error) return true;
    options.handshakeFailed?.(error, addressOf(socket));
    // The connection is still parsing its input.
    queueMicrotask(() => socket.terminate());
    return false;
  };

  /** One stream of etcd's API can carry new requests for as long as it is open. */
  const closeAtExpiry = (socket: Socket<Owner | undefined>, identity: ClientCertificate): void => {
    const check = (): void => {
      if (mayRequest(socket)) closeAtExpiry(socket, identity);
    };
    const delay = Math.min(identity.notAfter + 1 - Date.now(), MAX_TIMER_DELAY);
    expiryTimers.set(socket, setTimeout(check, Math.max(delay, 0)).unref());
  };

  /** Verifies a TLS client's handshake. Closes its connection, and returns false, if it is refused. */
  const admit = (socket: Socket<Owner | undefined>): boolean => {
    if (!tls || identities.has(socket)) return true;
    const identity = authenticateClient(socket, tls);
    if (identity instanceof Error) {
      options.handshakeFailed?.(identity, addressOf(socket));
      socket.terminate();
      return false;
    }
    identities.set(socket, identity);
    if (identity && !tls.admitUnverified) closeAtExpiry(socket, identity);
    return true;
  };

  const handler: SocketHandler<Owner | undefined> = {
    open(socket) {
      if (!unix) {
        socket.setNoDelay(true);
        if (options.tcpKeepAlive) socket.setKeepAlive(true, options.tcpKeepAlive);
      }
      undetected.add(socket);
      if (!options.tls && !options.request1) start(socket, 2);
    },
    handshake(socket, success, error) {
      if (!success) {
        const cause = error ? explainHandshakeError(error) : undefined;
        return options.handshakeFailed?.(cause, addressOf(socket));
      }
      if (!admit(socket)) return;
      if (!socket.data && (!options.request1 || socket.alpnProtocol === "h2")) start(socket, 2);
    },
    data(socket, chunk: Uint8Array) {
      if (socket.data) {
        // A proxy may free the chunk.
        const { length } = chunk;
        socket.data.data(chunk);
        if (options.proxy) flushIfLarge(length);
        return;
      }
      if (!admit(socket)) return;
      const detected = undetected.receive(socket, chunk);
      if (detected?.version === 2 && options.tls?.http1Only) socket.terminate();
      else if (detected)
        start(socket, options.request1 ? detected.version : 2)?.data(detected.bytes);
    },
    drain(socket) {
      socket.data?.onSocketDrain();
    },
    end(socket) {
      if (socket.data) socket.data.inputEnded();
      else socket.end();
    },
    close(socket, error) {
      const owner = socket.data;
      undetected.remove(socket);
      clearTimeout(expiryTimers.get(socket));
      if (!owner) return;
      owner.onSocketClosed(error);
      disown(owner);
    },
    error(socket, error) {
      socket.data?.onSocketClosed(error);
    },
  };
  if (unix) await removeStaleSocket(address.unix);
  const listener = runtime.listen(address, handler, {
    tls: tls && serverTls(tls),
    certificateFor: options.certificateFor,
    reusePort: options.reusePort,
  });
  const bound = unix ? address : { host: address.host, port: listener.port };
  const drain = () => {
    if (closing) return;
    closing = true;
    listener.stop(false);
    undetected.close();
    if (unix) removeSocket(address.unix);
    for (const owner of owners) owner.connection.drain();
  };
  const changeTls = (changed: Partial<TlsServerOptions>): void => {
    if (closing || !tls) return;
    tls = { ...tls, ...changed };
    listener.useTls(serverTls(tls));
  };
  return {
    address: bound,
    async useCertificate(pair) {
      if (!new X509Certificate(pair.cert).checkPrivateKey(createPrivateKey(pair.key)))
        throw new Error("private key does not match public key");
      changeTls(pair);
    },
    async useClientCa(clientCa) {
      changeTls({ clientCa });
      undetected.close();
      for (const owner of owners) owner.connection.drain();
    },
    useLimits(changed) {
      connectionOptions = { ...options, ...changed };
      timeouts.useLimits(changed.limits ?? {});
    },
    suspendHttp2(isSuspended) {
      isHttp2Suspended = isSuspended;
      if (!isSuspended) return;
      for (const owner of owners) if (owner.connection instanceof Connection) owner.terminate();
    },
    drain,
    async close(grace = 0) {
      if (isClosed) return;
      isClosed = true;
      drain();
      if (owners.size === 0) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      allClosed = resolve;
      const graceTimer = setTimeout(() => {
        for (const owner of owners) {
          if (owner instanceof Session) owner.close();
          else owner.terminate();
          // Bun reports the close of a half-closed socket only seconds later.
          owner.onSocketClosed();
        }
        resolve();
      }, grace);
      await promise;
      clearTimeout(graceTimer);
    },
  };
}

/** Removes a dead process's socket file. A live socket is kept, so that listen fails. */
async function removeStaleSocket(path: string): Promise<void> {
  try {
    const socket = await runtime.connect({ unix: path }, { data() {} });
    socket.close();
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
