// The DNS server's options.
import { choice, integer } from "../api/options/option.ts";
import type { Settings } from "../api/options/settings.ts";

export const dnsOptions = {
  ttl: integer("SECONDS", 5, "TTL in seconds of the cluster's DNS records", [0, 3600]),
  cacheTtl: integer(
    "SECONDS",
    30,
    "maximum time in seconds to cache responses from upstream DNS servers",
    [0, 86_400],
  ),
  /** "verified" makes the server watch all pods. */
  pods: choice(
    ["insecure", "verified"],
    "insecure",
    "pod record mode: insecure answers for any IP address, verified only for addresses of existing pods",
  ),
};

export type DnsSettings = Settings<typeof dnsOptions>;
