// Node names that are derived from the host name.
import { createHash } from "../../platform/hash.ts";
import { hostname } from "../../platform/process-info.ts";

/**
 * A node's name must be valid as its kubernetes.io/hostname label. Label values allow 63
 * characters, but Linux host names allow 64.
 */
export const MAX_NODE_NAME = 63;

/**
 * Truncates a name that is longer than `max`, and appends a hash of the full name to keep the
 * result unique.
 */
export function truncateWithHash(name: string, max: number = MAX_NODE_NAME): string {
  if (name.length <= max) return name;
  const hash = createHash("sha256").update(name).digest("hex").slice(0, 8);
  return `${name.slice(0, max - hash.length - 1).replace(/[.-]+$/, "")}-${hash}`;
}

/** A host name as an RFC 1123 subdomain that is also a valid label value. */
export const nodeNameOf = (host: string = hostname()): string =>
  truncateWithHash(
    host
      .toLowerCase()
      .replace(/[^a-z0-9.-]+/g, "-")
      .split(".")
      .map((label) => label.replace(/^-+|-+$/g, ""))
      .filter((label) => label !== "")
      .join(".") || "node",
  );
