// An OIDC issuer's discovery document and signing keys, cached as in kube-apiserver
// (github.com/coreos/go-oidc).

import { createPublicKey, type KeyObject, type webcrypto } from "node:crypto";
import { decodeProtectedHeader } from "jose/decode/protected_header";
import { compactVerify } from "jose/jws/compact/verify";
import { struct } from "../../../api/codec/go-types.ts";
import { decodeReply } from "../../../api/codec/reply.ts";
import { externalFetch } from "../../../platform/http/external.ts";
import { logger } from "../../../platform/log.ts";
import { type Clock, withDeadline } from "../../../platform/time/clock.ts";
import { waitAtMost } from "../../../platform/time/wait.ts";
import type { Issuer } from "./config.ts";

const log = logger("kube-apiserver");

/** Milliseconds. */
const REQUEST_TIMEOUT = 30_000;
const DISCOVERY_RETRY = 1000;
/** The maximum time that token verification waits for OIDC discovery to complete. */
const DISCOVERY_WAIT = 5000;
/**
 * Keys cached for longer than this are refreshed in the background, so that a withdrawn key stops
 * working.
 */
const REFRESH_AGE = 600_000;
/** Subtracted from the HTTP cache lifetime of the JWKS response. */
const EXPIRY_MARGIN = 30_000;

interface ProviderMetadata {
  readonly issuer?: string;
  readonly jwks_uri?: string;
}

const providerMetadata = struct("oidc.providerJSON", { issuer: "string", jwks_uri: "string" });
/** `importKey` checks each key. */
const keySet = struct("jose.JSONWebKeySet", { keys: ["any"] });

interface SigningKey {
  readonly id: unknown;
  readonly key: KeyObject;
}

type JsonWebKey = webcrypto.JsonWebKey & { kid?: string };

/**
 * Imports a JWK. Returns an empty list for an unsupported key, so that the issuer's other keys
 * remain usable.
 */
function importKey(jwk: JsonWebKey): SigningKey[] {
  try {
    return [{ id: jwk.kid, key: createPublicKey({ key: jwk, format: "jwk" }) }];
  } catch {
    return [];
  }
}

/** Milliseconds for which a response may be cached (RFC 9111, section 4.2.1). */
function lifetimeOf(headers: Headers, now: number): number {
  const control = headers.get("cache-control") ?? "";
  const seconds = (/\bs-maxage=(\d+)/i.exec(control) ?? /\bmax-age=(\d+)/i.exec(control))?.[1];
  if (seconds) return Number(seconds) * 1000;
  return (
    Date.parse(headers.get("expires") ?? "") - (Date.parse(headers.get("date") ?? "") || now) || 0
  );
}

export class IssuerClient {
  readonly #issuer: Issuer;
  readonly #clock: Clock;
  #keysUrl: string | undefined;
  #discovery: Promise<string | undefined> | undefined;
  #rediscoverAt = 0;
  #keys: readonly SigningKey[] = [];
  #fetching: Promise<void> | undefined;
  #freshUntil = 0;
  #refreshAt = 0;

  constructor(issuer: Issuer, clock: Clock) {
    this.#issuer = issuer;
    this.#clock = clock;
  }

  /**
   * Fetches the discovery document if it has not been fetched yet. Returns an error message on
   * failure.
   */
  async discover(): Promise<string | undefined> {
    if (this.#clock.elapsed() < this.#rediscoverAt) return this.#discovery;
    this.#rediscoverAt = Number.POSITIVE_INFINITY;
    this.#discovery = this.#readDiscovery().catch((error: Error) => {
      log.error("Failed to discover the signing keys of the OIDC issuer", error, {
        issuer: this.#issuer.url,
      });
      this.#rediscoverAt = this.#clock.elapsed() + DISCOVERY_RETRY;
      return `oidc: authenticator for issuer ${JSON.stringify(this.#issuer.url)} is not healthy: ${error.message}`;
    });
    return this.#discovery;
  }

  async #readDiscovery(): Promise<undefined> {
    const { url, discoveryURL } = this.#issuer;
    const { text } = await this.get(
      discoveryURL || `${url.replace(/\/$/, "")}/.well-known/openid-configuration`,
    );
    const { issuer, jwks_uri: keysUrl } = decodeReply<ProviderMetadata>(text, providerMetadata);
    if (issuer !== url)
      throw new Error(
        `oidc: issuer did not match the issuer returned by provider, expected ${JSON.stringify(url)} got ${JSON.stringify(issuer ?? "")}`,
      );
    if (!keysUrl) throw new Error("provider did not return JWKS URL");
    this.#keysUrl = keysUrl;
  }

  /**
   * Rejects unless one of the issuer's keys signed the token. Cached keys work while the issuer is
   * down.
   */
  async verifySignature(token: string, algorithms: readonly string[]): Promise<void> {
    const { alg = "", kid, b64 } = decodeProtectedHeader(token);
    if (!algorithms.includes(alg) || b64 === false)
      throw new Error(`oidc: id token signed with unsupported algorithm ${JSON.stringify(alg)}`);
    if (!this.#keysUrl) await waitAtMost(this.discover(), DISCOVERY_WAIT, this.#clock);
    if (!this.#keysUrl) throw new Error("oidc: authenticator not initialized");
    if (await this.#isSigned(token, kid)) {
      if (this.#clock.elapsed() >= this.#refreshAt)
        this.#fetchKeys().catch((error: Error) =>
          log.error("Failed to refresh OIDC signing keys", error, { issuer: this.#issuer.url }),
        );
      return;
    }
    if (this.#clock.elapsed() >= this.#freshUntil) await this.#fetchKeys();
    if (!(await this.#isSigned(token, kid))) throw new Error("failed to verify id token signature");
  }

  async #isSigned(token: string, kid: string | undefined): Promise<boolean> {
    for (const { id, key } of this.#keys)
      if ((!kid || id === kid) && (await compactVerify(token, key).catch(() => false))) return true;
    return false;
  }

  /** Fetches the signing keys. Concurrent callers share one request. */
  #fetchKeys(): Promise<void> {
    this.#refreshAt = this.#clock.elapsed() + REFRESH_AGE;
    this.#fetching ??= this.get(this.#keysUrl!)
      .then(({ text, headers }) => {
        const { keys = [] } = decodeReply<{ keys?: JsonWebKey[] }>(text, keySet);
        this.#keys = keys.flatMap(importKey);
        this.#freshUntil =
          this.#clock.elapsed() +
          Math.min(lifetimeOf(headers, this.#clock.now()) - EXPIRY_MARGIN, REFRESH_AGE);
      })
      .finally(() => {
        this.#fetching = undefined;
      });
    return this.#fetching;
  }

  /** Sends a GET request, verifying TLS with the issuer's CA. Rejects if the status is not 2xx. */
  get(url: string, accessToken?: string): Promise<{ text: string; headers: Headers }> {
    return withDeadline(this.#clock, REQUEST_TIMEOUT, async (signal) => {
      if (!/^https?:/i.test(url))
        throw new Error(`unsupported protocol scheme in ${JSON.stringify(url)}`);
      const response = await externalFetch(url, {
        signal,
        headers: accessToken ? { authorization: `Bearer ${accessToken}` } : {},
        tls: { ca: this.#issuer.certificateAuthority },
      });
      const text = await response.text();
      if (!response.ok)
        throw new Error(`${response.status} ${response.statusText}: ${text.slice(0, 200)}`);
      return { text, headers: response.headers };
    });
  }
}
