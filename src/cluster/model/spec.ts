// The cluster's spec: its persistent settings, as opposed to the options of one process. Flags,
// --config and the library produce it; cluster.json stores it; control planes, nodes and add-ons
// read it.

import { controlPlaneGatesOption, kubernetesVersion } from "../../api/features/option.ts";
import { bool, choice, integer, list, optionalText } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import type { StorageMediaType } from "../../api/options/storage-media-type.ts";
import { DEFAULT_VERSION, type KubernetesVersion } from "../../api/version.ts";
import { gatewayOptions } from "../../gateway/settings.ts";
import { serviceLoadBalancing } from "../../proxy/settings.ts";
import { registryOptions } from "../../registry/settings.ts";
import { backupSettings } from "./backup-settings.ts";
import { bindAddress } from "./bind-address.ts";
import { parseClusterName } from "./cluster-name.ts";
import type { CidrsV6 } from "./dual-stack.ts";
import { etcdSettings } from "./etcd-settings.ts";
import { historySize } from "./history-settings.ts";
import { kubeadmSetting } from "./kubeadm.ts";
import { networkSettings } from "./network-settings.ts";
import { nodeFlags, topologySettings } from "./node-spec.ts";
import { perNodeSettings } from "./per-node.ts";
import { clusterSetting, machineSetting, type Setting } from "./setting.ts";
import {
  checkedList,
  componentArgsOption,
  componentConfigOption,
  parseHostName,
} from "./setting-values.ts";

export const addonNames = [
  "dns",
  "provisioner",
  "runtime-class",
  "metrics-endpoints",
  "role-label",
  "gateway",
  "image-sync",
  "registry",
  "system-pods",
  "simulation",
  "manifests",
  "backups",
  "load-balancers",
  "console",
  "kube-proxy",
] as const;

function addonName(name: string): string {
  if (!addonNames.some((known) => known === name))
    throw new Error(`must be among ${addonNames.join(", ")}`);
  return name;
}

