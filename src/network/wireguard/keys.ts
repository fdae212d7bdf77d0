// WireGuard's keys: 32 bytes of X25519, written in base64 as wg(8) does.
import { createPrivateKey, createPublicKey, randomBytes } from "node:crypto";
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { readText, writeDurable } from "../../platform/files.ts";

export const WIREGUARD_KEY_PATTERN: RegExp = /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/;

/** The fixed DER header that precedes a raw X25519 private key in PKCS #8 (RFC 8410). */
const pkcs8Prefix = Buffer.from("302e020100300506032b656e04220420", "hex");

export function publicKeyOf(privateKey: string): string {
  const key = createPrivateKey({
    key: Buffer.concat([pkcs8Prefix, Buffer.from(privateKey, "base64")]),
    format: "der",
    type: "pkcs8",
  });
  return createPublicKey(key)
    .export({ format: "der", type: "spki" })
    .subarray(-32)
    .toString("base64");
}

/**
 * Reads the private key in a file, or generates a key and saves it with mode 0400. Throws if the
 * file is not a valid key.
 */
export function loadPrivateKey(path: string): string {
  const stored = readText(path)?.trim();
  if (stored !== undefined) {
    if (!WIREGUARD_KEY_PATTERN.test(stored))
      throw new Error(
        `${path} does not contain a WireGuard private key: delete it to get a new one`,
      );
    return stored;
  }
  const key = randomBytes(32).toString("base64");
  mkdirSync(dirname(path), { recursive: true });
  writeDurable(path, key, 0o400);
  return key;
}
