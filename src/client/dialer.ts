// Chooses the connection for each request, watch and upgrade of a transport.
import { portableFetch } from "../platform/runtime/direct-fetch.ts";
import type { FetchOptions } from "../platform/runtime/model/fetch.ts";
import type { DialTarget } from "../rpc/remotecommand/dial.ts";
import type { Fetch, ProxySetting } from "./dial-options.ts";
import type { ProxyRoute } from "./proxy-route.ts";

let pools = 0;

export class Dialer {
  readonly #server: string;
  readonly #proxy: ProxySetting | undefined;
  readonly #closed: AbortSignal;
  readonly #customFetch: Fetch | undefined;
  #route: ProxyRoute | undefined;
  /** Undefined for the connections that the whole process shares. */
  #pool: number | undefined;

  /** @param customFetch sends the requests in place of the dialer's own connections */
  constructor(
    server: string,
    proxy: ProxySetting | undefined,
    closed: AbortSignal,
    customFetch?: Fetch,
  ) {
    this.#server = server;
    this.#proxy = proxy;
    this.#closed = closed;
    this.#customFetch = customFetch;
  }

  /** Identifies the connections that new requests use. */
  get pool(): number | undefined {
    return this.#pool;
  }

  /**
   * Makes new requests open new connections, unless that has happened since `pool` was current. No
   * runtime's `fetch` can ping a connection, and Bun's would use a silent one forever.
   */
  abandon(pool: number | undefined): void {
    if (pool === this.#pool) this.#pool = ++pools;
  }

  /** Sets the route in `init`, and sends the request. */
  fetch(url: string, init: FetchOptions): Promise<Response> {
    init.proxy = false;
    if (this.#pool) init.pool = this.#pool;
    const proxy = this.#proxy;
    if (!proxy || this.#route?.isBypassed) return (this.#customFetch ?? portableFetch)(url, init);
    if (this.#customFetch)
      return this.#customFetch(url, Object.assign(init, { proxy: proxy.url, protocol: undefined }));
    return this.#routeThrough(proxy).then((route) => route.fetch(url, init));
  }

  /** Opens the socket of an upgrade request. Undefined if that needs no proxy. */
  get connect(): DialTarget["connect"] {
    const proxy = this.#proxy;
    return proxy && (async (tls) => (await this.#routeThrough(proxy)).connect(tls));
  }

  async #routeThrough(proxy: ProxySetting): Promise<ProxyRoute> {
    const { ProxyRoute } = await import("./proxy-route.ts");
    this.#route ??= new ProxyRoute(this.#server, proxy, this.#closed);
    return this.#route;
  }
}
