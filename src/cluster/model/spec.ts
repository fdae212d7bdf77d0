// What describes a cluster, as opposed to how one process runs it. Flags, --config and the
// library produce it; cluster.json stores it; control planes, nodes and add-ons read it.

import { type GivenGates, kubernetesVersion } from "../../api/features/option.ts";
import { bool, list, optionalText } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import type { StorageMediaType } from "../../api/options/storage-media-type.ts";
import { DEFAULT_VERSION, LATEST_VERSION } from "../../api/version.ts";
import { gatewayOptions } from "../../gateway/settings.ts";
import { serviceLoadBalancing } from "../../proxy/settings.ts";
import { registryOptions } from "../../registry/settings.ts";
import { backupSettings } from "./backup-settings.ts";
import { bindAddress } from "./bind-address.ts";
import type { NetworksV6 } from "./dual-stack.ts";
import { historySize } from "./history-settings.ts";
import { nodeFlags } from "./node-flags.ts";
import { setting } from "./setting.ts";
import { argumentsOf, checkedList, configurationOf, hostName, nodeOrIp } from "./setting-values.ts";

/** One row for each setting. The flag is the dashed key, unless the row names one. */
export const specSettings = {
  kubernetesVersion: setting("kubernetesVersion", "explicit", {
    ...kubernetesVersion,
    help: `${kubernetesVersion.help}; an existing cluster is upgraded to it, one minor version at a time (default: the cluster's own; for a new one, ${LATEST_VERSION} with --name and ${DEFAULT_VERSION} without)`,
    show: () => "",
  }),
  bindAddress: setting("apiServer.bindAddress", "explicit", bindAddress),
  tlsSans: setting("apiServer.tlsSANs", "restart", {
    ...checkedList(list("NAME", [], "additional DNS name or IP address in the API server's certificate; may be repeated"), hostName),
    flag: "tls-san",
  }),
  secretsEncryption: setting(
    "apiServer.secretsEncryption",
    "explicit",
    bool(false, "encrypt Secrets in etcd with a key in DATA-DIR/pki; existing Secrets are rewritten"),
  ),
  testing: setting(
    "apiServer.testing",
    "restart",
    bool(false, "let administrators inject faults into API requests and advance the clock; for test clusters only"),
  ),
  apiServerArgs: setting("apiServer.args", "restart", argumentsOf("apiserver", "the API server", "audit-log-path=audit.log")),
  controllerManagerArgs: setting(
    "controllerManager.args",
    "restart",
    argumentsOf("controller-manager", "the controller manager", "node-monitor-grace-period=20s"),
  ),
  schedulerArgs: setting("scheduler.args", "restart", argumentsOf("scheduler", "the scheduler", "config=scheduler.yaml")),
  schedulerConfig: setting("scheduler.config", "restart", configurationOf("KubeSchedulerConfiguration")),
  ...nodeFlags,
  kubeletConfig: setting("kubelet.config", "restart", configurationOf("KubeletConfiguration")),
  proxyConfig: setting("proxy.config", "restart", configurationOf("KubeProxyConfiguration")),
  serviceLoadBalancing: setting("proxy.serviceLoadBalancing", "restart", serviceLoadBalancing),
  manifests: setting("addons.manifests", "restart", {
    ...optionalText("DIR", "directory of YAML and JSON manifests that are applied at the start and whenever they change"),
    isPath: true,
  }),
  registry: setting("registry.enabled", "restart", registryOptions.registry),
  registryPort: setting("registry.port", "restart", registryOptions.registryPort),
  loadBalancerAddress: setting("networking.loadBalancerAddress", "restart", {
    ...optionalText(
      "node|IP",
      "also give LoadBalancer Services this machine's address, as k3s does, so that other machines reach them (default: only an address of their own)",
    ),
    parse: nodeOrIp,
  }),
  wireguard: setting(
    "networking.wireguard",
    "explicit",
    bool(false, "encrypt traffic between the pods of different nodes with WireGuard; needs --network flannel or calico"),
  ),
  gatewayApi: setting("gateway.installCRDs", "restart", gatewayOptions.gatewayApi),
  ingressAddress: setting("gateway.addresses", "restart", gatewayOptions.ingressAddress),
  ingressHttpPort: setting("gateway.httpPort", "restart", gatewayOptions.ingressHttpPort),
  ingressHttpsPort: setting("gateway.httpsPort", "restart", gatewayOptions.ingressHttpsPort),
  ingressAccessLog: setting("gateway.accessLog", "restart", gatewayOptions.ingressAccessLog),
  ingressIgnoreRestrictions: setting("gateway.ignoreRestrictions", "restart", gatewayOptions.ingressIgnoreRestrictions),
  ingressTrustedProxies: setting("gateway.trustedProxies", "restart", gatewayOptions.ingressTrustedProxies),
  ingressMaxHeaderBytes: setting("gateway.maxHeaderBytes", "restart", gatewayOptions.ingressMaxHeaderBytes),
  ingressClientTimeout: setting("gateway.clientTimeoutSeconds", "restart", gatewayOptions.ingressClientTimeout),
  ...backupSettings,
  historySize,
};

