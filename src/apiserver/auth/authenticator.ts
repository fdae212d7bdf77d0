// Who sends a request: a client certificate, a bearer token, or nobody known.
import { createHash } from "node:crypto";
import { unauthorized } from "../../api/status.ts";
import { subjectOf } from "../../platform/crypto/x509/subject.ts";
import { logger } from "../../platform/log.ts";
import { anonymous, CREDENTIAL_ID_KEY, type UserInfo } from "../model/request.ts";
import type { Reviewed, ServiceAccountTokens } from "./service-account-tokens.ts";
import type { TokenSource } from "./tokens/source.ts";

const log = logger("kube-apiserver");

export interface StaticToken {
  token: string;
  user: string;
  uid?: string;
  groups?: string[];
}

export interface Credentials {
  /** The verified client certificate in DER; one connection's is one array. */
  certificate?: Uint8Array;
  /** What is wrong with a certificate that was shown and not verified. */
  certificateError?: string;
  /** The Authorization header. */
  authorization?: string;
}

export interface AuthenticatorOptions {
  /** The feature gate AllowParsingUserUIDFromCertAuth; true. */
  readsCertificateUid?: boolean;
  tokens?: readonly StaticToken[];
  serviceAccounts?: ServiceAccountTokens;
  /** Asked in this order about tokens that neither a file nor this server has made. */
  sources?: () => readonly TokenSource[];
}

const AUTHENTICATED = "system:authenticated";

/** Made once a connection, not with each of its requests. */
const credentialIds = new WeakMap<Uint8Array, string>();

/** By which an audit log, a webhook or an approver tells one certificate of a user from another. */
function credentialId(certificate: Uint8Array): string {
  let id = credentialIds.get(certificate);
  if (id === undefined) {
    id = `X509SHA256=${createHash("sha256").update(certificate).digest("hex")}`;
    credentialIds.set(certificate, id);
  }
  return id;
}

/** CN is the user and each O a group (x509 request authentication). */
function certificateUser(certificate: Uint8Array, readsUid: boolean): UserInfo | undefined {
  const { commonName: name, organizations, uids } = subjectOf(certificate);
  if (!name) return undefined;
  const user = { name, groups: [...organizations, AUTHENTICATED], extra: { [CREDENTIAL_ID_KEY]: [credentialId(certificate)] } };
  if (!readsUid || !uids) return user;
  if (uids.length > 1 || uids[0] === "") throw unauthorized();
  return { ...user, uid: uids[0]! };
}

export class Authenticator {
  readonly #options: AuthenticatorOptions;
  /** By token, as upstream looks them up; the first of several. */
  readonly #staticUsers = new Map<string, UserInfo>();

  constructor(options: AuthenticatorOptions) {
    this.#options = options;
    for (const { token, user, uid, groups = [] } of options.tokens ?? [])
      if (!this.#staticUsers.has(token))
        this.#staticUsers.set(token, { name: user, groups: [...groups, AUTHENTICATED], ...(uid ? { uid } : {}) });
  }

  /** Throws a 401 for credentials that are there and wrong; none at all is the anonymous user. */
  async authenticate({ certificate, certificateError, authorization }: Credentials): Promise<UserInfo> {
    const user = certificate && certificateUser(certificate, this.#options.readsCertificateUid ?? true);
    if (user) return user;
    const nobody = () => {
      if (certificateError !== undefined) throw unauthorized();
      return anonymous;
    };
    if (authorization === undefined) return nobody();
    const token = /^bearer +(\S+)$/i.exec(authorization.trim())?.[1];
    // Other schemes are somebody else's, as upstream has it: without a bearer token nobody is known.
    if (token === undefined) return nobody();
    const { serviceAccounts } = this.#options;
    const known = this.#staticUsers.get(token) ?? (await serviceAccounts?.verify(token));
    if (known) return known;
    const vouched = await this.#vouched(token, serviceAccounts?.audiences ?? []);
    if (!vouched) throw unauthorized();
    return vouched.user;
  }

  /**
   * Whom a bearer token stands for before the audiences; undefined where it is for none of them.
   * @param audiences the API's own where empty
   */
  async review(token: string, audiences: readonly string[]): Promise<Reviewed | undefined> {
    const { serviceAccounts } = this.#options;
    const own = serviceAccounts?.audiences ?? [];
    const asked = audiences.length ? audiences : own;
    // A token of the file names no audience: it is for the API alone.
    const user = this.#staticUsers.get(token);
    if (!user) return (await serviceAccounts?.review(token, asked)) ?? this.#vouched(token, asked);
    const common = own.filter((a) => asked.includes(a));
    return common.length || !asked.length ? { user, audiences: common } : undefined;
  }

  /** What others say of a token. One that fails does not keep the next from knowing it. */
  async #vouched(token: string, audiences: readonly string[]): Promise<Reviewed | undefined> {
    for (const source of this.#options.sources?.() ?? []) {
      try {
        const vouched = await source.vouch(token, audiences);
        if (!vouched) continue;
        const own = this.#options.serviceAccounts?.audiences ?? [];
        const meant = vouched.audiences ?? own.filter((a) => audiences.includes(a));
        if (audiences.length && !meant.length) continue;
        const { user } = vouched;
        const isClassified = user.name === anonymous.name || user.groups.some((g) => g === AUTHENTICATED || anonymous.groups.includes(g));
        return { user: isClassified ? user : { ...user, groups: [...user.groups, AUTHENTICATED] }, audiences: meant };
      } catch (error) {
        log.warn("Unable to authenticate the bearer token", { problem: (error as Error).message });
      }
    }
    return undefined;
  }
}

/** A static token file: `token,user,uid,"group1,group2"` a line. Throws with the line that is wrong. */
export function parseTokenFile(text: string): StaticToken[] {
  return text
    .split("\n")
    .map((line, i) => ({ line: line.trim(), number: i + 1 }))
    .filter(({ line }) => line !== "" && !line.startsWith("#"))
    .map(({ line, number }) => {
      const m = /^([^,]+),([^,]+),([^,]*)(?:,(?:"([^"]*)"|([^,]*)))?$/.exec(line);
      if (!m) throw new Error(`token file line ${number}: must be token,user,uid[,"group1,group2"]`);
      const groups = (m[4] ?? m[5] ?? "").split(",").filter(Boolean);
      return { token: m[1]!.trim(), user: m[2]!.trim(), uid: m[3]!.trim(), groups };
    });
}
