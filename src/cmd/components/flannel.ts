// `kubun flannel`: flanneld, with its flags and FLANNELD_… variables.

import { flagsOf, settingsOf } from "../../api/options/settings.ts";
import { HttpTransport } from "../../client/http.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import { announceServer, serverConfig } from "../../components/model/server-config.ts";
import { checkUnused, ignoredFlag, unusedFlags } from "../../components/model/unused-flags.ts";
import { serveHealth } from "../../components/serving/health-server.ts";
import type { FlannelOptions } from "../../flannel/mod.ts";
import type { SubnetManager } from "../../flannel/model/types.ts";
import { flannelOptions } from "../../flannel/settings.ts";
import {
  DEFAULT_ETCD_ENDPOINTS,
  etcdLeaseOptions,
  nodeLeaseOptions,
} from "../../flannel/subnets/settings.ts";
import { logger, setVerbosity } from "../../platform/log.ts";
import {
  type AnyCommand,
  bool,
  command,
  type Flag,
  type FlagTable,
  type FlagValues,
  integer,
  text,
  UsageError,
  verbosity,
} from "../model/flags.ts";
import { cleanupFlag } from "../model/shared-flags.ts";
import { FLANNEL_VERSION } from "../model/version-flag.ts";
import { runComponent } from "./run-component.ts";

/** May be given more than once; a comma belongs to the value. */
const repeated = (placeholder: string, help: string): Flag<readonly string[]> => ({
  placeholder,
  fallback: [],
  help,
  show: () => "",
  parse: (s) => [s],
  merge: (before, next) => [...before, ...next],
});

/** klog's flags. */
const unused = {
  vmodule: ignoredFlag("-v sets the verbosity for the whole process"),
  "log-backtrace-at": ignoredFlag("there are no Go stack traces to log", ":0"),
};

const flags = {
  "etcd-endpoints": text(
    "URLS",
    DEFAULT_ETCD_ENDPOINTS,
    "comma-separated URLs of the etcd that stores the subnet leases",
  ),
  "etcd-cafile": text("FILE", "", "CA file to verify the certificates of --etcd-endpoints"),
  "etcd-certfile": text("FILE", "", "client certificate file for --etcd-endpoints"),
  "etcd-keyfile": text("FILE", "", "private key file for --etcd-certfile"),
  "etcd-username": text("NAME", "", "user name for etcd authentication"),
  "etcd-password": text("PASSWORD", "", "password for etcd authentication"),
  "kube-subnet-mgr": bool(false, "take subnets from Kubernetes Nodes instead of etcd"),
  "kube-api-url": text("URL", "", "URL of the API server, overriding the kubeconfig"),
  "kubeconfig-file": text(
    "FILE",
    "",
    "kubeconfig file (default: $KUBECONFIG, the pod's service account, or ~/.kube/config)",
  ),
  "net-config-path": text(
    "FILE",
    "/etc/kube-flannel/net-conf.json",
    "network configuration file, used with --kube-subnet-mgr",
  ),
  "set-node-network-unavailable": bool(
    true,
    "set the node's NetworkUnavailable condition to False once the network is up, with --kube-subnet-mgr",
  ),
  iface: repeated(
    "NAME|IP",
    "interface for traffic to other hosts, by name or IP address; may be repeated, and the first that exists is used",
  ),
  "iface-regex": repeated(
    "REGEX",
    "regular expression that selects the interface by IP address or else by name, if no --iface exists",
  ),
  "iface-can-reach": text("IP", "", "select the interface that has the route to this IP address"),
  "public-ip": text(
    "IP",
    "",
    "IPv4 address at which other hosts reach this host (default: the interface's address)",
  ),
  "public-ipv6": text(
    "IP",
    "",
    "IPv6 address at which other hosts reach this host (default: the interface's address)",
  ),
  "subnet-file": text(
    "FILE",
    "/run/flannel/subnet.env",
    "file to write this host's subnet and the pod MTU to",
  ),
  "ip-masq": bool(false, "masquerade pod traffic that leaves the flannel network"),
  "ip-masq-fully-random-disable": bool(
    false,
    "do not randomize the source ports of masqueraded connections",
  ),
  "iptables-forward-rules": bool(true, "add host firewall rules that accept forwarded pod traffic"),
  "ip-blackhole-route": bool(
    false,
    "add a blackhole route for this host's subnet, which drops traffic to unused addresses",
  ),
  "healthz-ip": text("IP", "0.0.0.0", "IP address of flannel's /healthz, /readyz and /metrics"),
  "healthz-port": integer(
    "N",
    0,
    "port of flannel's /healthz, /readyz and /metrics; 0 disables them",
    [0, 65_535],
  ),
  cleanup: cleanupFlag,
  version: bool(false, "print the version and exit"),
  v: verbosity,
  ...unusedFlags(unused),
} satisfies FlagTable;
const settings = { ...flannelOptions, ...etcdLeaseOptions, ...nodeLeaseOptions };
type Options = FlagValues<typeof flags>;

const variableOf = (flag: string) => `FLANNELD_${flag.toUpperCase().replaceAll("-", "_")}`;

/**
 * Returns flag values from FLANNELD_ variables, for flags that are not on the command line. Empty
 * variables are ignored.
 */
