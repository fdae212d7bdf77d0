// kube-proxy's flags that work both in its own command and inside a cluster.

import type { Features } from "../../api/features/gates.ts";
import { bool, choice, lenient, type Option, text } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { joinHostPort } from "../../api/rules/ip.ts";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { type ProxyMode, proxyModes } from "../../api/rules/proxy-mode.ts";
import { isIP } from "../../platform/ip-version.ts";
import type { ProxyOptions } from "../../proxy/mod.ts";
import { proxyOptions } from "../../proxy/settings.ts";
import {
  type ComponentFlags,
  clusterManagedFlag,
  resolveArguments,
  sharedVerbosityFlag,
  splitArgument,
  type Warn,
  withFieldInErrors,
} from "../model/arguments.ts";
import type { FeatureSpec } from "../model/features.ts";
import { forFlags } from "../model/unused-flags.ts";
import { proxyConfig, unusedProxyFlags } from "./upstream.ts";

/** Defines a flag for a listen address, "IP:PORT". An empty string disables the listener. */
const address = (fallback: string, help: string): Option<string> => ({
  ...text("IP:PORT", fallback, help),
  parse: (s) => {
    if (s !== "" && !(Number(/^.*:(\d+)$/.exec(s)?.[1]) <= 65535))
      throw new Error('must be an address such as "127.0.0.1:10249"');
    return s;
  },
});
export const hostAndPort = (s: string) => ({
  host: s.slice(0, Math.max(0, s.lastIndexOf(":"))),
  port: Number(s.slice(s.lastIndexOf(":") + 1)),
});

const defaultPorts: Readonly<Record<string, number>> = {
  "metrics-bind-address": metricsPorts["kube-proxy"],
  "healthz-bind-address": 10256,
};

/** Completes an address that is only an IP, as a KubeProxyConfiguration may have it. */
export function withDefaultPort(argument: string): string {
  const [flag, value = ""] = splitArgument(argument);
  const port = isIP(value) !== 0 && defaultPorts[flag];
  return port ? `${flag}=${joinHostPort(value, port)}` : argument;
}

export const proxyFlags = {
  name: "proxy",
  flags: {
    "proxy-mode": choice(
      proxyModes,
      "nftables",
      "proxy mode; userspace relays the traffic itself and needs no nftables, but hides the client's address",
    ),
    "localhost-nodeports": bool(
      true,
      "serve NodePorts on 127.0.0.1 too; sets net.ipv4.conf.all.route_localnet",
    ),
    "iptables-localhost-nodeports": lenient(bool(true, "upstream's name of --localhost-nodeports")),
    "masquerade-pod-egress": bool(
      true,
      "masquerade traffic that leaves the pod CIDR; false leaves that to the pod network, as upstream does",
    ),
    "metrics-bind-address": address("127.0.0.1:10249", "IP address and port of /metrics"),
    "healthz-bind-address": address("0.0.0.0:10256", "IP address and port of /healthz and /livez"),
  },
  settings: proxyOptions,
  unused: unusedProxyFlags,
  config: proxyConfig,
  managed: {
    ...sharedVerbosityFlag,
    ...forFlags("kubeconfig master", clusterManagedFlag("kube-proxy uses its node's credentials")),
    "hostname-override": clusterManagedFlag("use --node-name"),
    "cluster-cidr": clusterManagedFlag("use --pod-cidr of 'kubun up'"),
    "nftables-table": clusterManagedFlag("the tables are named after the cluster's ID"),
    cleanup: clusterManagedFlag("use 'kubun down'", "false"),
  },
} satisfies ComponentFlags;

/** The last --proxy-mode of arguments from `expandConfig`, if there is one. */
export function proxyModeOf(args: readonly string[]): ProxyMode | undefined {
  const value = args.map(splitArgument).findLast(([flag]) => flag === "proxy-mode")?.[1];
  return proxyModes.find((mode) => mode === value);
}

/** Changes the options that the cluster gives kube-proxy. */
export type ProxyOverrides = (base: ProxyOptions) => ProxyOptions;

/** Applies the flags that mean the same in the command and inside a cluster. */
export function proxyOverridesOf(
  values: Settings<typeof proxyFlags.flags>,
  settings: Partial<Settings<typeof proxyOptions>> & Features,
): ProxyOverrides {
  const usesLocalhost = values["localhost-nodeports"] && values["iptables-localhost-nodeports"];
  return (base) => ({
    ...base,
    ...settings,
    ...(!usesLocalhost && { setSysctl: undefined }),
    ...(!values["masquerade-pod-egress"] && { masqueradeCidrs: [] }),
  });
}

/**
 * Converts --proxy-arg to options. Throws a UsageError that names the argument.
 * @param args the result of `expandConfig`, in which a `config` argument has been replaced by
 *   individual flags
 */
export function configureProxy(
  args: readonly string[],
  cluster: FeatureSpec,
  warn: Warn,
): Promise<ProxyOverrides> {
  return withFieldInErrors(proxyFlags, async () => {
    const { values, overrides, settings } = await resolveArguments(proxyFlags, args, cluster, warn);
    const apply = proxyOverridesOf(values, settings);
    const addresses = (flag: "metrics-bind-address" | "healthz-bind-address") =>
      overrides[flag] === "" ? [] : overrides[flag] ? [hostAndPort(overrides[flag])] : undefined;
    return (base) => ({
      ...apply(base),
      status: {
        health: addresses("healthz-bind-address") ?? base.status?.health ?? [],
        status: addresses("metrics-bind-address") ?? base.status?.status ?? [],
      },
    });
  });
}
