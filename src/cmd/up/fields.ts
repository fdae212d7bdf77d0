// The fields of a ClusterSpec file. Each stands for one flag of `kubun up`.
import { dashed, flagsOf } from "../../api/options/settings.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { isIPv6Only, rangesOf } from "../../cluster/model/dual-stack.ts";
import { portOf } from "../../cluster/model/kept-settings.ts";
import type { Setting } from "../../cluster/model/setting.ts";
import type { SettingTable } from "../../cluster/model/setting-changes.ts";
import { settingRows } from "../../cluster/spec/table.ts";
import type { FlagTable } from "../model/flags.ts";
import { flags } from "./flags.ts";

export const API_VERSION = "kubun.dev/v1alpha1";
export const KIND = "ClusterSpec";

export const allFlags: FlagTable = { ...flagsOf(settingRows), ...flags };

export interface Field extends Pick<Setting<unknown>, "field" | "schema"> {
  readonly flag: string;
  /** What a file without the field sets. Absent where the cluster keeps what it has. */
  readonly reset?: { value: unknown };
  /** As a file has it; undefined for none. */
  of(cluster: ClusterFile): unknown;
}

const field = (flag: keyof typeof flags, path: string, of: Field["of"], more: Partial<Field> = {}): Field => ({
  flag,
  field: path,
  of,
  ...more,
});

const withNode =
  (of: Field["of"]): Field["of"] =>
  (c) =>
    c.runtime === "none" ? undefined : of(c);

/** Flags that `up` combines with each other, or with what it finds on the machine. */
const combined: readonly Field[] = [
  field("name", "metadata.name", (c) => c.name),
  field("feature-gates", "featureGates", (c) => c.featureGates, {
    reset: { value: {} },
    schema: { type: "object", additionalProperties: { type: "boolean" } },
  }),
  field("pod-cidr", "networking.podCIDR", (c) => rangesOf(c, "podCidr").join()),
  field("service-cidr", "networking.serviceCIDR", (c) => rangesOf(c, "serviceCidr").join()),
  field("ipv6-only", "networking.ipv6Only", (c) => isIPv6Only(c) || undefined),
  field("cluster-domain", "networking.clusterDomain", (c) => c.clusterDomain),
  field("network", "networking.network", (c) => c.network?.name ?? "bridge"),
  field("flannel-backend", "networking.flannelBackend", ({ network }) => (network?.name === "flannel" ? network.backend : undefined)),
  field("mtu", "networking.mtu", (c) => c.mtu ?? 0, { reset: { value: 0 } }),
  field("control-planes", "controlPlane.replicas", (c) => c.controlPlanes ?? 1),
  field("control-plane-only", "controlPlane.only", (c) => c.runtime === "none"),
  field(
    "nodes",
    "nodes.count",
    withNode((c) => c.nodes),
  ),
  field("simulated-nodes", "nodes.simulated", (c) => c.simulatedNodes ?? 0),
  field(
    "runtime",
    "nodes.runtime",
    withNode((c) => (c.runtime === "external" ? undefined : c.runtime)),
  ),
  field("container-runtime-endpoint", "nodes.containerRuntimeEndpoint", (c) => (c.runtime === "external" ? c.runtimeEndpoint : undefined)),
  field("etcd-servers", "etcd.servers", (c) => c.etcd?.servers),
  field("etcd-cafile", "etcd.caFile", (c) => c.etcd?.caFile),
  field("etcd-certfile", "etcd.certFile", (c) => c.etcd?.certFile),
  field("etcd-keyfile", "etcd.keyFile", (c) => c.etcd?.keyFile),
  field("etcd-prefix", "etcd.prefix", (c) => c.etcd?.prefix),
  field("port", "apiServer.port", portOf),
  field("storage-media-type", "apiServer.storageMediaType", (c) => c.storageMediaType),
  field("load-balancers", "addons.loadBalancers", (c) => c.loadBalancers !== false, { reset: { value: true } }),
];

const ofRow = ([key, row]: [string, Setting<unknown>]): Field => ({
  flag: row.flag ?? dashed(key),
  field: row.field,
  schema: row.schema,
  reset: row.change === "restart" ? { value: row.fallback } : undefined,
  of(cluster) {
    const value = cluster[key as keyof ClusterFile] ?? row.fallback;
    if (value === undefined) return undefined;
    return row.write?.(value) ?? (row.placeholder === "DURATION" ? row.show?.(value) : value);
  },
});

export const fields: readonly Field[] = [...combined, ...Object.entries(settingRows as SettingTable).map(ofRow)];

/** An object with each value at its dotted path. `section` wraps the members of each level. */
export function nested(
  entries: readonly (readonly [string, unknown])[],
  section: (members: object) => object = (members) => members,
): object {
  const groups = Map.groupBy(entries, ([path]) => path.split(".")[0]!);
  const members = [...groups].map(([name, group]) => {
    const own = group.find(([path]) => path === name);
    return [
      name,
      own
        ? own[1]
        : nested(
            group.map(([path, value]) => [path.slice(name.length + 1), value]),
            section,
          ),
    ];
  });
  return section(Object.fromEntries(members));
}
