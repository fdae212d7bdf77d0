// The TLS options that say whom a connection trusts.
import { systemCAs } from "./tls/system-cas.ts";

export { CA_BUNDLES, certificatesIn, systemCAs } from "./tls/system-cas.ts";

export interface TlsTrustOptions {
  ca?: string;
  allowPartialTrustChain?: true;
  rejectUnauthorized: boolean;
}

/**
 * TLS options that verify the peer against `ca` (PEM), or against the machine's CAs without one.
 * As in Go, every certificate is a trust anchor by itself: a root, an intermediate CA or the
 * server's own.
 */
export function tlsTrustOptions(
  ca: string | undefined,
  insecureSkipVerify = false,
): TlsTrustOptions {
  if (insecureSkipVerify) return { rejectUnauthorized: false };
  return { ca: ca || systemCAs(), allowPartialTrustChain: true, rejectUnauthorized: true };
}
