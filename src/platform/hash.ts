// Synchronous hashes, for code that also runs on Web APIs alone. The types allow only what
// hash.web.ts has too.
import { hash, createHash as nodeCreateHash, createHmac as nodeCreateHmac } from "node:crypto";

export { timingSafeEqual } from "node:crypto";

export type HashName = "sha1" | "sha256" | "sha384" | "sha512" | "sha3-256";

export interface Hash {
  /** Text is hashed as UTF-8. */
  update(data: string | Uint8Array): Hash;
  digest(): Buffer;
  digest(encoding: "hex" | "base64" | "base64url"): string;
}

export const createHash: (name: HashName) => Hash = nodeCreateHash;
export const createHmac: (name: HashName, key: string | Uint8Array) => Hash = nodeCreateHmac;

/** Hashes data in one call, which is faster than `createHash`. */
export const hexDigest = (name: HashName, data: string | Uint8Array): string => hash(name, data);
