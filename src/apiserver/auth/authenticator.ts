// Authenticates requests by client certificate or bearer token.
import { unauthorized } from "../../api/status.ts";
import { subjectOf } from "../../platform/crypto/x509/subject.ts";
import { createHash } from "../../platform/hash.ts";
import { logger } from "../../platform/log.ts";
import {
  anonymous,
  CREDENTIAL_ID_KEY,
  type UserInfo,
  withAuthenticatedGroup,
} from "../model/request.ts";
import type { ServiceAccountTokens, TokenReviewResult } from "./service-account-tokens.ts";
import type { StaticToken } from "./tokens/file.ts";
import { matchingAudiences, type TokenNotes, type TokenSource } from "./tokens/source.ts";

const log = logger("kube-apiserver");

export interface Credentials {
  /** The verified client certificate in DER. All requests of a connection share the array. */
  certificate?: Uint8Array;
  /** Why the client certificate failed verification. */
  certificateError?: string;
  /** The Authorization header. */
  authorization?: string;
}

export interface AuthenticatorOptions {
  /** The feature gate AllowParsingUserUIDFromCertAuth. Defaults to true. */
  readsCertificateUid?: boolean;
  tokens?: readonly StaticToken[];
  serviceAccounts?: ServiceAccountTokens;
  /** Further token authenticators, tried in order after static and service account tokens. */
  sources?: () => readonly TokenSource[];
}

/** Computed once per connection. */
const credentialIds = new WeakMap<Uint8Array, string>();

/** Identifies a certificate in audit events, webhook requests and CSRs. */
function credentialId(certificate: Uint8Array): string {
  return credentialIds.getOrInsertComputed(
    certificate,
    () => `X509SHA256=${createHash("sha256").update(certificate).digest("hex")}`,
  );
}

/**
 * CN is the user and each O a group (x509 request authentication). Returns undefined without a CN,
 * and "invalid" for an empty or ambiguous UID.
 */
function certificateUser(
  certificate: Uint8Array,
  readsUid: boolean,
): UserInfo | "invalid" | undefined {
  const { commonName: name, organizations, uids } = subjectOf(certificate);
  if (!name) return undefined;
  const user = withAuthenticatedGroup({
    name,
    groups: organizations,
    extra: { [CREDENTIAL_ID_KEY]: [credentialId(certificate)] },
  });
  if (!readsUid || !uids) return user;
  if (uids.length > 1 || uids[0] === "") return "invalid";
  return { ...user, uid: uids[0]! };
}

/**
 * Returns the token in an Authorization header, or undefined unless the header has the Bearer
 * scheme.
 */
export const bearerTokenOf = (authorization = ""): string | undefined =>
  /^bearer +(\S+)/i.exec(authorization.trim())?.[1];

export class Authenticator {
  readonly #options: AuthenticatorOptions;
  /** Users by token. For duplicates, the last wins. */
  readonly #staticUsers = new Map<string, UserInfo>();

  constructor(options: AuthenticatorOptions) {
    this.#options = options;
    for (const { token, user, uid, groups = [] } of options.tokens ?? [])
      this.#staticUsers.set(
        token,
        withAuthenticatedGroup({ name: user, groups, ...(uid ? { uid } : {}) }),
      );
  }

  /** Throws 401 for invalid credentials. Returns the anonymous user if there are none. */
  async authenticate(
    { certificate, certificateError, authorization }: Credentials,
    notes?: TokenNotes,
  ): Promise<UserInfo> {
    const user =
      certificate && certificateUser(certificate, this.#options.readsCertificateUid ?? true);
    if (user && user !== "invalid") return user;
    const unauthenticated = () => {
      if (certificateError !== undefined || user === "invalid") throw unauthorized();
      return anonymous;
    };
    const token = bearerTokenOf(authorization);
    // As upstream, schemes other than Bearer are ignored.
    if (token === undefined) return unauthenticated();
    const { serviceAccounts } = this.#options;
    const tokenUser = this.#staticUsers.get(token) ?? (await serviceAccounts?.verify(token, notes));
    if (tokenUser) return tokenUser;
    const identity = await this.#authenticateExternally(
      token,
      serviceAccounts?.audiences ?? [],
      notes,
    );
    if (!identity) throw unauthorized();
    return identity.user;
  }

  /**
   * Authenticates a token. Returns undefined unless it is valid for one of the audiences.
   * @param audiences empty means the API server's own
   */
  async review(
    token: string,
    audiences: readonly string[],
    notes?: TokenNotes,
  ): Promise<TokenReviewResult | undefined> {
    const { serviceAccounts } = this.#options;
    const serverAudiences = serviceAccounts?.audiences ?? [];
    const requested = audiences.length ? audiences : serverAudiences;
    // A static token is valid only for the API server's audiences.
    const user = this.#staticUsers.get(token);
    if (!user)
      return (
        (await serviceAccounts?.review(token, requested, notes)) ??
        this.#authenticateExternally(token, requested, notes)
      );
    const common = matchingAudiences(serverAudiences, requested);
    return common.length || !requested.length ? { user, audiences: common } : undefined;
  }

  /** Tries each token source. An error in one does not stop the next. */
  async #authenticateExternally(
    token: string,
    audiences: readonly string[],
    notes: TokenNotes | undefined,
  ): Promise<TokenReviewResult | undefined> {
    for (const source of this.#options.sources?.() ?? []) {
      try {
        const identity = await source.authenticateToken(token, audiences);
        if (!identity) continue;
        const serverAudiences = this.#options.serviceAccounts?.audiences ?? [];
        const matching = identity.audiences ?? matchingAudiences(serverAudiences, audiences);
        if (audiences.length && !matching.length) continue;
        return { user: withAuthenticatedGroup(identity.user), audiences: matching };
      } catch (error) {
        notes?.reject((error as Error).message);
        log.warn("Unable to authenticate the bearer token", { problem: (error as Error).message });
      }
    }
    return undefined;
  }
}
