// A request in the form in which a reverse proxy forwards it, whichever version of HTTP brought it.
import { HOST, NAME, NO_VALUE, TARGET } from "../http1/syntax.ts";

export interface ProxyRequest {
  method: string;
  /** With the query. */
  path: string;
  authority: string;
  /** Lower-case names and values in turn. */
  headers: string[];
}

/**
 * HTTP/2 allows what would mean something else in HTTP/1.1, such as a space in the method or path,
 * so this returns undefined for every request that could not be written in HTTP/1.1 as it is.
 * @param fields as a server of this package hands them to its handler
 */
export function readRequest(fields: readonly string[]): ProxyRequest | undefined {
  let [method, path] = ["", ""];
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
        // HTTP/2 may split them (RFC 9113, section 8.2.3).
        if (cookieAt >= 0 && !NO_VALUE.test(value)) {
          headers[cookieAt] += `; ${value}`;
          continue;
        }
        cookieAt = headers.length + 1;
    }
    if (NO_VALUE.test(value)) return undefined;
    headers.push(name, value);
  }
  authority ??= "";
  return NAME.test(method) && method !== "CONNECT" && TARGET.test(path) && HOST.test(authority)
    ? { method, path, authority, headers }
    : undefined;
}
