// What browsers ask before a page of another origin may call (Fetch, section 3.2).
import type { Exchange } from "../model/exchange.ts";
import { fieldOf } from "./base.ts";

/** Where protocols put what their clients read, beyond the fields of a particular answer. */
const exposedHeaders = [
  "grpc-status",
  "grpc-message",
  "grpc-status-details-bin",
  "grpc-encoding",
  "connect-content-encoding",
  "content-encoding",
];
/** Seconds that a browser keeps an answer to OPTIONS: Chromium's most. */
const MAX_AGE = "7200";

/** What a preflight of a call is told: any header may be metadata. */
export function callPreflightHeaders(request: readonly string[]): string[] {
  const asked = fieldOf(request, "access-control-request-headers");
  const headers = asked === undefined ? [] : ["access-control-allow-headers", asked];
  return ["access-control-allow-methods", "GET, POST", "access-control-max-age", MAX_AGE, ...headers];
}

/** Lets a page read all of a call's response headers. */
export function callHeaders(head: readonly string[]): string[] {
  const names = head.filter((name, i) => i % 2 === 0 && !name.startsWith(":"));
  return ["access-control-expose-headers", [...new Set([...exposedHeaders, ...names])].join(", ")];
}

export class Cors {
  readonly #any: boolean;
  readonly #origins: ReadonlySet<string>;

  /** @param origins such as "https://example.com"; "*" for every one */
  constructor(origins: readonly string[]) {
    this.#any = origins.includes("*");
    this.#origins = new Set(origins);
  }

  /** The fields of every answer to a request of an origin that may call. */
  #allow(fields: readonly string[]): string[] | undefined {
    const origin = fieldOf(fields, "origin");
    if (origin === undefined || !(this.#any || this.#origins.has(origin))) return undefined;
    return ["access-control-allow-origin", this.#any ? "*" : origin, "vary", "origin"];
  }

  /** The head of the answer to an OPTIONS request, where it is a preflight of an origin that may call. */
  preflight(fields: readonly string[]): string[] | undefined {
    const allow = this.#allow(fields);
    if (!allow || fieldOf(fields, "access-control-request-method") === undefined) return undefined;
    return [":status", "204", ...allow, ...callPreflightHeaders(fields)];
  }

  /** The exchange, whose answer the page may read. */
  wrap(exchange: Exchange, fields: readonly string[]): Exchange {
    const allow = this.#allow(fields);
    return allow ? addingHeaders(exchange, (head) => [...allow, ...callHeaders(head)]) : exchange;
  }
}

/** The same exchange, with more headers in the head of its response. */
export const addingHeaders = (exchange: Exchange, more: (head: readonly string[]) => readonly string[]): Exchange => ({
  sendHeaders: (fields, end) => exchange.sendHeaders(fields[0] === ":status" ? [...fields, ...more(fields)] : fields, end),
  sendData: (data, end, prefix) => exchange.sendData(data, end, prefix),
  end: () => exchange.end(),
  consume: (bytes) => exchange.consume(bytes),
  reset: (code) => exchange.reset(code),
  proceed: exchange.proceed?.bind(exchange),
  get withheld() {
    return exchange.withheld;
  },
});
