// Request header authentication: an authenticating proxy passes the user in headers (the
// --requestheader-* flags).
import { subjectOf } from "../../platform/crypto/x509/subject.ts";
import { type Validity, verifyClient } from "../../platform/tls/verify.ts";
import { type UserInfo, withAuthenticatedGroup } from "../model/request.ts";
import type { RequestHeaders } from "../model/request-headers.ts";
import type { Incoming } from "./incoming.ts";
import { parseExtraHeaders, utf8HeaderValues } from "./user-headers.ts";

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
    const user = this.#isProxy(incoming) ? this.#userOf(incoming) : undefined;
    incoming.fields = fields.filter((_, i) => !this.#isIdentityHeader(fields[i - (i % 2)]!));
    return user;
  }

  /** Whether the client's certificate is not that of a trusted proxy. */
  refuses(incoming: Incoming): boolean {
    return !this.#isProxy(incoming);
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
    return withAuthenticatedGroup({ name, groups, ...(uid && { uid }), ...(extra && { extra }) });
  }

  /**
   * Verifies against the proxy CA. The TLS layer must not trust that CA, or its certificates would
   * authenticate as users.
   */
  #isProxy({ presentedCertificate: certificate, intermediates }: Incoming): boolean {
    if (!certificate) return false;
    const cas = this.#cas();
    const now = this.#now();
    const cached = this.#validities.get(certificate);
    if (cached?.cas === cas && cached.span.notBefore <= now && now <= cached.span.notAfter)
      return true;
    const { allowedNames } = this.#config;
    try {
      if (allowedNames.length > 0 && !allowedNames.includes(subjectOf(certificate).commonName))
        return false;
      const span = verifyClient([certificate, ...intermediates], cas, now);
      this.#validities.set(certificate, { cas, span });
      return true;
    } catch {
      // The request goes on to the other authenticators.
      return false;
    }
  }
}
