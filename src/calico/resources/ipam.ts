// The CRDs of the IPAM resources.
import {
  celValidations,
  clusterScopedCrd,
  conditions,
  flag,
  ignored,
  integer,
  list,
  mapOf,
  object,
  text,
} from "./schema.ts";

const cidr = text({ format: "cidr", maxLength: 48 });
const selector = text({ maxLength: 1024 });
const mode = text({ enum: ["Never", "Always", "CrossSubnet"] });
const immutable = (what: string) =>
  celValidations([
    "self == oldSelf",
    `${what} cannot be changed: create another pool and disable this one`,
  ]);
const isOff = (field: string) => `!has(self.${field}) || self.${field} == 'Never'`;
const loadBalancerRule = (rule: string, message: string): [string, string] => [
  `!has(self.allowedUses) || !('LoadBalancer' in self.allowedUses) || (${rule})`,
  `a LoadBalancer pool ${message}`,
];

const pool = object(
  {
    cidr: { ...cidr, ...immutable("cidr") },
    blockSize: { ...integer(20, 128), ...immutable("blockSize") },
    ipipMode: mode,
    vxlanMode: mode,
    natOutgoing: flag,
    disabled: flag,
    disableBGPExport: flag,
    nodeSelector: { ...selector, default: "all()" },
    namespaceSelector: selector,
    allowedUses: list(text({ enum: ["Workload", "Tunnel", "LoadBalancer"] }), {
      maxItems: 10,
      "x-kubernetes-list-type": "set",
    }),
    assignmentMode: text({ enum: ["Automatic", "Manual"], default: "Automatic" }),
  },
  {
    required: ["cidr"],
    ...celValidations(
      [
        `${isOff("ipipMode")} || ${isOff("vxlanMode")}`,
        "ipipMode and vxlanMode cannot both be enabled",
      ],
      [
        `cidr(self.cidr).ip().family() != 6 || ${isOff("ipipMode")}`,
        "IPIP is not supported on IPv6 pools",
      ],
      [
        "cidr(self.cidr) == cidr(self.cidr).masked()",
        "cidr must be the first address of its network",
      ],
      [
        "!has(self.blockSize) || (cidr(self.cidr).ip().family() == 4 ? self.blockSize <= 32 : self.blockSize >= 116)",
        "blockSize must be between 20 and 32 for IPv4 pools, and between 116 and 128 for IPv6 pools",
      ],
      [
        "(has(self.disabled) && self.disabled) || cidr(self.cidr).prefixLength() <= (has(self.blockSize) ? self.blockSize : (cidr(self.cidr).ip().family() == 4 ? 26 : 122))",
        "the pool is smaller than one of its blocks",
      ],
      [
        "!(has(self.nodeSelector) && self.nodeSelector.contains('global(')) && !(has(self.namespaceSelector) && self.namespaceSelector.contains('global('))",
        "global() has no meaning for pools",
      ],
      loadBalancerRule("size(self.allowedUses) == 1", "cannot have other allowedUses"),
      loadBalancerRule(
        `(${isOff("ipipMode")}) && (${isOff("vxlanMode")})`,
        "cannot have IPIP or VXLAN enabled",
      ),
      loadBalancerRule(
        "!has(self.disableBGPExport) || !self.disableBGPExport",
        "cannot have disableBGPExport",
      ),
      loadBalancerRule("self.nodeSelector in ['', 'all()']", "must have the nodeSelector all()"),
    ),
  },
);

const block = object(
  {
    cidr,
    affinity: text({ pattern: "^(host|virtual):[a-zA-Z0-9.\\-_]+$" }),
    affinityClaimTime: text({ format: "date-time" }),
    strictAffinity: flag,
    deleted: flag,
    unallocated: list(integer()),
    allocations: list({ ...integer(), nullable: true }),
    attributes: list(
      object({
        handle_id: text(),
        releasedAt: text({ format: "date-time" }),
        secondary: mapOf(text()),
        alternateOwnerAttrs: mapOf(text()),
      }),
    ),
    sequenceNumber: { ...integer(), default: 0 },
    sequenceNumberForAllocation: mapOf(integer()),
  },
  { required: ["allocations", "attributes", "cidr", "strictAffinity", "unallocated"] },
);

const affinity = object(
  {
    cidr,
    node: text(),
    type: text(),
    deleted: { ...flag, default: false },
    state: text({ enum: ["", "confirmed", "pending", "pendingDeletion"] }),
  },
  { required: ["cidr", "deleted", "node", "state"] },
);

const handle = object(
  { handleID: text(), block: mapOf(integer()), deleted: flag },
  { required: ["block", "handleID"] },
);

const configuration = object(
  {
    autoAllocateBlocks: { ...flag, default: true },
    strictAffinity: { ...flag, default: false },
    maxBlocksPerHost: { ...integer(0, 2_147_483_647), default: 0 },
    ipCooldownSeconds: integer(0, 1200),
    ...ignored(text({ enum: ["Enabled", "Disabled"] }), "kubeVirtVMAddressPersistence"),
  },
  { required: ["autoAllocateBlocks", "strictAffinity"] },
);

const addressOrCidr = text({
  maxLength: 48,
  anyOf: [{ format: "cidr" }, { format: "ipv4" }, { format: "ipv6" }],
});
const reservation = object({
  reservedCIDRs: list(addressOrCidr, { "x-kubernetes-list-type": "set" }),
});

const column = (name: string, field: string) => ({
  name,
  type: "string",
  jsonPath: `.spec.${field}`,
});

export const ipamDefinitions = [
  clusterScopedCrd("IPPool", pool, {
    status: object(ignored(conditions, "conditions")),
    columns: [column("CIDR", "cidr"), column("Selector", "nodeSelector")],
  }),
  clusterScopedCrd("IPReservation", reservation),
  clusterScopedCrd("IPAMConfiguration", configuration, {
    shortNames: ["ipamconfig", "ipamconfigs"],
  }),
  clusterScopedCrd("IPAMBlock", block, { columns: [column("Affinity", "affinity")] }),
  clusterScopedCrd("BlockAffinity", affinity, {
    plural: "blockaffinities",
    shortNames: ["affinity", "affinities"],
    columns: [column("Node", "node"), column("CIDR", "cidr"), column("State", "state")],
  }),
  clusterScopedCrd("IPAMHandle", handle),
];
