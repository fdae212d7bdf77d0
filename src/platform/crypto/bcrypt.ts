// bcrypt, which does not block the event loop for the time of a hash.
import { runtime } from "../runtime/runtime.ts";

/** @param cost the binary logarithm of its rounds, 4 to 31 */
export const bcryptHash = (password: Uint8Array, cost: number): Promise<string> =>
  runtime.bcryptHash(password, cost);

export const bcryptVerify = (password: Uint8Array, hash: string): Promise<boolean> =>
  runtime.bcryptVerify(password, hash);
