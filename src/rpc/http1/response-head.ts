// The head of a response (RFC 9112, sections 4 to 6). Ambiguous framing is an error:
// on a pooled connection, it could hand one client the response of another.
import { withoutFields } from "../model/fields.ts";
import { INVALID_VALUE, lineEnd, NAME, tokens, trimmed } from "./syntax.ts";

export interface ResponseHead {
  /** :status, then the end-to-end fields. A 101 also has "upgrade". */
  readonly fields: string[];
  readonly status: number;
  /** The connection may be reused. */
  readonly keepAlive: boolean;
  /** Bytes of the body, if the request's method and the status allow one. "close": it ends with the connection. */
  readonly length: number | "chunked" | "close";
}

const STATUS_LINE = /^HTTP\/1\.[01] [1-9]\d\d(?: |\r|$)/;
const LENGTH = /^\d{1,15}$/;

/**
 * @param text Latin-1, without the empty line at its end
 * @throws {Error} if the head is malformed
 */
export function readResponseHead(text: string): ResponseHead {
  if (!STATUS_LINE.test(text)) throw new Error("malformed HTTP response");
  const status = text.slice(9, 12);
  const fields = [":status", status];
  const isHttp10 = text[7] === "0";
  let keepAlive = !isHttp10;
  let chunked = false;
  let length: number | undefined;
  let options: string[] | undefined;
  for (let end = lineEnd(text, 0), at = end + 2; at < text.length; at = end + 2) {
    end = lineEnd(text, at);
    const colon = text.indexOf(":", at);
    const rawName = colon < 0 || colon > end ? "" : text.slice(at, colon);
    const value = trimmed(text, colon + 1, end);
    if (!NAME.test(rawName) || INVALID_VALUE.test(value)) throw new Error("malformed header field in the response");
    const name = rawName.toLowerCase();
    switch (name) {
      case "content-length":
        if (!LENGTH.test(value) || (length !== undefined && length !== Number(value))) throw new Error("malformed Content-Length");
        if (length === undefined) fields.push(name, value);
        length = Number(value);
        break;
      case "transfer-encoding":
        if (chunked || isHttp10 || value.toLowerCase() !== "chunked") throw new Error("unsupported Transfer-Encoding");
        chunked = true;
        break;
      case "connection":
        if (value !== "keep-alive") options = [...(options ?? []), ...tokens(value)];
        break;
      case "upgrade":
        if (status === "101") fields.push(name, value);
        break;
      case "keep-alive":
      case "proxy-connection":
      case "te":
      case "trailer":
        break;
      default:
        fields.push(name, value);
    }
  }
  if (chunked && length !== undefined) throw new Error("the response has both Content-Length and Transfer-Encoding");
  const named = options;
  if (named?.includes("close")) keepAlive = false;
  return {
    fields: named ? withoutFields(fields, (name) => name !== ":status" && name !== "upgrade" && named.includes(name)) : fields,
    status: Number(status),
    keepAlive,
    length: chunked ? "chunked" : (length ?? "close"),
  };
}