/** One row for each setting. The flag is the dashed key, unless the row names one. */
export const specSettings = {
  name: machineSetting<string | undefined>("metadata.name", "explicit", {
    ...optionalText(
      "NAME",
      "name of the cluster; keeps its data outside the current directory, and adds the context kubun-NAME to your kubeconfig",
    ),
    parse: parseClusterName,
    isExclusive: true,
  }),
  contextPrefix: machineSetting("metadata.contextPrefix", "never", {
    ...choice(
      ["kubun", "kind"],
      "kubun",
      "prefix of a named cluster's context; 'kubun kind' lists and deletes only clusters with kind",
    ),
    hidden: true,
    isExclusive: true,
  }),
  kubernetesVersion: clusterSetting<KubernetesVersion | "latest">("kubernetesVersion", "increase", {
    ...kubernetesVersion,
    // What the word means depends on whether the cluster exists.
    parse: (text) => (text === "latest" ? text : kubernetesVersion.parse(text)),
    help: `${kubernetesVersion.help}; an existing cluster is upgraded to it, one minor version at a time, but never to latest (default: the cluster's own; for a new one, ${DEFAULT_VERSION})`,
    show: () => "",
  }),
  featureGates: clusterSetting("featureGates", "restart", {
    ...controlPlaneGatesOption,
    help: "feature gates for all components, as NAME=true|false pairs (an existing cluster keeps its gates by default)",
    show: () => "",
    schema: { type: "object", additionalProperties: { type: "boolean" } },
  }),
  ...networkSettings,
  ...topologySettings,
  ...etcdSettings,
  port: clusterSetting(
    "apiServer.port",
    "explicit",
    integer("N", 6443, "TCP port of the API server; 0 picks a free port", [0, 65535]),
  ),
  bindAddress: machineSetting("apiServer.bindAddress", "explicit", bindAddress),
  tlsSans: clusterSetting("apiServer.tlsSANs", "restart", {
    ...checkedList(
      list(
        "NAME",
        [],
        "additional DNS name or IP address in the API server's certificate; may be repeated",
      ),
      parseHostName,
    ),
    flag: "tls-san",
  }),
  secretsEncryption: clusterSetting(
    "apiServer.secretsEncryption",
    "explicit",
    bool(
      false,
      "encrypt Secrets in etcd with a key in DATA-DIR/pki; existing Secrets are rewritten",
    ),
  ),
  testing: clusterSetting(
    "apiServer.testing",
    "restart",
    bool(
      false,
      "let administrators inject faults into API requests and advance the clock; for test clusters only",
    ),
  ),
  apiServerArgs: clusterSetting(
    "apiServer.args",
    "restart",
    componentArgsOption("apiserver", "the API server", "audit-log-path=audit.log"),
  ),
  controllerManagerArgs: clusterSetting(
    "controllerManager.args",
    "restart",
    componentArgsOption(
      "controller-manager",
      "the controller manager",
      "node-monitor-grace-period=20s",
    ),
  ),
  schedulerArgs: clusterSetting(
    "scheduler.args",
    "restart",
    componentArgsOption("scheduler", "the scheduler", "config=scheduler.yaml"),
  ),
  schedulerConfig: clusterSetting(
    "scheduler.config",
    "restart",
    componentConfigOption("KubeSchedulerConfiguration"),
  ),
  ...nodeFlags,
  ...perNodeSettings,
  kubeletConfig: clusterSetting(
    "kubelet.config",
    "restart",
    componentConfigOption("KubeletConfiguration"),
  ),
  proxyConfig: clusterSetting(
    "proxy.config",
    "restart",
    componentConfigOption("KubeProxyConfiguration"),
  ),
  serviceLoadBalancing: clusterSetting(
    "proxy.serviceLoadBalancing",
    "restart",
    serviceLoadBalancing,
  ),
  manifests: machineSetting("addons.manifests", "restart", {
    ...optionalText(
      "DIR",
      "directory of YAML and JSON manifests that are applied at the start and whenever they change",
    ),
    isPath: true,
    isExclusive: true,
  }),
  disable: clusterSetting("addons.disable", "restart", {
    ...checkedList(
      list("ADDON", [], `add-on that does not run (${addonNames.join(", ")}); may be repeated`),
      addonName,
    ),
    schema: { type: "array", items: { enum: addonNames } },
  }),
  systemPods: clusterSetting(
    "addons.systemPods",
    "restart",
    bool(false, "show the components as mirror pods in kube-system, with their health and logs"),
  ),
  kindAddons: clusterSetting("addons.kind", "never", {
    ...bool(
      false,
      "have the files, objects and system pods of kubeadm and kind; kind's clusters have this",
    ),
    hidden: true,
  }),
  kubeadm: kubeadmSetting,
  registry: clusterSetting("registry.enabled", "restart", registryOptions.registry),
  registryPort: clusterSetting("registry.port", "restart", {
    ...registryOptions.registryPort,
    isExclusive: true,
  }),
  registryUsers: machineSetting("registry.users", "restart", {
    ...registryOptions.registryUsers,
    flag: "registry-user",
  }),
  gatewayApi: clusterSetting("gateway.installCRDs", "restart", gatewayOptions.gatewayApi),
  ingressClass: clusterSetting("gateway.ingressClasses", "restart", gatewayOptions.ingressClass),
  ingressAddress: clusterSetting("gateway.addresses", "restart", gatewayOptions.ingressAddress),
  ingressHttpPort: clusterSetting("gateway.httpPort", "restart", gatewayOptions.ingressHttpPort),
  ingressHttpsPort: clusterSetting("gateway.httpsPort", "restart", gatewayOptions.ingressHttpsPort),
  ingressAccessLog: clusterSetting("gateway.accessLog", "restart", gatewayOptions.ingressAccessLog),
  ingressIgnoreRestrictions: clusterSetting(
    "gateway.ignoreRestrictions",
    "restart",
    gatewayOptions.ingressIgnoreRestrictions,
  ),
  ingressTrustedProxies: clusterSetting(
    "gateway.trustedProxies",
    "restart",
    gatewayOptions.ingressTrustedProxies,
  ),
  ingressMaxHeaderBytes: clusterSetting(
    "gateway.maxHeaderBytes",
    "restart",
    gatewayOptions.ingressMaxHeaderBytes,
  ),
  ingressClientTimeout: clusterSetting(
    "gateway.clientTimeoutSeconds",
    "restart",
    gatewayOptions.ingressClientTimeout,
  ),
  ...backupSettings,
  historySize,
};

export type SettingKey = keyof typeof specSettings;

export const settingRows = Object.entries(specSettings) as readonly [
  SettingKey,
  Setting<unknown>,
][];

/** A setting's field path, for the template of a SpecError. */
export const fieldPlaceholder = (key: SettingKey): string => `{${specSettings[key].field}}`;

/**
 * The settings requested by flags, a ClusterSpec file or the library. If a key is absent, the
 * cluster keeps its saved value. If a key is present with the value `undefined`, the setting is
 * reset to its default.
 */
export type SpecValues = Partial<Settings<typeof specSettings>>;

/**
 * Settings that ClusterSpec stores in combined fields, such as `etcd` and `network`: see
 * spec-values.ts.
 */
