// The head of a response (RFC 9112, sections 4 to 6). Ambiguous framing is an error:
// on a pooled connection, it could hand one client the response of another.
import { withoutFields } from "../model/fields.ts";
import { FieldLineReader } from "./field-lines.ts";
import type { HeaderCasing } from "./names.ts";
import { lineEnd, tokens } from "./syntax.ts";

export interface ResponseHead {
  /** :status, then the end-to-end fields. A 101 also has "upgrade". */
  readonly fields: string[];
  readonly headerCasing: HeaderCasing;
  readonly status: number;
  /** The connection may be reused. */
  readonly keepAlive: boolean;
  /**
   * The body length in bytes, if the method and status allow a body. "close" means that the body
   * ends when the connection closes.
   */
  readonly length: number | "chunked" | "close";
}

const STATUS_LINE = /^HTTP\/1\.\d +[1-9]\d\d(?: |\r|$)/;
const MAX_FIELDS = 1000;
const LENGTH = /^\d{1,15}$/;

/**
 * @param text Latin-1, without the empty line at its end
 * @throws {Error} if the head is malformed
 */
export function readResponseHead(text: string): ResponseHead {
  if (!STATUS_LINE.test(text)) throw new Error("malformed HTTP response");
  let statusAt = 9;
  while (text[statusAt] === " ") statusAt++;
  const status = text.slice(statusAt, statusAt + 3);
  const fields = [":status", status];
  const headerCasing: string[] = [];
  const isHttp10 = text[7] === "0";
  let keepAlive = !isHttp10;
  let chunked = false;
  let length: number | undefined;
  let options: Set<string> | undefined;
  const lines = new FieldLineReader(text, lineEnd(text, 0) + 2);
  for (let count = 1; !lines.done; count++) {
    if (count > MAX_FIELDS) throw new Error("the response has too many header fields");
    const field = lines.read();
    if (!field) throw new Error("malformed header field in the response");
    const name = field.lowerCase;
    const { value } = lines;
    switch (name) {
      case "content-length":
        if (!LENGTH.test(value) || (length !== undefined && length !== Number(value)))
          throw new Error("malformed Content-Length");
        if (length === undefined) fields.push(name, value);
        length = Number(value);
        break;
      case "transfer-encoding":
        if (chunked || isHttp10 || value.toLowerCase() !== "chunked")
          throw new Error("unsupported Transfer-Encoding");
        chunked = true;
        break;
      case "connection":
        if (value === "keep-alive") break;
        options ??= new Set();
        for (const token of tokens(value)) options.add(token);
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
        headerCasing.push(name, field.asReceived);
    }
  }
  if (chunked && length !== undefined)
    throw new Error("the response has both Content-Length and Transfer-Encoding");
  const hopByHop = options;
  if (hopByHop?.has("close")) keepAlive = false;
  return {
    fields: hopByHop
      ? withoutFields(
          fields,
          (name) => name !== ":status" && name !== "upgrade" && hopByHop.has(name),
        )
      : fields,
    headerCasing,
    status: Number(status),
    keepAlive,
    length: chunked ? "chunked" : (length ?? "close"),
  };
}
