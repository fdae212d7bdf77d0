// Keeps the CA for https://NAME.localhost in the data directory, so that a user trusts it once.
import { X509Certificate } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { createLocalhostCa } from "../../../gateway/model/localhost-ca.ts";
import type { KeyPair } from "../../../platform/crypto/certificate.ts";
import { readText, writeDurable } from "../../../platform/files.ts";

function isValid(cert: string): boolean {
  try {
    const { validFrom, validTo } = new X509Certificate(cert);
    return Date.parse(validFrom) <= Date.now() && Date.now() < Date.parse(validTo);
  } catch {
    // A damaged file must not keep every Ingress down.
    return false;
  }
}

/** Reads the CA, or creates it if it is missing or has expired. */
export function ensureLocalhostCa(dir: string, clusterId: string): KeyPair {
  const certFile = join(dir, "ca.crt");
  const keyFile = join(dir, "ca.key");
  const cert = readText(certFile);
  const key = readText(keyFile);
  if (cert && key && isValid(cert)) return { cert, key };
  const created = createLocalhostCa(clusterId);
  mkdirSync(dir, { recursive: true, mode: 0o755 });
  // The certificate is written last, so that it never belongs to another key.
  writeDurable(certFile, "");
  writeDurable(keyFile, created.key, 0o600);
  writeDurable(certFile, created.cert, 0o644);
  return created;
}
