// Issues and verifies service account tokens. A token is valid only while its bound objects exist
// (k8s.io/kubernetes/pkg/serviceaccount).

import type * as authenticationV1 from "../../api/gen/authentication/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import {
  LEGACY_TOKEN_ISSUER,
  POD_TOKEN_SECONDS,
  serviceAccountUsername,
} from "../../api/rules/account-secrets.ts";
import { timestamp } from "../../api/rules/time.ts";
import { invalid } from "../../api/status.ts";
import { Buffer } from "../../platform/buffer.ts";
import { jwtHeader } from "../../platform/crypto/jwt.ts";
import {
  createPrivateKey,
  createPublicKey,
  type KeyObject,
} from "../../platform/crypto/x509/keys.ts";
import { randomUUID } from "../../platform/uuid.ts";
import type { UserInfo } from "../model/request.ts";
import type { Signer } from "../model/signer.ts";
import { formatQuotedList } from "./rule-text.ts";
import {
  ANNOTATION,
  type Claims,
  checkBoundToken,
  checkSecretToken,
  LEEWAY,
  type Reference,
  type TokenLookup,
  type Verdict,
} from "./service-account-bindings.ts";
import { parseToken } from "./tokens/id-token.ts";
import { matchingAudiences, type TokenNotes } from "./tokens/source.ts";

export interface ServiceAccountTokenOptions {
  issuer: string;
  /** Additional issuers whose tokens are accepted. */
  otherIssuers?: readonly string[] | undefined;
  /** The private key in PEM. Without it, tokens can be verified but not issued. */
  signingKeyPem?: string;
  publicKeysPem: readonly string[];
  /** An external signer, which replaces both key options. */
  signer?: Signer | undefined;
  /** The default audiences. If absent, the issuers are used. */
  audiences?: readonly string[];
  /** The longest lifetime of a new token; 0 for no limit. */
  maxSeconds?: number;
  /** Whether the token that every pod gets stays valid after the kubelet has replaced it. */
  extendsPodTokens?: boolean;
  /** --service-account-lookup=false: a token from a Secret is valid by its signature alone. */
  skipsLegacyLookup?: boolean;
  lookup: TokenLookup;
  /** Called for each use of a legacy Secret-based token. */
  onLegacyTokenUsed?: (secret: KubeObject) => void;
}

export interface BoundObject {
  kind: "Pod" | "Secret" | "Node";
  name: string;
  uid: string;
  /** The node of a bound pod. */
  node?: { name: string; uid?: string };
}

/** A token's user and its matching audiences. */
export interface TokenReviewResult {
  readonly user: UserInfo;
  readonly audiences: readonly string[];
}

const EXPIRED = "service account token has expired";
const MIN_SECONDS = 600;
const MAX_SECONDS = 2 ** 32;
const EXTENDED_SECONDS = 365 * 86_400;
/** The number of verified tokens that are cached. */
const MAX_CACHED = 1000;

const byCurve: Readonly<Record<string, string>> = {
  prime256v1: "ES256",
  secp384r1: "ES384",
  secp521r1: "ES512",
};

/** The JWT algorithms that fit a key's type. */
function algorithmsOf({
  asymmetricKeyType: type,
  asymmetricKeyDetails: details,
}: KeyObject): string[] {
  if (type === "rsa") return ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"];
  return type === "ec" ? [byCurve[details?.namedCurve ?? ""] ?? "ES256"] : ["EdDSA", "Ed25519"];
}

export class ServiceAccountTokens {
  readonly #options: ServiceAccountTokenOptions;
  readonly #issuers: readonly string[];
  readonly #audiences: readonly string[];
  readonly #signingKey: KeyObject | undefined;
  readonly #keys: KeyObject[];
  readonly #verifiedClaims = new Map<string, Claims>();

