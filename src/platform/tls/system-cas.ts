// Which CAs a TLS connection trusts. Bun and Node.js default to a list of public CAs that is built
// into them; Go programs default to the machine's trust store, where administrators add their own.
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * The trust store paths that Go's crypto/x509 searches. Only the first readable bundle file is
 * used, but all directories are read.
 */
export const CA_BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const directories = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Like Go, we skip whatever is missing, unreadable or malformed in a trust store. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

const textOf = (file: string): string | undefined =>
  attempt(() => (statSync(file).isFile() ? readFileSync(file, "latin1") : undefined));
const filesIn = (directory: string): string[] =>
  attempt(() => readdirSync(directory).map((name) => join(directory, name))) ?? [];

/**
 * Extracts the distinct, valid certificates from PEM texts. One malformed CA certificate would make
 * every connection fail in Bun.
 */
export function certificatesIn(texts: readonly (string | undefined)[]): string[] {
  const { X509Certificate } = process.getBuiltinModule("node:crypto");
  const blocks = new Set(texts.flatMap((text) => text?.match(CERTIFICATE) ?? []));
  return [...blocks].filter((block) => attempt(() => new X509Certificate(block)) !== undefined);
}

// The compiler would replace `process.platform` with a constant, which a test could not change.
const { platform } = process;
let keychain: string[] | undefined;

/** On macOS, Go asks the Keychain. The runtime lists the CAs that its trust settings allow. */
function keychainCAs(env: Environment): string[] {
  if (platform !== "darwin" || env.SSL_CERT_FILE || env.SSL_CERT_DIR) return [];
  // Older runtimes lack the function.
  keychain ??=
    attempt(() => process.getBuiltinModule("node:tls").getCACertificates("system")) ?? [];
  return keychain;
}

let cached: { version: string; pem: string } | undefined;

/**
 * The machine's CAs as PEM: what Go's `x509.SystemCertPool` finds, with SSL_CERT_FILE and
 * SSL_CERT_DIR, plus NODE_EXTRA_CA_CERTS and the Keychain. A machine without a trust store gets the runtime's public
 * CAs. The store is read on first use and again after it has changed, so a new CA needs no restart.
 */
export function systemCAs(env: Environment = process.env): string {
  const files = env.SSL_CERT_FILE ? [env.SSL_CERT_FILE] : CA_BUNDLES;
  const dirs = env.SSL_CERT_DIR ? env.SSL_CERT_DIR.split(":") : directories;
  const extra = env.NODE_EXTRA_CA_CERTS ? [env.NODE_EXTRA_CA_CERTS] : [];
  const version = [...files, ...dirs, ...extra]
    .map((path) => [
      path,
      attempt(() => statSync(path, { bigint: true, throwIfNoEntry: false })?.ctimeNs),
    ])
    .join();
  if (cached?.version !== version) {
    const bundle = files.map(textOf).find((text) => text !== undefined);
    const store = certificatesIn([bundle, ...dirs.flatMap(filesIn).map(textOf)]);
    const roots = store.length > 0 ? store : process.getBuiltinModule("node:tls").rootCertificates;
    cached = {
      version,
      pem: [
        ...new Set([...roots, ...certificatesIn([...extra.map(textOf), ...keychainCAs(env)])]),
      ].join("\n"),
    };
  }
  return cached.pem;
}
