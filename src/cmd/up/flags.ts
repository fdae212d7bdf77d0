// The flags of `kubun up` other than the rows of `settingRows`.

import { resolve } from "node:path";
import { type GivenGates, planeGates } from "../../api/features/option.ts";
import { familyOf } from "../../api/rules/ip.ts";
import { defaultNetworks, defaultNetworksV6 } from "../../cluster/machine/choose-networks.ts";
import { checkPair } from "../../cluster/model/cidr.ts";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { readPair } from "../../cluster/model/dual-stack.ts";
import { networkFlags } from "../../cluster/model/network-choice.ts";
import { type Owner, parseOwner, sudoUser } from "../../cluster/model/owner.ts";
import { etcdFlags, etcdSettings } from "../../cluster/model/store-choice.ts";
import type { UpOptions } from "../../cluster/model/up-options.ts";
import { simulationOptions } from "../../simulation/settings.ts";
import { clusterName } from "../model/find-cluster.ts";
import { bool, choice, type Flag, type FlagValues, integer, optionalText, text, UsageError, verbosity } from "../model/flags.ts";
import { clusterDomain, dataDir } from "../model/shared-flags.ts";

const network = (fallback: string, help: string): Flag<string> => ({
  ...text("CIDR", fallback, help),
  parse: (s) => {
    readPair(s);
    return s;
  },
});

const controlPlanes: Flag<number> = {
  ...integer(
    "N",
    1,
    "number of control plane replicas (1, 3, 5 or 7), each with an etcd member; for high availability, each runs in its own network namespace",
  ),
  parse: (s) => {
    if (!/^[1357]$/.test(s))
      throw new Error("must be 1, 3, 5 or 7: an even number tolerates no more failures than the next lower odd number");
    return Number(s);
  },
};

const featureGates: Flag<GivenGates | undefined> = {
  ...planeGates,
  fallback: undefined,
  help: "feature gates for all components, as NAME=true|false pairs (an existing cluster keeps its gates by default)",
};

const owner: Flag<Owner | undefined> = {
  placeholder: "USER",
  help: "name or UID[:GID] of the user who gets the kubeconfig and can use status, logs and image without root; root for none (default: the user who ran sudo, else the cluster's current owner)",
  fallback: undefined,
  parse: parseOwner,
  show: () => "",
};

export const flags = {
  name: clusterName(
    "name of the cluster; keeps its data outside the current directory, and adds the context kubun-NAME to your kubeconfig",
  ),
  "data-dir": dataDir,
  kubeconfig: text(
    "FILE",
    "",
    "file to write the admin kubeconfig to; an existing file keeps its other entries (default DATA-DIR/admin.kubeconfig)",
  ),
  owner,
  port: integer("N", 6443, "TCP port of the API server; 0 picks a free port", [0, 65535]),
  nodes: integer(
    "N",
    1,
    "number of nodes; each worker node runs in its own network namespace (an existing cluster keeps its number by default)",
    [1, 100],
  ),
  "simulated-nodes": {
    ...simulationOptions.simulatedNodes,
    help: "number of simulated nodes, whose pods report Running without containers (an existing cluster keeps its number by default)",
  },
  "pod-cidr": network(
    defaultNetworks.podCidr,
    "CIDR of pod IPs, of which each node gets a /24 (IPv6: a /64); for dual stack, add a comma and an IPv6 CIDR",
  ),
  "service-cidr": network(defaultNetworks.serviceCidr, "CIDR of Service cluster IPs; for dual stack, add a comma and an IPv6 CIDR"),
  "ipv6-only": bool(false, "give nodes, pods and Services only IPv6 addresses; an IPv6 --pod-cidr or --service-cidr implies it"),
  "cluster-domain": clusterDomain("DNS domain of services and pods"),
  "load-balancers": bool(
    true,
    "assign IPs to Services of type LoadBalancer; set to false to use another controller such as MetalLB (an existing cluster keeps its setting by default)",
  ),
  ...networkFlags,
  mtu: integer(
    "BYTES",
    0,
    "MTU of the pod network, before any tunnel overhead; 0 uses the MTU of the default route at each start",
    [0, 65_535],
  ),
  runtime: choice(
    ["auto", "containerd", "embedded"],
    "auto",
    "container runtime that kubun starts; auto is the embedded one, or the one that an existing cluster has",
  ),
  "container-runtime-endpoint": text(
    "SOCKET",
    "",
    "Unix socket of a running CRI runtime, such as /run/containerd/containerd.sock, to use instead of starting one",
  ),
  "control-planes": controlPlanes,
  "feature-gates": featureGates,
  ...etcdFlags,
  "control-plane-only": bool(false, "run only etcd, the API server, the controllers and the scheduler, without a node; does not need root"),
  config: optionalText(
    "FILE",
    'ClusterSpec file, or a YAML file with one flag per line, such as "nodes: 3"; command-line flags take precedence',
  ),
  detach: bool(false, "run the cluster in the background, and return when it is ready"),
  v: verbosity,
  // Set by --detach for the process that stays.
  "detached-child": { ...bool(false, ""), hidden: true },
  preload: { ...bool(false, ""), hidden: true },
};

