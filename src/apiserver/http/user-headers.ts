// Parses the identity headers of impersonation and front proxies.

import { Buffer } from "../../platform/buffer.ts";
import type { Incoming } from "./incoming.ts";

/** Header values are byte strings, and user names are UTF-8. */
const textOf = (value: string): string => Buffer.from(value, "latin1").toString();

export const utf8HeaderValues = (incoming: Incoming, name: string): string[] =>
  incoming.headerValues(name).map(textOf);

/** As upstream, a key with an invalid escape is used verbatim. */
function unescaped(key: string): string {
  try {
    return decodeURIComponent(key);
  } catch {
    return key;
  }
}

/** The user's extra values, keyed by the header name without its prefix. */
export function parseExtraHeaders(
  incoming: Incoming,
  prefixes: readonly string[],
): Record<string, string[]> | undefined {
  const extra = new Map<string, string[]>();
  const { fields } = incoming;
  for (const prefix of prefixes)
    for (let i = 0; i < fields.length; i += 2) {
      if (!fields[i]!.startsWith(prefix)) continue;
      const key = unescaped(fields[i]!.slice(prefix.length));
      extra.getOrInsert(key, []).push(textOf(fields[i + 1]!));
    }
  return extra.size > 0 ? Object.fromEntries(extra) : undefined;
}
