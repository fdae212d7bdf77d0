// HTTP/2 clients over TCP, TLS and unix sockets.

import type { Socket as NodeSocket } from "node:net";
import { withResolvedAddress } from "../../platform/runtime/lookup.ts";
import type { Socket, SocketHandler } from "../../platform/runtime/model/sockets.ts";
import { runtime } from "../../platform/runtime/runtime.ts";
import {
  adoptSocket,
  connectSocket,
  type OpenTcp,
} from "../../platform/runtime/verified-socket.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { Connection } from "../http2/connection.ts";
import type { ConnectionEvents, ConnectionOptions } from "../http2/options.ts";
import type { Address, TlsClientOptions } from "../model/types.ts";
import { type Keepalive, Session } from "./session.ts";
import { clientTls } from "./tls.ts";

/** Opens and verifies a connection by another route, such as a proxy. `tls` is then not used. */
export type Connect = () => Promise<NodeSocket>;

export interface DialOptions extends ConnectionOptions {
  tls?: TlsClientOptions;
  connect?: Connect | undefined;
  openTcp?: OpenTcp | undefined;
  /** Offers HTTP/1.1 too, so that a server without HTTP/2 is told apart: see `LacksHttp2`. */
  negotiates?: boolean;
  keepalive?: Keepalive;
  /** Milliseconds until the attempt fails. Default 20 000. */
  connectTimeout?: number;
  settings?: ConnectionEvents["settings"];
  goingAway?: ConnectionEvents["goingAway"];
  streamEnded?: ConnectionEvents["streamEnded"];
  /** Aborts the attempt. It has no effect on an established connection. */
  signal?: AbortSignal | undefined;
  clock?: Clock;
}

export interface Http2Client {
  readonly connection: Connection;
  readonly socket: Pick<Socket<undefined>, "ref" | "unref" | "setKeepAlive">;
  /** Closes the socket at once; streams fail. */
  close(): void;
}

export class LacksHttp2 extends Error {
  constructor() {
    super("the server has not chosen HTTP/2");
  }
}

const CLOSED_AFTER_HANDSHAKE =
  "the connection was closed after the TLS handshake; the server may require another client certificate";

/** Connects, and resolves once the peer's SETTINGS prove that it speaks HTTP/2. */
export async function dial(address: Address, options: DialOptions = {}): Promise<Http2Client> {
  const { connectTimeout = 20_000, signal, clock = realClock } = options;
  signal?.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<Http2Client>();
  let session: Session | undefined;
  let settled = false;
  let hasFailed = false;
  const fail = (error: Error) => {
    hasFailed = true;
    settled = true;
    // With TLS 1.3, a server checks the client's certificate after the client's handshake has ended.
    const isRejected = options.tls && session && /closed|ECONNRESET|EPIPE/.test(error.message);
    reject(isRejected ? new Error(CLOSED_AFTER_HANDSHAKE, { cause: error }) : error);
  };

  const start = (socket: Socket<undefined>): void => {
    const connection = new Connection(
      "client",
      {
        wake: () => created.wake(),
        settings() {
          if (!settled) {
            settled = true;
            timer.cancel();
            resolve({ connection, socket, close: () => created.close() });
          }
          options.settings?.();
        },
        goingAway(clean, reason) {
          if (!settled) fail(new Error(reason));
          options.goingAway?.(clean, reason);
        },
        streamEnded: options.streamEnded,
      },
      options,
    );
    const created = new Session(socket, connection);
    session = created;
    if (options.keepalive) created.keepAlive(options.keepalive, clock);
    created.wake();
  };

  const handler: SocketHandler<undefined> = {
    open(socket) {
      if (!("unix" in address)) socket.setNoDelay(true);
      if (!options.tls || options.connect) start(socket);
    },
    handshake(socket, success, error) {
      if (!success) return fail(error ?? new Error("TLS handshake failed"));
      if (!options.negotiates || socket.alpnProtocol === "h2") return start(socket);
      fail(new LacksHttp2());
      socket.close();
    },
    data(_, chunk: Uint8Array) {
      session?.data(chunk);
    },
    drain() {
      session?.onSocketDrain();
    },
    close(_, error) {
      session?.onSocketClosed(error);
      if (!settled) fail(error ?? new Error("the connection was closed"));
    },
    error(_, error) {
      session?.onSocketClosed(error);
      if (!settled) fail(error);
    },
  };
  let opened: Socket<undefined> | undefined;
  const giveUp = (error: Error): void => {
    if (settled) return;
    fail(error);
    opened?.terminate();
  };
  const abort = (): void => giveUp(signal?.reason);
  signal?.addEventListener("abort", abort);
  const timer = clock.after(connectTimeout, () =>
    giveUp(
      Object.assign(new Error(`no HTTP/2 connection within ${connectTimeout} ms`), {
        name: "ConnectTimeout",
      }),
    ),
  );
  try {
    const connecting = options.connect
      ? options.connect().then((socket) => adoptSocket(socket, handler))
      : "unix" in address
        ? runtime.connect(address, handler)
        : withResolvedAddress(address.host, address.port, async (host) =>
            connectSocket(
              { host, port: address.port },
              handler,
              options.tls && {
                ...clientTls(options.tls, address.host),
                ...(options.negotiates && { protocols: ["h2", "http/1.1"] }),
              },
              options.openTcp &&
                (await options.openTcp({ host, port: address.port }, connectTimeout)),
            ),
          );
    connecting.then(
      (created) => {
        opened = created;
        if (hasFailed) created.terminate();
      },
      (error) => fail(error as Error),
    );
    return await promise;
  } finally {
    signal?.removeEventListener("abort", abort);
    timer.cancel();
  }
}
