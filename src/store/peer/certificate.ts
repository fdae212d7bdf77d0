// Checks which CA-signed certificates belong to members (--peer-cert-allowed-cn and
// --peer-cert-allowed-hostname).
import { X509Certificate } from "node:crypto";
import { subjectOf } from "../../platform/crypto/x509/subject.ts";
import { isIP } from "../../platform/ip-version.ts";
import { ipOf } from "../../rpc/model/peer.ts";
import { Code, type HandlerContext, RpcError } from "../../rpc/model/types.ts";

/** Each list that is not empty must have a match. */
export interface AllowedCertificates {
  readonly commonNames: readonly string[];
  readonly hosts: readonly string[];
  /** Whether the certificate must also name the address that the peer connects from. */
  readonly verifyPeerAddress?: boolean;
}

/** Caches the result per connection, whose calls all share one certificate buffer. */
const verdictCache = new WeakMap<Uint8Array, boolean>();

export function isAllowed(der: Uint8Array, { commonNames, hosts }: AllowedCertificates): boolean {
  const certificate = new X509Certificate(der);
  if (commonNames.length > 0 && !commonNames.includes(subjectOf(der).commonName)) return false;
  const matchesHost = (host: string) =>
    (isIP(host) ? certificate.checkIP(host) : certificate.checkHost(host)) !== undefined;
  return hosts.length === 0 || hosts.some(matchesHost);
}

/** @throws RpcError PermissionDenied */
export function checkCertificate(
  { peerCertificate }: HandlerContext,
  allowed: AllowedCertificates | undefined,
): void {
  if (!allowed || (allowed.commonNames.length === 0 && allowed.hosts.length === 0)) return;
  let isAccepted = peerCertificate && verdictCache.get(peerCertificate);
  if (isAccepted === undefined) {
    isAccepted = peerCertificate !== undefined && isAllowed(peerCertificate, allowed);
    if (peerCertificate) verdictCache.set(peerCertificate, isAccepted);
  }
  if (!isAccepted)
    throw new RpcError(Code.PermissionDenied, "client certificate authentication failed");
}

/**
 * Whether a certificate matches an IP address. As in etcd, it needs an IP SAN, a DNS SAN that
 * resolves to the address, or a wildcard that covers the address's reverse DNS name.
 */
async function matchesIp(der: Uint8Array, ip: string): Promise<boolean> {
  const certificate = new X509Certificate(der);
  const sans = (certificate.subjectAltName ?? "")
    .split(", ")
    .filter((san) => /^(DNS|IP Address):/.test(san));
  if (sans.length === 0 || certificate.checkIP(ip)) return true;
  const { lookup, lookupService } = process.getBuiltinModule("node:dns/promises");
  const matches = async (name: string): Promise<boolean> =>
    name.startsWith("*.")
      ? (await lookupService(ip, 0)).hostname.endsWith(name.slice(1))
      : (await lookup(name, { all: true })).some(({ address }) => address === ip);
  for (const san of sans)
    if (san.startsWith("DNS:") && (await matches(san.slice("DNS:".length)).catch(() => false)))
      return true;
  return false;
}

/**
 * The certificates that matched their peer's address. Failures are not cached, because DNS errors
 * may be transient.
 */
const addressVerified = new WeakSet<Uint8Array>();

/** Rejects with RpcError PermissionDenied unless the peer's certificate names its address. */
export async function checkAddress({ peerCertificate, peer }: HandlerContext): Promise<void> {
  const ip = ipOf(peer);
  if (!peerCertificate || !isIP(ip) || addressVerified.has(peerCertificate)) return;
  if (!(await matchesIp(peerCertificate, ip)))
    throw new RpcError(Code.PermissionDenied, `tls: ${ip} does not match the peer's certificate`);
  addressVerified.add(peerCertificate);
}
