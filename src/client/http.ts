// ApiTransport over the REST API: JSON over HTTP/2 where the server speaks it
// (requests and watches share one connection), else HTTP/1.1 with keep-alive.

import { roundIntegers } from "../api/codec/exact.ts";
import { jsonSerializer } from "../api/codec/serializer.ts";
import { deepFreeze } from "../api/equal.ts";
import { apiVersion, type KubeList, type KubeObject } from "../api/object.ts";
import { badRequest, type Status, StatusError } from "../api/status.ts";
import type { FetchOptions } from "../platform/http/request.ts";
import { requestError } from "../platform/http/request-error.ts";
import { streamChunks } from "../platform/stream-chunks.ts";
import { type Clock, MAX_TIMER_DELAY, realClock, wait } from "../platform/time/clock.ts";
import { unlessAborted } from "../platform/time/wait.ts";
import { tlsTrustOptions } from "../platform/tls-trust.ts";
import { VERSION } from "../platform/version.ts";
import type { DialTarget } from "../rpc/remotecommand/dial.ts";
import {
  type CredentialCache,
  credentialsOf,
  type Identity,
  impersonationHeaders,
} from "./credentials.ts";
import type { Interceptor, ProxySetting } from "./dial-options.ts";
import { Dialer } from "./dialer.ts";
import { acceptMetadata } from "./metadata-only.ts";
import { type HttpRequest, MAX_RETRIES, REQUEST_TIMEOUT, statusErrorOf } from "./model/requests.ts";
import { logTarget, patchContentTypes, pathOf, queryOf, watchQuery, writeQuery } from "./path.ts";
import { InFlightLimiter } from "./request-window.ts";
import { withTypeMeta } from "./resources.ts";
import { restWatch, type WatchSource } from "./rest-watch.ts";
import { encodeWithStoredIntegers } from "./rounded-integers.ts";
import { type OnWarning, reportWarnings } from "./server-warnings.ts";
import type {
  ApiTransport,
  DeleteOptions,
  ListOptions,
  LogRequest,
  PatchType,
  Target,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from "./transport.ts";

/**
 * The address and credentials of an API server, like client-go's rest.Config. Certificates are PEM
 * text, not paths.
 */
export interface RestConfig extends Identity {
  /** "https://127.0.0.1:6443", with a path prefix if the server has one. */
  server: string;
  ca?: string;
  cert?: string;
  key?: string;
  insecureSkipTlsVerify?: boolean;
  /** The URL of an HTTP, HTTPS or SOCKS5 proxy. */
  proxyUrl?: string;
  /** Name to expect in the server's certificate instead of the host's. */
  tlsServerName?: string;
  /** The context's namespace, for tools; the transport ignores it. */
  namespace?: string;
}

export interface HttpTransportOptions {
  /** The User-Agent. The part before the slash is the default field manager. */
  userAgent?: string;
  /** Milliseconds that a request other than a watch may take. */
  timeout?: number;
  /** Never ask for HTTP/2. */
  http1?: boolean;
  /**
   * Drops metadata.managedFields from listed and watched objects, to save memory. Updating such an
   * object keeps the stored managedFields.
   */
  stripManagedFields?: boolean;
  /**
   * Returns an integer beyond 2^53 in untyped JSON as a BigInt, as the in-process transport does.
   * By default it is the nearest number, which a program can compute with, and which `update` and
   * `patch` turn back into the stored integer. For that, they first get the object.
   */
  bigInts?: boolean;
  /** Takes the requests, to send them elsewhere or to answer them. */
  fetch?: Interceptor;
  /**
   * Connections that several transports to one server share. Their owner closes them.
   * @internal
   */
  dialer?: Dialer;
  /** Applies without a `proxyUrl`. The transport itself reads no environment variable. */
  environmentProxy?: ProxySetting | undefined;
  /** Gets the text of each Warning header. By default, they are not read. */
  onWarning?: OnWarning;
  /** Measures how long a connection has been silent. */
  clock?: Clock;
}

/** Milliseconds after a watch's timeoutSeconds at which its connection is considered lost. */
const WATCH_GRACE = 30_000;

/** Requests other than watches and logs. Over HTTP/1.1, each needs a connection. */
const MAX_IN_FLIGHT = 100;

export class HttpTransport implements ApiTransport {
  readonly deletesWithStatus = true;
  readonly #config: RestConfig;
  readonly #base: string;
  #tls: FetchOptions["tls"];
  readonly #credentials: CredentialCache;
  readonly #headers: Record<string, string>;
  readonly #timeout: number;
  readonly #stripManagedFields: boolean;
  readonly #bigInts: boolean;
  readonly #dialer: Dialer;
  readonly #intercept: Interceptor;
  readonly #clock: Clock;
  readonly #onWarning: OnWarning | undefined;
  readonly #inFlightLimiter = new InFlightLimiter(MAX_IN_FLIGHT);
  readonly #closed = new AbortController();

  constructor(config: RestConfig, options: HttpTransportOptions = {}) {
    this.#config = config;
    this.#base = config.server.replace(/\/+$/, "");
    this.#timeout = options.timeout ?? REQUEST_TIMEOUT;
    this.#stripManagedFields = options.stripManagedFields ?? false;
    this.#bigInts = options.bigInts ?? false;
    this.#clock = options.clock ?? realClock;
    this.#onWarning = options.onWarning;
    this.#dialer = options.dialer ?? new Dialer(config, options);
    if (!options.dialer)
      this.#closed.signal.addEventListener("abort", () => this.#dialer[Symbol.dispose]());
    this.#intercept = options.fetch ?? ((url, init, send) => send(url, init));
    this.#headers = {
      accept: "application/json",
      "user-agent": options.userAgent ?? `kubun/v${VERSION}`,
      ...impersonationHeaders(config),
    };
    this.#credentials = credentialsOf(config);
    if (this.#base.startsWith("https:")) {
      this.#tls = {
        ...tlsTrustOptions(config.ca, config.insecureSkipTlsVerify),
        ...(config.cert ? { cert: config.cert } : {}),
        ...(config.key ? { key: config.key } : {}),
        ...(config.tlsServerName ? { serverName: config.tlsServerName } : {}),
      };
    }
  }

  get host(): string {
    return this.#config.server.replace(/^\w+:\/\/|\/.*/g, "");
  }

  /** Uses another client certificate, in PEM, for future requests. */
  useCertificate({ cert, key }: { cert: string; key: string }): void {
    this.#tls &&= { ...this.#tls, cert, key };
  }

  /** Makes the next request read its token, or run its plugin, again. */
  renewCredentials(): void {
    const { current } = this.#credentials;
    if (current) this.#credentials.reject(current);
  }

  async get<T = KubeObject>(
    target: Target & { name: string },
    options?: { resourceVersion?: string },
  ): Promise<T> {
    return await this.#json<T>("GET", pathOf(target) + queryOf({ ...options }));
  }

  async list<T = KubeObject>(target: Target, options?: ListOptions): Promise<KubeList<T>> {
    const list = await this.#json<KubeList<T>>(
      "GET",
      pathOf(target) + queryOf({ ...options }),
      undefined,
      undefined,
      false,
      acceptFor(target, "list"),
    );
    // List items have no kind or apiVersion on the wire.
    const kind = list.kind?.endsWith("List") ? list.kind.slice(0, -4) : undefined;
    list.items ??= [];
    if (kind !== undefined) {
      const version = list.apiVersion ?? apiVersion(target);
      for (const item of list.items as { apiVersion?: string; kind?: string }[]) {
        item.kind ??= kind;
        item.apiVersion ??= version;
      }
    }
    if (this.#stripManagedFields) for (const item of list.items) stripManagedFields(item);
    return deepFreeze(list);
  }

  async create<T = KubeObject>(target: Target, object: object, options?: WriteOptions): Promise<T> {
    return await this.#json<T>(
      "POST",
      pathOf(target) + writeQuery(options),
      jsonSerializer.encodeObject(withTypeMeta(target, object)),
      "application/json",
    );
  }

  async update<T = KubeObject>(
    target: Target & { name: string },
    object: object,
    options?: WriteOptions,
  ): Promise<T> {
    const body = await this.#encodeWithStoredIntegers(target, withTypeMeta(target, object));
    return this.#json<T>("PUT", pathOf(target) + writeQuery(options), body, "application/json");
  }

  async patch<T = KubeObject>(
    target: Target & { name: string },
    type: PatchType,
    patch: unknown,
    options?: WriteOptions,
  ): Promise<T> {
    const body =
      type === "json"
        ? jsonSerializer.encodeObject(patch)
        : await this.#encodeWithStoredIntegers(target, patch);
    return this.#json<T>(
      "PATCH",
      pathOf(target) + writeQuery(options),
      body,
      patchContentTypes[type],
    );
  }

  async delete<T = KubeObject>(
    target: Target & { name: string },
    options?: DeleteOptions,
  ): Promise<T> {
    // The path would be that of the whole collection.
    if (!target.name) throw badRequest("resource name may not be empty");
    return await this.#json<T>("DELETE", pathOf(target), deleteBody(options), "application/json");
  }

  async deleteCollection(target: Target, options: DeleteOptions & ListOptions = {}): Promise<void> {
    const { gracePeriodSeconds, propagationPolicy, preconditions, dryRun, ...selection } = options;
    const body = deleteBody({ gracePeriodSeconds, propagationPolicy, preconditions, dryRun });
    await this.#json(
      "DELETE",
      pathOf(target) + queryOf({ ...selection }),
      body,
      "application/json",
    );
  }

  watch<T = KubeObject>(
    target: Target,
    options: WatchOptions,
    signal: AbortSignal,
  ): AsyncIterable<WatchEvent<T>> {
    const limit = options.timeoutSeconds
      ? [
          AbortSignal.timeout(
            Math.min(options.timeoutSeconds * 1000 + WATCH_GRACE, MAX_TIMER_DELAY),
          ),
        ]
      : [];
    const stop = AbortSignal.any([signal, this.#closed.signal, ...limit]);
    const { labelSelector, fieldSelector, shardSelector } = options;
    const source: WatchSource = {
      clock: this.#clock,
      dialer: this.#dialer,
      open: (query, signal) => {
        const path = pathOf(target) + watchQuery(query);
        const accept = acceptFor(target, "watch");
        return this.#send("GET", path, undefined, undefined, signal, false, accept).then(
          refusePage,
        );
      },
      decode: (line) => this.#decodeEvent(line),
      list: () =>
        unlessAborted(this.list(target, { labelSelector, fieldSelector, shardSelector }), stop),
      describe: (error) =>
        error instanceof StatusError
          ? error
          : requestError("GET", this.#base + pathOf(target), error),
    };
    return restWatch(source, options, stop) as AsyncIterable<WatchEvent<T>>;
  }

  async raw(path: string): Promise<unknown> {
    const response = await this.#send(
      "GET",
      path,
      undefined,
      undefined,
      AbortSignal.timeout(this.#timeout),
      true,
    );
    const text = await response.text();
    return response.headers.get("content-type")?.includes("json")
      ? deepFreeze(await this.#decode(text))
      : text;
  }

  async *logs(request: LogRequest, signal: AbortSignal): AsyncIterable<string> {
    const path =
      pathOf(logTarget(request)) + queryOf({ ...request, namespace: undefined, pod: undefined });
    const stop = AbortSignal.any([signal, this.#closed.signal]);
    const decoder = new TextDecoder();
    try {
      const sent = this.send({ method: "GET", path, signal: stop, isStream: true });
      const { body } = refusePage(await sent);
      for await (const chunk of streamChunks(body)) yield decoder.decode(chunk, { stream: true });
    } catch (error) {
      if (stop.aborted) return;
      throw error instanceof StatusError ? error : requestError("GET", this.#base + path, error);
    }
  }

  /** Sends any request with this transport's credentials. Throws StatusError for an HTTP error. */
  send({ method, path, body, contentType, signal, isStream }: HttpRequest): Promise<Response> {
    return this.#send(method, path, body, contentType, signal, !isStream);
  }

  /**
   * The address and the credentials for an upgrade request, which `fetch` cannot send.
   * @internal
   */
  async upgradeTarget(path: string, signal: AbortSignal): Promise<DialTarget> {
    const { ca, cert, key, tlsServerName, insecureSkipTlsVerify } = this.#config;
    const { authorization, keyPair } = await unlessAborted(this.#credentials.get(), signal);
    return {
      url: this.#base + path,
      tls: {
        ca,
        cert,
        key,
        serverName: tlsServerName,
        insecureSkipVerify: insecureSkipTlsVerify,
        ...keyPair,
      },
      headers: { ...this.#headers, ...(authorization && { authorization }) },
      signal,
      connect: (tls, limit) => this.#dialer.connect(tls, limit),
    };
  }

  /** Posts JSON to an arbitrary path, such as one below a proxy subresource. */
  post(path: string, body: unknown): Promise<unknown> {
    return this.#json("POST", path, jsonSerializer.encodeObject(body), "application/json", false);
  }

  /** Aborts requests in flight. The transport cannot be used afterwards. */
  close(): void {
    this.#closed.abort();
  }

  async #json<T>(
    method: string,
    path: string,
    body?: string,
    contentType?: string,
    freeze = true,
    accept?: string,
  ): Promise<T> {
    const signal = AbortSignal.any([AbortSignal.timeout(this.#timeout), this.#closed.signal]);
    const response = await this.#send(method, path, body, contentType, signal, true, accept);
    const value = (await this.#decode(await refusePage(response).text())) as T;
    return freeze ? deepFreeze(value) : value;
  }

  #decodeEvent(line: string): WatchEvent | Promise<WatchEvent> {
    const { value, hasLongIntegers } = jsonSerializer.decodeObject(line);
    return hasLongIntegers
      ? this.#decode(line).then((event) => this.#eventOf(event))
      : this.#eventOf(value);
  }

  #eventOf(decoded: unknown): WatchEvent {
    const { type, object } = decoded as { type: string; object: unknown };
    if (type === "ERROR") throw new StatusError(object as Status);
    if (this.#stripManagedFields) stripManagedFields(object);
    return deepFreeze({ type, object }) as WatchEvent;
  }

  /** Decodes an object, a list or a watch event. */
  async #decode(text: string): Promise<unknown> {
    const { value, hasLongIntegers } = jsonSerializer.decodeObject(text);
    if (!hasLongIntegers) return value;
    if (!this.#bigInts) return roundIntegers(value);
    const { withTypedNumbers } = await import("../api/codec/typed-numbers.ts");
    const { kind, object } = value as { kind?: string; object?: unknown };
    withTypedNumbers(kind === undefined ? object : value);
    return value;
  }

  #encodeWithStoredIntegers(target: Target & { name: string }, change: unknown): Promise<string> {
    return encodeWithStoredIntegers(change, async () => {
      const path = pathOf({ ...target, subresource: undefined });
      const signal = AbortSignal.any([AbortSignal.timeout(this.#timeout), this.#closed.signal]);
      return (await this.send({ method: "GET", path, signal })).text();
    });
  }

  /**
   * Sends a request. It is retried on Retry-After, and a GET also on a closed connection. Throws
   * StatusError for an error response.
   */
  async #send(
    method: string,
    path: string,
    body: string | HttpRequest["body"],
    contentType: string | undefined,
    signal: AbortSignal,
    timeout: boolean,
    accept?: string,
  ): Promise<Response> {
    for (let attempt = 0; ; attempt++) {
      const headers = { ...this.#headers };
      if (accept) headers.accept = accept;
      const credential =
        this.#credentials.current ?? (await unlessAborted(this.#credentials.get(), signal));
      const { authorization, keyPair } = credential;
      if (authorization) headers.authorization = authorization;
      if (body !== undefined && contentType) headers["content-type"] = contentType;
      const options: FetchOptions = { method, headers, body, signal };
      options.duration = timeout ? "short" : "long";
      if (this.#tls) options.tls = keyPair ? { ...this.#tls, ...keyPair } : this.#tls;
      let response: Response;
      try {
        const send = (): Promise<Response> =>
          this.#intercept(this.#base + path, options, this.#dialer.fetch);
        response = await (timeout ? this.#inFlightLimiter.run(send) : send());
      } catch (error) {
        const code = (error as { code?: string }).code;
        if (method === "GET" && !signal.aborted && attempt === 0 && code === "ECONNRESET") continue;
        throw error;
      }
      if (this.#onWarning) reportWarnings(response, this.#onWarning);
      if (response.ok) return response;
      const retryAfter = Number(response.headers.get("retry-after") ?? Number.NaN);
      if (
        attempt < MAX_RETRIES &&
        retryAfter >= 0 &&
        (response.status === 429 || response.status >= 500)
      ) {
        await response.arrayBuffer();
        await wait(realClock, retryAfter * 1000, signal);
        if (!signal.aborted) continue;
      }
      if (response.status === 401) this.#credentials.reject(credential);
      throw await statusErrorOf(response);
    }
  }
}

/** A proxy's sign-in page would pass for a log, or for a watch without events. */
function refusePage(response: Response): Response {
  if (!response.headers.get("content-type")?.startsWith("text/html")) return response;
  response.body?.cancel().catch(() => undefined);
  throw new Error("the response is a web page; check the server's URL, and any proxy before it");
}

const acceptFor = ({ metadataOnly }: Target, verb: "list" | "watch"): string | undefined =>
  metadataOnly ? acceptMetadata("application/json", verb) : undefined;

function stripManagedFields(object: unknown): void {
  const { metadata } = object as Partial<KubeObject>;
  // `delete` would be slower, and would deoptimize the object.
  if (metadata?.managedFields) (metadata as { managedFields?: unknown }).managedFields = undefined;
}

function deleteBody(options?: DeleteOptions): string {
  return jsonSerializer.encodeObject({ kind: "DeleteOptions", apiVersion: "v1", ...options });
}
