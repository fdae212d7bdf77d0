// Reaches an API server through a proxy. Only a client that has one loads this.
import { Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import type { Socket } from "node:net";
import { connectUrl } from "../platform/connect-url.ts";
import { openTunnel, proxyHeaders } from "../platform/proxy-tunnel.ts";
import type { FetchOptions } from "../platform/runtime/model/fetch.ts";
import { nodeFetch, pooling } from "../platform/runtime/node-fetch.ts";
import { requestError } from "../platform/runtime/request-error.ts";
import { realClock } from "../platform/time/clock.ts";
import { unlessAborted } from "../platform/time/wait.ts";
import { warnOnce } from "./check-arguments.ts";
import type { ProxySetting } from "./dial-options.ts";

type Tls = FetchOptions["tls"];

/** Milliseconds to connect, as in client-go. */
const DIAL_TIMEOUT = 30_000;
/** A proxy may try an unreachable address for minutes, and the request needs time to go direct. */
const FALLBACK_TIMEOUT = 10_000;

/** A URL parser would take a part of such a password for the host, or fail to decode it. */
const hasUnescapedLogin = (url: string): boolean =>
  /^[^/]*\/\/.*([#/?]|%(?![0-9a-f]{2})).*@/is.test(url);

export class ProxyRoute {
  readonly #server: URL;
  readonly #setting: ProxySetting;
  readonly #closed: AbortSignal;
  /** A connection belongs to the client certificate with which it was opened. */
  #connections: { agent: HttpAgent; cert: unknown; pool: unknown } | undefined;
  #forwardingChecked: Promise<void> | undefined;
  #isBypassed = false;

  constructor(server: string, setting: ProxySetting, closed: AbortSignal) {
    this.#server = new URL(server);
    this.#setting = setting;
    this.#closed = closed;
    closed.addEventListener("abort", () => this.#connections?.agent.destroy());
  }

  /** Set once the environment's proxy has failed where a direct connection works. */
  get isBypassed(): boolean {
    return this.#isBypassed;
  }

  async fetch(url: string, init: FetchOptions): Promise<Response> {
    try {
      return await unlessAborted(this.#fetch(url, init), init.signal);
    } catch (error) {
      const isCallersReason =
        error === init.signal?.reason && (error as Error).name !== "TimeoutError";
      throw isCallersReason
        ? error
        : requestError(init.method ?? "GET", url, error, { tls: init.tls });
    }
  }

  /** Resolves with a verified socket to the server. */
  async connect(tls: Tls): Promise<Socket> {
    if (this.#isBypassed) return await this.#connectDirectly(tls);
    try {
      return await this.#within(this.#proxyTimeout, async (signal) => {
        const tunnel = await openTunnel(this.#proxy, this.#server, tls, signal);
        return await connectUrl(this.#server, tls, signal, tunnel);
      });
    } catch (error) {
      return await this.#bypass(error as Error, tls);
    }
  }

  /** @throws Error without the URL, which may hold a password */
  get #proxy(): URL {
    const { url } = this.#setting;
    if (hasUnescapedLogin(url))
      throw new Error("percent-encode the characters % # / and ? in its user and password");
    if (!/^(https?|socks5h?):\/\//i.test(url) || !URL.canParse(url))
      throw new Error("it is not an http://, https:// or socks5:// URL");
    return new URL(url);
  }

  get #proxyTimeout(): number {
    return this.#setting.variable ? FALLBACK_TIMEOUT : DIAL_TIMEOUT;
  }

  /** An HTTP proxy forwards a plain request itself. Many allow tunnels only to port 443. */
  get #isForwarded(): boolean {
    return (
      this.#server.protocol === "http:" && !this.#isBypassed && /^http/i.test(this.#setting.url)
    );
  }

  async #fetch(url: string, init: FetchOptions): Promise<Response> {
    if (this.#isForwarded && this.#setting.variable) await this.#checkForwarding();
    if (!this.#isForwarded) return await nodeFetch(url, { ...init, agent: this.#agentFor(init) });
    return await this.#forward(url, init).catch((error: Error) => {
      if (init.signal?.aborted) throw error;
      this.#forwardingChecked = undefined;
      throw this.#failure(error);
    });
  }

  #forward(url: string, init: FetchOptions): Promise<Response> {
    const proxy = this.#proxy;
    const headers = new Headers(init.headers);
    headers.set("host", this.#server.host);
    for (const [name, value] of Object.entries(proxyHeaders(proxy))) headers.set(name, value);
    return nodeFetch(proxy.origin, { ...init, headers, requestTarget: url });
  }

  /** A forwarded write that fails may have arrived, so it cannot be what finds the route. */
  #checkForwarding(): Promise<void> {
    this.#forwardingChecked ??= this.#within(FALLBACK_TIMEOUT, async (signal) => {
      const response = await this.#forward(`${this.#server.origin}/version`, { signal });
      await response.body?.cancel();
      const isFromProxy = !response.headers.get("content-type")?.includes("json");
      if (isFromProxy && [403, 407, 500, 502, 503, 504].includes(response.status))
        throw new Error(`the proxy responded with ${response.status}`);
    }).catch((error: Error) =>
      this.#bypass(error, undefined).then(
        (socket) => void socket.destroy(),
        () => {
          // The request goes to the proxy, and reports its own failure.
          this.#forwardingChecked = undefined;
        },
      ),
    );
    return this.#forwardingChecked;
  }

  #agentFor({ tls, pool }: FetchOptions): HttpAgent {
    const current = this.#connections;
    if (current && current.cert === tls?.cert && current.pool === pool) return current.agent;
    const agent = new (this.#server.protocol === "https:" ? HttpsAgent : HttpAgent)(pooling);
    agent.createConnection = (_, done) => {
      this.connect(tls).then(
        (socket) => done?.(null, socket),
        (error: Error) => done?.(error, undefined as never),
      );
      return undefined;
    };
    this.#connections = { agent, cert: tls?.cert, pool };
    return agent;
  }

  #connectDirectly(tls: Tls): Promise<Socket> {
    return this.#within(DIAL_TIMEOUT, (signal) => connectUrl(this.#server, tls, signal));
  }

  /** The environment's proxy is often meant for the internet, and cannot reach a private cluster. */
  async #bypass(cause: Error, tls: Tls): Promise<Socket> {
    const failure = this.#failure(cause);
    if (!this.#setting.variable) throw failure;
    const socket = await this.#connectDirectly(tls).catch((error: Error) => {
      throw new Error(`${failure.message}; without the proxy: ${error.message}`, { cause });
    });
    const { host, hostname } = this.#server;
    if (!this.#isBypassed)
      warnOnce(`connecting to ${host} directly; add ${hostname} to NO_PROXY (${failure.message})`);
    this.#isBypassed = true;
    return socket;
  }

  #failure(cause: Error): Error {
    const { url, variable = "proxy-url" } = this.#setting;
    const address = url.replace(/\/\/.*@/s, "//");
    const isPlain = /wrong.version.number/i.test(cause.message);
    const reason = isPlain ? "tls: first record does not look like a TLS handshake" : cause.message;
    return new Error(`through ${variable} ${address}: ${reason}`, { cause });
  }

  async #within<T>(timeout: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const expired = new AbortController();
    const timer = realClock.after(timeout, () => expired.abort(new Error("i/o timeout")));
    try {
      return await work(AbortSignal.any([expired.signal, this.#closed]));
    } finally {
      timer.cancel();
    }
  }
}
