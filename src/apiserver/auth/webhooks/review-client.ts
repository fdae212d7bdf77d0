// The HTTP client for authentication, authorization and audit webhooks
// (k8s.io/apiserver/pkg/util/webhook).

import { readFile } from "node:fs/promises";
import { decodeKubernetesReply, type TypeMeta } from "../../../api/codec/reply.ts";
import type { MessageSchema } from "../../../api/schema.ts";
import { authorizationOf } from "../../../client/credentials.ts";
import type { RestConfig } from "../../../client/http.ts";
import { loadWebhookKubeconfig } from "../../../client/kubeconfig.ts";
import { HttpClient } from "../../../platform/http/client.ts";
import { unlessAborted } from "../../../platform/time/wait.ts";
import { tlsTrustOptions } from "../../../platform/tls-trust.ts";
import { ResponseError, responseErrorOf, withRetryAfter } from "../../model/rest-call.ts";
import { replyAsJson } from "../../offload/codec.ts";

/** The default request timeout, in milliseconds. */
const TIMEOUT = 30_000;
/** The default delay before the first retry, in milliseconds. It grows by a factor of 1.5. */
const BACKOFF = 500;
const ATTEMPTS = 5;

/** Milliseconds after which the credentials are read again. */
const CREDENTIALS_TTL = 60_000;

export interface ReviewClientOptions {
  /** Milliseconds. */
  readonly timeout?: number;
  /** Milliseconds before the second attempt. */
  readonly backoff?: number;
  /**
   * Whether to also retry connection failures, timeouts and responses such as 401. Off by default,
   * so that API requests waiting for the webhook fail fast.
   */
  readonly retriesUnreachable?: boolean;
}

export class ReviewClient {
  readonly #options: ReviewClientOptions;
  readonly #http = new HttpClient();
  #config: RestConfig;
  #path: string | undefined;
  #rereadAt = 0;

  constructor(config: RestConfig, options: ReviewClientOptions = {}) {
    this.#config = config;
    this.#options = options;
  }

  /** @param path a kubeconfig file whose `server` field is the full URL of the webhook */
  static async open(path: string, options: ReviewClientOptions = {}): Promise<ReviewClient> {
    const client = new ReviewClient(await loadWebhookKubeconfig(path), options);
    client.#path = path;
    return client;
  }

  /**
   * Sends a review, with retries, and returns the response's status field.
   * @param schema the review's message
   */
  async review<S>(review: TypeMeta, schema: MessageSchema): Promise<S> {
    const text = await replyAsJson(await this.send(JSON.stringify(review)));
    const { status } = decodeKubernetesReply<{ status?: S }>(text, schema, review);
    return status ?? ({} as S);
  }

  /** Posts a JSON body, with retries, and returns the body of the response. */
  async send(body: string): Promise<string> {
    let wait = this.#options.backoff ?? BACKOFF;
    for (let left = ATTEMPTS - 1; ; left--) {
      try {
        const signal = AbortSignal.timeout(this.#options.timeout ?? TIMEOUT);
        const response = await withRetryAfter(() => this.#post(body, signal), signal);
        const text = await response.text();
        const failure = responseErrorOf(response, text);
        if (failure) throw failure;
        return text;
      } catch (error) {
        this.#rereadAt = 0;
        if (left === 0 || !this.#isRetried(error)) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, wait));
      wait *= 1.5;
    }
  }

  #isRetried(error: unknown): boolean {
    if (this.#options.retriesUnreachable) return true;
    if (error instanceof ResponseError) return error.code === 429 || error.code >= 500;
    return (error as { code?: string }).code === "ECONNRESET";
  }

  /**
   * Periodically reloads the kubeconfig and token file to pick up rotated credentials. Keeps the
   * old credentials if a read fails.
   */
  async #currentConfig(): Promise<RestConfig> {
    if (!this.#path || performance.now() < this.#rereadAt) return this.#config;
    const config = await loadWebhookKubeconfig(this.#path).catch(() => this.#config);
    const token = config.tokenFile
      ? await readFile(config.tokenFile, "utf8").catch(() => this.#config.token)
      : config.token;
    this.#config = { ...config, token: token?.trim() };
    this.#rereadAt = performance.now() + CREDENTIALS_TTL;
    return this.#config;
  }

  async #post(body: string, signal: AbortSignal): Promise<Response> {
    const config = await this.#currentConfig();
    const { server, ca, cert, key, plugin, insecureSkipTlsVerify, tlsServerName } = config;
    const credential = plugin && (await unlessAborted(plugin.get(), signal));
    const authorization = credential?.authorization ?? authorizationOf(config);
    const response = await this.#http.fetch(server, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        accept: "application/json",
        ...(authorization ? { authorization } : {}),
      },
      body,
      signal,
      tls: {
        ...tlsTrustOptions(ca, insecureSkipTlsVerify),
        ...(cert ? { cert, key } : credential?.keyPair),
        ...(tlsServerName ? { serverName: tlsServerName } : {}),
      },
    });
    if (credential && response.status === 401) plugin.reject(credential);
    return response;
  }
}
