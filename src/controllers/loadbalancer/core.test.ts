import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { parseNetwork } from "../../api/rules/ip.ts";
import { type AddressPlan, LOAD_BALANCER_CLASS, planAddresses } from "./core.ts";

const networks = ["10.96.0.0/28", "fd96::/124"].map(parseNetwork);
const service = (spec: Partial<coreV1.ServiceSpec> = {}, ...ingress: string[]): coreV1.Service => ({
  metadata: { name: "web", namespace: "default" },
  spec: { type: "LoadBalancer", clusterIP: "10.96.0.1", ipFamilies: ["IPv4"], ...spec },
  status: { loadBalancer: { ingress: ingress.map((ip) => ({ ip })) } },
});
const planOf = (
  s: coreV1.Service | undefined,
  allocated: string[] = [],
  taken: string[] = [],
): AddressPlan =>
  planAddresses({
    service: s,
    allocated,
    isTaken: (ip) => allocated.includes(ip) || taken.includes(ip),
    networks,
  });
const ingressOf = (...ips: string[]) => ips.map((ip) => ({ ip, ipMode: "VIP" }));

test("a Service gets the last free address of each of its families, and keeps it", () => {
  expect(planOf(service())).toEqual({
    toAllocate: ["10.96.0.14"],
    toRelease: [],
    ingress: ingressOf("10.96.0.14"),
  });
  expect(planOf(service(), [], ["10.96.0.14", "10.96.0.13"]).toAllocate).toEqual(["10.96.0.12"]);
  const dualStack = planOf(service({ ipFamilies: ["IPv6", "IPv4"] }));
  expect(dualStack).toEqual({
    toAllocate: ["fd96::e", "10.96.0.14"],
    toRelease: [],
    ingress: ingressOf("fd96::e", "10.96.0.14"),
  });
  expect(planOf(service({}, "10.96.0.7"), ["10.96.0.7"])).toEqual({
    toAllocate: [],
    toRelease: [],
  });
  // The address's IPAddress object was deleted by hand.
  expect(planOf(service({}, "10.96.0.7"))).toEqual({ toAllocate: ["10.96.0.7"], toRelease: [] });
});

test("spec.loadBalancerIP is allocated, or the reason against it is reported", () => {
  expect(planOf(service({ loadBalancerIP: "10.96.0.9" }))).toEqual({
    toAllocate: ["10.96.0.9"],
    toRelease: [],
    ingress: ingressOf("10.96.0.9"),
  });
  expect(planOf(service({ loadBalancerIP: "10.96.0.9" }, "10.96.0.14"), ["10.96.0.14"])).toEqual({
    toAllocate: ["10.96.0.9"],
    toRelease: ["10.96.0.14"],
    ingress: ingressOf("10.96.0.9"),
  });
  expect(() => planOf(service({ loadBalancerIP: "10.96.0.9" }), [], ["10.96.0.9"])).toThrow(
    "spec.loadBalancerIP 10.96.0.9 is in use",
  );
  const outOfRange = planOf(service({ loadBalancerIP: "34.1.2.3" }));
  expect(outOfRange).toMatchObject({
    ingress: ingressOf("10.96.0.14"),
    warning: expect.stringContaining("34.1.2.3 is not in 10.96.0.0/28 or"),
  });
  expect(planOf(service({ loadBalancerIP: "34.1.2.3" }, "10.96.0.14"), ["10.96.0.14"])).toEqual({
    toAllocate: [],
    toRelease: [],
    warning: expect.stringContaining("34.1.2.3 is not in"),
  });
});

