// Tokens that issuers of others sign, such as those of OpenID Connect.
import type { JWTVerifyGetKey } from "jose";
import { Errors } from "../../../api/validation/errors.ts";
import { trusting } from "../../../platform/crypto/trust.ts";
import { logger } from "../../../platform/log.ts";
import { directFetch } from "../../../platform/runtime/direct-fetch.ts";
import { type ClaimReader, type Claims, claimReader } from "./claims.ts";
import { type JwtConfig, refuse } from "./config.ts";
import type { TokenSource, Vouched } from "./source.ts";

const log = logger("kube-apiserver");

/** What is taken unless --oidc-signing-algs says otherwise. */
const algorithms = ["RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512"];
/** Milliseconds between attempts to find an issuer's keys. */
const RETRY = 10_000;
/** Milliseconds that an issuer has for an answer. */
const TIMEOUT = 30_000;
/** Milliseconds for which a token that was found good is not checked again, as upstream has it. */
const CACHED = 10_000;
/** Tokens that are remembered. */
const MOST_CACHED = 1000;

export class JwtAuthenticator implements TokenSource {
  readonly #config: JwtConfig;
  readonly #reader: ClaimReader;
  readonly #known = new Map<string, { vouched: Vouched; until: number }>();
  #keys: Promise<JWTVerifyGetKey> | undefined;
  #failed = 0;
  #problem: string | undefined = "authenticator not initialized";

  /** Throws an Error for expressions that can't be compiled. */
  constructor(config: JwtConfig, at: string) {
    const errors = new Errors();
    this.#config = config;
    this.#reader = claimReader(config, at, errors);
    refuse(errors);
  }

  /** What is wrong with its issuer; undefined where nothing is known to be. */
  get problem(): string | undefined {
    return this.#problem && `oidc: authenticator for issuer ${JSON.stringify(this.#config.issuer.url)} is not healthy: ${this.#problem}`;
  }

  /** Looks for the issuer's keys before the first token comes. */
  start(): void {
    this.#issuerKeys().catch(() => undefined);
  }

  async vouch(token: string): Promise<Vouched | undefined> {
    const now = Date.now();
    const known = this.#known.get(token);
    if (known && known.until > now) return known.vouched;
    if (issuerOf(token) !== this.#config.issuer.url) return undefined;
    const [{ jwtVerify }, keys] = await Promise.all([import("jose/jwt/verify"), this.#issuerKeys()]);
    const { issuer, algorithms: own } = this.#config;
    const { payload } = await jwtVerify(token, keys, {
      issuer: [issuer.url, ...(issuer.url === GOOGLE ? ["accounts.google.com"] : [])],
      audience: [...issuer.audiences],
      algorithms: [...(own ?? algorithms)],
      requiredClaims: ["exp"],
    });
    const vouched = { user: this.#reader.userOf(payload as Claims) };
    if (this.#known.size >= MOST_CACHED) this.#known.clear();
    this.#known.set(token, { vouched, until: Math.min(now + CACHED, payload.exp! * 1000) });
    return vouched;
  }

  #issuerKeys(): Promise<JWTVerifyGetKey> {
    if (!this.#keys) {
      if (this.#failed && performance.now() < this.#failed + RETRY) return Promise.reject(new Error(this.#problem));
      this.#keys = this.#discover();
      this.#keys.catch((error: Error) => {
        log.error("Failed to discover the signing keys of the OIDC issuer", error, { issuer: this.#config.issuer.url });
        this.#problem = error.message;
        this.#failed = performance.now();
        this.#keys = undefined;
      });
    }
    return this.#keys;
  }

  async #discover(): Promise<JWTVerifyGetKey> {
    const { url, discoveryURL, certificateAuthority: ca } = this.#config.issuer;
    const ask = (target: string | URL, init: RequestInit = {}) =>
      directFetch(target, { ...init, signal: AbortSignal.timeout(TIMEOUT), tls: trusting(ca) } as BunFetchRequestInit);
    const response = await ask(discoveryURL ?? `${url.replace(/\/$/, "")}/.well-known/openid-configuration`);
    if (!response.ok) throw new Error(`${response.status} ${response.statusText}: ${(await response.text()).slice(0, 200)}`);
    const said = (await response.json()) as { issuer?: string; jwks_uri?: string };
    if (said.issuer !== url)
      throw new Error(
        `oidc: issuer did not match the issuer returned by provider, expected ${JSON.stringify(url)} got ${JSON.stringify(said.issuer)}`,
      );
    if (!said.jwks_uri) throw new Error("provider did not return JWKS URL");
    const { createRemoteJWKSet, customFetch } = await import("jose/jwks/remote");
    const keys = createRemoteJWKSet(new URL(said.jwks_uri), {
      [customFetch]: (target: string, init: unknown) => ask(target, init as RequestInit),
    });
    this.#problem = undefined;
    return keys;
  }
}

const GOOGLE = "https://accounts.google.com";

/** Whom a token claims to be from, before anybody has checked that. */
function issuerOf(token: string): string | undefined {
  const parts = token.split(".");
  if (parts.length !== 3) return undefined;
  try {
    const { iss } = JSON.parse(Buffer.from(parts[1]!, "base64url").toString()) as { iss?: string };
    return iss === "accounts.google.com" ? GOOGLE : iss;
  } catch {
    // It is a token of another kind.
    return undefined;
  }
}
