// Compares the nftables rules with a reference model of the NetworkPolicy specification.
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../../../api/gen/core/v1.ts";
import { protocols } from "../../../api/rules/calico-values.ts";
import { FakeNft } from "../../../network/testing.ts";
import { memberOfPod, namespaceLabels, networkPolicy } from "../convert/kubernetes.ts";
import { Graph } from "../graph/graph.ts";
import { isAllowed } from "../graph/verdict.ts";
import { PacketFilter } from "../testing/packets.ts";
import { arbitraryPolicy } from "../testing/random.ts";
import {
  type ConnectionAttempt,
  type ModelPod,
  mayConnect,
  type World,
} from "../testing/reference.ts";
import { PolicyTable } from "./policy-table.ts";

const namespaces = { x: { team: "red" }, y: { team: "blue" }, z: {} };
const pods: ModelPod[] = Object.keys(namespaces).flatMap((namespace, i) =>
  ["a", "b", "c"].map((name, j) => ({
    namespace,
    name,
    labels: (name === "c" ? {} : { app: name }) as Record<string, string>,
    node: (i + j) % 2 === 0 ? "n1" : "n2",
    ip: `10.244.${(i + j) % 2}.${10 + i * 3 + j}`,
    // The same name maps to different ports on different pods.
    ports: { web: `TCP/${80 + j}`, dns: "UDP/53" },
  })),
);
const OUTSIDE = "192.0.2.7";

const policies = fc.uniqueArray(
  arbitraryPolicy({
    namespaces: Object.keys(namespaces),
    teams: ["red", "blue"],
    apps: ["a", "b"],
    blocks: [
      { cidr: "0.0.0.0/0" },
      { cidr: "10.244.0.0/16", except: ["10.244.1.0/24", "10.244.1.11/32"] },
      { cidr: "192.0.2.0/24", except: ["192.0.2.7/32"] },
      { cidr: "10.244.0.10/31" },
      { cidr: "fd00::/8" },
    ],
    ports: [
      { protocol: "TCP", port: 80 },
      { protocol: "TCP", port: "web" },
      { protocol: "TCP", port: 81, endPort: 90 },
      { protocol: "TCP" },
      { protocol: "UDP", port: "dns" },
      { protocol: "UDP", port: 53 },
      { protocol: "SCTP", port: 80 },
      { port: 82 },
    ],
  }),
  { maxLength: 5, selector: (p) => `${p.metadata.namespace}/${p.metadata.name}` },
);

const podObject = ({ name, namespace, labels, ip, node, ports }: ModelPod): coreV1.Pod =>
  ({
    metadata: { name, namespace, labels },
    spec: {
      nodeName: node,
      containers: [
        {
          name: "c",
          ports: Object.entries(ports).map(([port, text]) => {
            const [protocol, containerPort] = text.split("/");
            return { name: port, protocol, containerPort: Number(containerPort) };
          }),
        },
      ],
    },
    status: { podIP: ip, phase: "Running" },
  }) as coreV1.Pod;

const attempts: ConnectionAttempt[] = [...pods, OUTSIDE].flatMap((from) =>
  [...pods, OUTSIDE].flatMap((to) =>
    from === OUTSIDE && to === OUTSIDE
      ? []
      : (["TCP/80", "TCP/81", "TCP/82", "TCP/443", "UDP/53", "UDP/80", "SCTP/80"] as const).map(
          (text) => {
            const [protocol, port] = text.split("/") as [ConnectionAttempt["protocol"], string];
            return { from, to, protocol, port: Number(port) };
          },
        ),
  ),
);
const ipOf = (end: ModelPod | string) => (typeof end === "string" ? end : end.ip);

test("packets pass both nodes' rules exactly where the specification allows the connection, and the graph agrees", async () => {
  await fc.assert(
    fc.property(policies, (wanted) => {
      const world: World = { namespaces, policies: wanted };
      const nodes = ["n1", "n2"].map((node, i) => {
        const graph = new Graph();
        const table = new PolicyTable("IPv4", { name: "t", podNetworks: [`10.244.${i}.0/24`] });
        for (const p of wanted.map(networkPolicy)) graph.setPolicy(p.name, p);
        for (const pod of pods) {
          const member = memberOfPod(podObject(pod), [
            namespaceLabels(pod.namespace, world.namespaces[pod.namespace]),
          ]);
          graph.setMember(`${pod.namespace}/${pod.name}`, member, pod.node === node);
        }
        table.update(graph, graph.takeChanges());
        const nft = new FakeNft();
        nft.apply(table.table.script()!.text);
        return { node, graph, filter: new PacketFilter(nft) };
      });
      for (const attempt of attempts) {
        const { from, to, port } = attempt;
        const packet = {
          source: ipOf(from),
          sourcePort: 40_000,
          destination: ipOf(to),
          destinationPort: port,
          protocol: protocols[attempt.protocol.toLowerCase()]!,
        };
        const hops = nodes.filter(({ node }) =>
          [from, to].some((end) => typeof end !== "string" && end.node === node),
        );
        const expected = mayConnect(attempt, world);
        const passes = hops.every(({ filter }) =>
          filter.passes(packet, "forward-egress", "forward-ingress"),
        );
        const verdict = hops.every(({ graph }) => isAllowed(graph, { family: "IPv4", ...packet }));
        if (passes !== expected || verdict !== expected)
          expect({ attempt, passes, verdict }).toEqual({
            attempt,
            passes: expected,
            verdict: expected,
          });
      }
    }),
    { numRuns: 30 },
  );
});
