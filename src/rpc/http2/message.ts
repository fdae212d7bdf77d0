// Validates header sections (RFC 9113, sections 8.2 and 8.3). The HPACK decoder checks the
// characters of names and values.

/** Returned in place of a body length if the section is malformed. */
export const MALFORMED = -2;
/** Returned if the section has no content-length. */
export const UNKNOWN_LENGTH = -1;

const connectionFields = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

const isPseudo = (name: string) => name.charCodeAt(0) === 58;
const isSpace = (code: number) => code === 32 || code === 9;

/**
 * Validates the fields after the pseudo-headers. Returns the content-length, UNKNOWN_LENGTH or
 * MALFORMED.
 */
function checkRegularFields(fields: readonly string[], from: number): number {
  let length = UNKNOWN_LENGTH;
  for (let i = from; i < fields.length; i += 2) {
    const name = fields[i]!;
    if (isPseudo(name) || connectionFields.has(name)) return MALFORMED;
    const value = fields[i + 1]!;
    if (name === "te" && value !== "trailers") return MALFORMED;
    if (name !== "content-length") continue;
    if (!/^\d{1,15}$/.test(value) || (length >= 0 && length !== Number(value))) return MALFORMED;
    length = Number(value);
  }
  return length;
}

function validPath(path: string, method: string): boolean {
  return path.charCodeAt(0) === 47 || (path === "*" && method === "OPTIONS");
}

/**
 * Validates a request's header section. Returns the content-length, UNKNOWN_LENGTH or MALFORMED.
 */
export function checkRequest(fields: readonly string[]): number {
  let method: string | undefined;
  let scheme: string | undefined;
  let path: string | undefined;
  let authority: string | undefined;
  let i = 0;
  for (; i < fields.length && isPseudo(fields[i]!); i += 2) {
    const value = fields[i + 1]!;
    switch (fields[i]) {
      case ":method":
        if (method !== undefined) return MALFORMED;
        method = value;
        break;
      case ":scheme":
        if (scheme !== undefined) return MALFORMED;
        scheme = value;
        break;
      case ":path":
        if (path !== undefined) return MALFORMED;
        path = value;
        break;
      case ":authority":
        if (authority !== undefined) return MALFORMED;
        authority = value;
        break;
      default:
        return MALFORMED;
    }
  }
  if (!method) return MALFORMED;
  if (
    method === "CONNECT"
      ? scheme !== undefined || path !== undefined || !authority
      : !scheme || !path || !validPath(path, method)
  ) {
    return MALFORMED;
  }
  // Only leading whitespace is rejected, because Go clients send trailing spaces, for example in
  // user-agent. Responses are not checked, because servers send a grpc-message that ends in a
  // space.
  for (let at = i + 1; at < fields.length; at += 2) {
    const value = fields[at]!;
    if (value.length > 0 && isSpace(value.charCodeAt(0))) return MALFORMED;
  }
  return checkRegularFields(fields, i);
}

/** Like checkRequest, for a response. HTTP/2 has no 101 (section 8.6). */
export function checkResponse(fields: readonly string[]): number {
  if (fields[0] !== ":status" || !/^[1-5][0-9][0-9]$/.test(fields[1]!) || fields[1] === "101")
    return MALFORMED;
  return checkRegularFields(fields, 2);
}

export function malformedTrailers(fields: readonly string[], end: boolean): boolean {
  return !end || checkRegularFields(fields, 0) === MALFORMED;
}

/**
 * Whether a header list has more bytes than `limit`, as SETTINGS_MAX_HEADER_LIST_SIZE counts them
 * (section 6.5.2).
 */
export function exceedsHeaderListSize(fields: readonly string[], limit: number): boolean {
  if (limit === Number.POSITIVE_INFINITY) return false;
  let size = 16 * fields.length;
  for (const text of fields) size += text.length;
  return size > limit;
}
