// The HTTP client for one API server, with its proxy.
import type { Socket } from "node:net";
import { HttpClient } from "../platform/http/client.ts";
import { causeOfRequestError } from "../platform/http/request-error.ts";
import type { Clock } from "../platform/time/clock.ts";
import type { TlsClientOptions } from "../rpc/model/types.ts";
import { http2Engine } from "../rpc/transport/http2-engine.ts";
import type { Fetch, ProxySetting } from "./dial-options.ts";

interface DialerOptions {
  /** Applies without a `proxyUrl`. */
  environmentProxy?: ProxySetting | undefined;
  http1?: boolean;
  clock?: Clock;
}

function proxyFailure({ url, variable = "proxy-url" }: ProxySetting, cause: Error): Error {
  const prefix = `through ${variable} ${url.replace(/\/\/.*@/s, "//")}: `;
  const reason = /wrong.version.number/i.test(cause.message)
    ? "tls: first record does not look like a TLS handshake"
    : causeOfRequestError(cause).replace(prefix, "");
  return new Error(prefix + reason, { cause });
}

export class Dialer implements Disposable {
  readonly #server: string;
  readonly #http: HttpClient;

  constructor(
    { server, proxyUrl }: { server: string; proxyUrl?: string | undefined },
    { environmentProxy, http1, clock }: DialerOptions = {},
  ) {
    this.#server = server;
    const setting = proxyUrl ? { url: proxyUrl } : environmentProxy;
    const proxy = setting && {
      url: setting.url,
      describeFailure: (cause: Error) => proxyFailure(setting, cause),
    };
    this.#http = new HttpClient({
      http2: http1 ? undefined : http2Engine,
      proxy: () => proxy,
      clock,
    });
  }

  /** Identifies the connections that new requests use. */
  get pool(): number {
    return this.#http.generation;
  }

  /** Makes new requests open new connections, unless that has happened since `pool` was current. */
  abandon(pool: number): void {
    if (pool === this.pool) this.#http.close();
  }

  readonly fetch: Fetch = (url, init) => this.#http.fetch(url, init);

  /** Resolves with a verified socket to the server, for an upgrade request or for gRPC. */
  connect(
    options: TlsClientOptions = {},
    signal?: AbortSignal,
    protocols?: string[],
  ): Promise<Socket> {
    const tls = { ...options, rejectUnauthorized: !options.insecureSkipVerify };
    return this.#http.connect(new URL(this.#server), tls, signal, protocols);
  }

  [Symbol.dispose](): void {
    this.#http.close();
  }
}
