// HTTP/1.1 clients over TCP and TLS.

import { withResolvedAddress } from "../../platform/runtime/lookup.ts";
import type { Socket, SocketHandler } from "../../platform/runtime/model/sockets.ts";
import {
  adoptSocket,
  connectSocket,
  type OpenTcp,
} from "../../platform/runtime/verified-socket.ts";
import { Http1Client } from "../http1/client.ts";
import type { TlsClientOptions } from "../model/types.ts";
import type { Connect } from "./client.ts";
import { flushIfLarge } from "./flush.ts";
import { rawSocketOf } from "./raw-socket.ts";
import { Session } from "./session.ts";
import { clientTls } from "./tls.ts";

export interface Http1DialOptions {
  tls?: TlsClientOptions | undefined;
  connect?: Connect | undefined;
  openTcp?: OpenTcp | undefined;
  /** Milliseconds until the attempt fails. */
  connectTimeout: number;
  /** The connection can take another request. */
  onIdle(connection: Http1Client): void;
  onClosed(connection: Http1Client): void;
}

/** Connects. Rejects with the socket's or the TLS handshake's error. */
export function dialHttp1(
  host: string,
  port: number,
  options: Http1DialOptions,
): Promise<Http1Client> {
  const { promise, resolve, reject } = Promise.withResolvers<Http1Client>();
  const { tls, connectTimeout } = options;
  let session: Session<Http1Client> | undefined;
  let opened: Socket<undefined> | undefined;
  let failed = false;
  const fail = (error: Error) => {
    if (session) return session.onSocketClosed(error);
    failed = true;
    clearTimeout(timer);
    reject(error);
    opened?.terminate();
  };
  const timer = setTimeout(
    () => fail(new Error(`no connection within ${connectTimeout} ms`)),
    connectTimeout,
  );

  const start = (socket: Socket<undefined>) => {
    clearTimeout(timer);
    const connection: Http1Client = new Http1Client({
      wake: () => created.wake(),
      idle: () => options.onIdle(connection),
      onClosed() {
        created.detach();
        options.onClosed(connection);
        // A reset would make the server log an error for every connection that was merely idle.
        if (connection.backlog > 0) socket.terminate();
        else socket.close();
      },
      pause: (paused) => void (paused ? socket.pause() : socket.resume()),
      raw: tls ? undefined : rawSocketOf(socket),
    });
    const created = new Session(socket, connection);
    session = created;
    resolve(connection);
  };

  const handler: SocketHandler<undefined> = {
    open(socket) {
      opened = socket;
      if (failed) return socket.terminate();
      socket.setNoDelay(true);
      if (!tls || options.connect) start(socket);
    },
    handshake(socket, success, error) {
      if (failed) return;
      if (success) start(socket);
      else fail(error ?? new Error("TLS handshake failed"));
    },
    data(_, chunk: Uint8Array) {
      // The listener may free the chunk.
      const { length } = chunk;
      session?.data(chunk);
      flushIfLarge(length);
    },
    drain: () => session?.onSocketDrain(),
    end: () => session?.inputEnded(),
    close: (_, error) =>
      session
        ? session.onSocketClosed(error)
        : fail(error ?? new Error("the connection was closed")),
    error: (_, error) => fail(error),
  };
  const connect = async () =>
    options.connect
      ? adoptSocket(await options.connect(), handler)
      : withResolvedAddress(host, port, async (ip) =>
          connectSocket(
            { host: ip, port },
            handler,
            tls && clientTls(tls, host, "http/1.1"),
            options.openTcp && (await options.openTcp({ host: ip, port }, connectTimeout)),
          ),
        );
  connect().catch(fail);
  return promise;
}
