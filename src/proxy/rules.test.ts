// Follows packets through the rules of generated Services, and compares where they can end with
// what the Service's traffic policies promise.
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { GATEWAY_SERVICE_LABEL } from "../api/rules/well-known.ts";
import { Maglev } from "../network/maglev/maglev.ts";
import type { NftFragment } from "../network/table.ts";
import { rounds } from "../testing/seed.ts";
import { serviceFragment } from "./rules.ts";
import { servicePorts } from "./service-ports.ts";
import { type Backend, service, slice } from "./testing.ts";

type Client = "pod" | "node" | "outside";
const CLUSTER_IP = "10.96.0.1 . tcp . 80";
const EXTERNAL_IP = "192.0.2.1 . tcp . 80";
const NODE_PORT = "tcp . 30080";
const maglev = new Maglev();

/** Returns the endpoints that a packet for this map key can reach, or the verdict that stops it. */
function follow({ chains, elements }: NftFragment, key: string, client: Client): string[] {
  const isNodePort = key === NODE_PORT;
  const applies = (rule: string): boolean =>
    !rule.includes("@affinity") &&
    !rule.includes("jump") &&
    (client === "pod" || !rule.includes("@pod-networks")) &&
    (client === "node" || !rule.includes("type local"));
  const run = (rule = ""): string[] =>
    [...new Set(rule.match(/10\.244\.0\.\d|(?<=goto )[^ ,]+/g))].flatMap((target) => {
      if (target.startsWith("10.")) return [target];
      if (target.includes("/")) return run(chains!.get(target)!.find(applies));
      // A shared chain picks one of as many slots as its name says.
      const map = isNodePort ? "nodeport-endpoints" : "endpoints";
      const length = Number(target.split("-").at(-1));
      return Array.from(
        { length },
        (_, slot) => elements!.get(`${map} ${key} . ${slot}`)!.split(" ")[0]!,
      );
    });
  const reached = run(elements!.get(`${isNodePort ? "service-nodeports" : "service-ips"} ${key}`));
  if (reached.length > 0) return [...new Set(reached)].sort();
  return [elements!.get(`no-endpoint-${isNodePort ? "nodeports" : "services"} ${key}`) ?? "pass"];
}

function usable(backends: readonly Backend[]): string[] {
  const ready = backends.filter((b) => b.ready);
  return (ready.length > 0 ? ready : backends.filter((b) => b.serving && b.terminating)).map(
    (b) => b.ip,
  );
}

const policy = fc.constantFrom("Cluster", "Local");
const cases = fc.record({
  spec: fc.record({
    internalTrafficPolicy: policy,
    externalTrafficPolicy: policy,
    sessionAffinity: fc.constantFrom("None", "ClientIP"),
  }),
  hasNodePort: fc.boolean(),
  hasExternalIP: fc.boolean(),
  chainPerService: fc.boolean(),
  canHash: fc.boolean(),
  states: fc.array(
    fc.record({
      node: fc.constantFrom("n1", "n2"),
      ready: fc.boolean(),
      serving: fc.boolean(),
      terminating: fc.boolean(),
    }),
    { maxLength: 4 },
  ),
});

test("each client reaches exactly the endpoints that the traffic policies allow", async () => {
  const property = fc.property(
    cases,
    ({ spec, hasNodePort, hasExternalIP, chainPerService, canHash, states }) => {
      const backends = states.map((state, i) => ({ ...state, ip: `10.244.0.${i}` }));
      const web = service("web", {
        ...spec,
        clusterIP: "10.96.0.1",
        externalIPs: hasExternalIP ? ["192.0.2.1"] : [],
        ports: [{ port: 80, ...(hasNodePort && { nodePort: 30080 }) }],
      });
      const ports = servicePorts(
        web,
        [slice("web", backends, [{ port: 8080 }])],
        { node: "n1" },
        "IPv4",
      );
      const rules = serviceFragment(ports, {
        family: "IPv4",
        hasPodCidrs: true,
        chainPerService,
        missingExpressions: canHash ? [] : ["jhash"],
        maglev,
      });
      const expected = (trafficPolicy: string): string[] => {
        const allowed = usable(
          backends.filter(({ node }) => trafficPolicy === "Cluster" || node === "n1"),
        );
        if (allowed.length > 0) return allowed;
        return [usable(backends).length > 0 ? "drop" : "goto reject-chain"];
      };
      for (const client of ["pod", "node", "outside"] as const) {
        const external = expected(client === "outside" ? spec.externalTrafficPolicy : "Cluster");
        const reached = [CLUSTER_IP, EXTERNAL_IP, NODE_PORT].map((key) =>
          follow(rules, key, client),
        );
        expect(reached).toEqual([
          expected(spec.internalTrafficPolicy),
          hasExternalIP ? external : ["pass"],
          hasNodePort ? external : ["pass"],
        ]);
        for (const ip of reached.flat().filter((end) => end.startsWith("10.")))
          expect(rules.elements!.has(`hairpins ${ip} . ${ip}`)).toBe(true);
      }
      // The kernel refuses a jump to a missing chain, and every further chain slows each sync.
      const text = [...rules.elements!.values(), ...rules.chains!.values()].flat().join(" ");
      expect(new Set(text.match(/(?<=goto )[^ ,]+\/[^ ,]*/g))).toEqual(
        new Set(rules.chains!.keys()),
      );
      expect(new Set(text.match(/(?<=saddr @)affinity\S+/g))).toEqual(new Set(rules.sets!.keys()));
      expect(text).not.toMatch(/ : ,|undefined|\{ +\}/);
      expect([...rules.elements!.keys()].filter((key) => / tcp \. 0\b/.test(key))).toEqual([]);
      if (!canHash) expect(text).not.toContain("jhash");
    },
  );
  await fc.assert(property, { numRuns: rounds(300) });
});

