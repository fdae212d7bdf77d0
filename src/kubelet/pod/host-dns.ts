// The node's DNS configuration. It is read for each pod, because laptops change networks.
import { readFileSync } from "node:fs";
import { readText } from "../../platform/files.ts";
import type { Logger } from "../../platform/log.ts";
import {
  type DnsConfig,
  hasOnlyLoopbackServers,
  inheritedDns,
  parseResolvConf,
  searchLimitProblem,
} from "./dns.ts";

/** @param resolvConf the file to read; undefined for the machine's default */
export function hostDns(
  resolvConf: string | undefined,
  hasRelay: boolean,
  log: Logger,
): () => DnsConfig | undefined {
  let warned = false;
  return () => {
    try {
      if (resolvConf === "") return undefined;
      if (resolvConf !== undefined) return parseResolvConf(readFileSync(resolvConf, "utf8"));
      const dns = inheritedDns(readText);
      if (hasOnlyLoopbackServers(dns) && !hasRelay && !warned)
        log.warn(
          "The node's DNS servers are unreachable from pods; pods with dnsPolicy Default cannot resolve names",
          {
            servers: dns.servers.join(", "),
          },
        );
      warned = hasOnlyLoopbackServers(dns);
      return dns;
    } catch (error) {
      log.warn("Failed to read the node's resolv.conf; pods inherit no DNS servers from it", {
        err: error,
      });
      return { servers: [], searches: [], options: [] };
    }
  };
}

/** What is wrong with the file that the setting `resolvConf` names, if anything. */
export function resolvConfProblem(
  path: string | undefined,
  clusterDomain: string,
): string | undefined {
  if (!path) return undefined;
  try {
    return searchLimitProblem(path, parseResolvConf(readFileSync(path, "utf8")), clusterDomain);
  } catch (error) {
    return (error as Error).message;
  }
}
