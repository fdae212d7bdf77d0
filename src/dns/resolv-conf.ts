// The node's own resolvers, from resolv.conf(5).
import { parseUpstream, type UpstreamAddress } from "./model/upstream.ts";

/** Returns the nameserver entries in order. Skips malformed lines, as glibc does. */
export function parseResolvConf(text: string): UpstreamAddress[] {
  const found: UpstreamAddress[] = [];
  let tcp = false;
  for (const line of text.split("\n")) {
    const [keyword, ...values] = line.trim().split(/\s+/);
    if (keyword === "options") tcp ||= values.includes("use-vc");
    if (keyword !== "nameserver" || !values[0]) continue;
    try {
      found.push(parseUpstream(values[0]));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
    }
  }
  return tcp ? found.map((upstream) => ({ ...upstream, tcp })) : found;
}

/** Parses a changing file, and returns the same array while it is unchanged. */
export function reloadingResolvConf(
  text: (now: number) => string,
): (now: number) => readonly UpstreamAddress[] {
  let lastText: string | undefined;
  let servers: readonly UpstreamAddress[] = [];
  return (now) => {
    const found = text(now);
    if (found !== lastText) [lastText, servers] = [found, parseResolvConf(found)];
    return servers;
  };
}
