import { createHash } from "node:crypto";

/** The SHA-256 of a text in the letters and digits of its base64 form, as upstream puts it in names. */
export const digestOf = (text: string): string => createHash("sha256").update(text).digest("base64url").replace(/[-_]/g, "");
