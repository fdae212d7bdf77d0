// Authenticates callers by the token in their metadata, or by their client certificate.
import { subjectOf } from "../../platform/crypto/x509/subject.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import type { JwtTokens } from "../auth/jwt.ts";
import { parseTokenOptions, type TokenOptions } from "../auth/options.ts";
import { DEFAULT_COST } from "../auth/password.ts";
import { type AuthInfo, anonymous } from "../auth/types.ts";
import type { Member } from "../member/member.ts";
import { Refused } from "../mvcc/errors.ts";

export interface AuthOptions {
  /** Default simple. */
  token?: TokenOptions;
  /** Milliseconds that an unused simple token lasts. Default 5 minutes, as etcd's. */
  tokenTtl?: number;
  bcryptCost?: number;
  /** Without a token, use the client certificate's common name as the user. */
  useCommonNameAsUser?: boolean;
}

export class Authenticator {
  readonly bcryptCost: number;
  readonly #member: Member;
  readonly #useCommonNameAsUser: boolean;
  readonly #jwt: JwtTokens | undefined;
  /** Without tokens, only client certificates authenticate. */
  readonly #hasTokens: boolean;

  private constructor(member: Member, options: AuthOptions, jwt: JwtTokens | undefined) {
    this.#member = member;
    this.#jwt = jwt;
    this.#hasTokens = options.token?.kind !== "none";
    this.bcryptCost = options.bcryptCost ?? DEFAULT_COST;
    this.#useCommonNameAsUser = options.useCommonNameAsUser ?? false;
    if (options.tokenTtl) member.state.auth.tokens.ttl = options.tokenTtl;
  }

  /** Throws if the JWT keys are invalid. */
  static async open(member: Member, options: AuthOptions = {}): Promise<Authenticator> {
    const token = options.token ?? parseTokenOptions("simple");
    if (token.kind !== "jwt") return new Authenticator(member, options, undefined);
    const { JwtTokens } = await import("../auth/jwt.ts");
    return new Authenticator(member, options, await JwtTokens.open(token));
  }

  get enabled(): boolean {
    return this.#member.state.auth.enabled;
  }

  /** Runs a request as the caller's user, and retries it if the auth revision changed meanwhile. */
  runAsCaller<T>(call: HandlerContext, run: (authInfo: AuthInfo) => Promise<T>): Promise<T> {
    if (!this.enabled) return run(anonymous);
    return this.#runAs(call, run);
  }

  async #runAs<T>(call: HandlerContext, run: (authInfo: AuthInfo) => Promise<T>): Promise<T> {
    for (;;) {
      const authInfo = await this.authenticate(call);
      try {
        return await run(authInfo);
      } catch (error) {
        if (!(error instanceof Refused) || error.reason !== "auth-old-revision") throw error;
        const currentAuthInfo = await this.authenticate(call);
        // A JWT's revision is fixed, so a retry cannot succeed.
        if (currentAuthInfo.revision <= authInfo.revision) throw error;
      }
    }
  }

  /** @throws Refused "invalid-auth-token" */
  authenticate(call: HandlerContext): AuthInfo | Promise<AuthInfo> {
    const headers = call.requestHeaders;
    const token = (headers.get("token") ?? headers.get("authorization"))?.replace(/^Bearer /, "");
    if (token !== undefined) return this.#authenticateToken(token);
    if (this.#useCommonNameAsUser && call.peerCertificate) {
      return {
        user: subjectOf(call.peerCertificate).commonName,
        revision: this.#member.state.auth.revision,
      };
    }
    return anonymous;
  }

  /** Whether this certificate would authenticate a gRPC call that has no token. */
  certificateIdentifiesUser(certificate: Uint8Array): boolean {
    return this.#useCommonNameAsUser && this.enabled && subjectOf(certificate).commonName !== "";
  }

  /** Issues a token for a user whose password has been verified. */
  async issueToken(user: string): Promise<string> {
    if (!this.#hasTokens) throw new Refused("auth-failed");
    const { auth } = this.#member.state;
    if (this.#jwt) {
      auth.requirePasswordUser(user);
      return this.#jwt.sign({ user, revision: auth.revision });
    }
    return (
      await this.#member.propose({
        type: "auth",
        change: { do: "authenticate", user, token: randomLetters() },
      })
    ).token!;
  }

  #authenticateToken(token: string): AuthInfo | Promise<AuthInfo> {
    if (!this.#hasTokens) throw new Refused("invalid-auth-token");
    if (this.#jwt) {
      const found = this.#jwt.find(token);
      return found instanceof Promise ? found.then(requireValid) : requireValid(found);
    }
    const authInfo = this.#lookUpSimpleToken(token);
    if (authInfo) return authInfo;
    // Another member may have issued the token, in an entry that this one has not applied yet.
    const index = Number(/^[^.]+\.(\d+)$/.exec(token)?.[1] ?? 0);
    if (index <= this.#member.state.index) throw new Refused("invalid-auth-token");
    return Promise.resolve(this.#member.consensus.readBarrier()).then(() =>
      requireValid(this.#lookUpSimpleToken(token)),
    );
  }

  #lookUpSimpleToken(token: string): AuthInfo | undefined {
    const { auth } = this.#member.state;
    const user = auth.tokens.lookUpAndRenew(token, this.#member.clock.elapsed());
    return user === undefined ? undefined : { user, revision: auth.revision };
  }
}

function requireValid(authInfo: AuthInfo | undefined): AuthInfo {
  if (!authInfo) throw new Refused("invalid-auth-token");
  return authInfo;
}

function randomLetters(): string {
  const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
  let token = "";
  while (token.length < 16) {
    // Skip bytes from 208 (4 * 52) on, to avoid modulo bias.
    for (const n of crypto.getRandomValues(new Uint8Array(32)))
      if (n < 208 && token.length < 16) token += letters[n % 52];
  }
  return token;
}
