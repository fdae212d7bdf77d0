// bcrypt on the runtime's thread pool, so that hashing does not block the event loop.
import { runtime } from "../runtime/runtime.ts";

/** @param cost the binary logarithm of its rounds, 4 to 31 */
export const bcryptHash = (password: Uint8Array, cost: number): Promise<string> =>
  runtime.password.hash(password, { algorithm: "bcrypt", cost });

export const bcryptVerify = (password: Uint8Array, hash: string): Promise<boolean> =>
  runtime.password.verify(password, hash, "bcrypt");
