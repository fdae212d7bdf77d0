import { createHash } from "../../platform/hash.ts";

/** Returns the alphanumeric characters of a text's base64 SHA-256, which upstream uses in names. */
export const digestOf = (text: string): string =>
  createHash("sha256").update(text).digest("base64url").replace(/[-_]/g, "");
