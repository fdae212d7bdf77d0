// bcrypt, on threads of the runtime's, so that a hash made to be slow holds up nobody.
import { runtime } from "../runtime/runtime.ts";

/** @param cost the binary logarithm of its rounds, 4 to 31 */
export const bcryptHash = (password: Uint8Array, cost: number): Promise<string> =>
  runtime.password.hash(password, { algorithm: "bcrypt", cost });

export const bcryptVerify = (password: Uint8Array, hash: string): Promise<boolean> => runtime.password.verify(password, hash, "bcrypt");
