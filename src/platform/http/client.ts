// The client of all outgoing HTTP requests. docs/internals/http.md has the design.

import type { Socket } from "node:net";
import { VERSION } from "../version.ts";
import { decoded, type Encoding } from "./decode.ts";
import { basicAuthorization, dial, type ProxyServer } from "./dial.ts";
import { isRead, MAX_HOPS, redirectOf } from "./redirects.ts";
import { type FetchOptions, type Field, fieldOf, type Hop, type TlsOptions } from "./request.ts";
import { requestError } from "./request-error.ts";
import { encodeFields } from "./request-writer.ts";
import { Route, type RouteOptions } from "./route.ts";
import { StaleConnection } from "./socket-engine.ts";

export interface HttpClientOptions extends RouteOptions {
  /** The proxy for a URL. By default there is none, whatever the environment says. */
  proxy?(url: URL): ProxyServer | undefined;
  /** Whether to follow a redirect. If not, it is the response. By default, all are followed. */
  follows?(to: URL, first: URL): boolean;
  /** The content codings that are asked for and decoded. Default: gzip, as in Go. */
  readonly encodings?: readonly Encoding[];
}

/** Beyond this number, the route that was used the longest ago is closed. */
const MAX_ROUTES = 512;
const USER_AGENT = `kubun/${VERSION}`;

function fieldsOf(headers: HeadersInit = []): Field[] {
  if (Symbol.iterator in headers)
    return Array.from(headers, ([name, value]) => [name!.toLowerCase(), value!]);
  return Object.keys(headers).map((name) => [name.toLowerCase(), headers[name]!]);
}

export class HttpClient implements Disposable {
  readonly #options: HttpClientOptions;
  /** The most recently used is last. */
  readonly #routes: Route[] = [];
  #generation = 0;

  constructor(options: HttpClientOptions = {}) {
    this.#options = options;
  }

  /** Identifies the connections that new requests use. It changes with `close`. */
  get generation(): number {
    return this.#generation;
  }

  /**
   * Sends a request, and follows its redirects. The caller reads the body to its end, cancels it, or
   * aborts. An error names the URL and the cause.
   */
  async fetch(url: string | URL, options: FetchOptions = {}): Promise<Response> {
    const { method = "GET", body, signal, target, duration } = options;
    const { follows, encodings = ["gzip"] } = this.#options;
    const fields = fieldsOf(options.headers);
    const first: Hop = { method, url: new URL(url), fields, body, signal, target, duration };
    if (fieldOf(fields, "user-agent") === undefined) fields.push(["user-agent", USER_AGENT]);
    const isWhole = method !== "HEAD" && !fieldOf(fields, "range");
    if (isWhole && encodings.length > 0 && !fieldOf(fields, "accept-encoding"))
      fields.push(["accept-encoding", encodings.join(", ")]);
    let hop = first;
    let response: Response | undefined;
    try {
      for (let count = 1; ; count++) {
        response = await this.#send(hop, options);
        const next = redirectOf(response, hop, first);
        if (!next || follows?.(next.url, first.url) === false)
          return method === "HEAD"
            ? response
            : await decoded(response, encodings, duration === "short");
        hop = next;
        if (count === MAX_HOPS) throw new Error(`stopped after ${MAX_HOPS} redirects`);
        await response.body?.cancel();
      }
    } catch (error) {
      response?.body?.cancel().catch(() => undefined);
      const isCallersReason = error === signal?.reason && (error as Error).name !== "TimeoutError";
      throw isCallersReason ? error : requestError(method, hop.url, error, options, hop !== first);
    }
  }

  /**
   * Opens a verified connection to a URL's server, for another protocol. The caller closes it.
   * @param protocols for ALPN. Default: HTTP/1.1.
   */
  connect(
    url: URL,
    tls: TlsOptions | undefined,
    signal?: AbortSignal,
    protocols?: readonly string[],
  ): Promise<Socket> {
    return dial({ url, tls, proxy: this.#options.proxy?.(url) }, signal, protocols);
  }

  /** Closes each connection once it is idle. Later requests open new ones. */
  close(): void {
    this.#generation++;
    for (const route of this.#routes.splice(0)) route.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #send(hop: Hop, options: FetchOptions): Promise<Response> {
    const { tls = options.tls, authorization, origin } = options.forUrl?.(hop.url) ?? {};
    let { url, fields } = hop;
    const inUrl = basicAuthorization(url);
    const given = fieldOf(fields, "authorization");
    const login = authorization ?? given ?? inUrl;
    if (login !== given)
      fields = [...fields.filter(([name]) => name !== "authorization"), ["authorization", login!]];
    if (origin) fields = [...fields, ["host", url.host]];
    if (origin || inUrl) url = new URL((origin ?? url.origin) + url.pathname + url.search);
    const sent: Hop = { ...hop, url, fields: encodeFields(fields) };
    const route = this.#routeTo(url, tls, options.unix);
    for (;;) {
      try {
        return await route.send(sent);
      } catch (error) {
        const index = route.isSilent ? this.#routes.indexOf(route) : -1;
        if (index >= 0) this.#routes.splice(index, 1)[0]!.close();
        // The server may have closed an idle connection just now. A write may have arrived, though.
        if (!(error instanceof StaleConnection && isRead(hop))) throw error;
      }
    }
  }

  #routeTo(url: URL, tls: TlsOptions | undefined, unix: string | undefined): Route {
    const destination = { url, tls, unix, proxy: unix ? undefined : this.#options.proxy?.(url) };
    const { origin } = url;
    const routes = this.#routes;
    const index = routes.findLastIndex((route) => route.leadsTo(origin, destination));
    if (index < 0) routes.push(new Route(destination, this.#options));
    else if (index < routes.length - 1) routes.push(...routes.splice(index, 1));
    if (routes.length > MAX_ROUTES) routes.shift()!.close();
    return routes.at(-1)!;
  }
}