type Grouped =
  | "podCidr"
  | "serviceCidr"
  | "ipv6Only"
  | "network"
  | "flannelBackend"
  | "runtime"
  | "controlPlaneOnly"
  | "containerRuntimeEndpoint"
  | `etcd${string}`;

/** An absent setting has its row's default. */
export type SpecSettings = Omit<SpecValues, Grouped>;

/** "none" without a node. */
export type RuntimeKind = "embedded" | "containerd" | "external" | "none";

export type NetworkChoice =
  | { name: "bridge" | "calico" | "none" }
  | { name: "flannel"; backend: "vxlan" | "host-gw" | "udp" };

/** An external etcd. Files are absolute paths. */
export interface EtcdSettings {
  servers: string[];
  caFile?: string;
  certFile?: string;
  keyFile?: string;
  /** The key prefix of the cluster's objects. */
  prefix: string;
}

/** All settings of a cluster, as cluster.json stores them and as components read them. */
export interface ClusterSpec extends SpecSettings {
  kubernetesVersion?: KubernetesVersion;
  /** This and `serviceCidr` are IPv6 in an IPv6-only cluster, and IPv4 in all others. */
  podCidr: string;
  serviceCidr: string;
  /** Set in a dual-stack cluster. */
  ipv6?: CidrsV6;
  clusterDomain: string;
  /** How pods of different nodes reach each other. Defaults to the bridge network. */
  network?: NetworkChoice;
  runtime?: RuntimeKind;
  /** The first node's CRI socket. A start fills it in, unless the runtime is external. */
  runtimeEndpoint?: string;
  /** Absent for the built-in etcd. */
  etcd?: EtcdSettings;
  /** The key prefix in the built-in etcd, if it is not the default. */
  storePrefix?: string;
  /** Set by a restore or a recovery: see api/rules/generation.ts. */
  generation?: number;
  /** The name of the key in ENCRYPTION_FILE, from the first start with `secretsEncryption` on. */
  encryptionKey?: string;
}

/** A spec in which all settings that startup requires have been filled in. */
export type ResolvedSpec = ClusterSpec &
  Required<
    Pick<
      ClusterSpec,
      "runtime" | "port" | "nodes" | "simulatedNodes" | "controlPlanes" | "nodeName"
    >
  >;

/** Whether the add-on runs in this cluster. */
export const isAddonEnabled = (
  { disable = [], loadBalancers }: Pick<ClusterSpec, "disable" | "loadBalancers">,
  addon: string,
): boolean => !disable.includes(addon) && !(addon === "load-balancers" && loadBalancers === false);

/** The EncryptionConfiguration of `secretsEncryption`, in the data directory. */
export const ENCRYPTION_FILE = "pki/encryption.json";

export const ENCRYPTION_ARGUMENT = "encryption-provider-config";

/** The path of the user's own EncryptionConfiguration, or "" if it is explicitly disabled. */
export const userEncryptionConfig = (spec: Partial<ClusterSpec> | undefined): string | undefined =>
  spec?.apiServerArgs
    ?.findLast((argument) => argument.startsWith(`${ENCRYPTION_ARGUMENT}=`))
    ?.slice(ENCRYPTION_ARGUMENT.length + 1);

/** How an apiserver of the cluster uses its store. */
export function storageOptions({
  etcd,
  storePrefix = etcd?.prefix,
  storageMediaType,
}: Pick<ClusterSpec, "etcd" | "storePrefix" | "storageMediaType">): {
  storePrefix?: string;
  storageMediaType: StorageMediaType;
} {
  const mediaType =
    storageMediaType ?? (etcd ? "application/vnd.kubernetes.protobuf" : "application/json");
  return { storageMediaType: mediaType, ...(storePrefix ? { storePrefix } : {}) };
}

/** The components' flag tables are loaded only if these functions return true. */
export const hasNodeArguments = (spec: SpecSettings): boolean =>
  Boolean(
    spec.kubeletArgs?.length || spec.proxyArgs?.length || spec.kubeletConfig || spec.proxyConfig,
  );

export const hasComponentArguments = (spec: SpecSettings): boolean =>
  hasNodeArguments(spec) ||
  (spec.perNode ?? []).some(hasNodeArguments) ||
  Boolean(
    spec.apiServerArgs?.length ||
      spec.controllerManagerArgs?.length ||
      spec.schedulerArgs?.length ||
      spec.schedulerConfig,
  );

export const apiServerArgsOf = ({ apiServerArgs = [], encryptionKey }: ClusterSpec): string[] => [
  ...apiServerArgs,
  ...(encryptionKey ? [`${ENCRYPTION_ARGUMENT}=${ENCRYPTION_FILE}`] : []),
];
