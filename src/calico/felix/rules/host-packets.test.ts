// Compares the rules for host endpoints with a reference model, including doNotTrack, preDNAT,
// applyOnForward and failsafe ports.
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { protocols } from "../../../api/rules/calico-values.ts";
import { failsafePortsFor } from "../settings.ts";
import { buildCalico } from "../testing/build-calico.ts";
import { arbitraryCalicoPolicy } from "../testing/random-calico.ts";
import {
  type CalicoWorld,
  hostAllows,
  type ModelEndpoint,
  type ModelPacket,
  type ModelPolicy,
  type ModelTier,
  resourceOf,
} from "../testing/reference-calico.ts";
import { tunnelsOf } from "../tunnels.ts";

const HOST = "192.0.2.1";
const POD = "10.244.0.5";
const others = ["198.51.100.7", "203.0.113.9"];
const sets: ModelEndpoint[] = [
  { labels: { app: "office" }, nets: ["198.51.100.0/24"] },
  { labels: { app: "edge" }, nets: ["203.0.113.0/25"] },
];
const tiers: ModelTier[] = [
  { name: "security", order: 10, defaultAction: "Pass" },
  { name: "default", order: 1_000_000, defaultAction: "Deny" },
];
const failsafe = {
  inbound: [{ protocol: "tcp", port: 22 }],
  outbound: [{ protocol: "udp", port: 53 }],
} as const;

const stage = fc.constantFrom<ModelPolicy["stage"][]>(
  undefined,
  "doNotTrack",
  "preDNAT",
  "applyOnForward",
);
const policy = fc
  .tuple(
    arbitraryCalicoPolicy({
      namespaces: [],
      tiers: tiers.map(({ name }) => name),
      teams: ["red"],
      apps: ["edge", "office"],
      accounts: ["a"],
      levels: ["low"],
      nets: ["198.51.100.0/24", "203.0.113.9", "0.0.0.0/0", HOST],
      ports: [22, 53, "80:90", 40_000],
    }),
    stage,
  )
  .map(([{ egress, ...rest }, at]): ModelPolicy => {
    const plan =
      at === "preDNAT" ? { ingress: [], ...rest } : { ...rest, ...(egress ? { egress } : {}) };
    return { ...plan, ...(at ? { stage: at } : {}) };
  });
const policies = fc.uniqueArray(policy, {
  minLength: 1,
  maxLength: 6,
  selector: ({ name }) => name,
});

const directions = {
  in: ["host-raw-in", "host-pre-dnat", "host-in"],
  out: ["host-raw-out", "host-out"],
  forward: ["host-raw-in", "host-pre-dnat", "host-forward-in"],
};
const packets = others.flatMap((other) =>
  (Object.keys(directions) as (keyof typeof directions)[]).flatMap((direction) =>
    ["TCP/22", "TCP/80", "UDP/53", "SCTP/90"].map((text) => {
      const [protocol, port] = text.split("/") as [string, string];
      const [source, destination] =
        direction === "in" ? [other, HOST] : direction === "out" ? [HOST, other] : [other, POD];
      const packet: ModelPacket = {
        source,
        destination,
        protocol,
        sourcePort: 40_000,
        destinationPort: Number(port),
      };
      return { direction, packet };
    }),
  ),
);

test("an interface lets through exactly what its policies allow at each stage, and failsafe ports", async () => {
  await fc.assert(
    fc.property(policies, fc.boolean(), (planned, open) => {
      const end: ModelEndpoint = {
        labels: { app: "edge" },
        nets: [HOST],
        interfaceName: "eth0",
        open,
      };
      const world: CalicoWorld = {
        namespaces: {},
        accounts: {},
        endpoints: [end, ...sets],
        tiers,
        policies: planned,
      };
      const { filter } = buildCalico(world, failsafe);
      for (const { direction, packet } of packets) {
        const expected = hostAllows(
          { world, end, failsafeIn: ["TCP/22"], failsafeOut: ["UDP/53"] },
          packet,
          direction,
        );
        const passes = filter.passes(
          { ...packet, protocol: protocols[packet.protocol.toLowerCase()]! },
          ...directions[direction],
        );
        const seen = { direction, packet, open, policies: planned.map(resourceOf) };
        if (passes !== expected) expect({ ...seen, passes }).toEqual({ ...seen, passes: expected });
      }
    }),
    { numRuns: 50 },
  );
});

test("a closed host still passes the tunnels that pools use, between nodes only", () => {
  const [peer, otherHost] = others as [string, string];
  const node = { metadata: { annotations: { "projectcalico.org/IPv4Address": `${peer}/24` } } };
  const end: ModelEndpoint = { labels: {}, nets: [HOST], interfaceName: "*", open: false };
  const passing = (pool: object, felix: object, other: string): string[] => {
    const tunnels = tunnelsOf(
      [node as never],
      [{ metadata: {}, spec: { cidr: "10.244.0.0/16", ...pool } }],
      felix,
    );
    const { filter } = buildCalico(
      { namespaces: {}, accounts: {}, endpoints: [end], tiers, policies: [] },
      { ...failsafe, tunnels },
    );
    const kinds = {
      vxlan: [17, 4789],
      "vxlan on 8472": [17, 8472],
      ipip: [4],
      wireguard: [17, 51820],
    };
    return Object.entries(kinds).flatMap(([name, [protocol = 0, destinationPort]]) => {
      const inbound = filter.passes(
        { source: other, destination: HOST, protocol, destinationPort },
        ...directions.in,
      );
      expect(
        filter.passes(
          { source: HOST, destination: other, protocol, destinationPort },
          ...directions.out,
        ),
      ).toBe(inbound);
      return inbound ? [name] : [];
    });
  };
  expect(passing({ vxlanMode: "Never" }, {}, peer)).toEqual([]);
  expect(passing({ vxlanMode: "Always" }, {}, peer)).toEqual(["vxlan"]);
  expect(passing({ vxlanMode: "CrossSubnet" }, { vxlanPort: 8472 }, peer)).toEqual([
    "vxlan on 8472",
  ]);
  expect(passing({ ipipMode: "Always" }, {}, peer)).toEqual(["ipip"]);
  expect(passing({ vxlanMode: "Always" }, { wireguardEnabled: true }, otherHost)).toEqual([
    "wireguard",
  ]);
});

test.each([
  ["127.0.0.1:7443", 7443, true],
  ["[::1]:7443", 7443, true],
  ["192.0.2.9:7443", 7443, false],
  ["api.example", 443, false],
])(
  "the port of the API server at %s is a failsafe port, inbound only on its own machine",
  (server, port, inbound) => {
    const ports = failsafePortsFor(server, new Set(["127.0.0.1", "::1"]));
    expect(ports.failsafeOutboundHostPorts).toContainEqual({ protocol: "tcp", port });
    expect(ports.failsafeInboundHostPorts?.some((p) => p.port === port)).toBe(inbound);
  },
);
