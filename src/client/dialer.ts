// The HTTP client for one API server. It goes direct once the environment's proxy has failed: that
// is often meant for the internet, and cannot reach a private cluster.
import type { Socket } from "node:net";
import { HttpClient } from "../platform/http/client.ts";
import type { ProxyServer } from "../platform/http/dial.ts";
import { causeOfRequestError } from "../platform/http/request-error.ts";
import type { Clock } from "../platform/time/clock.ts";
import { unlessAborted } from "../platform/time/wait.ts";
import type { TlsClientOptions } from "../rpc/model/types.ts";
import { http2Engine } from "../rpc/transport/http2-engine.ts";
import { warnOnce } from "./check-arguments.ts";
import type { Fetch, ProxySetting } from "./dial-options.ts";

/** A proxy may try an unreachable address for minutes, and the request needs time to go direct. */
const FALLBACK_TIMEOUT = 10_000;

interface DialerOptions {
  /** Applies without a `proxyUrl`. */
  environmentProxy?: ProxySetting | undefined;
  http1?: boolean;
  clock?: Clock;
}

export class Dialer implements Disposable {
  readonly #server: string;
  readonly #setting: ProxySetting | undefined;
  readonly #http: HttpClient;
  /** Undefined for direct connections. */
  #proxy: ProxyServer | undefined;
  #forwardingChecked: Promise<void> | undefined;

  constructor(
    { server, proxyUrl }: { server: string; proxyUrl?: string | undefined },
    { environmentProxy, http1, clock }: DialerOptions = {},
  ) {
    this.#server = server;
    this.#setting = proxyUrl ? { url: proxyUrl } : environmentProxy;
    this.#proxy = this.#setting && {
      url: this.#setting.url,
      timeout: this.#setting.variable ? FALLBACK_TIMEOUT : undefined,
      onFailure: (error, connectDirectly) =>
        this.#isForwarded
          ? Promise.reject(this.#failure(error))
          : this.#bypass(error, connectDirectly),
    };
    this.#http = new HttpClient({
      http2: http1 ? undefined : http2Engine,
      proxy: () => this.#proxy,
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

  readonly fetch: Fetch = (url, init) => {
    if (!this.#setting?.variable || !this.#isForwarded) return this.#http.fetch(url, init);
    return unlessAborted(this.#checkForwarding(), init.signal)
      .then(() => this.#http.fetch(url, init))
      .catch((error: unknown) => {
        if (!init.signal?.aborted) this.#forwardingChecked = undefined;
        throw error;
      });
  };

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

  /** Whether the proxy gets the requests themselves, and not a tunnel. */
  get #isForwarded(): boolean {
    return /^http:/i.test(this.#server) && /^http/i.test(this.#proxy?.url ?? "");
  }

  /** A forwarded write that fails may have arrived, so it cannot be what finds the route. */
  #checkForwarding(): Promise<void> {
    const check = async (): Promise<void> => {
      const signal = AbortSignal.timeout(FALLBACK_TIMEOUT);
      const url = new URL("/version", this.#server);
      const { body, headers, status } = await this.#http.fetch(url, { signal });
      await body?.cancel();
      const isFromProxy = !headers.get("content-type")?.includes("json");
      if (isFromProxy && [403, 407, 500, 502, 503, 504].includes(status))
        throw new Error(`the proxy responded with ${status}`);
    };
    const connectDirectly = () => new HttpClient().connect(new URL(this.#server), undefined);
    this.#forwardingChecked ??= check().catch((error: Error) =>
      this.#bypass(error, connectDirectly).then(
        (socket) => void socket.destroy(),
        () => {
          // The request goes to the proxy, and reports its own failure.
          this.#forwardingChecked = undefined;
        },
      ),
    );
    return this.#forwardingChecked;
  }

  async #bypass(cause: Error, connectDirectly: () => Promise<Socket>): Promise<Socket> {
    const failure = this.#failure(cause);
    if (!this.#setting?.variable) throw failure;
    const socket = await connectDirectly().catch((error: Error) => {
      throw new Error(`${failure.message}; without the proxy: ${error.message}`, { cause });
    });
    const { host, hostname } = new URL(this.#server);
    if (this.#proxy)
      warnOnce(`connecting to ${host} directly; add ${hostname} to NO_PROXY (${failure.message})`);
    this.#proxy = undefined;
    return socket;
  }

  #failure(cause: Error): Error {
    const { url, variable = "proxy-url" } = this.#setting!;
    const prefix = `through ${variable} ${url.replace(/\/\/.*@/s, "//")}: `;
    const reason = /wrong.version.number/i.test(cause.message)
      ? "tls: first record does not look like a TLS handshake"
      : causeOfRequestError(cause).replace(prefix, "");
    return new Error(prefix + reason, { cause });
  }
}