function fromEnvironment(
  commandLine: Options,
  given: ReadonlySet<string>,
  env: NodeJS.ProcessEnv,
): Options {
  const values: Record<string, unknown> = { ...commandLine };
  for (const [name, flag] of Object.entries({ ...flagsOf(settings), ...flags } as FlagTable)) {
    const fromEnv = env[variableOf(name)];
    if (!fromEnv || given.has(name)) continue;
    try {
      values[name] = flag.parse(fromEnv);
    } catch (error) {
      throw new UsageError(
        `invalid value ${JSON.stringify(fromEnv)} for ${variableOf(name)}: ${(error as Error).message}`,
      );
    }
  }
  return values as Options;
}

/** Opens the subnet manager that the flags select, with a function that closes its connections. */
async function openSubnets(
  o: Options,
  nodeName: string | undefined,
): Promise<{ subnets: SubnetManager; close(): Promise<void> }> {
  const { EtcdSubnetManager, findNodeName, NodeSubnetManager, openStore, readSubnetFile } =
    await import("../../flannel/mod.ts");
  if (o["kube-subnet-mgr"]) {
    const config = await serverConfig({
      kubeconfig: o["kubeconfig-file"],
      master: o["kube-api-url"],
    });
    const transport = new HttpTransport(config, { userAgent: `flannel/${FLANNEL_VERSION}` });
    const subnets = new NodeSubnetManager({
      transport,
      nodeName: nodeName ?? (await findNodeName(transport, process.env)),
      netConf: { path: o["net-config-path"] },
      ...settingsOf(nodeLeaseOptions, o),
      setNodeNetworkUnavailable: o["set-node-network-unavailable"],
    });
    return { subnets, close: async () => {} };
  }
  const store = openStore({
    endpoints: o["etcd-endpoints"],
    cafile: o["etcd-cafile"],
    certfile: o["etcd-certfile"],
    keyfile: o["etcd-keyfile"],
    username: o["etcd-username"],
    password: o["etcd-password"],
  });
  const { subnet: ipv4, ipv6Subnet: ipv6 } = readSubnetFile(o["subnet-file"]);
  const subnets = new EtcdSubnetManager({
    store,
    previous: { ...(ipv4 ? { ipv4 } : {}), ...(ipv6 ? { ipv6 } : {}) },
    ...settingsOf(etcdLeaseOptions, o),
  });
  announceServer(`etcd at ${o["etcd-endpoints"]}`, "--etcd-endpoints");
  return { subnets, close: () => store.close() };
}

/** @param local the node of a local cluster, and that cluster's devices and tables */
export const flannelCommand = (
  local?: { nodeName: string } & Pick<FlannelOptions, "names" | "wireguardKeyFile">,
): AnyCommand =>
  command({
    name: "flannel",
    summary:
      "Runs flanneld, which leases a pod subnet for this host and routes traffic to the pods of other hosts",
    examples: [
      [
        "kubun flannel --kube-subnet-mgr --kubeconfig-file admin.kubeconfig --ip-masq",
        "Take subnets from the Nodes' pod CIDRs; set NODE_NAME to this host's node",
      ],
      [
        "kubun flannel --etcd-endpoints http://10.0.0.1:2379 --iface eth0",
        "Lease a subnet from etcd",
      ],
    ],
    flags,
    settings,
    async run(commandLine, _, given) {
      if (commandLine.version) {
        process.stdout.write(`v${FLANNEL_VERSION}\n`);
        return 0;
      }
      const o = fromEnvironment(commandLine, given, process.env);
      setVerbosity(o.v);
      const log = logger("flannel");
      for (const warning of checkUnused(unused, (name) => (o as Record<string, unknown>)[name]))
        log.warn(warning);
      if (process.getuid?.() !== 0)
        throw needsRoot("flannel needs root to change the kernel's routes and tables");
      const { cleanup, Flannel } = await import("../../flannel/mod.ts");
      if (o.cleanup) {
        await cleanup(o["subnet-file"]);
        return 0;
      }
      const { subnets, close } = await openSubnets(o, local?.nodeName);
      const flannel = new Flannel({
        subnets,
        names: local?.names,
        interface: {
          names: o.iface,
          patterns: o["iface-regex"],
          canReach: o["iface-can-reach"],
          publicIP: o["public-ip"],
          publicIPv6: o["public-ipv6"],
        },
        subnetFile: o["subnet-file"],
        wireguardKeyFile: process.env.WIREGUARD_KEY_FILE ?? local?.wireguardKeyFile,
        traffic: {
          masquerade: o["ip-masq"],
          randomPorts: !o["ip-masq-fully-random-disable"],
          forward: o["iptables-forward-rules"],
        },
        blackhole: o["ip-blackhole-route"],
        ...settingsOf(flannelOptions, o),
      });
      const health = serveHealth({
        flag: "healthz-port",
        host: o["healthz-ip"],
        port: o["healthz-port"],
        livenessPaths: ["/healthz", "/livez"],
        notReady: () => flannel.notReady(),
        metrics: () => flannel.metrics(),
      });
      try {
        return await runComponent(flannel);
      } finally {
        await Promise.all([health.stop(), close()]);
      }
    },
  });

export default flannelCommand();
