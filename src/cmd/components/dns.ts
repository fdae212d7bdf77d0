// `kubun dns`: a standalone cluster DNS server, in place of CoreDNS.
import { settingsOf } from "../../api/options/settings.ts";
import { clusterDomain } from "../../cluster/model/network-settings.ts";
import { healthPort } from "../../components/model/client-flags.ts";
import { withUsageError } from "../../components/model/flag-errors.ts";
import { clusterTransport } from "../../components/model/server-config.ts";
import { dnsOptions } from "../../dns/settings.ts";
import { logger, setVerbosity } from "../../platform/log.ts";
import { command, type Flag, list, text, UsageError, verbosity } from "../model/flags.ts";
import { clientFlags } from "../model/shared-flags.ts";
import { componentStarted, metricsAddress, runWithHealth } from "./run-component.ts";

interface Address {
  host: string;
  port: number;
}

function parseListenAddress(s: string): Address {
  const match = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(s);
  const port = Number(match?.[3] ?? 53);
  if (!match || port > 65535)
    throw new Error('must be an address such as "127.0.0.1:5353" or "[::1]:5353"');
  return { host: (match[1] ?? match[2])!, port };
}

const addresses = (fallback: readonly string[], help: string): Flag<readonly string[]> => ({
  ...list("IP:PORT", fallback, help),
  parse: (s) => {
    const each = s.split(",").filter((x) => x !== "");
    for (const one of each) parseListenAddress(one);
    return each;
  },
});

export default command({
  name: "dns",
  examples: [
    [
      "kubun kube-dns --kubeconfig admin.kubeconfig --listen 127.0.0.1:5353",
      "Serve cluster DNS on a local port",
    ],
    ["kubun kube-dns --kubeconfig admin.kubeconfig --conf Corefile", "Use a CoreDNS Corefile"],
  ],
  flags: {
    ...clientFlags,
    "cluster-domain": clusterDomain("DNS domain that the server answers for Services and pods"),
    listen: addresses(["0.0.0.0:53"], "addresses to serve DNS on, over UDP and TCP"),
    upstream: list(
      "IP[:PORT]",
      [],
      "upstream DNS servers for names outside the cluster; tls://IP%NAME for DNS over TLS (default: those in --resolv-conf)",
    ),
    "resolv-conf": text(
      "FILE",
      "/etc/resolv.conf",
      "resolv.conf file that lists the upstream DNS servers",
    ),
    conf: text(
      "FILE",
      "",
      "CoreDNS Corefile to use instead of the flags for upstream servers, TTLs and pod records; reloaded when it changes",
    ),
    "metrics-port": healthPort(9153, "the DNS server's /metrics, /healthz and /readyz"),
    "metrics-host": text(
      "IP",
      "127.0.0.1",
      "IP address of the DNS server's /metrics, /healthz and /readyz",
    ),
    v: verbosity,
  },
  settings: dnsOptions,
  async run(o, _args, given) {
    setVerbosity(o.v);
    const conflicting = ["upstream", "resolv-conf", "ttl", "cache-ttl", "pods"].find((flag) =>
      (given as ReadonlySet<string>).has(flag),
    );
    if (o.conf && conflicting)
      throw new UsageError(
        `--conf and --${conflicting} are mutually exclusive: set it in the Corefile`,
      );
    const { monitoringOf, openDns } = await import("../../components/dns/open.ts");
    const { parseUpstream } = await import("../../dns/mod.ts");
    const upstreams = o.upstream.map((u) =>
      withUsageError("invalid value for flag --upstream", () => parseUpstream(u)),
    );
    const dns = openDns({
      transport: await clusterTransport(o, "kubun-dns"),
      domain: o["cluster-domain"],
      listen: o.listen.map(parseListenAddress),
      ...(upstreams.length > 0 ? { upstreams } : { resolvConf: o["resolv-conf"] }),
      ...settingsOf(dnsOptions, o),
      ...(o.conf ? { corefile: { path: o.conf }, hasLameDuck: true } : {}),
    });
    void componentStarted.then(() => {
      // The first address has the port that the kernel chose for port 0.
      const addresses = [dns.address.replace("dns://", ""), ...o.listen.slice(1)];
      logger("kube-dns").info("Serving DNS", { address: addresses.join() });
    });
    return await runWithHealth(dns, {
      ...metricsAddress(o),
      ...monitoringOf(dns),
    });
  },
});
