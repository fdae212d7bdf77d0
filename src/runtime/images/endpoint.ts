// Authenticated requests for one repository to one host: a registry or a mirror of it.
import { connect } from "node:net";
import type { HttpClient } from "../../platform/http/client.ts";
import { environmentProxy, isLoopback, withSystemCAs } from "../../platform/http/external.ts";
import type { UrlOptions } from "../../platform/http/request.ts";
import { lookup } from "../../platform/runtime/lookup.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { urlPort } from "../../platform/url-port.ts";
import { Authorizer, type Credentials, type SendTokenRequest } from "./authorizer.ts";
import { ConnectionError, UnexpectedStatus } from "./errors.ts";
import { type HttpRequest, type ReadReply, readAll, roundTrip } from "./exchange.ts";
import type { RegistryHost } from "./registry-hosts.ts";

/**
 * The limit on challenges per origin and request. A token may be rejected once, for example because
 * it has just expired.
 */
const MAX_CHALLENGES = 2;
/** Origins that may challenge one request as it is redirected. */
const MAX_ORIGINS = 5;
/** The size limit of a token response, in bytes. */
const MAX_TOKEN_RESPONSE = 1 << 20;

export interface ApiRequest extends Omit<HttpRequest, "url"> {
  /** The path relative to the repository, such as "manifests/latest". */
  readonly path: string;
}

/** Rejects if the host of a URL does not accept a connection in time. */
async function dial(url: URL, milliseconds: number): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const port = urlPort(url);
  const socket = connect(
    { host: url.hostname.replace(/^\[|\]$/g, ""), port, lookup, timeout: milliseconds },
    resolve,
  );
  socket.once("error", reject);
  socket.once("timeout", () =>
    reject(Object.assign(new Error("i/o timeout"), { code: "ETIMEDOUT" })),
  );
  await promise.finally(() => socket.destroy());
}

export class Endpoint {
  readonly host: RegistryHost;
  readonly #trust: UrlOptions["tls"];
  readonly #repository: string;
  readonly #authorizer: Authorizer;
  readonly #http: HttpClient;
  readonly #clock: Clock;
  /**
   * The API's base URL, with the scheme (HTTP or HTTPS) that worked. Undefined until the host has
   * responded.
   */
  #api: URL | undefined;

  constructor(
    host: RegistryHost,
    repository: string,
    credentials: Credentials | undefined,
    http: HttpClient,
    clock: Clock,
  ) {
    this.host = host;
    this.#trust = withSystemCAs(host.tls);
    this.#repository = repository;
    this.#authorizer = new Authorizer(repository, credentials, clock);
    this.#http = http;
    this.#clock = clock;
  }

  /**
   * Sends a request, answering challenges, and passes a successful response to `read`. It does not
   * retry failures.
   */
  async request<T>(request: ApiRequest, read: ReadReply<T>): Promise<T> {
    const challenges = new Map<string, number>();
    for (;;) {
      const sent = new Map<string, string | undefined>();
      try {
        return await this.#send(request, read, sent);
      } catch (error) {
        if (!(error instanceof UnexpectedStatus) || error.status !== 401) throw error;
        const { origin } = error.url;
        challenges.set(origin, (challenges.get(origin) ?? 0) + 1);
        if (challenges.get(origin)! > MAX_CHALLENGES || challenges.size > MAX_ORIGINS) throw error;
        const header = error.headers.get("www-authenticate") ?? "";
        const authorization = await this.#authorizer.handleChallenge(
          error.url,
          header,
          this.#tokenSender(request.signal),
        );
        // Do not resend a rejected password, which could trigger an account lockout.
        if (
          authorization === undefined ||
          (authorization.startsWith("Basic ") && authorization === sent.get(origin))
        )
          throw error;
      }
    }
  }

  /**
   * @param sent filled with the Authorization header that was sent to each origin in the redirect
   *   chain
   */
  async #send<T>(
    request: ApiRequest,
    read: ReadReply<T>,
    sent: Map<string, string | undefined>,
  ): Promise<T> {
    const sendTo = async (api: URL): Promise<T> => {
      const url = new URL(`${api.href.replace(/\/$/, "")}/${this.#repository}/${request.path}`);
      if (this.host.mirrorOf !== undefined) url.searchParams.set("ns", this.host.mirrorOf);
      if (this.#api === undefined && this.host.dialTimeout !== undefined && !environmentProxy(url))
        await dial(url, this.host.dialTimeout).catch((error: unknown) =>
          Promise.reject(new ConnectionError(request.method, url, error)),
        );
      const optionsFor = (at: URL): UrlOptions => {
        const authorization = this.#authorizer.authorization(at, at.origin === api.origin);
        sent.set(at.origin, authorization);
        return { authorization, tls: this.#tls(at, api) };
      };
      const onReply: ReadReply<T> = (reply) => {
        this.#api = api;
        return read(reply);
      };
      try {
        return await roundTrip(
          this.#http,
          { ...request, url, headers: { ...this.host.headers, ...request.headers } },
          optionsFor,
          onReply,
          this.#clock,
        );
      } catch (error) {
        // An error status confirms the scheme, except for 400, which HTTPS servers also return for
        // a plain HTTP request.
        if (error instanceof UnexpectedStatus && error.status !== 400) this.#api = api;
        throw error;
      }
    };
    const api = this.#api ?? new URL(this.host.api);
    try {
      return await sendTo(api);
    } catch (error) {
      if (
        this.#api?.href === api.href ||
        !this.#mayUseTls(api) ||
        (error instanceof ConnectionError && error.code === "ETIMEDOUT")
      )
        throw error;
      const secure = new URL(api.href.replace("http:", "https:"));
      return await sendTo(secure).catch((httpsError: unknown) => {
        throw this.#api === undefined &&
          httpsError instanceof ConnectionError &&
          !httpsError.isCertificateError
          ? error
          : httpsError;
      });
    }
  }

  /**
   * As in containerd, a registry on this machine, and an http:// host with TLS settings, may turn
   * out to speak HTTPS.
   */
  #mayUseTls(api: URL): boolean {
    return (
      api.protocol === "http:" && (isLoopback(api) || Object.keys(this.host.tls ?? {}).length > 0)
    );
  }

  /**
   * Skips certificate verification for a loopback registry that is configured as http://, but not
   * for its redirects or token server.
   */
  #tls(url: URL, api: URL): UrlOptions["tls"] {
    const isExempt =
      url.origin === api.origin && isLoopback(url) && this.host.api.startsWith("http:");
    return isExempt ? { ...this.#trust, rejectUnauthorized: false } : this.#trust;
  }

  #tokenSender(signal: AbortSignal | undefined): SendTokenRequest {
    return (request) =>
      roundTrip(
        this.#http,
        { ...request, headers: { ...this.host.headers, ...request.headers }, signal },
        (url) => ({ tls: this.#tls(url, this.#api ?? new URL(this.host.api)) }),
        (reply) => readAll(reply, "token response", MAX_TOKEN_RESPONSE),
        this.#clock,
      );
  }
}
