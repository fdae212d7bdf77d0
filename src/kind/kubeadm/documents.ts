// kubeadm's documents as it stores them: its defaults, kind's settings, and the user's patches.
import { isObject } from "../../api/equal.ts";
import { applyMergePatch } from "../../api/patch/merge.ts";
import { nthAddressInCidr } from "../../api/rules/ip.ts";
import { releaseOf } from "../../api/version.ts";
import type { ClusterSettings } from "../../cluster/model/cluster-settings.ts";
import { cidrsOf } from "../../cluster/model/dual-stack.ts";
import type { Json } from "../../cluster/model/kubeadm.ts";
import { versionOf } from "../../components/model/features.ts";
import {
  type ControlPlaneHost,
  KUBEADM_KEY_ALGORITHM,
  MANIFESTS_DIR,
  PKI_DIR,
  pkiFile,
} from "./node.ts";

type Settings = Pick<
  ClusterSettings,
  "kubeadm" | "podCidr" | "serviceCidr" | "ipv6" | "clusterDomain" | "featureGates"
>;

export const ETCD_DATA_DIR = "/var/lib/etcd";

/** Matches etcd's flags that limit who may connect, also at the end of a field's path. */
export const ETCD_RESTRICTION =
  /(^|\.)(host-whitelist|(client|peer)-(crl-file|cert-allowed-(cn|hostname)))$/;

/** What kind sets before the user's patches. */
export const kindFields = {
  apiServer: { "runtime-config": "" },
  controllerManager: { "enable-hostpath-provisioner": "true" },
  certSANs: ["localhost", "127.0.0.1"],
  kubelet: {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    cgroupDriver: "systemd",
    cgroupRoot: "/kubelet",
    failSwapOn: false,
    imageGCHighThresholdPercent: 100,
    evictionHard: {
      "imagefs.available": "0%",
      "nodefs.available": "0%",
      "nodefs.inodesFree": "0%",
    },
  },
  proxy: {
    apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
    kind: "KubeProxyConfiguration",
    mode: "iptables",
    iptables: { minSyncPeriod: "1s" },
    conntrack: { maxPerCore: 0 },
  },
} as const;

/** A type alias, so that it is also a `Json`. */
export type ExtraArgument = { name: string; value: string };

/** Converts the map of kubeadm's v1beta3 to the list of v1beta4. */
export function extraArgumentsOf(extraArgs: unknown): ExtraArgument[] {
  const pairs = Array.isArray(extraArgs)
    ? (extraArgs as Json[]).map(({ name, value }) => [name, value])
    : Object.entries(isObject(extraArgs) ? extraArgs : {});
  return pairs.map(([name, value]) => ({ name: String(name), value: String(value ?? "") }));
}

export interface ExtraVolume {
  name?: string;
  hostPath?: string;
  mountPath?: string;
  readOnly?: boolean;
  pathType?: string;
}

/** The part of a ClusterConfiguration for one component. */
export interface ComponentSection {
  extraArgs?: ExtraArgument[];
  extraVolumes?: ExtraVolume[];
  extraEnvs?: Json[];
  serverCertSANs?: string[];
  peerCertSANs?: string[];
}

export interface ClusterConfiguration extends Json {
  apiServer: ComponentSection;
  controllerManager: ComponentSection;
  scheduler: ComponentSection;
  etcd: { local: ComponentSection };
}

function withArgumentList(section: unknown): ComponentSection {
  const { extraArgs, ...rest } = isObject(section) ? section : ({} as Json);
  const list = extraArgumentsOf(extraArgs);
  return list.length > 0 ? { ...rest, extraArgs: list } : rest;
}

export function clusterConfiguration(host: ControlPlaneHost): ClusterConfiguration {
  const { cluster } = host;
  const given: Json = cluster.kubeadm?.cluster ?? {
    apiServer: { certSANs: kindFields.certSANs, extraArgs: kindFields.apiServer },
    controllerManager: { extraArgs: kindFields.controllerManager },
  };
  const { metadata: _, ...fields } = given;
  const etcd = withArgumentList((given.etcd as Json | undefined)?.local);
  return {
    caCertificateValidityPeriod: "87600h0m0s",
    certificateValidityPeriod: "8760h0m0s",
    certificatesDir: PKI_DIR,
    dns: {},
    encryptionAlgorithm: KUBEADM_KEY_ALGORITHM,
    imageRepository: "registry.k8s.io",
    proxy: {},
    ...fields,
    apiVersion: "kubeadm.k8s.io/v1beta4",
    kind: "ClusterConfiguration",
    clusterName: host.clusterName,
    controlPlaneEndpoint: host.endpoint,
    kubernetesVersion: releaseOf(versionOf(cluster)),
    networking: {
      dnsDomain: cluster.clusterDomain,
      podSubnet: cidrsOf(cluster, "podCidr").join(),
      serviceSubnet: cidrsOf(cluster, "serviceCidr").join(),
    },
    apiServer: withArgumentList(given.apiServer),
    controllerManager: withArgumentList(given.controllerManager),
    scheduler: withArgumentList(given.scheduler),
    etcd: { local: { ...etcd, dataDir: ETCD_DATA_DIR } as ComponentSection },
  };
}

/** Merges a component's document over kubeadm's defaults, with the cluster's feature gates. */
function withDefaults(defaults: Json, given: Json, { featureGates = {} }: Settings): Json {
  const { metadata: _, featureGates: ownGates, ...fields } = given;
  const gates = { ...featureGates, ...(ownGates as object | undefined) };
  const merged = applyMergePatch(defaults, fields) as Json;
  return Object.keys(gates).length > 0 ? { ...merged, featureGates: gates } : merged;
}

const isIPv6First = ({ podCidr }: Settings): boolean => podCidr.includes(":");

export function kubeletConfiguration(settings: Settings): Json {
  const defaults = {
    ...(isIPv6First(settings) && { address: "::" }),
    authentication: {
      anonymous: { enabled: false },
      webhook: { cacheTTL: "0s", enabled: true },
      x509: { clientCAFile: pkiFile("ca.crt") },
    },
    authorization: {
      mode: "Webhook",
      webhook: { cacheAuthorizedTTL: "0s", cacheUnauthorizedTTL: "0s" },
    },
    clusterDNS: [nthAddressInCidr(settings.serviceCidr, 10)],
    clusterDomain: settings.clusterDomain,
    healthzBindAddress: isIPv6First(settings) ? "::" : "127.0.0.1",
    healthzPort: 10248,
    logging: { verbosity: 0 },
    rotateCertificates: true,
    staticPodPath: MANIFESTS_DIR,
  };
  return withDefaults(defaults, settings.kubeadm?.kubelet ?? kindFields.kubelet, settings);
}

export const PROXY_CONFIG_DIR = "/var/lib/kube-proxy";

/** It lists the empty fields that scripts replace, such as `strictARP` for MetalLB. */
export function proxyConfiguration(settings: Settings): Json {
  const defaults = {
    bindAddress: isIPv6First(settings) ? "::" : "0.0.0.0",
    clientConnection: { kubeconfig: `${PROXY_CONFIG_DIR}/kubeconfig.conf` },
    clusterCIDR: cidrsOf(settings, "podCidr").join(),
    healthzBindAddress: "",
    hostnameOverride: "",
    iptables: { masqueradeAll: false },
    ipvs: { scheduler: "", strictARP: false },
    logging: { verbosity: 0 },
    metricsBindAddress: "",
    nodePortAddresses: null,
  };
  return withDefaults(defaults, settings.kubeadm?.proxy ?? kindFields.proxy, settings);
}
