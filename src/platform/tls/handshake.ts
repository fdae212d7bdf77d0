// What a TLS handshake says about the peer's certificates, on each runtime.

import type { PresentedChain } from "./verify.ts";
import { constructedTag, parseElements } from "./x509/der.ts";
import { CertificateError } from "./x509/error.ts";

interface LinkedCertificate {
  readonly raw?: Uint8Array;
  readonly issuerCertificate?: LinkedCertificate;
}

/** A socket of node:tls or of ours, after its handshake. */
interface SecureSocket {
  getPeerCertificate(withIssuers?: boolean): LinkedCertificate | null | undefined;
  getPeerX509Certificate?(): LinkedCertificate | undefined;
  getSession?(): Uint8Array | null | undefined;
}

/** The field `certChain` of BoringSSL's SSLSession, which has all certificates but the leaf. */
const CERT_CHAIN = constructedTag(19);

/**
 * Bun's getPeerCertificate returns only the one path that BoringSSL would take. The serialized
 * session has everything that the peer sent.
 */
function presentedOnBun(socket: SecureSocket): PresentedChain {
  const leaf = socket.getPeerCertificate()?.raw;
  if (!leaf) return [];
  const [session] = parseElements(socket.getSession?.() ?? new Uint8Array());
  const field = session && parseElements(session.content).find(({ tag }) => tag === CERT_CHAIN);
  const others = field ? parseElements(field.content).map(({ fullBytes }) => fullBytes) : [];
  return [leaf, ...others];
}

function listOf(first: LinkedCertificate | null | undefined): PresentedChain {
  // A self-signed certificate is its own issuer.
  const seen = new Set<LinkedCertificate>();
  let next = first;
  while (next?.raw && !seen.has(next)) {
    seen.add(next);
    next = next.issuerCertificate;
  }
  return Array.from(seen, ({ raw }) => raw!);
}

/** On Node.js, getPeerCertificate leaves out intermediates that are out of order. */
function presentedOnNode(socket: SecureSocket): PresentedChain {
  const linked = listOf(socket.getPeerCertificate(true));
  return [...linked, ...listOf(socket.getPeerX509Certificate?.()).slice(1)];
}

/** The certificates that the peer has sent. They are copies, which hold none of the session's keys. */
export function presentedChain(socket: SecureSocket): PresentedChain {
  const chain = process.versions.bun ? presentedOnBun(socket) : presentedOnNode(socket);
  return chain.map((certificate) => new Uint8Array(certificate));
}

/**
 * Explains a failed handshake whose cause is a certificate that Go accepts. BoringSSL checks
 * keyUsage inside the handshake, and Bun cannot turn that off. Other errors stay as they are.
 */
export function explainHandshakeError(error: Error): Error {
  if (!error.message.includes("KEY_USAGE_BIT_INCORRECT")) return error;
  return new CertificateError(
    "tls: the peer's certificate has a keyUsage without digitalSignature, which Bun's TLS library requires: issue it again with digitalSignature in keyUsage, or without keyUsage",
    "EPROTO",
  );
}
