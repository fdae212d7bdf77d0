// Request header authentication: an authenticating proxy passes the user in headers (the
// --requestheader-* flags).
import { X509Certificate } from "node:crypto";
import { certificatesIn } from "../../platform/crypto/certificate.ts";
import { subjectOf } from "../../platform/crypto/x509/subject.ts";
import type { UserInfo } from "../model/request.ts";
import type { RequestHeaders } from "../model/request-headers.ts";
import type { Incoming } from "./incoming.ts";
import { parseExtraHeaders, utf8HeaderValues } from "./user-headers.ts";

/** The extKeyUsage OIDs clientAuth and anyExtendedKeyUsage. */
const clientUsages = new Set(["1.3.6.1.5.5.7.3.2", "2.5.29.37.0"]);

/** The period in which a proxy certificate is valid, in milliseconds since the epoch. */
interface Validity {
  readonly from: number;
  readonly to: number;
}
const never: Validity = { from: 1, to: 0 };

const lower = (names: readonly string[]) => names.map((name) => name.trim().toLowerCase());

export class FrontProxy {
  readonly #config: RequestHeaders;
  readonly #cas: () => string;
  readonly #now: () => number;
  readonly #names: Readonly<Record<"user" | "uid" | "group" | "extra", readonly string[]>>;
  readonly #exactHeaderNames: ReadonlySet<string>;
  /** Caches the verification of each connection's certificate until the CAs change. */
  readonly #validities = new WeakMap<Uint8Array, { cas: string; span: Validity }>();

  /** @param cas returns the current front proxy CAs */
  constructor(config: RequestHeaders, now: () => number, cas = () => config.clientCa) {
    this.#config = config;
    this.#cas = cas;
    this.#now = now;
    const [user, uid, group] = [
      lower(config.usernameHeaders),
      lower(config.uidHeaders),
      lower(config.groupHeaders),
    ];
    this.#names = { user, uid, group, extra: lower(config.extraHeadersPrefix) };
    this.#exactHeaderNames = new Set([...user, ...uid, ...group]);
  }

  /**
   * The user that a trusted proxy names. Always removes the identity headers, since an aggregated
   * API server would trust them.
   */
  authenticate(incoming: Incoming): UserInfo | undefined {
    const { fields } = incoming;
    if (!fields.some((name, i) => i % 2 === 0 && this.#isIdentityHeader(name))) return undefined;
    const user = this.#isProxy(incoming.presentedCertificate) ? this.#userOf(incoming) : undefined;
    incoming.fields = fields.filter((_, i) => !this.#isIdentityHeader(fields[i - (i % 2)]!));
    return user;
  }

  #isIdentityHeader(name: string): boolean {
    return (
      this.#exactHeaderNames.has(name) ||
      this.#names.extra.some((prefix) => name.startsWith(prefix))
    );
  }

  #userOf(incoming: Incoming): UserInfo | undefined {
    const first = (names: readonly string[]) =>
      names.map((name) => utf8HeaderValues(incoming, name)[0]).find(Boolean);
    const name = first(this.#names.user);
    if (!name) return undefined;
    const uid = first(this.#names.uid);
    const extra = parseExtraHeaders(incoming, this.#names.extra);
    const groups = this.#names.group
      .flatMap((header) => utf8HeaderValues(incoming, header))
      .filter(Boolean);
    const hasAuthGroup =
      name === "system:anonymous" ||
      groups.includes("system:authenticated") ||
      groups.includes("system:unauthenticated");
    return {
      name,
      groups: hasAuthGroup ? groups : [...groups, "system:authenticated"],
      ...(uid && { uid }),
      ...(extra && { extra }),
    };
  }

  #isProxy(certificate: Uint8Array | undefined): boolean {
    if (!certificate) return false;
    const [cas, cached] = [this.#cas(), this.#validities.get(certificate)];
    const span =
      cached?.cas === cas ? cached.span : this.#validityOf(new X509Certificate(certificate), cas);
    this.#validities.set(certificate, { cas, span });
    const now = this.#now();
    return span.from <= now && now <= span.to;
  }

  /**
   * Verifies against the proxy CA. The TLS layer must not trust that CA, or its certificates would
   * authenticate as users.
   */
  #validityOf(certificate: X509Certificate, cas: string): Validity {
    const { allowedNames } = this.#config;
    if (certificate.keyUsage && !certificate.keyUsage.some((usage) => clientUsages.has(usage)))
      return never;
    if (allowedNames.length > 0 && !allowedNames.includes(subjectOf(certificate.raw).commonName))
      return never;
    const issuers = certificatesIn(cas)
      .map((pem) => new X509Certificate(pem))
      .filter(
        (ca) =>
          ca.raw.equals(certificate.raw) ||
          (ca.ca && certificate.checkIssued(ca) && certificate.verify(ca.publicKey)),
      );
    // A renewed CA appears twice with the same key.
    const [issuer] = issuers.sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo));
    if (!issuer) return never;
    return {
      from: Math.max(Date.parse(certificate.validFrom), Date.parse(issuer.validFrom)),
      to: Math.min(Date.parse(certificate.validTo), Date.parse(issuer.validTo)),
    };
  }
}
