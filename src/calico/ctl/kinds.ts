// calicoctl's names and table columns for each of Calico's kinds.
import type { KubeObject } from "../../api/object.ts";
import { type Collection, collection } from "../../client/resources.ts";

type Json = Record<string, unknown>;
type Column = readonly [heading: string, text: (object: KubeObject) => string];

export interface CalicoKind {
  collection: Collection;
  /** The accepted names, such as "pool" and "ippools". */
  names: readonly string[];
  columns: readonly Column[];
  /** The columns of `-o wide`. */
  wideColumns: readonly Column[];
}

const text = (value: unknown): string => {
  if (value === undefined || value === null) return "";
  return Array.isArray(value) ? value.join(",") : String(value);
};
/** Builds a column that shows a field of `spec`. */
const field = (heading: string, name: string, fallback = ""): Column => [
  heading,
  (object) => text((object as KubeObject & { spec?: Json }).spec?.[name]) || fallback,
];
const name: Column = ["NAME", ({ metadata }) => metadata.name ?? ""];
const namespace: Column = ["NAMESPACE", ({ metadata }) => metadata.namespace ?? ""];

const specOf = (object: KubeObject) => (object as KubeObject & { spec?: Json }).spec ?? {};
const peerNode: Column = [
  "NODE",
  (object) => text(specOf(object).node) || text(specOf(object).nodeSelector) || "(global)",
];
const rules = (heading: string, field: string): Column => [
  heading,
  (object) => String((specOf(object)[field] as unknown[] | undefined)?.length ?? 0),
];

const kind = (
  kindName: string,
  plural: string,
  aliases: string,
  extraColumns: readonly Column[] = [],
  wide = extraColumns,
  scope: "Cluster" | "Namespaced" = "Cluster",
): CalicoKind => ({
  collection: collection("projectcalico.org", "v3", plural, kindName, scope),
  names: [kindName.toLowerCase(), plural, ...aliases.split(" ").filter(Boolean)],
  columns: [...(scope === "Namespaced" ? [namespace] : []), name, ...extraColumns],
  wideColumns: [...(scope === "Namespaced" ? [namespace] : []), name, ...wide],
});

const tier = field("TIER", "tier", "default");
const policy = [tier, field("ORDER", "order"), field("SELECTOR", "selector")];
const mesh = [
  field("MESHENABLED", "nodeToNodeMeshEnabled", "-"),
  field("ASNUMBER", "asNumber", "-"),
];

const bgpField = (heading: string, name: string, fallback = ""): Column => [
  heading,
  (object) => text((specOf(object).bgp as Json | undefined)?.[name]) || fallback,
];
const appliedLabels: Column = [
  "LABELS",
  (object) =>
    text(Object.entries(specOf(object).labelsToApply ?? {}).map((label) => label.join("="))),
];
const workload: readonly Column[] = [
  ["WORKLOAD", (object) => text(specOf(object).workload ?? specOf(object).pod)],
  field("NODE", "node"),
  field("NETWORKS", "ipNetworks"),
  field("INTERFACE", "interfaceName"),
];

