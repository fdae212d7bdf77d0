// The CRDs of the BGP resources.

import {
  celValidations,
  clusterScopedCrd,
  flag,
  ignored,
  integer as number,
  object,
  type Schema,
  list as shared,
  text,
  unsupported,
} from "./schema.ts";

const list = (items: Schema, maxItems = 500): Schema => shared(items, { maxItems });

const as = number(1, 4_294_967_295);
const priority = number(1, 2_147_483_646);
const network = text({ format: "cidr", maxLength: 43 });
const networks = list(object({ cidr: network }));
const community = text({ maxLength: 32, pattern: "^[0-9]+:[0-9]+(:[0-9]+)?$" });
const selector = text({ maxLength: 1024 });
const duration = text({ pattern: "^(0|([0-9]+(\\.[0-9]+)?(ms|s|m|h))+)$" });
const password = object({
  secretKeyRef: object({ name: text(), key: text(), optional: flag }, { required: ["key"] }),
});

const mutuallyExclusive = (a: string, b: string): [string, string] => [
  `!has(self.${a}) || size(self.${a}) == 0 || !has(self.${b}) || size(self.${b}) == 0`,
  `${a} and ${b} cannot both be set`,
];
const needsMesh = (field: string): [string, string] => [
  `!has(self.${field}) || !has(self.nodeToNodeMeshEnabled) || self.nodeToNodeMeshEnabled`,
  `${field} cannot be set when nodeToNodeMeshEnabled is false`,
];

const configuration = object(
  {
    asNumber: as,
    bindMode: text({ enum: ["None", "NodeIP"] }),
    listenPort: number(1, 65_535),
    nodeToNodeMeshEnabled: flag,
    nodeMeshPassword: password,
    nodeMeshMaxRestartTime: duration,
    communities: list(
      object({ name: text({ maxLength: 253 }), value: community }, { required: ["name", "value"] }),
    ),
    prefixAdvertisements: list(
      object(
        { cidr: network, communities: list(text({ maxLength: 253 }), 50) },
        { required: ["cidr", "communities"] },
      ),
    ),
    serviceClusterIPs: networks,
    serviceExternalIPs: networks,
    serviceLoadBalancerIPs: networks,
    serviceLoadBalancerAggregation: text({ enum: ["Enabled", "Disabled"], default: "Enabled" }),
    ipv4NormalRoutePriority: priority,
    ipv6NormalRoutePriority: priority,
    programClusterRoutes: text({
      enum: ["Enabled", "Disabled", "EnabledIPIPOnly", "EnabledNoEncapOnly"],
    }),
    localWorkloadPeeringIPV4: unsupported("BGP peering with pods", text(), ""),
    localWorkloadPeeringIPV6: unsupported("BGP peering with pods", text(), ""),
    ...ignored(text(), "logSeverityScreen"),
    ...ignored(list(text()), "ignoredInterfaces"),
  },
  celValidations(needsMesh("nodeMeshPassword"), needsMesh("nodeMeshMaxRestartTime")),
);

const peer = object(
  {
    node: text({ maxLength: 253 }),
    nodeSelector: selector,
    peerIP: text({ maxLength: 64 }),
    peerSelector: selector,
    asNumber: as,
    localWorkloadSelector: unsupported("BGP peering with pods", text(), ""),
    reachableBy: unsupported("static routes to BGP peers", text(), ""),
    failureDetectionMode: text({ enum: ["None", "BFDIfDirectlyConnected"] }),
    localASNumber: as,
    numAllowedLocalASNumbers: number(0, 255),
    password,
    filters: list(text({ maxLength: 253 })),
    keepOriginalNextHop: flag,
    nextHopMode: text({ enum: ["Auto", "Self", "Keep"] }),
    sourceAddress: text({ enum: ["UseNodeIP", "None"] }),
    keepaliveTime: duration,
    maxRestartTime: duration,
    ttlSecurity: number(1, 255),
    reversePeering: text({ enum: ["Auto", "Manual"] }),
  },
  celValidations(
    mutuallyExclusive("node", "nodeSelector"),
    mutuallyExclusive("peerIP", "peerSelector"),
    [
      "!has(self.peerSelector) || size(self.peerSelector) == 0 || !has(self.asNumber)",
      "asNumber must be empty when peerSelector is set",
    ],
    [
      "!has(self.keepOriginalNextHop) || !self.keepOriginalNextHop || !has(self.nextHopMode)",
      "keepOriginalNextHop and nextHopMode cannot both be set; keepOriginalNextHop is deprecated, use nextHopMode instead",
    ],
  ),
);

/** @param bits the address length */
const rules = (bits: 32 | 128) =>
  list(
    object(
      {
        action: text({ enum: ["Accept", "Reject"] }),
        cidr: network,
        matchOperator: text({ enum: ["Equal", "NotEqual", "In", "NotIn"] }),
        prefixLength: object({ min: number(0, bits), max: number(0, bits) }),
        source: text({ enum: ["RemotePeers"] }),
        interface: text({ maxLength: 15 }),
        peerType: text({ enum: ["eBGP", "iBGP"] }),
        priority,
        communities: object(
          { values: { ...list(community, 1), minItems: 1 } },
          { required: ["values"] },
        ),
        asPathPrefix: list(as, 50),
        operations: list(
          object(
            {
              addCommunity: object({ value: community }, { required: ["value"] }),
              prependASPath: object(
                { prefix: { ...list(as, 10), minItems: 1 } },
                { required: ["prefix"] },
              ),
              setPriority: object({ value: priority }, { required: ["value"] }),
            },
            { minProperties: 1, maxProperties: 1 },
          ),
          10,
        ),
      },
      {
        required: ["action"],
        ...celValidations(
          [
            "has(self.cidr) == has(self.matchOperator)",
            "cidr and matchOperator must both be set or both be empty",
          ],
          [
            "!has(self.prefixLength) || has(self.cidr)",
            "cidr is required when prefixLength is set",
          ],
          [
            "!has(self.operations) || size(self.operations) == 0 || self.action == 'Accept'",
            "operations may only be used with action Accept",
          ],
        ),
      },
    ),
    100,
  );

const filter = object({
  importV4: rules(32),
  exportV4: rules(32),
  importV6: rules(128),
  exportV6: rules(128),
});

/** A whole number of milliseconds. */
const interval = text({ pattern: "^([0-9]+(ms|s|m|h))+$" });
const bfd = object({
  nodeSelector: selector,
  interfaces: list(
    object(
      {
        matchPattern: text({ maxLength: 16, pattern: "^[^*]*\\*?$" }),
        minimumRecvInterval: interval,
        minimumSendInterval: interval,
        idleSendInterval: interval,
        multiplier: number(1, 255),
      },
      { required: ["matchPattern"] },
    ),
  ),
});

const kinds = {
  BGPConfiguration: configuration,
  BGPPeer: peer,
  BGPFilter: filter,
  BFDConfiguration: bfd,
};

export const bgpDefinitions = Object.entries(kinds).map(([kind, spec]) =>
  clusterScopedCrd(
    kind,
    spec,
    kind === "BGPConfiguration"
      ? { optionalSpec: true, shortNames: ["bgpconfig", "bgpconfigs"] }
      : {},
  ),
);
