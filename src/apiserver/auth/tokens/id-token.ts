// The standard claims of an ID token (OpenID Connect Core, sections 3.1.3.7 and 5.6.2).
import { Buffer } from "../../../platform/buffer.ts";
import type { Claims } from "./claims.ts";

/** Milliseconds by which the issuer's clock may be ahead. Expiry has no such leeway. */
const NOT_BEFORE_LEEWAY = 60_000;

export interface UnverifiedToken {
  readonly text: string;
  readonly issuer: string;
  readonly claims: Claims;
}

/** Parses a token without verifying it. Returns undefined unless it is a JWT with an issuer. */
export function parseToken(text: string): UnverifiedToken | undefined {
  const parts = text.split(".");
  if (parts.length !== 3) return undefined;
  try {
    const claims = JSON.parse(Buffer.from(parts[1]!, "base64url").toString()) as Claims;
    const { iss } = claims;
    // Google leaves out the scheme.
    return typeof iss === "string"
      ? { text, claims, issuer: iss === "accounts.google.com" ? `https://${iss}` : iss }
      : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns a time claim in milliseconds since the epoch, or 0 if it is absent. Some issuers send the
 * number as a string.
 */
export function timeClaim(claims: Claims, name: "exp" | "nbf" | "iat"): number {
  const value = claims[name] ?? 0;
  const seconds =
    typeof value === "string" && /^-?\d+(\.\d+)?$/.test(value) ? Number(value) : value;
  if (typeof seconds !== "number") throw new Error(`oidc: claim ${name} is not a number`);
  return Math.trunc(seconds) * 1000;
}

/** Throws unless the token is valid at `now` for one of the audiences. */
export function checkClaims(claims: Claims, audiences: readonly string[], now: number): void {
  const tokenAudiences: unknown[] = [claims.aud].flat();
  if (
    [claims.sub, claims.nonce, claims.at_hash, ...tokenAudiences].some(
      (value) => typeof (value ?? "") !== "string",
    )
  )
    throw new Error("oidc: the claims sub, nonce, at_hash and aud must be strings");
  if (!audiences.some((audience) => tokenAudiences.includes(audience)))
    throw new Error(`oidc: expected audience in ${JSON.stringify(audiences)}`);
  timeClaim(claims, "iat");
  if (timeClaim(claims, "exp") < now) throw new Error("oidc: token is expired");
  if (timeClaim(claims, "nbf") > now + NOT_BEFORE_LEEWAY)
    throw new Error("oidc: current time is before the nbf (not before) time");
}

interface ClaimSource {
  readonly endpoint?: string;
  readonly access_token?: string;
}

/**
 * Maps each distributed claim to its source. Throws if `_claim_names` references a source that is
 * missing from `_claim_sources`.
 */
export function claimSources(claims: Claims): Map<string, ClaimSource | null> {
  const sources = new Map<unknown, ClaimSource | null>(Object.entries(claims._claim_sources ?? {}));
  return new Map(
    Object.entries(claims._claim_names ?? {}).map(([claim, name]) => {
      const source = sources.get(name);
      if (source === undefined)
        throw new Error(
          `oidc: the source of the distributed claim ${JSON.stringify(claim)} does not exist`,
        );
      return [claim, source];
    }),
  );
}