/** An absent setting has its default, which `withDefaults(specSettings, spec)` fills in. */
export type SpecSettings = Partial<Settings<typeof specSettings>>;

export type NetworkChoice = { name: "bridge" | "calico" | "none" } | { name: "flannel"; backend: "vxlan" | "host-gw" | "udp" };

/** An etcd that somebody else runs. Files are absolute paths. */
export interface EtcdSettings {
  servers: string[];
  caFile?: string;
  certFile?: string;
  keyFile?: string;
  /** Where objects begin in it. */
  prefix: string;
}

/** The fields beside the table's rows are those that several flags, or the machine, decide together. */
export interface ClusterSpec extends SpecSettings {
  /** This and `serviceCidr` are IPv6 in an IPv6-only cluster, and IPv4 in all others. */
  podCidr: string;
  serviceCidr: string;
  /** With dual stack. */
  ipv6?: NetworksV6;
  clusterDomain: string;
  /** False where another controller gives Services of type LoadBalancer their addresses. */
  loadBalancers?: false;
  /** How pods of different nodes reach each other. A bridge where absent. */
  network?: NetworkChoice;
  /** Absent or 0 to follow the machine's uplink. */
  mtu?: number;
  /** 1 where absent; can grow. */
  controlPlanes?: number;
  /** Absent for the built-in etcd. */
  etcd?: EtcdSettings;
  /** Of the keys in the built-in etcd, if they were restored from an external one that had its own. */
  storePrefix?: string;
  storageMediaType?: StorageMediaType;
  /** Features that are on or off against their default. */
  featureGates?: GivenGates;
  /** The name of the key in ENCRYPTION_FILE, from the first start with `secretsEncryption` on. */
  encryptionKey?: string;
  /** Names of add-ons that do not run. */
  disable?: readonly string[];
}

/** Whether the add-on runs in this cluster. */
export const isEnabled = ({ disable = [], loadBalancers }: Pick<ClusterSpec, "disable" | "loadBalancers">, addon: string): boolean =>
  !disable.includes(addon) && !(addon === "load-balancers" && loadBalancers === false);

/** The EncryptionConfiguration of `secretsEncryption`, in the data directory. */
export const ENCRYPTION_FILE = "pki/encryption.json";

export const ENCRYPTION_ARGUMENT = "encryption-provider-config";

/** The user's own EncryptionConfiguration; "" where it is switched off in so many words. */
export const ownEncryptionConfig = (spec: Partial<ClusterSpec> | undefined): string | undefined =>
  spec?.apiServerArgs?.findLast((argument) => argument.startsWith(`${ENCRYPTION_ARGUMENT}=`))?.slice(ENCRYPTION_ARGUMENT.length + 1);

/** How an apiserver of the cluster uses its store. */
export function storageOptions({
  etcd,
  storePrefix = etcd?.prefix,
  storageMediaType,
}: Pick<ClusterSpec, "etcd" | "storePrefix" | "storageMediaType">): {
  storePrefix?: string;
  storageMediaType: StorageMediaType;
} {
  const form = storageMediaType ?? (etcd ? "application/vnd.kubernetes.protobuf" : "application/json");
  return { storageMediaType: form, ...(storePrefix ? { storePrefix } : {}) };
}

/** The flag tables of the components are loaded only where these are true. */
export const hasNodeArguments = (spec: SpecSettings): boolean =>
  Boolean(spec.kubeletArgs?.length || spec.proxyArgs?.length || spec.kubeletConfig || spec.proxyConfig);

export const hasArguments = (spec: SpecSettings): boolean =>
  hasNodeArguments(spec) ||
  Boolean(spec.apiServerArgs?.length || spec.controllerManagerArgs?.length || spec.schedulerArgs?.length || spec.schedulerConfig);
