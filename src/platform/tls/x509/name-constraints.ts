// Applies the nameConstraints of a chain's CAs (RFC 5280, section 4.2.1.10). As in Go, they apply to
// every subjectAltName below the CA, and never to a subject.
import { bytesOfIp, ipOf } from "./addresses.ts";
import type { Certificate } from "./certificate.ts";
import { CertificateError } from "./error.ts";
import { countNames, hostOfUri, isDomain, lowerAscii, mailboxOf, type Names } from "./names.ts";

/** Go's limit on the pairs of a name and a constraint for one CA. */
const MAX_COMPARISONS = 250_000;

const quote = JSON.stringify;

/** "example.com" covers itself and its subdomains, and ".example.com" only the subdomains. */
function isInDomain(name: string, constraint: string): boolean {
  const domain = lowerAscii(constraint);
  if (domain === "" || name === domain) return true;
  return name.endsWith(domain.startsWith(".") ? domain : `.${domain}`);
}

const parentOf = (name: string): string => name.replace(/^[^.]*/, "");

/** A wildcard is also excluded if it can stand for an excluded name. */
const overlapsDomain = (name: string, constraint: string): boolean =>
  isInDomain(name, constraint) ||
  (name.startsWith("*") &&
    parentOf(name) !== "" &&
    parentOf(name) === parentOf(lowerAscii(constraint)));

const isInNetwork = (address: Uint8Array, network: Uint8Array): boolean =>
  network.length === address.length * 2 &&
  address.every((byte, i) => ((byte ^ network[i]!) & network[address.length + i]!) === 0);

function domainOfUri(uri: string): string {
  const host = hostOfUri(uri);
  if (host === "" || host.startsWith("[") || bytesOfIp(host) || !isDomain(host))
    throw new Error(`URI ${quote(uri)} has no domain that can be matched against constraints`);
  return host;
}

interface Check<Constraint> {
  /** The kind and the name, for messages. */
  readonly what: string;
  readonly permitted: readonly Constraint[];
  readonly excluded: readonly Constraint[];
  readonly isWithin: (constraint: Constraint) => boolean;
  readonly overlaps?: (constraint: Constraint) => boolean;
}

function check<Constraint>(name: Check<Constraint>): void {
  const { what, permitted, excluded, isWithin, overlaps = isWithin } = name;
  if (permitted.length > 0 && !permitted.some(isWithin))
    throw new Error(`${what} is not permitted by any constraint`);
  if (excluded.some(overlaps)) throw new Error(`${what} is excluded by a constraint`);
}

function checkNames(names: Names, permitted: Names, excluded: Names): void {
  const checkDomain = (what: string, domain: string, kind: "dnsNames" | "uris"): void =>
    check({
      what,
      permitted: permitted[kind],
      excluded: excluded[kind],
      isWithin: (constraint) => isInDomain(domain, constraint),
      overlaps: (constraint) => overlapsDomain(domain, constraint),
    });
  for (const name of names.dnsNames) {
    if (!isDomain(name)) throw new Error(`cannot parse dnsName ${quote(name)}`);
    checkDomain(`DNS name ${quote(name)}`, lowerAscii(name), "dnsNames");
  }
  for (const uri of names.uris) checkDomain(`URI ${quote(uri)}`, domainOfUri(uri), "uris");
  for (const address of names.addresses)
    check({
      what: `IP address ${quote(ipOf(address))}`,
      permitted: permitted.addresses,
      excluded: excluded.addresses,
      isWithin: (network) => isInNetwork(address, network),
    });
  for (const email of names.emails) {
    const { local, domain } = mailboxOf(email);
    check({
      what: `email address ${quote(email)}`,
      permitted: permitted.emails,
      excluded: excluded.emails,
      isWithin(constraint) {
        if (!constraint.includes("@")) return isInDomain(domain, constraint);
        const mailbox = mailboxOf(constraint);
        return mailbox.local === local && mailbox.domain === domain;
      },
    });
  }
}

/** @param below the certificates of the chain that depend on the CA */
export function checkNameConstraints(ca: Certificate, below: readonly Certificate[]): void {
  if (!ca.nameConstraints) return;
  const { permitted, excluded } = ca.nameConstraints;
  let comparisons = 0;
  try {
    for (const { altNames } of below) {
      if (!altNames) continue;
      comparisons += countNames(altNames) * (countNames(permitted) + countNames(excluded));
      if (comparisons > MAX_COMPARISONS) throw new Error("too many names and constraints");
      checkNames(altNames, permitted, excluded);
    }
  } catch (error) {
    throw new CertificateError(
      `x509: a root or intermediate certificate is not authorized to sign for this name: ${(error as Error).message}`,
    );
  }
}
