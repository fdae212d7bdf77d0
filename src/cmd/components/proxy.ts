// `kubun proxy`: kube-proxy, with upstream's flags.

import { gatesOf } from "../../api/features/gates.ts";
import { settingsOf } from "../../api/options/settings.ts";
import { formatNetwork, parseNetwork } from "../../api/rules/ip.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { userAgentOf } from "../../api/version.ts";
import { HttpTransport } from "../../client/http.ts";
import { releaseHostSettings, setSysctlFor } from "../../cluster/machine/machine.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import { serverConfig } from "../../components/model/server-config.ts";
import { hostAndPort, proxyFlags } from "../../components/proxy/flags.ts";
import { proxyConfig, unusedProxyFlags } from "../../components/proxy/upstream.ts";
import { serveHealth } from "../../components/serving/health-server.ts";
import { setVerbosity } from "../../platform/log.ts";
import { lowerOomScore, oomScores } from "../../platform/runtime/oom-score.ts";
import type { ProxyOptions } from "../../proxy/mod.ts";
import { checkNodePortAddresses } from "../../proxy/node-port-addresses.ts";
import { proxyOptions } from "../../proxy/settings.ts";
import { type AnyCommand, bool, list, text, UsageError, verbosity } from "../model/flags.ts";
import { clientFlags, hostnameOverride } from "../model/shared-flags.ts";
import { componentCommand } from "./component-command.ts";
import { runComponent } from "./run-component.ts";

/** @param host what a node of a local cluster knows about its host */
export const proxyCommand = (
  host: Pick<ProxyOptions, "hostCidrs" | "nodeCidrs" | "setSysctl"> = {},
): AnyCommand =>
  componentCommand({
    name: "proxy",
    summary: "Runs kube-proxy, which implements Services on this node",
    examples: [
      [
        "kubun kube-proxy --kubeconfig admin.kubeconfig --cluster-cidr 10.244.0.0/16",
        "Implement the cluster's Services on this node",
      ],
    ],
    flags: {
      ...clientFlags,
      "hostname-override": hostnameOverride,
      "cluster-cidr": list(
        "CIDR",
        [],
        "pod CIDR, or one IPv4 and one IPv6 CIDR for dual-stack; traffic that enters or leaves it is masqueraded",
      ),
      "nftables-table": text(
        "NAME",
        "kube-proxy",
        "name of kube-proxy's nftables tables, one per IP family",
      ),
      ...proxyFlags.flags,
      cleanup: bool(false, "remove kube-proxy's nftables tables and routes, and exit"),
      v: verbosity,
    },
    settings: proxyOptions,
    unused: unusedProxyFlags,
    config: proxyConfig,
    async run(o, _args, _given, flags) {
      setVerbosity(o.v);
      const settings = settingsOf(proxyOptions, o);
      checkNodePortAddresses(settings.nodeportAddresses, gatesOf(settings));
      if (process.getuid?.() !== 0)
        throw needsRoot("kube-proxy needs root to change the kernel's tables");
      const {
        handleHealthRequest,
        handleStatusRequest,
        cleanup,
        Proxy: KubeProxy,
      } = await import("../../proxy/mod.ts");
      if (o.cleanup) {
        await cleanup(o["nftables-table"]);
        releaseHostSettings(o["nftables-table"]);
        return 0;
      }
      lowerOomScore(oomScores.node);
      const podCidrs = o["cluster-cidr"].map((cidr) => {
        try {
          return formatNetwork(parseNetwork(cidr));
        } catch (e) {
          throw new UsageError(
            `invalid value ${JSON.stringify(cidr)} for flag --cluster-cidr: ${(e as Error).message}`,
          );
        }
      });
      const config = await serverConfig(o);
      const proxy = new KubeProxy({
        transport: new HttpTransport(config, {
          userAgent: userAgentOf("kube-proxy", settings.kubernetesVersion),
        }),
        nodeName: o["hostname-override"] || nodeNameOf(),
        mode: o["proxy-mode"],
        tableName: o["nftables-table"],
        podCidrs: [...podCidrs, ...(host.hostCidrs ?? [])],
        hostCidrs: host.hostCidrs,
        nodeCidrs: host.nodeCidrs,
        flags,
        ...settings,
        ...(o["localhost-nodeports"] && o["iptables-localhost-nodeports"]
          ? {
              setSysctl:
                host.setSysctl ?? ((key, value) => setSysctlFor(o["nftables-table"], key, value)),
            }
          : {}),
      });
      const notReady = () => proxy.notReady();
      const addressOf = (flag: "metrics-bind-address" | "healthz-bind-address") => ({
        flag,
        ...hostAndPort(o[flag]),
      });
      const servers = [
        serveHealth({
          ...addressOf("metrics-bind-address"),
          notReady,
          handler: (request) => handleStatusRequest(proxy, request),
        }),
        serveHealth({
          ...addressOf("healthz-bind-address"),
          notReady,
          handler: (request) => handleHealthRequest(proxy, request),
        }),
      ];
      try {
        return await runComponent(proxy);
      } finally {
        await Promise.all(servers.map((s) => s.stop()));
      }
    },
  });

export default proxyCommand();
