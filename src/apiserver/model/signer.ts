import type { KeyObject } from "node:crypto";

export interface SignerKey {
  readonly id: string;
  readonly key: KeyObject;
  /** Whether the key is listed in /openid/v1/jwks. */
  readonly isPublished: boolean;
}

/** Signs service account tokens with keys that the API server does not have. */
export interface Signer {
  /** The longest lifetime of a token. */
  readonly maxSeconds: number;
  /** For how long others may cache the current keys. */
  readonly cacheSeconds: number;
  /** Resolves with the whole JWT. */
  sign(claims: object): Promise<string>;
  /** Returns the public keys with this key ID, or all keys if no ID is given. Never rejects. */
  keys(id?: string): Promise<readonly SignerKey[]>;
}
