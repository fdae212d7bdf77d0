// The schemas of the kinds that have no CRD.
import { net, protocol, rules } from "../../resources/policies.ts";
import {
  integer,
  intOrString,
  list,
  mapOf,
  object,
  type Schema,
  text,
  unsupported,
} from "../../resources/schema.ts";

const ipv4 = text({ format: "ipv4" });
const ipv6 = text({ format: "ipv6" });
const mac = text({ pattern: "^([0-9a-fA-F]{2}:){5}[0-9a-fA-F]{2}$" });
const identifier = text({ pattern: "^[a-zA-Z0-9]([-a-zA-Z0-9_.]*[a-zA-Z0-9])?$" });
const anyObject: Schema = { type: "object", "x-kubernetes-preserve-unknown-fields": true };

const root = (parts: Record<string, Schema>, required: string[] = []): Schema =>
  object(
    { apiVersion: text(), kind: text(), metadata: { type: "object" }, ...parts },
    { required },
  );

export const nodeSchema: Schema = root({
  spec: object({
    bgp: object({
      asNumber: intOrString("^[0-9]+(\\.[0-9]+)?$"),
      ipv4Address: net,
      ipv6Address: net,
      ipv4IPIPTunnelAddr: ipv4,
      routeReflectorClusterID: text({ anyOf: [{ format: "ipv4" }, { maxLength: 0 }] }),
    }),
    ipv4VXLANTunnelAddr: ipv4,
    ipv6VXLANTunnelAddr: ipv6,
    vxlanTunnelMACAddr: mac,
    vxlanTunnelMACAddrV6: mac,
    wireguard: object({ interfaceIPv4Address: ipv4, interfaceIPv6Address: ipv6 }),
    orchRefs: list(
      object({ nodeName: text(), orchestrator: text() }, { required: ["orchestrator"] }),
    ),
    addresses: list(
      object(
        { address: net, type: text({ enum: ["CalicoNodeIP", "InternalIP", "ExternalIP"] }) },
        { required: ["address"] },
      ),
    ),
    interfaces: list(object({ name: text(), addresses: list(text()) })),
  }),
  status: object({ wireguardPublicKey: text(), wireguardPublicKeyV6: text(), podCIDRs: list(net) }),
});

export const profileSchema: Schema = root({
  spec: object({ ingress: rules, egress: rules, labelsToApply: mapOf(text()) }),
});

const port = object(
  {
    name: text(),
    protocol,
    port: integer(1, 65_535),
    hostPort: integer(0, 65_535),
    hostIP: text(),
  },
  { required: ["protocol", "port"] },
);

const endpointSpec = object(
  {
    node: identifier,
    orchestrator: identifier,
    workload: identifier,
    pod: identifier,
    containerID: identifier,
    endpoint: identifier,
    serviceAccountName: identifier,
    interfaceName: text({ pattern: "^[a-zA-Z0-9_.-]{1,15}$" }),
    mac,
    ipNetworks: list(net),
    // As upstream, the gateways are only for an orchestrator's DHCP server.
    ipv4Gateway: ipv4,
    ipv6Gateway: ipv6,
    profiles: list(identifier),
    ports: list(port),
    ipNATs: unsupported("floating IPs", list(anyObject)),
    allowSpoofedSourcePrefixes: unsupported("spoofed source addresses", list(net)),
    qosControls: unsupported("QoS controls in endpoints", anyObject),
  },
  { required: ["node", "orchestrator", "endpoint", "interfaceName"] },
);

export const workloadEndpointSchema: Schema = root({ spec: endpointSpec }, ["spec"]);

/** Spec fields that the CRDs restrict, because they need stored Profiles or WorkloadEndpoints. */
export const widerFields: Readonly<Record<string, Record<string, Schema>>> = {
  HostEndpoint: { profiles: list(identifier) },
  FelixConfiguration: { interfacePrefix: text({ pattern: "^([a-zA-Z0-9_.-]{1,14}(,|$))*$" }) },
};
