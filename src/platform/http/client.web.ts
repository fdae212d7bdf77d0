// Outgoing requests with the standard `fetch`. The browser or the worker's runtime decides about
// connections, proxies, TLS and decoding.
import type * as native from "./client.ts";
import type { FetchOptions } from "./request.ts";
import { requestError } from "./request-error.ts";

export class HttpClient implements Pick<native.HttpClient, keyof native.HttpClient> {
  readonly generation = 0;
  readonly #options: native.HttpClientOptions;

  constructor(options: native.HttpClientOptions = {}) {
    this.#options = options;
  }

  async fetch(input: string | URL, options: FetchOptions = {}): Promise<Response> {
    const { method = "GET", headers, body, signal } = options;
    const url = new URL(input);
    const { tls = options.tls, origin = url.origin } = options.forUrl?.(url) ?? {};
    if (url.protocol === "https:" && (tls?.ca || tls?.cert))
      throw new Error(
        "kubun/web cannot use a CA bundle or a client certificate: remove it, and use a publicly trusted server",
      );
    // `fetch` hides a redirect's target, so a caller that would judge it follows none.
    const redirect = this.#options.follows || options.forUrl ? "manual" : "follow";
    const init = { method, headers, body, signal, redirect } as const;
    // biome-ignore lint/style/noRestrictedGlobals: the Web has no other way to make a request
    return await fetch(origin + url.pathname + url.search, init).catch((error: unknown) => {
      throw requestError(method, url, error);
    });
  }

  connect(): never {
    throw new Error("kubun/web cannot open a socket");
  }

  close(): void {}

  [Symbol.dispose](): void {}
}
