// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

/** Asks which user a bearer token belongs to. It is not stored. */
export interface TokenReview {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The token. */
  spec: TokenReviewSpec;
  /** The answer. */
  status?: TokenReviewStatus;
}

/** A token to check. */
export interface TokenReviewSpec {
  /** The bearer token. */
  token?: string;
  /** The token must be meant for one of these. By default, the API server's own. */
  audiences?: string[];
}

/** The result of checking a token. */
export interface TokenReviewStatus {
  /** Whether the token is valid. */
  authenticated?: boolean;
  /** The user that it belongs to. */
  user?: UserInfo;
  /** Those of spec.audiences that the token is meant for. A caller that set audiences must check this. */
  audiences?: string[];
  /** Why the token could not be checked. */
  error?: string;
}

/** An authenticated user. */
export interface UserInfo {
  /** The name that RBAC bindings refer to. */
  username?: string;
  /** Distinguishes users who had the same name at different times. */
  uid?: string;
  /** The user's groups. */
  groups?: string[];
  /** Further attributes from the authenticator. */
  extra?: Record<string, string[]>;
}

/** A list of strings. */
export type ExtraValue = string[];

/** Asks for a token of a ServiceAccount. It is not stored. */
export interface TokenRequest {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** What the token is for. */
  spec: TokenRequestSpec;
  /** The token. */
  status?: TokenRequestStatus;
}

/** The properties of a requested token. */
export interface TokenRequestSpec {
  /** Who may accept the token. By default, the API server. */
  audiences: string[] | null;
  /** The lifetime, at least 600; 3600 by default. The server may choose another. */
  expirationSeconds?: number;
  /** The token is valid only while this object exists. */
  boundObjectRef?: BoundObjectReference;
  /** Statements to add to the token, by well-known key. Needs the feature gate APIServerWebhookAuthenticationToken (off by default). */
  attestations?: Record<string, string[]>;
}

/** An issued token. */
export interface TokenRequestStatus {
  /** The bearer token. */
  token: string;
  /** When it expires. */
  expirationTimestamp: string;
}

/** An object whose deletion revokes a token. */
export interface BoundObjectReference {
  /** Pod, Secret or Node. */
  kind?: string;
  /** v1. */
  apiVersion?: string;
  /** The object's name. */
  name?: string;
  /** If set, the object must have this UID. */
  uid?: string;
}

/** Asks who the caller is, as kubectl auth whoami does. It is not stored. */
export interface SelfSubjectReview {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The answer. */
  status?: SelfSubjectReviewStatus;
}

/** The caller's identity. */
export interface SelfSubjectReviewStatus {
  /** The user as the API server sees it, after impersonation. */
  userInfo?: UserInfo;
}

/** The values of one attestation. */
export type AttestationValue = string[];
