// Converts between a ClusterSpec and SpecValues, which has one value per row of `specSettings`.
// They differ only for the CIDRs, the pod network, the runtime and etcd, where ClusterSpec groups
// several settings into one field.

import { deepEqual } from "../../api/equal.ts";
import { itemName } from "../../api/options/list-edit.ts";
import { withDefaults } from "../../api/options/settings.ts";
import { parseKubernetesVersion } from "../../api/version.ts";
import { urlPort } from "../../platform/url-port.ts";
import { cidrsOf, isIPv6Only, parseCidrPair } from "./dual-stack.ts";
import type { Setting } from "./setting.ts";
import type { ClusterSpec, SettingKey, SpecValues } from "./spec.ts";
import { settingRows, specSettings } from "./spec.ts";

/** The API server port that clients connect to. */
export function apiServerPortOf(
  cluster: { port?: number; server?: string } | undefined,
): number | undefined {
  return cluster?.port ?? (cluster?.server ? urlPort(cluster.server) : undefined);
}

const withoutUndefined = <T extends object>(object: T): T =>
  Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)) as T;

/**
 * Converts a spec to values by setting. Settings that the spec leaves at their defaults are
 * omitted.
 */
export function specToValues(spec: ClusterSpec): SpecValues {
  const { network, runtime, etcd } = spec;
  const values: SpecValues = {
    ...spec,
    port: apiServerPortOf(spec),
    podCidr: cidrsOf(spec, "podCidr").join(),
    serviceCidr: cidrsOf(spec, "serviceCidr").join(),
    ipv6Only: isIPv6Only(spec) || undefined,
    network: network?.name,
    flannelBackend: network?.name === "flannel" ? network.backend : undefined,
    controlPlaneOnly: runtime === "none" || undefined,
    runtime: runtime === "none" || runtime === "external" ? undefined : (runtime ?? "embedded"),
    containerRuntimeEndpoint: runtime === "external" ? spec.runtimeEndpoint : undefined,
    etcdServers: etcd?.servers,
    etcdCafile: etcd?.caFile,
    etcdCertfile: etcd?.certFile,
    etcdKeyfile: etcd?.keyFile,
    etcdPrefix: etcd?.prefix ?? spec.storePrefix,
  };
  return withoutUndefined(Object.fromEntries(settingRows.map(([key]) => [key, values[key]])));
}

export function specFromValues(values: SpecValues): ClusterSpec {
  const {
    ipv6Only,
    flannelBackend,
    controlPlaneOnly,
    containerRuntimeEndpoint,
    etcdServers,
    etcdCafile,
    etcdCertfile,
    etcdKeyfile,
    etcdPrefix,
    ...plain
  } = values;
  const {
    network: name,
    flannelBackend: backend,
    etcdPrefix: prefix,
    ...all
  } = withDefaults(specSettings, values);
  const [pods, services] = [parseCidrPair(all.podCidr), parseCidrPair(all.serviceCidr)];
  const etcd = etcdServers?.length
    ? {
        servers: [...etcdServers],
        caFile: etcdCafile,
        certFile: etcdCertfile,
        keyFile: etcdKeyfile,
        prefix,
      }
    : undefined;
  // "auto" never means the machine's containerd: that has no "bun" handler, and gives pods
  // addresses outside the pod CIDR.
  const ownRuntime = all.runtime === "auto" ? "embedded" : all.runtime;
  return withoutUndefined<ClusterSpec>({
    ...plain,
    kubernetesVersion: plain.kubernetesVersion && parseKubernetesVersion(plain.kubernetesVersion),
    podCidr: pods.primary,
    serviceCidr: services.primary,
    ipv6:
      pods.ipv6 || services.ipv6 ? { podCidr: pods.ipv6, serviceCidr: services.ipv6 } : undefined,
    clusterDomain: all.clusterDomain,
    network: name === "bridge" ? undefined : name === "flannel" ? { name, backend } : { name },
    runtime: controlPlaneOnly ? "none" : containerRuntimeEndpoint ? "external" : ownRuntime,
    runtimeEndpoint: containerRuntimeEndpoint || undefined,
    etcd,
    storePrefix: etcd || prefix === specSettings.etcdPrefix.fallback ? undefined : prefix,
  });
}

/**
 * Extracts the spec from a cluster's record. Settings for which `keeps` returns false are reset to
 * their defaults.
 */
export function pickSpec(
  spec: ClusterSpec,
  keeps: (row: Setting<unknown>) => boolean = () => true,
): ClusterSpec {
  const values = Object.entries(specToValues(spec)).filter(([key]) =>
    keeps(specSettings[key as SettingKey]),
  );
  return withoutUndefined({
    ...specFromValues(Object.fromEntries(values)),
    encryptionKey: spec.encryptionKey,
  });
}

/** Returns a copy of the cluster's record with its spec replaced. */
export function withSpec<C extends ClusterSpec, S extends ClusterSpec>(cluster: C, spec: S): C & S {
  const cleared = Object.fromEntries(Object.keys(pickSpec(cluster)).map((key) => [key, undefined]));
  return withoutUndefined({ ...cluster, ...cleared, ...spec });
}

/**
 * Whether two values of a row mean the same. In a list, only the order of items with the same name
 * matters.
 */
export function isSameValue(key: SettingKey, ...values: [unknown, unknown]): boolean {
  const [a, b] = values
    .map((value) => value ?? specSettings[key].fallback)
    .map((value) =>
      Array.isArray(value)
        ? value.toSorted((x, y) => itemName(String(x)).localeCompare(itemName(String(y))))
        : value,
    );
  return deepEqual(a, b);
}

/**
 * Encodes the values for another process. A JSON object would drop `undefined` values, which mean
 * "reset to the default".
 */
export const encodeValues = (values: SpecValues): string => JSON.stringify(Object.entries(values));

export const decodeValues = (text: string): SpecValues =>
  Object.fromEntries(
    (JSON.parse(text) as [string, unknown][]).map(([key, value]) => [key, value ?? undefined]),
  );