test("a Service with more than four external IPs has one chain, and no Maglev table for each", () => {
  const chainsWith = (length: number): number => {
    const externalIPs = Array.from({ length }, (_, i) => `192.0.2.${i + 1}`);
    const web = service("web", { clusterIP: "10.96.0.1", externalIPs, ports: [{ port: 80 }] });
    const slices = [slice("web", [{ ip: "10.244.0.1" }, { ip: "10.244.0.2" }], [{ port: 80 }])];
    const ports = servicePorts(web, slices, { node: "n1" }, "IPv4");
    const rules = serviceFragment(ports, { family: "IPv4", hasPodCidrs: true, maglev });
    expect(follow(rules, EXTERNAL_IP, "outside")).toEqual(["10.244.0.1", "10.244.0.2"]);
    return rules.chains!.size;
  };
  expect(chainsWith(4)).toBe(0);
  expect(chainsWith(5)).toBeGreaterThan(0);
});

test("a port has only the endpoints of its family, protocol and name, from slices that are this proxy's", () => {
  const web = service("web", { clusterIP: "10.96.0.1", ports: [{ name: "dns", port: 53 }] });
  const slices = [
    { name: "dns", port: 1 },
    { name: "dns", port: 2, protocol: "UDP" as const },
    { name: "other", port: 3 },
    { name: "dns", port: 80_800 },
    { name: "dns", port: 5 },
    { name: "dns", port: 6 },
  ].map((port) => slice("web", [{ ip: "10.244.0.1" }], [port]));
  slices[4]!.addressType = "FQDN";
  slices[5]!.metadata.labels = { "service.kubernetes.io/service-proxy-name": "other" };
  expect(servicePorts(web, slices, { node: "n1" }, "IPv4")[0]!.cluster).toMatchObject([
    { port: 1 },
  ]);
});

test("source ranges belong to a port only with a load balancer IP, which is then no external IP", () => {
  const spec = { externalIPs: ["192.0.2.1"], loadBalancerSourceRanges: ["203.0.113.0/24"] };
  const web = service("web", { ...spec, clusterIP: "10.96.0.1", ports: [{ port: 80 }] });
  const portWith = (ingress: { ip: string }[]) =>
    servicePorts({ ...web, status: { loadBalancer: { ingress } } }, [], { node: "n1" }, "IPv4")[0];
  expect(portWith([])).toMatchObject({ ...spec, loadBalancerSourceRanges: [] });
  expect(portWith([{ ip: "192.0.2.1" }])).toMatchObject({ ...spec, externalIPs: [] });
});

test("a pod keeps its address at the gateway's external IP, and not at another Service's", () => {
  const exemptsPods = (labels: Record<string, string>): boolean => {
    const spec = { clusterIP: "10.96.0.1", externalIPs: ["192.0.2.1"], ports: [{ port: 80 }] };
    const web = service("web", spec);
    web.metadata.labels = labels;
    const slices = [slice("web", [{ ip: "10.244.0.1" }], [{ port: 80 }])];
    const ports = servicePorts(web, slices, { node: "n1" }, "IPv4");
    const { chains } = serviceFragment(ports, { family: "IPv4", hasPodCidrs: true, maglev });
    return [...chains!.values()].flat().some((rule) => rule.includes("saddr @pod-networks"));
  };
  expect(exemptsPods({ [GATEWAY_SERVICE_LABEL]: "" })).toBe(true);
  expect(exemptsPods({})).toBe(false);
});