  constructor(options: ServiceAccountTokenOptions) {
    this.#options = options;
    this.#issuers = [options.issuer, ...(options.otherIssuers ?? [])];
    this.#audiences = options.audiences?.length ? options.audiences : this.#issuers;
    this.#signingKey = options.signingKeyPem ? createPrivateKey(options.signingKeyPem) : undefined;
    this.#keys = options.publicKeysPem.map((pem) => createPublicKey(pem));
  }

  /** A token's user, or undefined if the token is invalid. */
  async verify(token: string, notes?: TokenNotes): Promise<UserInfo | undefined> {
    return (await this.review(token, this.#audiences, notes))?.user;
  }

  /** Verifies a token for the given audiences, and returns those that match. */
  async review(
    token: string,
    audiences: readonly string[] = this.#audiences,
    notes?: TokenNotes,
  ): Promise<TokenReviewResult | undefined> {
    const claims = this.#verifiedClaims.get(token) ?? (await this.#check(token, notes));
    if (!claims) return undefined;
    if (claims.exp !== undefined && claims.exp * 1000 + LEEWAY < Date.now())
      return notes?.reject(EXPIRED);
    // A token that names no audience is for the API server.
    const named = typeof claims.aud === "string" ? [claims.aud] : (claims.aud ?? []);
    const valid = named.length > 0 ? named : this.#audiences;
    if (notes && named.length === 0)
      notes.annotations[`${ANNOTATION}/legacy-token`] = claims.sub ?? "";
    const matching = matchingAudiences(valid, audiences);
    if (matching.length === 0)
      return notes?.reject(
        `token audiences ${formatQuotedList(valid)} is invalid for the target audiences ${formatQuotedList(audiences)}`,
      );
    let verdict = this.#judge(token, claims, notes);
    if (typeof verdict === "string") {
      // Another API server may have just created the object. Without etcd, the cache decides.
      await this.#options.lookup.whenFresh?.().catch(() => undefined);
      verdict = this.#judge(token, claims, notes);
    }
    if (typeof verdict === "string") return notes?.reject(verdict);
    return { user: verdict, audiences: matching };
  }

  #judge(token: string, claims: Claims, notes: TokenNotes | undefined): Verdict {
    const { lookup, skipsLegacyLookup, onLegacyTokenUsed } = this.#options;
    return claims.iss === LEGACY_TOKEN_ISSUER
      ? checkSecretToken(
          token,
          claims,
          skipsLegacyLookup ? undefined : lookup,
          onLegacyTokenUsed,
          notes,
        )
      : checkBoundToken(claims, lookup, notes);
  }

  async #check(token: string, notes: TokenNotes | undefined): Promise<Claims | undefined> {
    // Another issuer's token must not wait for an external signer's keys.
    const issuer = [...this.#issuers, LEGACY_TOKEN_ISSUER];
    if (!issuer.includes(parseToken(token)?.claims.iss as string)) return undefined;
    const [{ jwtVerify }, errors] = await Promise.all([
      import("jose/jwt/verify"),
      import("jose/errors"),
    ]);
    for (const key of await this.#keysFor(token)) {
      try {
        const options = {
          issuer,
          algorithms: algorithmsOf(key),
          clockTolerance: LEEWAY / 1000,
        };
        const { payload } = await jwtVerify(token, key, options);
        // Do not cache the result, because an external signer can revoke its key at any time.
        if (this.#options.signer) return payload as Claims;
        if (this.#verifiedClaims.size >= MAX_CACHED) this.#verifiedClaims.clear();
        this.#verifiedClaims.set(token, payload as Claims);
        return payload as Claims;
      } catch (e) {
        if (e instanceof errors.JWTExpired) return notes?.reject(EXPIRED);
        if (e instanceof errors.JWTClaimValidationFailed && e.claim === "nbf")
          return notes?.reject("service account token is not valid yet");
        // The token is malformed, or signed by another key.
        if (!(e instanceof errors.JOSEError) && !(e instanceof TypeError)) throw e;
      }
    }
    return undefined;
  }

  async #keysFor(token: string): Promise<KeyObject[]> {
    const { signer } = this.#options;
    if (!signer) return this.#keys;
    const id = keyIdOf(token);
    return id === undefined ? [] : (await signer.keys(id)).map(({ key }) => key);
  }

  /** The API server's own audiences. */
  get audiences(): readonly string[] {
    return this.#audiences;
  }

  /** The requested audiences, or else the defaults. */
  audiencesOf(spec: authenticationV1.TokenRequestSpec): string[] {
    return [...(spec.audiences?.length ? spec.audiences : this.#audiences)];
  }

  /**
   * Issues a signed token. The returned `id` is its credential ID, "JTI=<uuid>". Throws 422 for a
   * lifetime out of range.
   */
  async create(
    account: { namespace: string } & Reference,
    spec: authenticationV1.TokenRequestSpec,
    bound?: BoundObject,
  ): Promise<{ token: string; expirationTimestamp: string; id: string }> {
    const { issuer, signer } = this.#options;
    if (!this.#signingKey && !signer)
      throw new Error(
        "this apiserver has no key to sign service account tokens with (--service-account-signing-key-file)",
      );
    const seconds = spec.expirationSeconds ?? 3600;
    const invalidExpiration = (message: string) =>
      invalid({ group: "authentication.k8s.io", kind: "TokenRequest" }, "", [
        {
          reason: "FieldValueInvalid",
          field: "spec.expirationSeconds",
          message: `Invalid value: ${seconds}: ${message}`,
        },
      ]);
    if (seconds < MIN_SECONDS)
      throw invalidExpiration("may not specify a duration less than 10 minutes");
    if (seconds > MAX_SECONDS)
      throw invalidExpiration("may not specify a duration larger than 2^32 seconds");
    const now = Math.floor(Date.now() / 1000);
    const reference = bound && {
      [bound.kind.toLowerCase()]: { name: bound.name, uid: bound.uid },
      ...(bound.node ? { node: bound.node } : {}),
    };
    const aud = this.audiencesOf(spec);
    const isExtended =
      this.#options.extendsPodTokens &&
      bound?.kind === "Pod" &&
      seconds === POD_TOKEN_SECONDS &&
      aud.every((audience) => this.#audiences.includes(audience));
    const lifetime = isExtended ? Math.min(EXTENDED_SECONDS, this.maxSeconds) : seconds;
    const claims = {
      "kubernetes.io": {
        namespace: account.namespace,
        serviceaccount: { name: account.name, uid: account.uid },
        ...reference,
        ...(isExtended && { warnafter: now + seconds }),
      },
      iss: issuer,
      sub: serviceAccountUsername(account.namespace, account.name),
      aud,
      jti: randomUUID(),
      iat: now,
      nbf: now,
      exp: now + lifetime,
    };
    const token = await (signer ? signer.sign(claims) : signWith(this.#signingKey!, claims));
    return {
      token,
      expirationTimestamp: timestamp((now + seconds) * 1000),
      id: `JTI=${claims.jti}`,
    };
  }

  /** The longest lifetime of a token. */
  get maxSeconds(): number {
    const { signer, maxSeconds } = this.#options;
    return Math.min(
      signer?.maxSeconds ?? Number.POSITIVE_INFINITY,
      maxSeconds || Number.POSITIVE_INFINITY,
    );
  }
}

async function signWith(key: KeyObject, claims: Record<string, unknown>): Promise<string> {
  // Import only the library's signing code, because this import delays the startup of the first
  // pod.
  const { SignJWT } = await import("jose/jwt/sign");
  return new SignJWT(claims).setProtectedHeader(jwtHeader(key)).sign(key);
}

/** Returns a JWT's key ID: "" if it has none, and undefined if the JWT is malformed. */
function keyIdOf(token: string): string | undefined {
  try {
    return String(JSON.parse(Buffer.from(token.split(".")[0]!, "base64url").toString()).kid ?? "");
  } catch {
    return undefined;
  }
}
