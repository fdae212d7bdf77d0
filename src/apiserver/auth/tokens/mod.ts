// Configurable authentication: JWT issuers, the token webhook and anonymous access.

import { deepEqual } from "../../../api/equal.ts";
import { ErrorList } from "../../../api/validation/errors.ts";
import { defaultBuckets, MetricSet } from "../../../platform/metrics.ts";
import { type Clock, realClock, wait } from "../../../platform/time/clock.ts";
import { type ReloadOptions, readConfigText, reloadOnChange } from "../../model/config-reloader.ts";
import {
  type AnonymousConfig,
  type AuthenticationConfig,
  checkJwt,
  type JwtConfig,
  parseAuthenticationConfig,
  throwIfInvalid,
} from "./config.ts";
import { JwtAuthenticator } from "./jwt.ts";
import type { TokenSource } from "./source.ts";

/** The timeout and the retry interval for discovering issuers after a reload, in milliseconds. */
const RELOAD_WAIT = 60_000;
const RELOAD_RETRY = 10_000;

/** `path`, if set, is the path of an AuthenticationConfiguration file. */
export interface AuthenticationOptions extends Partial<ReloadOptions> {
  /** Issuers from the --oidc-* flags. */
  readonly jwt?: readonly JwtConfig[];
  readonly webhook?: TokenSource;
  /** This server's service account issuers. */
  readonly serviceAccountIssuers: readonly string[];
}

export class Authentication {
  readonly #options: AuthenticationOptions;
  readonly #clock: Clock;
  readonly #metrics = new MetricSet();
  readonly #latency = this.#metrics.histogram(
    "apiserver_authentication_jwt_authenticator_latency_seconds",
    "Duration of the authentication of JWTs that were not cached, by issuer and result.",
    [0.001, ...defaultBuckets],
  );
  readonly #anonymous: AnonymousConfig | undefined;
  readonly #closed = new AbortController();
  #authenticators: readonly JwtAuthenticator[];
  #stopReloading: (() => void) | undefined;

  private constructor(options: AuthenticationOptions, { jwt, anonymous }: AuthenticationConfig) {
    this.#options = options;
    this.#clock = options.clock ?? realClock;
    this.#anonymous = anonymous;
    this.#authenticators = this.#authenticatorsOf(jwt);
    for (const { issuer } of this.#authenticators) void issuer.discover();
  }

  /** Rejects if the configuration is invalid. */
  static async open(options: AuthenticationOptions): Promise<Authentication> {
    const { path, jwt = [], serviceAccountIssuers } = options;
    if (!path) {
      const errors = new ErrorList();
      for (const [i, config] of jwt.entries())
        checkJwt(config, `jwt[${i}]`, serviceAccountIssuers, errors);
      throwIfInvalid(errors);
      return new Authentication(options, { jwt });
    }
    const text = await readConfigText(path);
    const opened = new Authentication(
      options,
      parseAuthenticationConfig(text, serviceAccountIssuers),
    );
    opened.#stopReloading = reloadOnChange(
      "authentication",
      { ...options, path },
      text,
      opened.#metrics,
      (next) => opened.#reload(next),
    );
    return opened;
  }

  #authenticatorsOf(configs: readonly JwtConfig[] = []): JwtAuthenticator[] {
    return configs.map(
      (config, i) => new JwtAuthenticator(config, `jwt[${i}]`, this.#clock, this.#latency),
    );
  }

  /** The token authenticators, in order. */
  get sources(): readonly TokenSource[] {
    const { webhook } = this.#options;
    return [...this.#authenticators, ...(webhook ? [webhook] : [])];
  }

  /**
   * Whether a path allows anonymous requests. Undefined if the file has no `anonymous` section, so
   * that --anonymous-auth applies.
   */
  allowsAnonymous(path: string): boolean | undefined {
    const anonymous = this.#anonymous;
    if (!anonymous?.enabled) return anonymous && false;
    return !anonymous.conditions?.length || anonymous.conditions.some((c) => c.path === path);
  }

  metrics(): string {
    return this.#metrics.text();
  }

  close(): void {
    this.#closed.abort();
    this.#stopReloading?.();
  }

  /**
   * Replacing the authenticators drops their cached keys, so a reload waits until every issuer
   * responds.
   */
  async #reload(text: string): Promise<void> {
    const { jwt, anonymous } = parseAuthenticationConfig(text, this.#options.serviceAccountIssuers);
    if (!deepEqual(anonymous, this.#anonymous))
      throw new Error(
        "anonymous: Forbidden: changed from initial configuration file; restart the API server",
      );
    const next = this.#authenticatorsOf(jwt);
    const deadline = this.#clock.elapsed() + RELOAD_WAIT;
    for (;;) {
      const problem = (await Promise.all(next.map(({ issuer }) => issuer.discover()))).find(
        Boolean,
      );
      if (!problem) break;
      await wait(this.#clock, RELOAD_RETRY, this.#closed.signal);
      if (this.#clock.elapsed() >= deadline || this.#closed.signal.aborted)
        throw new Error(problem);
    }
    this.#authenticators = next;
  }
}
