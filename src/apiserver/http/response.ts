import { Buffer } from "../../platform/buffer.ts";
import type { Incoming } from "./incoming.ts";
import { Reply, type Sink } from "./reply.ts";

/**
 * Converts a Reply to a standard Response for an in-process client.
 * @param onShutdown see {@link Sink.onShutdown}; by default, a stream lasts until its reader
 *   cancels
 */
export function responseOf(
  reply: Response,
  incoming: Incoming,
  onShutdown: Sink["onShutdown"] = () => () => undefined,
): Response {
  if (!(reply instanceof Reply)) return reply;
  const { code: status, headerFields, payload } = reply;
  // Header values are byte strings, so non-ASCII text is encoded as UTF-8.
  const headers = Object.entries(headerFields).flatMap(([name, values]) =>
    [values].flat().map((value): [string, string] => [name, Buffer.from(value).toString("latin1")]),
  );
  if (typeof payload !== "function") {
    const whole =
      payload instanceof Uint8Array || typeof payload !== "object"
        ? payload
        : Buffer.concat(payload as Uint8Array[]);
    return new Response(whole as BodyInit | undefined, { status, headers });
  }
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const writer = writable.getWriter();
  // A cancelled reader counts as a client disconnect.
  writer.closed.catch(() => incoming.bodyReader.failed());
  const sink = {
    signal: incoming.signal,
    flush() {},
    onShutdown,
    write: (chunk: Uint8Array | string) =>
      writer.write(typeof chunk === "string" ? Buffer.from(chunk) : chunk),
  };
  payload(sink)
    .then(
      () => writer.close(),
      (error) => writer.abort(error),
    )
    .catch(() => incoming.bodyReader.failed());
  return new Response(readable, { status, headers });
}
