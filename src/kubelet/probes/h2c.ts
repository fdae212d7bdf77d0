// A GET in HTTP/2 without TLS, with prior knowledge (RFC 9113, section 3.3), on a connection of its
// own.

import { Readable } from "node:stream";
import { fieldValue } from "../../rpc/model/fields.ts";
import { dial } from "../../rpc/transport/client.ts";
import type { ProbeRequest, ProbeResponse } from "./http1.ts";

/**
 * Headers that are not sent: HTTP/2 forbids connection-specific headers (RFC 9113, section 8.2.2),
 * and :authority replaces Host.
 */
const omitted = new Set(["connection", "host", "keep-alive", "proxy-connection", "upgrade"]);

function fieldsOf({ authority, path, headers }: ProbeRequest): string[] {
  const named = Object.entries(headers).flatMap(([name, values]) =>
    omitted.has(name.toLowerCase())
      ? []
      : [values].flat().flatMap((value) => [name.toLowerCase(), value]),
  );
  return [
    ":method",
    "GET",
    ":scheme",
    "http",
    ":authority",
    [headers.Host ?? authority].flat()[0]!,
    ":path",
    path,
    ...named,
  ];
}

export function h2cGet(request: ProbeRequest): Promise<ProbeResponse> {
  const { host, port, signal } = request;
  const { promise, resolve, reject } = Promise.withResolvers<ProbeResponse>();
  // The flow control window is never replenished, because a probe reads less than one window.
  const body = new Readable({ read() {}, signal }).on("error", reject);
  const send = async (): Promise<void> => {
    const { connection, terminate } = await dial({ host, port }, { signal });
    if (body.destroyed) return terminate();
    body.once("close", terminate);
    connection.request(fieldsOf(request), true, {
      headers(fields, end) {
        // Trailers have no status.
        const status = Number(fieldValue(fields, ":status"));
        if (status >= 200)
          resolve({
            status,
            location: fieldValue(fields, "location"),
            body,
            [Symbol.dispose]: () => void body.destroy(),
          });
        if (end) body.push(null);
      },
      data(data, end) {
        if (data.length > 0) body.push(Buffer.from(data));
        if (end) body.push(null);
      },
      failed: ({ error }) => void body.destroy(error),
    });
  };
  send().catch((error: Error) => body.destroy(error));
  return promise;
}
