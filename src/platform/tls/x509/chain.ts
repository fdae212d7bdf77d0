// Finds a valid chain from a certificate to a trust anchor, as Go's Certificate.Verify does. Unlike
// OpenSSL and BoringSSL, it tries every certificate that has the issuer's name, whatever its key
// identifier, and it ignores the leaf's keyUsage.
import type { Certificate } from "./certificate.ts";
import { CertificateError } from "./error.ts";
import { checkHostName } from "./host-name.ts";
import { checkNameConstraints } from "./name-constraints.ts";
import { hasValidPolicies } from "./policies.ts";
import { checkSignature } from "./signature.ts";

/** Certificates by subject. */
export type Pool = ReadonlyMap<string, readonly Certificate[]>;

const isSame = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;

export function poolOf(certificates: readonly Certificate[]): Pool {
  const pool = new Map<string, Certificate[]>();
  for (const certificate of certificates) {
    const namesakes = pool.get(certificate.subject) ?? [];
    if (!namesakes.some(({ raw }) => isSame(raw, certificate.raw))) namesakes.push(certificate);
    pool.set(certificate.subject, namesakes);
  }
  return pool;
}

const usageIds = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" } as const;
const ANY_USAGE = "2.5.29.37.0";

export interface VerifyOptions {
  /** The trust anchors. They need not be self-signed, and the leaf itself can be one. */
  readonly roots: Pool;
  readonly intermediates: Pool;
  readonly usage: keyof typeof usageIds;
  /** The DNS name or IP address that the leaf must have. */
  readonly name?: string;
  /** Milliseconds since the epoch. */
  readonly now: number;
}

/** From the leaf to the trust anchor. */
type Chain = readonly Certificate[];

/** Go's limit, which bounds the work for a peer that sends many certificates of one name. */
const MAX_CANDIDATES = 100;

const timeText = (time: number): string => new Date(time).toISOString().replace(/\.\d+/, "");

function checkUsable({ unhandled, notBefore, notAfter }: Certificate, now: number): void {
  if (unhandled) throw new CertificateError(`x509: unhandled critical extension ${unhandled}`);
  if (notBefore <= now && now <= notAfter) return;
  const isEarly = now < notBefore;
  const limit = isEarly ? `before ${timeText(notBefore)}` : `after ${timeText(notAfter)}`;
  throw new CertificateError(
    `x509: certificate has expired or is not yet valid: current time ${timeText(now)} is ${limit}`,
    isEarly ? "CERT_NOT_YET_VALID" : "CERT_HAS_EXPIRED",
  );
}

/** Throws unless `parent` is a CA that has signed `child`. */
function checkIssued(child: Certificate, parent: Certificate): void {
  // Certificates before version 3 have no extensions to say so.
  const isCa = parent.basicConstraints?.isCa ?? parent.version < 3;
  if (!isCa || parent.maySignCertificates === false)
    throw new CertificateError(
      "x509: invalid signature: parent certificate cannot sign this kind of certificate",
    );
  checkSignature(child.signed, parent.publicKey);
}

/** Throws unless a CA allows the certificates below it. */
function checkAuthority(ca: Certificate, below: Chain, isRoot: boolean, now: number): void {
  checkUsable(ca, now);
  const { isCa = false, maxPathLength = Number.POSITIVE_INFINITY } = ca.basicConstraints ?? {};
  if (!isRoot && !isCa)
    throw new CertificateError("x509: certificate is not authorized to sign other certificates");
  if (below.length - 1 > maxPathLength)
    throw new CertificateError("x509: too many intermediates for path length constraint");
}

/** Whether two certificates are for one entity, as cross-signed ones are. That would be a loop. */
const isSameEntity = (a: Certificate, b: Certificate): boolean =>
  a.subject === b.subject &&
  isSame(a.publicKey.encoded, b.publicKey.encoded) &&
  a.altNames?.encoded === b.altNames?.encoded;

function unknownAuthority(leaf: Certificate, hint: string): CertificateError {
  return new CertificateError(
    `x509: certificate signed by unknown authority${hint}`,
    leaf.issuer === leaf.subject
      ? "DEPTH_ZERO_SELF_SIGNED_CERT"
      : "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
  );
}

/** Returns every signed chain to a trust anchor. Throws if there is none. */
function buildChains(leaf: Certificate, { roots, intermediates, now }: VerifyOptions): Chain[] {
  let candidates = 0;
  let hint = "";
  let caError: CertificateError | undefined;

  const through = (parent: Certificate, below: Chain, isRoot: boolean): Chain[] => {
    if (++candidates > MAX_CANDIDATES) return [];
    if (below.some((certificate) => isSameEntity(certificate, parent))) return [];
    // Go up first. Then no signature is checked with a key that only the peer vouches for, which
    // could be a very slow one.
    const chains = isRoot ? [[...below, parent]] : extend([...below, parent]);
    if (chains.length === 0) return [];
    try {
      checkIssued(below.at(-1)!, parent);
    } catch (error) {
      const reason = JSON.stringify((error as Error).message);
      hint ||= ` (possibly because of ${reason} while trying to verify candidate authority certificate ${JSON.stringify(parent.label)})`;
      return [];
    }
    try {
      checkAuthority(parent, below, isRoot, now);
      return chains;
    } catch (error) {
      caError ??= error as CertificateError;
      return [];
    }
  };
  const extend = (chain: Chain): Chain[] => {
    const { issuer } = chain.at(-1)!;
    return [
      ...(roots.get(issuer) ?? []).flatMap((root) => through(root, chain, true)),
      ...(intermediates.get(issuer) ?? []).flatMap((parent) => through(parent, chain, false)),
    ];
  };

  const chains = extend([leaf]);
  if (chains.length > 0) return chains;
  if (candidates > MAX_CANDIDATES)
    throw new CertificateError(
      "x509: signature check attempts limit reached while verifying certificate chain",
    );
  throw caError ?? unknownAuthority(leaf, hint);
}

/** Throws if a chain breaks a rule that concerns it as a whole. */
function checkChain(chain: Chain, usage: VerifyOptions["usage"]): void {
  for (const [depth, ca] of chain.entries()) checkNameConstraints(ca, chain.slice(0, depth));
  // A CA's extendedKeyUsage limits everything below it.
  const hasUsage = chain.every(
    ({ extendedKeyUsages: ids = [] }) =>
      ids.length === 0 || ids.includes(usageIds[usage]) || ids.includes(ANY_USAGE),
  );
  if (!hasUsage)
    throw new CertificateError(
      "x509: certificate specifies an incompatible key usage",
      "INVALID_PURPOSE",
    );
  if (!hasValidPolicies(chain))
    throw new CertificateError("x509: no valid chains built: invalid policies");
}

/**
 * Returns a valid chain, from the leaf to a trust anchor.
 * @throws CertificateError if there is none
 */
export function verifyChain(leaf: Certificate, options: VerifyOptions): Chain {
  checkUsable(leaf, options.now);
  if (options.name !== undefined) checkHostName(leaf, options.name);
  const isAnchor = options.roots.get(leaf.subject)?.some(({ raw }) => isSame(raw, leaf.raw));
  const errors: unknown[] = [];
  for (const chain of isAnchor ? [[leaf]] : buildChains(leaf, options)) {
    try {
      checkChain(chain, options.usage);
      return chain;
    } catch (error) {
      errors.push(error);
    }
  }
  throw errors[0];
}
