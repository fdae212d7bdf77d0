// Issues and verifies service account tokens. A token is valid only while its bound objects exist
// (k8s.io/kubernetes/pkg/serviceaccount).

import type * as authenticationV1 from "../../api/gen/authentication/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import {
  INVALID_SINCE_LABEL,
  LEGACY_TOKEN_ISSUER,
  POD_TOKEN_SECONDS,
  parseLegacyTokenClaims,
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
import { CREDENTIAL_ID_KEY, type UserInfo } from "../model/request.ts";
import type { Signer } from "../model/signer.ts";

type Lookup = (namespace: string, name: string) => KubeObject | undefined;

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
  lookup: {
    serviceAccount: Lookup;
    pod: Lookup;
    secret: Lookup;
    node(name: string): KubeObject | undefined;
  };
  /** Called for each use of a legacy Secret-based token. */
  onLegacyTokenUsed?: (secret: KubeObject) => void;
}

interface Reference {
  name: string;
  uid: string;
}

interface Claims {
  iss?: string;
  sub?: string;
  exp?: number;
  aud?: string | string[];
  jti?: string;
  "kubernetes.io"?: {
    namespace: string;
    serviceaccount: Reference;
    pod?: Reference;
    secret?: Reference;
    node?: Reference;
  };
}

export interface BoundObject {
  kind: "Pod" | "Secret" | "Node";
  name: string;
  uid: string;
  /** The node of a bound pod. */
  node?: Reference;
}

/** A token's user and its matching audiences. */
export interface TokenReviewResult {
  readonly user: UserInfo;
  readonly audiences: readonly string[];
}

const EXTRA = "authentication.kubernetes.io";
const MIN_SECONDS = 600;
const MAX_SECONDS = 2 ** 32;
const EXTENDED_SECONDS = 365 * 86_400;
/** The number of verified tokens that are cached. */
const MAX_CACHED = 1000;
/** Milliseconds for which a token outlives the deletionTimestamp of an object that it is bound to. */
const DELETION_LEEWAY = 60_000;

/** Whether a token's object still exists. A finalizer must not keep the token valid. */
function stillExists({ uid }: Reference, found: KubeObject | undefined): boolean {
  if (!found || found.metadata.uid !== uid) return false;
  const { deletionTimestamp } = found.metadata;
  return !deletionTimestamp || Date.now() <= Date.parse(deletionTimestamp) + DELETION_LEEWAY;
}

const accountInfo = ({ namespace, name, uid }: { namespace: string } & Reference): UserInfo => ({
  name: serviceAccountUsername(namespace, name),
  uid,
  groups: ["system:serviceaccounts", `system:serviceaccounts:${namespace}`, "system:authenticated"],
});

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
  async verify(token: string): Promise<UserInfo | undefined> {
    return (await this.review(token))?.user;
  }

  /** Verifies a token for the given audiences, and returns those that match. */
  async review(
    token: string,
    audiences: readonly string[] = this.#audiences,
  ): Promise<TokenReviewResult | undefined> {
    const claims = this.#verifiedClaims.get(token) ?? (await this.#check(token));
    if (claims?.iss === LEGACY_TOKEN_ISSUER) return this.#reviewSecret(token, claims, audiences);
    if (!claims || (claims.exp ?? 0) * 1000 <= Date.now()) return undefined;
    const { aud = [] } = claims;
    const matching = (Array.isArray(aud) ? aud : [aud]).filter((a) => audiences.includes(a));
    const user = matching.length ? this.#user(claims) : undefined;
    return user && { user, audiences: matching };
  }

  /**
   * A legacy token is valid while its Secret and service account exist, and only for the API
   * server's audiences.
   */
  #reviewSecret(
    token: string,
    claims: Claims,
    audiences: readonly string[],
  ): TokenReviewResult | undefined {
    const matching = this.#audiences.filter((a) => audiences.includes(a));
    const secretClaims = parseLegacyTokenClaims({ ...claims });
    if (!secretClaims || !matching.length) return undefined;
    if (this.#options.skipsLegacyLookup)
      return { user: accountInfo(secretClaims.account), audiences: matching };
    const { namespace, name, uid } = secretClaims.account;
    const { lookup, onLegacyTokenUsed } = this.#options;
    const secret = lookup.secret(namespace, secretClaims.secret) as core.Secret | undefined;
    const account = lookup.serviceAccount(namespace, name);
    if (
      !secret ||
      secret.metadata.deletionTimestamp ||
      secret.data?.token !== Buffer.from(token).toString("base64")
    )
      return undefined;
    if (account?.metadata.uid !== uid || account.metadata.deletionTimestamp) return undefined;
    onLegacyTokenUsed?.(secret);
    if (secret.metadata.labels?.[INVALID_SINCE_LABEL]) return undefined;
    return { user: accountInfo(secretClaims.account), audiences: matching };
  }

  async #check(token: string): Promise<Claims | undefined> {
    const [{ jwtVerify }, errors] = await Promise.all([
      import("jose/jwt/verify"),
      import("jose/errors"),
    ]);
    for (const key of await this.#keysFor(token)) {
      try {
        const options = {
          issuer: [...this.#issuers, LEGACY_TOKEN_ISSUER],
          algorithms: algorithmsOf(key),
        };
        const { payload } = await jwtVerify(token, key, options);
        // Do not cache the result, because an external signer can revoke its key at any time.
        if (this.#options.signer) return payload as Claims;
        if (this.#verifiedClaims.size >= MAX_CACHED) this.#verifiedClaims.clear();
        this.#verifiedClaims.set(token, payload as Claims);
        return payload as Claims;
      } catch (e) {
        // The token is malformed, expired or signed by another key.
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

  #user(claims: Claims): UserInfo | undefined {
    const k = claims["kubernetes.io"];
    if (!k) return undefined;
    const { lookup } = this.#options;
    if (!stillExists(k.serviceaccount, lookup.serviceAccount(k.namespace, k.serviceaccount.name)))
      return undefined;
    if (k.pod && !stillExists(k.pod, lookup.pod(k.namespace, k.pod.name))) return undefined;
    if (k.secret && !stillExists(k.secret, lookup.secret(k.namespace, k.secret.name)))
      return undefined;
    // In a pod-bound token, the node claim is only informational.
    if (k.node && !k.pod && !stillExists(k.node, lookup.node(k.node.name))) return undefined;
    const extra: Record<string, string[]> = {};
    if (claims.jti) extra[CREDENTIAL_ID_KEY] = [`JTI=${claims.jti}`];
    if (k.pod) {
      extra[`${EXTRA}/pod-name`] = [k.pod.name];
      extra[`${EXTRA}/pod-uid`] = [k.pod.uid];
    }
    if (k.node) {
      extra[`${EXTRA}/node-name`] = [k.node.name];
      extra[`${EXTRA}/node-uid`] = [k.node.uid];
    }
    const { name, uid, groups } = accountInfo({
      namespace: k.namespace,
      name: k.serviceaccount.name,
      uid: k.serviceaccount.uid,
    });
    return { name, uid, groups, extra };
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
