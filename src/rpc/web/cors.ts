// CORS for gRPC-Web and Connect (Fetch, section 3.2).

import type { Exchange } from "../model/exchange.ts";
import { fieldValue } from "../model/fields.ts";

/** The protocol headers that are always exposed. */
const exposedHeaders = [
  "grpc-status",
  "grpc-message",
  "grpc-status-details-bin",
  "grpc-encoding",
  "connect-content-encoding",
  "content-encoding",
];
/** Seconds for which a browser caches a preflight response. This is Chromium's maximum. */
const MAX_AGE = "7200";

/**
 * The preflight response's headers. Every request header is allowed, because any may be metadata.
 */
export function corsPreflightHeaders(request: readonly string[]): string[] {
  const requested = fieldValue(request, "access-control-request-headers");
  const headers = requested === undefined ? [] : ["access-control-allow-headers", requested];
  return [
    "access-control-allow-methods",
    "GET, POST",
    "access-control-max-age",
    MAX_AGE,
    ...headers,
  ];
}

/** Lets a page read all of a call's response headers. */
export function corsExposeHeaders(head: readonly string[]): string[] {
  const names = head.filter((name, i) => i % 2 === 0 && !name.startsWith(":"));
  return ["access-control-expose-headers", [...new Set([...exposedHeaders, ...names])].join(", ")];
}

export class Cors {
  readonly #allowsAnyOrigin: boolean;
  readonly #origins: ReadonlySet<string>;

  /** @param origins such as "https://example.com"; "*" for every one */
  constructor(origins: readonly string[]) {
    this.#allowsAnyOrigin = origins.includes("*");
    this.#origins = new Set(origins);
  }

  /** The CORS headers for a request, or undefined if its origin is not allowed. */
  #allow(fields: readonly string[]): string[] | undefined {
    const origin = fieldValue(fields, "origin");
    if (origin === undefined || !(this.#allowsAnyOrigin || this.#origins.has(origin)))
      return undefined;
    return ["access-control-allow-origin", this.#allowsAnyOrigin ? "*" : origin, "vary", "origin"];
  }

  /** The response to an OPTIONS request, if it is a preflight from an allowed origin. */
  preflight(fields: readonly string[]): string[] | undefined {
    const allow = this.#allow(fields);
    if (!allow || fieldValue(fields, "access-control-request-method") === undefined)
      return undefined;
    return [":status", "204", ...allow, ...corsPreflightHeaders(fields)];
  }

  /** Adds CORS headers to the response if the origin is allowed. */
  wrap(exchange: Exchange, fields: readonly string[]): Exchange {
    const allow = this.#allow(fields);
    return allow
      ? withResponseHeaders(exchange, (head) => [...allow, ...corsExposeHeaders(head)])
      : exchange;
  }
}

/** Wraps an exchange so that its response has more headers. */
export const withResponseHeaders = (
  exchange: Exchange,
  extraHeaders: (head: readonly string[]) => readonly string[],
): Exchange => ({
  sendHeaders: (fields, end) =>
    exchange.sendHeaders(
      fields[0] === ":status" ? [...fields, ...extraHeaders(fields)] : fields,
      end,
    ),
  sendData: (data, end, prefix) => exchange.sendData(data, end, prefix),
  end: () => exchange.end(),
  consume: (bytes) => exchange.consume(bytes),
  reset: (code) => exchange.reset(code),
  proceed: exchange.proceed?.bind(exchange),
  get withheld() {
    return exchange.withheld;
  },
});
