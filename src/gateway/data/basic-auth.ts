// Checks the credentials of basic authentication (RFC 7617). Hashes are slow on purpose, so each
// Secret gets one check at a time.
import { createHash } from "node:crypto";
import { LruCache } from "../../platform/model/lru-cache.ts";
import { passwordCheck } from "../model/passwords.ts";

const MAX_CREDENTIALS_BYTES = 512;
const MAX_WAITING = 64;
const MAX_CACHED_RESULTS = 1000;

type Users = ReadonlyMap<string, string>;

class Verifier {
  readonly #users: Users;
  /**
   * Caches successful and pending checks by credential digest. A browser sends the same credentials
   * with many concurrent requests.
   */
  readonly #results = new LruCache<Promise<boolean>>(MAX_CACHED_RESULTS);
  #lastCheck: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  constructor(users: Users) {
    this.#users = users;
  }

  async verify(credentials: Buffer): Promise<boolean | "busy"> {
    const colon = credentials.indexOf(":");
    const check =
      colon < 0
        ? undefined
        : passwordCheck(this.#users.get(credentials.toString("latin1", 0, colon)) ?? "");
    if (!check || credentials.length > MAX_CREDENTIALS_BYTES) return false;
    const key = createHash("sha256").update(credentials).digest("base64");
    const known = this.#results.get(key);
    if (known) return known;
    if (this.#waiting >= MAX_WAITING) return "busy";
    this.#waiting++;
    const result = this.#lastCheck
      .then(() => check(credentials.subarray(colon + 1)))
      .catch(() => false);
    this.#lastCheck = this.#results.set(key, result);
    const isCorrect = await result;
    this.#waiting--;
    if (!isCorrect) this.#results.delete(key);
    return isCorrect;
  }
}

const verifiers = new WeakMap<Users, Verifier>();

/** @param authorization the request's header */
export function verifyBasic(
  users: Users,
  authorization: string | undefined,
): Promise<boolean | "busy"> {
  return verifiers
    .getOrInsertComputed(users, () => new Verifier(users))
    .verify(Buffer.from(/^basic +(\S+)$/i.exec(authorization ?? "")?.[1] ?? "", "base64"));
}
