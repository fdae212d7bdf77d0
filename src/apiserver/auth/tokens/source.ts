import type { UserInfo } from "../../model/request.ts";

/** The result of authenticating a token. */
export interface TokenIdentity {
  readonly user: UserInfo;
  /** The requested audiences that the token is valid for. Absent means the API server's own. */
  readonly audiences?: readonly string[];
}

/** An authenticator for bearer tokens that this server did not issue. */
export interface TokenSource {
  /**
   * Resolves with undefined for an unrecognized token, and rejects for a recognized but invalid
   * one.
   * @param audiences the acceptable audiences
   */
  authenticateToken(
    token: string,
    audiences: readonly string[],
  ): Promise<TokenIdentity | undefined>;
}

/** What authenticators find out about a token besides its user. */
export class TokenNotes {
  /** Why authenticators that recognized the token rejected it. */
  readonly problems: string[] = [];
  /** For the request's audit events. */
  readonly annotations: Record<string, string> = {};
  readonly warnings: string[] = [];

  reject(problem: string): undefined {
    this.problems.push(problem);
  }
}

/** The requested audiences that are among the valid ones, in the order of the request. */
export const matchingAudiences = (
  valid: readonly string[],
  requested: readonly string[],
): string[] => requested.filter((audience) => valid.includes(audience));
