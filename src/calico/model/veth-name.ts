import { createHash } from "node:crypto";

const MAX_NAME_LENGTH = 15;
const UPSTREAM_PREFIX = "cali";

/** Returns the host-side interface name. With the prefix "cali", it matches upstream's. */
export function hostVethName(prefix: string, namespace: string, pod: string): string {
  const hash = createHash("sha1").update(`${namespace}.${pod}`).digest("hex");
  const text = prefix === UPSTREAM_PREFIX ? hash : BigInt(`0x${hash}`).toString(36);
  return prefix + text.slice(0, MAX_NAME_LENGTH - prefix.length);
}
