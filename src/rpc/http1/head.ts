// Parses the head of a request (RFC 9112, sections 2 to 6). Ambiguous requests are rejected, to
// prevent request smuggling.
import { Http1Error } from "./error.ts";
import { FieldLineReader } from "./field-lines.ts";
import type { HeaderCasing } from "./names.ts";
import { HOST, lineEnd, tokens } from "./syntax.ts";

export interface Head {
  /**
   * In HTTP/2 form: :method, :scheme, :path, :authority, then alternating lower-case names and
   * values.
   */
  readonly fields: string[];
  readonly headerCasing: HeaderCasing;
  readonly method: string;
  /** The minor version. HTTP/1.0 has no chunked encoding. */
  readonly minor: 0 | 1;
  /** The connection may be used again. */
  readonly keepAlive: boolean;
  /** Bytes of the body. */
  readonly length: number | "chunked";
  /** The client waits for 100 (Continue) before it sends the body (RFC 9110, section 10.1.1). */
  readonly expectsContinue: boolean;
  /** The protocol to upgrade to. */
  readonly upgrade: string | undefined;
  /** The fields that Connection names as being for this hop only (RFC 9110, section 7.6.1). */
  readonly hopByHop: ReadonlySet<string> | undefined;
}

const MAX_FIELDS = 1000;
const REQUEST_LINE = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+ [\x21-\x7e\x80-\xff]+ HTTP\/\d\.\d(?:\r\n|$)/;
const ABSOLUTE = /^https?:\/\/([^/?#]+)(.*)$/i;

/**
 * @param text Latin-1, without the empty line at its end
 * @throws {Http1Error} for a head that is malformed, or can't be served
 */
export function readHead(text: string, scheme: string): Head {
  if (!REQUEST_LINE.test(text)) throw new Http1Error(400, "malformed request line");
  const end = lineEnd(text, 0);
  const method = text.slice(0, text.indexOf(" "));
  const target = text.slice(method.length + 1, end - " HTTP/1.1".length);
  if (text[end - 3] !== "1") throw new Http1Error(505, "unsupported protocol version");
  // A higher minor version is compatible (RFC 9110, section 2.5).
  const minor = text[end - 1] === "0" ? 0 : 1;
  const fields = [":method", method, ":scheme", scheme, ":path", "", ":authority", ""];
  const headerCasing: string[] = [];
  let close = minor === 0;
  let wantsUpgrade = false;
  let chunked = false;
  let expects = false;
  let upgrade: string | undefined;
  let length: number | undefined;
  let host: string | undefined;
  let hopByHop: Set<string> | undefined;
  const lines = new FieldLineReader(text, end + 2);
  for (let count = 1; !lines.done; count++) {
    if (count > MAX_FIELDS) throw new Http1Error(431, "too many fields");
    const field = lines.read();
    if (!field) throw new Http1Error(400, "malformed field");
    const name = field.lowerCase;
    const { value } = lines;
    switch (name) {
      case "host":
        if (host !== undefined || !HOST.test(value))
          throw new Http1Error(400, "malformed Host field");
        host = value;
        break;
      case "connection":
        for (const token of tokens(value)) {
          if (token === "close") close = true;
          else if (token === "keep-alive" && minor === 0) close = false;
          else if (token === "upgrade") wantsUpgrade = true;
          else if (token !== "keep-alive") {
            hopByHop ??= new Set();
            hopByHop.add(token);
          }
        }
        break;
      case "transfer-encoding":
        if (chunked || minor === 0) throw new Http1Error(400, "malformed transfer-encoding");
        if (value.toLowerCase() !== "chunked") throw new Http1Error(501, "unknown transfer coding");
        chunked = true;
        break;
      case "content-length":
        if (!/^\d{1,15}$/.test(value) || length !== undefined)
          throw new Http1Error(400, "malformed content-length");
        length = Number(value);
        fields.push(name, value);
        break;
      case "expect":
        if (value.toLowerCase() !== "100-continue")
          throw new Http1Error(417, "unknown expectation");
        expects = minor === 1;
        break;
      case "upgrade":
        upgrade = value;
        break;
      case "keep-alive":
      case "proxy-connection":
      case "te":
        break;
      default:
        fields.push(name, value);
        headerCasing.push(name, field.asReceived);
    }
  }
  if (chunked && length !== undefined)
    throw new Http1Error(400, "content-length and transfer-encoding");
  if (minor === 1 && host === undefined) throw new Http1Error(400, "no Host field");
  const { path, authority } = targetOf(method, target, host ?? "");
  fields[5] = path;
  fields[7] = authority;
  return {
    fields,
    headerCasing,
    method,
    minor,
    keepAlive: !close,
    length: chunked ? "chunked" : (length ?? 0),
    expectsContinue: expects && (chunked || (length ?? 0) > 0),
    upgrade: wantsUpgrade && minor === 1 ? upgrade : undefined,
    hopByHop,
  };
}

/** Parses a request target in origin, asterisk or absolute form (RFC 9112, section 3.2). */
function targetOf(
  method: string,
  target: string,
  host: string,
): { path: string; authority: string } {
  if (target.charCodeAt(0) === 47 || (target === "*" && method === "OPTIONS"))
    return { path: target, authority: host };
  const [, authority, rest = ""] = ABSOLUTE.exec(target) ?? [];
  if (authority === undefined || !HOST.test(authority))
    throw new Http1Error(400, "malformed target");
  return { path: rest.startsWith("/") ? rest : `/${rest}`, authority };
}
