// Sends a probe's GET in HTTP/2, on a connection of its own.

import type { Socket } from "node:net";
import { type Field, fieldOf, type Hop } from "../../platform/http/request.ts";
import { responseOf } from "../../platform/http/socket-engine.ts";
import { dial } from "../../rpc/transport/client.ts";

/**
 * Headers that are not sent: HTTP/2 forbids connection-specific headers (RFC 9113, section 8.2.2),
 * and :authority replaces Host.
 */
const omitted = new Set(["connection", "host", "keep-alive", "proxy-connection", "upgrade"]);

function fieldsOf({ url, fields, target = url.pathname + url.search }: Hop): string[] {
  return [
    [":method", "GET"],
    [":scheme", url.protocol.slice(0, -1)],
    [":authority", fieldOf(fields, "host") ?? url.host],
    [":path", target],
    ...fields.filter(([name, value]) => !omitted.has(name) && (value || name !== "user-agent")),
  ].flat();
}

export async function sendInHttp2(hop: Hop, socket: Socket): Promise<Response> {
  const signal = hop.signal ?? undefined;
  const { promise, resolve, reject } = Promise.withResolvers<Response>();
  let body!: ReadableStreamDefaultController<Uint8Array>;
  let isOpen = true;
  const finish = (settle?: () => void): void => {
    if (isOpen) settle?.();
    isOpen = false;
    signal?.removeEventListener("abort", abort);
    socket.destroy();
  };
  const fail = (error: unknown): void => {
    reject(error);
    finish(() => body.error(error));
  };
  const abort = (): void => fail(signal?.reason);
  // The flow control window is never replenished, because a probe reads less than one window.
  const stream = new ReadableStream<Uint8Array>({
    start(controller) {
      body = controller;
    },
    cancel: () => finish(),
  });
  const address = { host: hop.url.hostname, port: socket.remotePort ?? 0 };
  const { connection } = await dial(address, { signal, connect: async () => socket });
  signal?.addEventListener("abort", abort);
  connection.request(fieldsOf(hop), true, {
    headers(list, end) {
      // Trailers have no status.
      const status = list[0] === ":status" ? Number(list[1]) : 0;
      const fields = list.flatMap((name, i): Field[] => (i % 2 ? [] : [[name, list[i + 1]!]]));
      if (status >= 200)
        resolve(responseOf({ status, statusText: "", fields: fields.slice(1) }, stream));
      if (end) finish(() => body.close());
    },
    data(data, end) {
      if (isOpen && data.length > 0) body.enqueue(new Uint8Array(data));
      if (end) finish(() => body.close());
    },
    failed: ({ error }) => fail(error),
  });
  if (signal?.aborted) abort();
  return await promise;
}
