// The verdict on the certificates of a TLS peer. The runtime's TLS library proves that the peer has
// the leaf's key. Whether to trust the leaf is decided here, by the rules of Go's crypto/tls and
// crypto/x509, because users' certificates were made for Kubernetes.
import { LruCache } from "../model/lru-cache.ts";
import { systemCAs } from "./system-cas.ts";
import { type Certificate, parseCertificate, type Validity } from "./x509/certificate.ts";
import { type Pool, poolOf, type VerifyOptions, verifyChain } from "./x509/chain.ts";
import { CertificateError } from "./x509/error.ts";
import { MIN_RSA_BITS } from "./x509/public-key.ts";

export type { Validity };

/** The certificates that a peer has sent, in DER, its own first. */
export type PresentedChain = readonly Uint8Array[];

const MAX_RSA_BITS = 8192;

const PEM_BLOCK = /^-----BEGIN CERTIFICATE-----([\sA-Za-z0-9+/=]+)^-----END CERTIFICATE-----/gm;

interface Bundle {
  readonly roots: Pool;
  /** The blocks that `roots` has. */
  readonly pem: string;
}

/** Like Go, we skip the blocks that are no well-formed certificates. */
function parseBundle(text: string): Bundle {
  const blocks = [...text.matchAll(PEM_BLOCK)].flatMap(([pem, base64]) => {
    try {
      return [{ pem, certificate: parseCertificate(Buffer.from(base64!, "base64")) }];
    } catch {
      return [];
    }
  });
  return {
    roots: poolOf(blocks.map(({ certificate }) => certificate)),
    pem: blocks.map(({ pem }) => pem).join("\n"),
  };
}

const CACHE_SIZE = 256;

const bundles = new LruCache<Bundle>(CACHE_SIZE);

const bundleOf = (text: string): Bundle =>
  bundles.get(text) ?? bundles.set(text, parseBundle(text));

/**
 * The well-formed certificates of a bundle, or undefined if it has none. One malformed block can
 * make every connection fail in Bun.
 */
export const usableCAs = (ca: string | undefined): string | undefined =>
  bundleOf(ca || systemCAs()).pem || undefined;

function checkKeys(leaf: Certificate, intermediates: readonly Certificate[]): void {
  const { type, bits = MIN_RSA_BITS } = leaf.publicKey;
  if (!type) throw new CertificateError("x509: unsupported type of public key");
  // Deno completes the handshake without checking that the peer has the key of such a certificate.
  if (leaf.version < 3 && process.versions.deno)
    throw new CertificateError(
      `x509: Deno cannot verify a certificate of version ${leaf.version}: issue it again as version 3, with any extension`,
    );
  if (bits < MIN_RSA_BITS) throw new CertificateError(`x509: ${bits}-bit RSA keys are insecure`);
  if ([leaf, ...intermediates].some(({ publicKey }) => (publicKey.bits ?? 0) > MAX_RSA_BITS))
    throw new CertificateError(`x509: RSA key larger than ${MAX_RSA_BITS} bits`);
}

function verify(
  presented: PresentedChain,
  options: Omit<VerifyOptions, "intermediates">,
  messagePrefix: string,
): Validity {
  try {
    const [leaf, ...intermediates] = presented.map(parseCertificate);
    if (!leaf) throw new CertificateError("x509: the peer sent no certificate");
    checkKeys(leaf, intermediates);
    const chain = verifyChain(leaf, { ...options, intermediates: poolOf(intermediates) });
    return {
      notBefore: Math.max(...chain.map(({ notBefore }) => notBefore)),
      notAfter: Math.min(...chain.map(({ notAfter }) => notAfter)),
    };
  } catch (error) {
    const code = error instanceof CertificateError ? error.code : undefined;
    throw new CertificateError(`${messagePrefix}: ${(error as Error).message}`, code);
  }
}

/**
 * Verifies a server, and returns the period in which that verdict holds.
 * @param name the DNS name or IP address that the server must have
 * @param ca the trust anchors in PEM. Default: the machine's CAs.
 * @throws CertificateError
 */
export function verifyServer(
  presented: PresentedChain,
  name: string,
  ca: string | undefined,
): Validity {
  const { roots, pem } = bundleOf(ca || systemCAs());
  if (ca && !pem)
    throw new CertificateError(
      "tls: unable to load root certificates: unable to parse bytes as PEM block",
    );
  return verify(
    presented,
    { roots, usage: "serverAuth", name, now: Date.now() },
    "tls: failed to verify certificate",
  );
}

/**
 * Verifies a client, and returns the period in which that verdict holds.
 * @param ca the trust anchors in PEM. An empty text trusts nobody.
 * @param now milliseconds since the epoch
 * @throws CertificateError
 */
export function verifyClient(
  presented: PresentedChain,
  ca: string,
  now: number = Date.now(),
): Validity {
  return verify(
    presented,
    { roots: bundleOf(ca).roots, usage: "clientAuth", now },
    "tls: failed to verify client certificate",
  );
}
