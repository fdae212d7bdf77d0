// A request to forward, independent of its HTTP version.
import { HOST, INVALID_VALUE, NAME, TARGET } from "../http1/syntax.ts";

export interface ProxyRequest {
  method: string;
  /** The path, including the query. */
  path: string;
  authority: string;
  /** Alternating lower-case names and values. */
  headers: string[];
}

/**
 * Returns undefined for a request that HTTP/1.1 cannot represent. HTTP/2 allows a space in the
 * path, for example.
 * @param fields as this package's servers pass them to a handler
 */
export function readRequest(fields: readonly string[]): ProxyRequest | undefined {
  let method = "";
  let path = "";
  let authority: string | undefined;
  let cookieAt = -1;
  let hasLength = false;
  const headers: string[] = [];
  for (let i = 0; i < fields.length; i += 2) {
    const name = fields[i]!;
    const value = fields[i + 1]!;
    switch (name) {
      case ":method":
        method = value;
        continue;
      case ":path":
        path = value;
        continue;
      case ":authority":
      case "host":
        if (authority !== undefined && authority !== value) return undefined;
        authority = value;
        continue;
      case ":scheme":
      case "expect":
      case "proxy-authorization":
      case "trailer":
        continue;
      case "content-length":
        if (hasLength) continue;
        hasLength = true;
        break;
      case "cookie":
        // HTTP/2 may split the Cookie header into several fields (RFC 9113, section 8.2.3).
        if (cookieAt >= 0 && !INVALID_VALUE.test(value)) {
          headers[cookieAt] += `; ${value}`;
          continue;
        }
        cookieAt = headers.length + 1;
    }
    if (INVALID_VALUE.test(value)) return undefined;
    headers.push(name, value);
  }
  authority ??= "";
  return NAME.test(method) && method !== "CONNECT" && TARGET.test(path) && HOST.test(authority)
    ? { method, path, authority, headers }
    : undefined;
}