/** An IPv6 CIDR in one flag selects IPv6 for the default of the other. */
function cidrsOf(values: FlagValues<typeof flags>, given: ReadonlySet<string>): [pods: string, services: string] {
  const [pods, services] = [values["pod-cidr"], values["service-cidr"]];
  const isV6 = (text: string) => familyOf(readPair(text).primary) === "IPv6";
  if (!values["ipv6-only"] && !isV6(pods) && !isV6(services)) return [pods, services];
  const choose = (flag: "pod-cidr" | "service-cidr", fallback: string): string => {
    if (isV6(values[flag])) return values[flag];
    if (given.has(flag))
      throw new UsageError(
        `--${flag} ${values[flag]}: an IPv6-only cluster needs one IPv6 CIDR, such as ${fallback}; for dual stack, give both flags an IPv4 CIDR, a comma and an IPv6 CIDR`,
      );
    return fallback;
  };
  return [choose("pod-cidr", defaultNetworksV6.podCidr), choose("service-cidr", defaultNetworksV6.serviceCidr)];
}

export function checked(values: FlagValues<typeof flags>, given: ReadonlySet<string>): Omit<UpOptions, "network"> {
  const dataDir = new DataDir(values["data-dir"]).path;
  const endpoint = values["container-runtime-endpoint"].replace(/^unix:\/\//, "");
  if (endpoint !== "" && !endpoint.startsWith("/")) {
    throw new UsageError(
      `--container-runtime-endpoint ${endpoint}: must be an absolute path of a unix socket, with or without unix:// in front`,
    );
  }
  if (endpoint !== "" && values.runtime === "embedded")
    throw new UsageError("--container-runtime-endpoint and --runtime embedded exclude each other");
  const [podCidrs, serviceCidrs] = cidrsOf(values, given);
  const [pods, services] = [readPair(podCidrs), readPair(serviceCidrs)];
  checkPair(pods.primary, services.primary);
  return {
    dataDir,
    kubeconfig: resolve(values.kubeconfig || `${dataDir}/admin.kubeconfig`),
    owner: values.owner ?? sudoUser(),
    port: values.port,
    nodes: values.nodes,
    simulatedNodes: values["simulated-nodes"],
    podCidr: pods.primary,
    serviceCidr: services.primary,
    ...(pods.ipv6 || services.ipv6 ? { ipv6: { podCidr: pods.ipv6, serviceCidr: services.ipv6 } } : {}),
    clusterDomain: values["cluster-domain"],
    loadBalancers: values["load-balancers"],
    mtu: values.mtu,
    runtime: values.runtime,
    containerRuntimeEndpoint: endpoint,
    controlPlaneOnly: values["control-plane-only"],
    controlPlanes: values["control-planes"],
    etcd: etcdSettings(values),
    storageMediaType: values["storage-media-type"],
    featureGates: values["feature-gates"],
    verbosity: values.v,
  };
}
