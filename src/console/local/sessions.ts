// Authentication for `kubun console`: a sign-in code is exchanged once for a session token.
import { createHash, randomBytes } from "node:crypto";
import type { Clock } from "../../platform/time/clock.ts";

/** Milliseconds. */
export const CODE_LIFETIME = 300_000;
export const SESSION_LIFETIME = 43_200_000;

const newSecret = (): string => randomBytes(24).toString("base64url");

/** Secrets are looked up by their hash, so that the time of a lookup reveals nothing about them. */
const keyOf = (secret: string): string => createHash("sha256").update(secret).digest("base64");

export class Sessions {
  readonly #clock: Clock;
  readonly #codes = new Map<string, { expires: number; uid: number | undefined }>();
  /** The expiry time of each session token, by hash. */
  readonly #tokens = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * @param uid the only local user who may redeem the code; set it if other users can see the code
   */
  issueCode(uid?: number): string {
    const code = newSecret();
    this.#codes.set(keyOf(code), { expires: this.#clock.now() + CODE_LIFETIME, uid });
    return code;
  }

  /**
   * Returns a session token, or undefined for a code that is unknown, used, expired or another
   * user's.
   * @param uid the user ID of the client's process, if known
   */
  redeem(code: string, uid: number | undefined): string | undefined {
    const found = this.#codes.get(keyOf(code));
    if (
      !found ||
      found.expires <= this.#clock.now() ||
      (found.uid !== undefined && found.uid !== uid)
    )
      return undefined;
    this.#codes.delete(keyOf(code));
    const token = newSecret();
    this.#tokens.set(keyOf(token), this.#clock.now() + SESSION_LIFETIME);
    return token;
  }

  isValid(token: string): boolean {
    return (this.#tokens.get(keyOf(token)) ?? 0) > this.#clock.now();
  }

  revoke(token: string): void {
    this.#tokens.delete(keyOf(token));
  }
}
