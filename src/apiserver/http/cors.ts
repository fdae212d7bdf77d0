// Implements --cors-allowed-origins. As upstream, CORS precedes authentication, because a preflight
// has no credentials.

import type { RE2JS } from "re2js";
import { UsageError } from "../../api/options/usage-error.ts";
import { compileRE2 } from "../../platform/re2.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import {
  corsExposeHeaders,
  corsPreflightHeaders,
  withResponseHeaders,
} from "../../rpc/web/cors.ts";

/** The CORS response headers that kube-apiserver sends. */
const restHeaders = Object.entries({
  "access-control-allow-methods": "POST, GET, OPTIONS, PUT, DELETE, PATCH",
  "access-control-allow-headers":
    "Content-Type, Content-Length, Accept-Encoding, X-CSRF-Token, Authorization, X-Requested-With, If-Modified-Since",
  "access-control-expose-headers": "Date",
}).flat();

/** Long enough for a scheme, a host name of 253 characters and a port. */
const MAX_ORIGIN_LENGTH = 300;

function compile(pattern: string): RE2JS {
  const invalid = (why: string) =>
    new UsageError(
      `--cors-allowed-origins has an invalid regular expression ${JSON.stringify(pattern)}: ${why}`,
    );
  // "example.com" would also match example.com.evil.test (CVE-2022-1996).
  if (!/\^|\/\//.test(pattern) || !/[$:]/.test(pattern))
    throw invalid(
      "it does not pin to start/end of host in the origin header, as //example\\.com(:|$) does",
    );
  try {
    return compileRE2(pattern);
  } catch (error) {
    throw invalid((error as Error).message);
  }
}

export class AllowedOrigins {
  readonly #patterns: readonly RE2JS[];

  /** @throws UsageError for a pattern that kube-apiserver rejects */
  constructor(patterns: readonly string[]) {
    this.#patterns = patterns.map(compile);
  }

  /**
   * Adds CORS headers to the exchange of an allowed origin. Returns "answered" after responding to
   * a preflight.
   *
   * @param isGrpc whether the request is for a gRPC service, whose clients send and read more
   *   headers
   */
  admit(
    exchange: Exchange,
    fields: readonly string[],
    isGrpc: boolean,
  ): Exchange | "answered" | undefined {
    const origin = fieldValue(fields, "origin");
    if (
      !origin ||
      origin.length > MAX_ORIGIN_LENGTH ||
      !this.#patterns.some((pattern) => pattern.matcher(origin).find())
    )
      return undefined;
    const allow = [
      "access-control-allow-origin",
      origin,
      "access-control-allow-credentials",
      "true",
      "vary",
      "origin",
    ];
    if (fieldValue(fields, ":method") !== "OPTIONS")
      return withResponseHeaders(exchange, (head) => [
        ...allow,
        ...(isGrpc ? corsExposeHeaders(head) : restHeaders),
      ]);
    exchange.sendHeaders(
      [":status", "204", ...allow, ...(isGrpc ? corsPreflightHeaders(fields) : restHeaders)],
      true,
    );
    return "answered";
  }
}
