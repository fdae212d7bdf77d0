// Outgoing requests with the standard `fetch`. The browser or the worker's runtime decides about
// connections, proxies, TLS and decoding. It hides a redirect's target, so none is followed.
import type * as native from "./client.ts";
import type { FetchOptions } from "./request.ts";
import { requestError } from "./request-error.ts";

export class HttpClient implements Pick<native.HttpClient, keyof native.HttpClient> {
  readonly generation = 0;

  async fetch(input: string | URL, options: FetchOptions = {}): Promise<Response> {
    const { method = "GET", headers, body, signal } = options;
    const url = new URL(input);
    const { tls = options.tls, origin = url.origin } = options.forUrl?.(url) ?? {};
    if (url.protocol === "https:" && (tls?.ca || tls?.cert))
      throw new Error(
        "kubun/web cannot use a CA bundle or a client certificate: remove it, and use a publicly trusted server",
      );
    const init = { method, headers, body, signal, redirect: "manual" } as const;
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
