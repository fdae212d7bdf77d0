// Compares the nftables rules for Calico's policies with a reference model of their documentation.
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { protocols } from "../../../api/rules/calico-values.ts";
import { isAllowed } from "../graph/verdict.ts";
import { buildCalico } from "../testing/build-calico.ts";
import { arbitraryCalicoPolicy } from "../testing/random-calico.ts";
import {
  type CalicoWorld,
  decide,
  type ModelEndpoint,
  type ModelPacket,
  type ModelTier,
  resourceOf,
} from "../testing/reference-calico.ts";

const namespaces = { x: { team: "red" }, y: { team: "blue" }, z: {} };
const accounts = { robot: { level: "low" }, person: { level: "high" }, default: {} };
const pods: ModelEndpoint[] = Object.keys(namespaces).flatMap((namespace, i) =>
  ["web", "db", ""].map((app, j) => ({
    namespace,
    labels: (app === "" ? {} : { app }) as Record<string, string>,
    account: Object.keys(accounts)[(i + j) % 3]!,
    nets: [`10.244.0.${10 + i * 3 + j}`],
    ports: { http: `TCP/${80 + j}`, dns: "UDP/81" },
  })),
);
const sets: ModelEndpoint[] = [
  { labels: { app: "web" }, nets: ["192.0.2.0/24"] },
  { namespace: "y", labels: { app: "db" }, nets: ["192.0.2.4/30", "10.244.0.10/31"] },
];
const outside = ["192.0.2.7", "198.51.100.1"];
const tiers: ModelTier[] = [
  { name: "security", order: 10, defaultAction: "Pass" },
  { name: "platform", order: 20, defaultAction: "Deny" },
  { name: "default", order: 1_000_000, defaultAction: "Deny" },
];

const policies = fc.uniqueArray(
  arbitraryCalicoPolicy({
    namespaces: Object.keys(namespaces),
    tiers: tiers.map(({ name }) => name),
    teams: ["red", "blue"],
    apps: ["web", "db"],
    accounts: Object.keys(accounts),
    levels: ["low", "high"],
    nets: ["10.244.0.0/24", "10.244.0.10/31", "192.0.2.0/25", "192.0.2.7", "0.0.0.0/0"],
    ports: [80, "81:82", "http", "dns", 40_000],
  }),
  { minLength: 1, maxLength: 6, selector: ({ namespace = "", name }) => `${namespace}/${name}` },
);

const addresses = [...pods.map(({ nets }) => nets[0]!), ...outside];
/** Each pair of addresses tests a third of the packets. */
const packets: ModelPacket[] = addresses.flatMap((source, i) =>
  addresses.flatMap((destination, j): ModelPacket[] => {
    if (source === destination || (outside.includes(source) && outside.includes(destination)))
      return [];
    const ends = { source, destination };
    return [
      ...["TCP/80", "TCP/82", "UDP/81", "SCTP/80"].map((text) => {
        const [protocol, port] = text.split("/") as [string, string];
        return { ...ends, protocol, sourcePort: 40_000, destinationPort: Number(port) };
      }),
      ...[
        { type: 8, code: 0 },
        { type: 3, code: 1 },
      ].map((icmp) => ({ ...ends, protocol: "ICMP", icmp })),
    ].filter((_, k) => (i + j + k) % 3 === 0);
  }),
);

test("packets pass exactly where Calico's policies allow it, through tiers, orders, passes and all that rules can name", async () => {
  let [allowed, refused] = [0, 0];
  await fc.assert(
    fc.property(policies, (planned) => {
      const world: CalicoWorld = {
        namespaces,
        accounts,
        endpoints: [...pods, ...sets],
        tiers,
        policies: planned,
      };
      const { graph, filter } = buildCalico(world);
      const podAt = (address: string) => pods.find(({ nets }) => nets[0] === address);
      for (const packet of packets) {
        const [from, to] = [podAt(packet.source), podAt(packet.destination)];
        const allows = (direction: "ingress" | "egress", end: ModelEndpoint | undefined) =>
          !end || decide(direction, end, packet, world, () => true) !== "Deny";
        const expected = allows("egress", from) && allows("ingress", to);
        const real = { ...packet, protocol: protocols[packet.protocol.toLowerCase()]! };
        const passes = filter.passes(real, "forward-egress", "forward-ingress");
        const verdict = isAllowed(graph, { family: "IPv4", ...real });
        if (expected) allowed++;
        else refused++;
        if (passes !== expected || verdict !== expected)
          expect({ packet, policies: planned.map(resourceOf), passes, verdict }).toEqual({
            packet,
            policies: planned.map(resourceOf),
            passes: expected,
            verdict: expected,
          });
      }
    }),
    { numRuns: 25 },
  );
  // The test is only meaningful if both verdicts are common.
  expect(Math.min(allowed, refused)).toBeGreaterThan((allowed + refused) / 5);
});