export const calicoKinds: readonly CalicoKind[] = [
  kind("BFDConfiguration", "bfdconfigurations", "bfdconfig bfdconfigs", [
    field("SELECTOR", "nodeSelector"),
  ]),
  kind("BGPConfiguration", "bgpconfigurations", "bgpconfig bgpconfigs", mesh),
  kind("BGPFilter", "bgpfilters", "bgpf bgpfs bf bfs", [
    rules("NUMEXPORTV4", "exportV4"),
    rules("NUMIMPORTV4", "importV4"),
    rules("NUMEXPORTV6", "exportV6"),
    rules("NUMIMPORTV6", "importV6"),
  ]),
  kind("BGPPeer", "bgppeers", "bgpp bgpps bp bps", [
    field("PEERIP", "peerIP"),
    peerNode,
    field("ASN", "asNumber", "0"),
  ]),
  kind(
    "CalicoNodeStatus",
    "caliconodestatuses",
    "nodestatus nodestatuses",
    [field("NODE", "node")],
    [field("NODE", "node"), field("CLASSES", "classes")],
  ),
  kind("ClusterInformation", "clusterinformations", "clusterinfo clusterinfos", [
    field("CLUSTERGUID", "clusterGUID"),
    field("CLUSTERTYPE", "clusterType"),
    field("DATASTOREREADY", "datastoreReady"),
  ]),
  kind("FelixConfiguration", "felixconfigurations", "felixconfig felixconfigs"),
  kind("GlobalNetworkPolicy", "globalnetworkpolicies", "gnp gnps", [tier], policy),
  kind("GlobalNetworkSet", "globalnetworksets", "gnetsets", [], [field("NETS", "nets")]),
  kind(
    "HostEndpoint",
    "hostendpoints",
    "hep heps",
    [field("NODE", "node")],
    [
      field("NODE", "node"),
      field("INTERFACE", "interfaceName"),
      field("IPS", "expectedIPs"),
      field("PROFILES", "profiles"),
    ],
  ),
  kind("IPAMConfiguration", "ipamconfigurations", "ipamconfig ipamconfigs", [
    field("STRICTAFFINITY", "strictAffinity"),
    field("AUTOALLOCATEBLOCKS", "autoAllocateBlocks"),
  ]),
  kind(
    "IPPool",
    "ippools",
    "ipp ipps pool pools",
    [field("CIDR", "cidr"), field("SELECTOR", "nodeSelector")],
    [
      field("CIDR", "cidr"),
      field("NAT", "natOutgoing", "false"),
      field("IPIPMODE", "ipipMode", "Never"),
      field("VXLANMODE", "vxlanMode", "Never"),
      field("DISABLED", "disabled", "false"),
      field("DISABLEBGPEXPORT", "disableBGPExport", "false"),
      field("SELECTOR", "nodeSelector"),
      field("ASSIGNMENTMODE", "assignmentMode"),
    ],
  ),
  kind(
    "IPReservation",
    "ipreservations",
    "reservation reservations",
    [],
    [field("CIDRS", "reservedCIDRs")],
  ),
  kind(
    "KubeControllersConfiguration",
    "kubecontrollersconfigurations",
    "kubecontrollersconfig kubecontrollersconfigs kcc",
  ),
  kind(
    "NetworkPolicy",
    "networkpolicies",
    "policy np policies pol pols",
    [tier],
    policy,
    "Namespaced",
  ),
  kind("NetworkSet", "networksets", "netsets", [], [field("NETS", "nets")], "Namespaced"),
  kind(
    "Node",
    "nodes",
    "no nos",
    [],
    [
      bgpField("ASN", "asNumber", "(default)"),
      bgpField("IPV4", "ipv4Address"),
      bgpField("IPV6", "ipv6Address"),
    ],
  ),
  kind("Profile", "profiles", "pro pros", [], [appliedLabels]),
  kind("StagedGlobalNetworkPolicy", "stagedglobalnetworkpolicies", "sgnp sgnps", [tier], policy),
  kind(
    "StagedKubernetesNetworkPolicy",
    "stagedkubernetesnetworkpolicies",
    "sknp sknps",
    [],
    [],
    "Namespaced",
  ),
  kind("StagedNetworkPolicy", "stagednetworkpolicies", "snp snps", [tier], policy, "Namespaced"),
  kind("Tier", "tiers", "", [field("ORDER", "order")]),
  kind(
    "WorkloadEndpoint",
    "workloadendpoints",
    "wep weps",
    workload,
    [...workload, field("PROFILES", "profiles")],
    "Namespaced",
  ),
];

/**
 * Looks up a kind by name or alias. For an unknown name, throws an error that lists the supported
 * types.
 */
export function kindNamed(word: string): CalicoKind {
  const found = calicoKinds.find(({ names }) => names.includes(word.toLowerCase()));
  if (found) return found;
  throw new Error(
    `resource type '${word}' is not supported; supported types are ${calicoKinds.map(({ names }) => names[0]).join(", ")}`,
  );
}

export function rowsOf(
  { columns, wideColumns }: CalicoKind,
  objects: readonly KubeObject[],
  isWide: boolean,
): string[][] {
  const shown = isWide ? wideColumns : columns;
  return [
    shown.map(([heading]) => heading),
    ...objects.map((object) => shown.map(([, cellOf]) => cellOf(object))),
  ];
}
