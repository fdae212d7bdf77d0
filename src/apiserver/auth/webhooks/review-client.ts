// Asks a webhook of somebody else's who a user is, or what he may do, or tells it of requests
// (k8s.io/apiserver/pkg/util/webhook).
import type { RestConfig } from "../../../client/http.ts";
import { loadKubeconfig } from "../../../client/kubeconfig.ts";
import { trusting } from "../../../platform/crypto/trust.ts";
import { directFetch } from "../../../platform/runtime/direct-fetch.ts";

/** Milliseconds that an answer may take. */
const TIMEOUT = 30_000;
/** Milliseconds before the second attempt, by default; each waits half as long again. */
const BACKOFF = 500;
const ATTEMPTS = 5;

const isPassing = (status: number) => status === 429 || status >= 500;

export interface ReviewClientOptions {
  /** Milliseconds. */
  readonly timeout?: number;
  /** Milliseconds before the second attempt. */
  readonly backoff?: number;
}

export class ReviewClient {
  readonly #config: RestConfig;
  readonly #timeout: number;
  readonly #backoff: number;

  constructor(config: RestConfig, { timeout = TIMEOUT, backoff = BACKOFF }: ReviewClientOptions = {}) {
    this.#config = config;
    this.#timeout = timeout;
    this.#backoff = backoff;
  }

  /** @param path a kubeconfig, whose server is the webhook's whole address */
  static async open(path: string, options: ReviewClientOptions = {}): Promise<ReviewClient> {
    return new ReviewClient(await loadKubeconfig(path), options);
  }

  /** The status of the review that comes back. Rejects where none does, after some attempts. */
  async ask<S>(review: object): Promise<S> {
    const response = await this.send(JSON.stringify(review));
    return ((await response.json()) as { status?: S }).status ?? ({} as S);
  }

  /** The answer to a body that is JSON already. Rejects where none comes, after some attempts. */
  async send(body: string): Promise<Response> {
    let wait = this.#backoff;
    for (let left = ATTEMPTS - 1; ; left--) {
      try {
        const response = await this.#post(body);
        if (response.ok) return response;
        const error = new Error(`webhook responded with ${response.status}: ${(await response.text()).slice(0, 200)}`);
        if (!isPassing(response.status) || left === 0) throw Object.assign(error, { isFinal: true });
      } catch (error) {
        if (left === 0 || (error as { isFinal?: boolean }).isFinal) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, wait));
      wait *= 1.5;
    }
  }

  #post(body: string): Promise<Response> {
    const { server, ca, cert, key, token, username, password, insecureSkipTlsVerify, tlsServerName } = this.#config;
    const basic = username === undefined ? undefined : `Basic ${Buffer.from(`${username}:${password ?? ""}`).toString("base64")}`;
    const authorization = token ? `Bearer ${token}` : basic;
    return directFetch(server, {
      method: "POST",
      headers: { "content-type": "application/json", accept: "application/json", ...(authorization ? { authorization } : {}) },
      body,
      signal: AbortSignal.timeout(this.#timeout),
      tls: {
        ...trusting(ca, insecureSkipTlsVerify),
        ...(cert ? { cert, key } : {}),
        ...(tlsServerName ? { serverName: tlsServerName } : {}),
      },
    } as BunFetchRequestInit);
  }
}
