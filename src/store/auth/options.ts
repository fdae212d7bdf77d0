// etcd's --auth-token: "simple", "jwt,sign-method=…,pub-key=…,priv-key=…,ttl=…", or empty for none.
import { parseDuration } from "../../api/codec/time.ts";

export interface JwtOptions {
  /** The JWS algorithm. */
  method: string;
  /** Paths of PEM files. For HMAC, the private key file contains the secret. */
  publicKey?: string;
  privateKey?: string;
  /** Milliseconds. */
  ttl: number;
}

export type TokenOptions = { kind: "simple" } | { kind: "none" } | ({ kind: "jwt" } & JwtOptions);

const METHODS = /^(RS|PS|ES|HS)(256|384|512)$|^EdDSA$/;
const DEFAULT_TTL = 300_000;

/** Throws with etcd's error messages. */
export function parseTokenOptions(text: string): TokenOptions {
  const invalid = new Error("auth: invalid auth options");
  const [kind, ...pairs] = text.split(",");
  const values = new Map<string, string>();
  for (const pair of pairs) {
    const [name, value, more] = pair.split("=");
    if (!name || value === undefined || more !== undefined || values.has(name)) throw invalid;
    values.set(name, value);
  }
  if (kind === "simple") return { kind };
  if (kind === "") return { kind: "none" };
  if (kind !== "jwt") throw invalid;
  for (const name of values.keys())
    if (!["sign-method", "pub-key", "priv-key", "ttl"].includes(name))
      throw new Error(`${invalid.message}: unknown option ${name}`);
  const method = values.get("sign-method") ?? "";
  if (!METHODS.test(method)) throw new Error("auth: invalid auth signature method");
  const [publicKey, privateKey] = [
    values.get("pub-key") || undefined,
    values.get("priv-key") || undefined,
  ];
  if (!privateKey && (!publicKey || method.startsWith("HS")))
    throw new Error("auth: missing key data");
  return {
    kind,
    method,
    publicKey,
    privateKey,
    ttl: values.get("ttl") ? parseDuration(values.get("ttl")!) / 1e6 : DEFAULT_TTL,
  };
}