test("addresses are released when the Service is deleted, changes type or moves to another load balancer", () => {
  const claimed = {
    service: service({}, "10.96.0.14"),
    allocated: ["10.96.0.14"],
    isTaken: () => false,
    isExternallyManaged: true,
    networks,
  };
  expect(planAddresses(claimed)).toEqual({
    toAllocate: [],
    toRelease: ["10.96.0.14"],
    ingress: [],
  });
  const held = ["10.96.0.14"];
  expect(planOf(undefined, held)).toEqual({ toAllocate: [], toRelease: held });
  expect(planOf(service({ type: "ClusterIP" }, ...held), held)).toEqual({
    toAllocate: [],
    toRelease: held,
    ingress: [],
  });
  const rows: [Partial<coreV1.ServiceSpec>, ingress: string[]][] = [
    [{ loadBalancerClass: "metallb.io/metallb" }, []],
    [{}, ["198.51.100.1"]],
  ];
  for (const [spec, ingress] of rows)
    expect(planOf(service(spec, ...ingress))).toEqual({ toAllocate: [], toRelease: [] });
  expect(planOf(service({ loadBalancerClass: LOAD_BALANCER_CLASS })).toAllocate).toEqual(held);
});

test("allocated addresses are unique and valid, and an exhausted CIDR is reported", async () => {
  const step = fc.record({
    name: fc.nat(19),
    wanted: fc.boolean(),
    asked: fc.option(fc.integer({ min: 0, max: 15 }), { nil: undefined }),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const holders = new Map<string, number>();
      const ingresses = new Map<number, string[]>();
      for (const { name, wanted, asked } of steps) {
        const allocated = [...holders].filter(([, holder]) => holder === name).map(([ip]) => ip);
        const s = wanted
          ? service(
              asked ? { loadBalancerIP: `10.96.0.${asked}` } : {},
              ...(ingresses.get(name) ?? []),
            )
          : undefined;
        let next: AddressPlan;
        try {
          next = planAddresses({
            service: s,
            allocated,
            isTaken: (ip) => holders.has(ip),
            networks,
          });
        } catch (error) {
          expect((error as Error).message).toMatch(
            asked ? /is in use|no addresses are left/ : "no addresses are left in 10.96.0.0/28",
          );
          if (!asked) expect(holders.size).toBeGreaterThanOrEqual(14);
          continue;
        }
        for (const ip of next.toAllocate) {
          expect(holders.has(ip)).toBe(false);
          holders.set(ip, name);
        }
        for (const ip of next.toRelease) holders.delete(ip);
        ingresses.set(
          name,
          next.ingress?.map((i) => i.ip!) ?? (s ? (ingresses.get(name) ?? []) : []),
        );
        const assigned = [...holders].filter(([, holder]) => holder === name).map(([ip]) => ip);
        expect(assigned).toEqual(ingresses.get(name)!);
        expect(assigned).toHaveLength(wanted ? 1 : 0);
      }
    }),
    { numRuns: 100 },
  );
});

test("Services share the node's address by port, and keep their own", () => {
  const [node, own] = ["192.0.2.5", "10.96.0.14"];
  const on = (port: number, name: string, ...ips: string[]) => ({
    ...service({ ports: [{ port }] }, ...ips),
    metadata: { namespace: "default", name },
  });
  const sharing = (s: coreV1.Service, ...otherServices: coreV1.Service[]) =>
    planAddresses({
      service: s,
      allocated: [own],
      isTaken: () => false,
      networks,
      sharedNodeIp: { ip: node, otherServices },
    });
  expect(sharing(on(80, "b"), on(443, "a", node)).ingress).toEqual(ingressOf(node, own));
  expect(sharing(on(80, "a"), on(80, "b", node))).toMatchObject({
    ingress: ingressOf(own),
    warning: expect.stringContaining("in use by Service default/b"),
  });
  // The Service had its own address before the node's was shared.
  expect(sharing(on(80, "a", own), on(80, "b", node)).warning).toContain("in use");
  expect(sharing(on(22, "a")).warning).toContain("reserved");
  // Two Services got the address concurrently.
  expect([
    sharing(on(80, "a", node, own), on(80, "b", node)).ingress,
    sharing(on(80, "b", node, own), on(80, "a", node)).ingress,
  ]).toEqual([undefined, ingressOf(own)]);
  // The machine has another address now, or none is shared any more.
  expect(sharing(on(80, "a", "192.0.2.4", own)).ingress).toEqual(ingressOf(node, own));
  expect(planOf(on(80, "a", node, own), [own]).ingress).toEqual(ingressOf(own));
});
