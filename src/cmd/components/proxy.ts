// `kubun proxy`: kube-proxy, with upstream's flags.

import { featuresOf } from "../../api/features/gates.ts";
import { settingsOf } from "../../api/options/settings.ts";
import { formatNetwork, parseNetwork } from "../../api/rules/ip.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { userAgentOf } from "../../api/version.ts";
import { releaseHostSettings, setSysctlFor } from "../../cluster/machine/machine.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import { parseFlagValue } from "../../components/model/flag-errors.ts";
import { clusterTransport } from "../../components/model/server-config.ts";
import { hostAndPort, proxyFlags, proxyOverridesOf } from "../../components/proxy/flags.ts";
import { openProxy } from "../../components/proxy/open.ts";
import { proxyConfig, unusedProxyFlags } from "../../components/proxy/upstream.ts";
import { setVerbosity } from "../../platform/log.ts";
import { lowerOomScore, oomScores } from "../../platform/runtime/oom-score.ts";
import type { ProxyOptions } from "../../proxy/mod.ts";
import { proxyOptions } from "../../proxy/settings.ts";
import { sessionDirOf } from "../../proxy/userspace-names.ts";
import { type AnyCommand, bool, list, text, verbosity } from "../model/flags.ts";
import { clientFlags, hostnameOverride } from "../model/shared-flags.ts";
import { componentCommand } from "./component-command.ts";
import { runWithHealth } from "./run-component.ts";

/** @param host what a node of a local cluster knows about its host */
export const proxyCommand = (
  host: Pick<ProxyOptions, "hostCidrs" | "nodeCidrs" | "podLinks" | "setSysctl"> = {},
): AnyCommand =>
  componentCommand({
    name: "proxy",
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
        "pod CIDR, or one IPv4 and one IPv6 CIDR for dual-stack; traffic that enters or leaves it is masqueraded, but see --masquerade-pod-egress",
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
      const overrides = proxyOverridesOf(o, settings);
      if (process.getuid?.() !== 0)
        throw needsRoot("kube-proxy needs root to change the kernel's tables");
      const { handleHealthRequest, handleStatusRequest, cleanup } = await import(
        "../../proxy/mod.ts"
      );
      if (o.cleanup) {
        await cleanup(o["nftables-table"]);
        releaseHostSettings(o["nftables-table"]);
        return 0;
      }
      lowerOomScore(oomScores.node);
      const podCidrs = o["cluster-cidr"].map((cidr) =>
        parseFlagValue("cluster-cidr", cidr, () => formatNetwork(parseNetwork(cidr))),
      );
      const nodeName = o["hostname-override"] || nodeNameOf();
      const options: ProxyOptions = {
        transport: await clusterTransport(o, userAgentOf("kube-proxy", settings.kubernetesVersion)),
        nodeName,
        sessionFile: `${sessionDirOf(o["nftables-table"])}/${encodeURIComponent(nodeName)}.json`,
        mode: o["proxy-mode"],
        tableName: o["nftables-table"],
        podCidrs: [...podCidrs, ...(host.hostCidrs ?? [])],
        hostCidrs: host.hostCidrs,
        nodeCidrs: host.nodeCidrs,
        podLinks: host.podLinks,
        flags,
        ...featuresOf(settings),
        setSysctl:
          host.setSysctl ?? ((key, value) => setSysctlFor(o["nftables-table"], key, value)),
      };
      const proxy = await openProxy(options, overrides);
      const addressOf = (flag: "metrics-bind-address" | "healthz-bind-address") => ({
        flag,
        ...hostAndPort(o[flag]),
      });
      return runWithHealth(
        proxy,
        { ...addressOf("metrics-bind-address"), handler: (r) => handleStatusRequest(proxy, r) },
        { ...addressOf("healthz-bind-address"), handler: (r) => handleHealthRequest(proxy, r) },
      );
    },
  });

export default proxyCommand();
