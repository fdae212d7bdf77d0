// Go's HTTP server adds a Content-Type to a response without one (net/http.DetectContentType), and
// some clients need it.

import { Buffer } from "../../platform/buffer.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import type { RelayResponse } from "../../rpc/proxy/relay.ts";

const SNIFFED_BYTES = 512;
/**
 * How long to wait for the first body chunk before sending the headers anyway, in milliseconds.
 * Matches upstream's proxy.
 */
const FLUSH_INTERVAL = 200;

/** The common signatures of https://mimesniff.spec.whatwg.org, matched against Latin-1 text. */
const signatures: readonly (readonly [start: RegExp, type: string])[] = [
  [
    /^[\t\n\f\r ]*<(!DOCTYPE HTML|HTML|HEAD|SCRIPT|IFRAME|H1|DIV|FONT|TABLE|A|STYLE|TITLE|B|BODY|BR|P|!--)[ >]/i,
    "text/html; charset=utf-8",
  ],
  [/^[\t\n\f\r ]*<\?xml/, "text/xml; charset=utf-8"],
  [/^%PDF-/, "application/pdf"],
  [/^GIF8[79]a/, "image/gif"],
  [/^\x89PNG\r\n/, "image/png"],
  [/^\xff\xd8\xff/, "image/jpeg"],
  [/^RIFF.{4}WEBPVP/s, "image/webp"],
];

const isBinary = (byte: number): boolean => byte < 32 && ![9, 10, 12, 13, 27].includes(byte);

function detect(chunk: Uint8Array): string {
  const start = Buffer.from(chunk.subarray(0, SNIFFED_BYTES));
  const known = signatures.find(([pattern]) => pattern.test(start.toString("latin1")));
  return (
    known?.[1] ?? (start.some(isBinary) ? "application/octet-stream" : "text/plain; charset=utf-8")
  );
}

export async function withContentType(response: RelayResponse): Promise<RelayResponse> {
  const { status, headers } = response;
  if (fieldValue(headers, "content-type") !== undefined || fieldValue(headers, "content-encoding"))
    return response;
  const reader = response.body.getReader();
  let peeked: ReturnType<typeof reader.read> | undefined = reader.read();
  const first = await (fieldValue(headers, "content-length")
    ? peeked
    : waitAtMost(peeked, FLUSH_INTERVAL));
  const body = new ReadableStream<Uint8Array>({
    async pull(out) {
      const { done, value } = await (peeked ?? reader.read());
      peeked = undefined;
      if (done) out.close();
      else out.enqueue(value);
    },
    cancel: (reason) => reader.cancel(reason),
  });
  return {
    status,
    headers: first?.value ? [...headers, "content-type", detect(first.value)] : headers,
    body,
  };
}
