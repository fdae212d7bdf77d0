import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import { Maglev } from "../network/maglev/maglev.ts";
import { NftTable } from "../network/table.ts";
import { FakeNft } from "../network/testing.ts";
import { intervals, serviceFragment } from "./rules.ts";
import { servicePorts } from "./service-ports.ts";
import { LOAD_BALANCING_ANNOTATION } from "./settings.ts";
import {
  needsChainPerService,
  networksFragment,
  podNetworksFragment,
  proxyBase,
  type TableOptions,
} from "./table.ts";
import { service, slice } from "./testing.ts";

const maglev = new Maglev();
const options = { family: "IPv4" as const, podCidrs: ["10.244.0.0/16"], localhostNodePorts: true };
const onThisNode = { node: "n1" };
const makeTable = (few?: number) =>
  new NftTable({ family: "ip", name: "t" }, proxyBase(options), {
    nonAtomic: true,
    ...(few === undefined ? {} : { stagingThreshold: few }),
  });
const context = { family: options.family, hasPodCidrs: true, maglev };

const change = fc.record({
  name: fc.constantFrom("a", "b", "c"),
  gone: fc.integer({ min: 0, max: 5 }).map((n) => n === 0),
  nodePort: fc.constantFrom(0, 0, 30000, 30001),
  external: fc.boolean(),
  balancer: fc.boolean(),
  sources: fc.constantFrom([], ["203.0.113.0/24"], ["192.0.2.0/24", "203.0.113.0/24"]),
  affinity: fc.constantFrom(undefined, 10, 20),
  externalPolicyLocal: fc.boolean(),
  internalPolicyLocal: fc.boolean(),
  endpoints: fc.uniqueArray(fc.integer({ min: 1, max: 6 }), { maxLength: 5 }),
  mode: fc.constantFrom("auto", "flow-hash", "random", "random"),
  remote: fc.integer({ min: 1, max: 6 }),
});

type Change = typeof change extends fc.Arbitrary<infer T> ? T : never;

function piece(c: Change) {
  if (c.gone) return undefined;
  const policy = (local: boolean) => (local ? "Local" : "Cluster") as "Local" | "Cluster";
  const s = service(c.name, {
    clusterIP: `10.96.0.${c.name.charCodeAt(0)}`,
    ports: [
      {
        name: "p",
        port: 80,
        protocol: "TCP",
        ...(c.nodePort ? { nodePort: c.nodePort + c.name.charCodeAt(0) } : {}),
      },
    ],
    ...(c.external ? { externalIPs: ["192.0.2.1"] } : {}),
    ...(c.affinity
      ? {
          sessionAffinity: "ClientIP",
          sessionAffinityConfig: { clientIP: { timeoutSeconds: c.affinity } },
        }
      : {}),
    loadBalancerSourceRanges: [...c.sources],
    externalTrafficPolicy: policy(c.externalPolicyLocal),
    internalTrafficPolicy: policy(c.internalPolicyLocal),
  });
  s.metadata.annotations = { [LOAD_BALANCING_ANNOTATION]: c.mode };
  // All Services share one load balancer IP, on different ports.
  if (c.balancer) s.status = { loadBalancer: { ingress: [{ ip: "198.51.100.1" }] } };
  const backends = c.endpoints.map((n) => ({
    ip: `10.244.0.${n}`,
    node: n >= c.remote ? "n2" : "n1",
  }));
  return serviceFragment(
    servicePorts(
      s,
      [slice(c.name, backends, [{ name: "p", port: 8080, protocol: "TCP" }])],
      onThisNode,
      "IPv4",
    ),
    context,
  );
}

describe("the table", () => {
  test("reaches the same state by incremental updates as by a full rebuild, with only valid operations", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.array(change, { maxLength: 3 }), { minLength: 1, maxLength: 8 }),
        (batches) => {
          const table = makeTable(0);
          const [kernel, inSteps] = [new FakeNft(), new FakeNft()];
          const last = new Map<string, Change>();
          for (const batch of batches) {
            for (const c of batch) {
              table.set(c.name, piece(c));
              last.set(c.name, c);
            }
            const script = table.script();
            if (!script) continue;
            kernel.apply(script.text);
            inSteps.applyScript(script);
            expect(inSteps.state).toEqual(kernel.state);
            script.commit();
          }
          const fresh = makeTable();
          const expected = new FakeNft();
          for (const [name, c] of last) fresh.set(name, piece(c));
          expected.apply(fresh.script()!.text);
          expect(kernel.state).toEqual(expected.state);
        },
      ),
      { numRuns: 200 },
    );
  });

  test("has nothing to do when nothing changed, and little when one endpoint did", () => {
    const base: Change = {
      name: "a",
      gone: false,
      nodePort: 0,
      external: false,
      balancer: false,
      sources: [],
      affinity: undefined,
      externalPolicyLocal: false,
      internalPolicyLocal: false,
      endpoints: [1, 2],
      mode: "auto",
      remote: 9,
    };
    const table = makeTable();
    for (const name of ["a", "b", "c"] as const) table.set(name, piece({ ...base, name }));
    table.script()!.commit();
    table.set("a", piece(base));
    expect(table.script()).toBeUndefined();
    table.set("a", piece({ ...base, endpoints: [1, 2, 3] }));
    const lines = table.script()!.text.trimEnd().split("\n");
    expect(lines.map((l) => l.split(" ").slice(0, 2).join(" "))).toEqual([
      "delete element",
      "add element",
      "add element",
      "add element",
    ]);
  });

  test("picks any endpoint for a client whose affinity has expired", () => {
    const sticky = service("s", {
      clusterIP: "10.96.0.1",
      ports: [{ port: 80 }],
      sessionAffinity: "ClientIP",
      sessionAffinityConfig: { clientIP: { timeoutSeconds: 10 } },
    });
    const backends = [{ ip: "10.244.0.1" }, { ip: "10.244.0.2" }];
    const ports = servicePorts(
      sticky,
      [slice("s", backends, [{ port: 8080 }])],
      onThisNode,
      "IPv4",
    );
    const chains = [...serviceFragment(ports, context).chains!];
    const rules = chains.find(([name]) => name.startsWith("service-"))![1];
    expect(rules).toHaveLength(3);
    expect(rules[2]).toMatch(
      /^numgen random mod 2 vmap \{ 0 : goto endpoint-.*, 1 : goto endpoint-.* \}$/,
    );
  });

  test("joins neighbouring slots of a table to intervals", () => {
    expect(intervals(Int32Array.of(0, 0, 1, 0, 1, 1, 1), (b) => `e${b}`)).toBe(
      "0-1 : e0, 2 : e1, 3 : e0, 4-6 : e1",
    );
  });
});

describe("servicePorts", () => {
  const ports = [{ name: "p", port: 80, protocol: "TCP" as const }];
  const slices = (...b: Parameters<typeof slice>[1]) => [
    slice("s", b, [{ name: "p", port: 8080, protocol: "TCP" }]),
  ];

  test("skips headless and ExternalName Services, and those of another proxy", () => {
    expect(
      servicePorts(service("s", { clusterIP: "None", ports }), [], onThisNode, "IPv4"),
    ).toEqual([]);
    expect(
      servicePorts(
        service("s", { type: "ExternalName", externalName: "example.com", clusterIP: "" }),
        [],
        onThisNode,
        "IPv4",
      ),
    ).toEqual([]);
    for (const label of [
      "service.kubernetes.io/service-proxy-name",
      "service.kubernetes.io/headless",
    ]) {
      const labels = { [label]: "" };
      const other = service("s", { clusterIP: "10.96.0.1", ports });
      const [one] = slices({ ip: "10.0.0.1" }) as [discoveryV1.EndpointSlice];
      const left = { ...one, metadata: { ...one.metadata, labels } };
      expect(servicePorts(other, [one, left], onThisNode, "IPv4")[0]!.cluster).toHaveLength(1);
      expect(servicePorts(other, [left], onThisNode, "IPv4")[0]!.cluster).toEqual([]);
      other.metadata.labels = labels;
      expect(servicePorts(other, [one], onThisNode, "IPv4")).toEqual([]);
    }
  });

  test("takes ready endpoints, else those that serve while they terminate, never those that do neither", () => {
    const s = service("s", { clusterIP: "10.96.0.1", ports });
    const of = (...b: Parameters<typeof slice>[1]) =>
      servicePorts(s, slices(...b), onThisNode, "IPv4")[0]!.cluster.map((e) => e.ip);
    const ending = { ready: false, serving: true, terminating: true };
    expect(of({ ip: "10.0.0.1" }, { ip: "10.0.0.2", ...ending })).toEqual(["10.0.0.1"]);
    expect(
      of({ ip: "10.0.0.2", ...ending }, { ip: "10.0.0.3", ready: false, serving: false }),
    ).toEqual(["10.0.0.2"]);
    expect(of({ ip: "10.0.0.3", ready: false, serving: false })).toEqual([]);
  });
});

test("changes of Service CIDRs and host routes do not touch the Services' rules", () => {
  const kernel = new FakeNft();
  const table = makeTable();
  const apply = (serviceCidrs: string[], hostRoutedCidrs: string[]) => {
    table.set(":networks", networksFragment("IPv4", { serviceCidrs, hostRoutedCidrs }));
    const script = table.script();
    if (script) kernel.apply(script.text);
    script?.commit();
    const of = (set: string) =>
      [...kernel.elements.keys()].flatMap((id) =>
        id.startsWith(`${set} `) ? [id.slice(set.length + 1)] : [],
      );
    return {
      commands: script?.text.trimEnd().split("\n").length ?? 0,
      service: of("service-networks"),
      routed: of("routed-networks"),
    };
  };
  expect(apply(["10.96.0.0/16", "fd00::/112"], [])).toMatchObject({
    service: ["10.96.0.0/16"],
    routed: [],
  });
  // An interval set rejects overlapping CIDRs.
  const wider = apply(
    ["10.96.0.0/16", "10.96.0.0/12", "10.200.0.0/24"],
    ["10.100.1.0/24", "10.100.0.0/16"],
  );
  expect(wider).toEqual({
    commands: 3,
    service: ["10.96.0.0/12", "10.200.0.0/24"],
    routed: ["10.100.0.0/16"],
  });
  expect(apply(["10.96.0.0/12", "10.200.0.0/24"], ["10.100.0.0/16"]).commands).toBe(0);
});

describe("hints of EndpointSlices", () => {
  const s = service("s", { clusterIP: "10.96.0.1", ports: [{ port: 80, protocol: "TCP" }] });
  type Hints = { nodes?: string[]; zones?: string[]; ready?: boolean };
  /** Gives endpoints 1, 2, … these hints, and returns the numbers of those that the node uses. */
  const chosen = (localNode: { node: string; zone?: string }, ...hinted: Hints[]) => {
    const base = slice(
      "s",
      hinted.map(({ ready = true }, i) => ({ ip: `10.244.0.${i + 1}`, ready })),
      [{ port: 80, protocol: "TCP" }],
    );
    base.endpoints!.forEach((e, i) => {
      const { nodes, zones } = hinted[i]!;
      const named = (names: string[]) => names.map((name) => ({ name }));
      e.hints = {
        ...(nodes ? { forNodes: named(nodes) } : {}),
        ...(zones ? { forZones: named(zones) } : {}),
      };
    });
    return servicePorts(s, [base], localNode, "IPv4")[0]!.cluster.map((e) =>
      Number(e.ip.split(".")[3]),
    );
  };

  test("lead to this node's endpoints, else to its zone's, else to all", () => {
    const one = { nodes: ["n1"], zones: ["a"] };
    const two = { nodes: ["n2"], zones: ["a"] };
    const far = { nodes: ["n3"], zones: ["b"] };
    expect(chosen({ node: "n1", zone: "a" }, one, two, far)).toEqual([1]);
    expect(chosen({ node: "n4", zone: "a" }, one, two, far)).toEqual([1, 2]);
    expect(chosen({ node: "n4", zone: "c" }, one, two, far)).toEqual([1, 2, 3]);
    expect(chosen({ node: "n4" }, one, two, far)).toEqual([1, 2, 3]);
  });

  test("are not followed while an endpoint that is ready has none", () => {
    const localNode = { node: "n1", zone: "a" };
    expect(chosen(localNode, { nodes: ["n1"] }, {})).toEqual([1, 2]);
    expect(chosen(localNode, { nodes: ["n1"] }, { ready: false })).toEqual([1]);
    expect(
      chosen(localNode, { nodes: ["n1"], zones: ["a"] }, { zones: ["a"] }, { zones: ["b"] }),
    ).toEqual([1, 2]);
  });
});

describe("load balancers", () => {
  const balanced = (sources: string[], ingress: coreV1.LoadBalancerIngress[]) =>
    ({
      ...service("s", {
        type: "LoadBalancer",
        clusterIP: "10.96.0.1",
        ports: [{ port: 80, protocol: "TCP" }],
        loadBalancerSourceRanges: sources,
      }),
      status: { loadBalancer: { ingress } },
    }) as coreV1.Service;
  const portOf = (s: coreV1.Service, addresses: string[] = []) =>
    servicePorts(s, [], { node: "n1", addresses }, "IPv4")[0]!;

  test("allow their source ranges of either family, and everyone if a range is /0", () => {
    const ip = [{ ip: "198.51.100.1" }];
    expect(portOf(balanced([], ip)).loadBalancerSourceRanges).toEqual([]);
    expect(portOf(balanced([" 10.1.2.0/28", "fd00::/8"], ip)).loadBalancerSourceRanges).toEqual([
      "10.1.2.0/28",
    ]);
    expect(portOf(balanced(["10.1.2.0/28", "0.0.0.0/0"], ip)).loadBalancerSourceRanges).toEqual([]);
    // A node that holds the load balancer IP connects from it.
    expect(portOf(balanced(["10.1.2.0/28"], ip), ["10.1.2.3"]).loadBalancerSourceRanges).toEqual([
      "10.1.2.0/28",
      "198.51.100.1",
    ]);
  });

  test("do not filter a family that their source ranges leave out, as upstream", () => {
    const ip = [{ ip: "198.51.100.1" }];
    expect(portOf(balanced(["fd00::/8"], ip)).loadBalancerSourceRanges).toEqual([]);
    expect(portOf(balanced(["::/0"], ip)).loadBalancerSourceRanges).toEqual([]);
  });

  test("take source ranges from the annotation, unless the field has some", () => {
    const rangesWith = (field: string[]): string[] => {
      const s = balanced(field, [{ ip: "198.51.100.1" }]);
      s.metadata.annotations = {
        "service.beta.kubernetes.io/load-balancer-source-ranges": "10.1.0.0/24, 10.2.0.0/24",
      };
      return portOf(s).loadBalancerSourceRanges;
    };
    expect(rangesWith([])).toEqual(["10.1.0.0/24", "10.2.0.0/24"]);
    expect(rangesWith(["10.3.0.0/24"])).toEqual(["10.3.0.0/24"]);
  });

  test("with ipMode Proxy are not intercepted", () => {
    const s = balanced(
      [],
      [
        { ip: "198.51.100.1", ipMode: "Proxy" },
        { ip: "198.51.100.2", ipMode: "VIP" },
        { hostname: "lb.example" },
      ],
    );
    expect(portOf(s).loadBalancerVIPs).toEqual(["198.51.100.2"]);
  });
});

test("pod CIDRs may overlap, as an IP pool and the cluster CIDR do", () => {
  const { elements } = podNetworksFragment("IPv4", [
    "10.244.0.0/16",
    "10.244.3.0/24",
    "100.64.0.0/24",
  ]);
  expect([...elements!.keys()]).toEqual([
    "pod-networks 10.244.0.0/16",
    "pod-networks 100.64.0.0/24",
  ]);
});

describe("with an old nft", () => {
  test.each([
    ["nftables v0.9.8 (E.D.S.)", true],
    ["nftables v1.0.2 (Lester Gooch)", true],
    ["nftables v1.0.6 (Lester Gooch #5)", false],
    ["nftables v1.1.3 (Commodore Bullmoose #4)", false],
    ["something else", false],
  ])("%s needs a chain per Service: %p", (version, expected) => {
    expect(needsChainPerService(version)).toBe(expected);
  });

  test("a Service has a chain, and no key includes a random number", () => {
    const table = new NftTable(
      { family: "ip", name: "t" },
      proxyBase({ ...options, chainPerService: true }),
    );
    const web = service("web", { clusterIP: "10.96.0.7", ports: [{ port: 80, protocol: "TCP" }] });
    const slices = [
      slice("web", [{ ip: "10.244.0.1" }, { ip: "10.244.0.2" }], [{ port: 8080, protocol: "TCP" }]),
    ];
    table.set(
      "web",
      serviceFragment(servicePorts(web, slices, onThisNode, "IPv4"), {
        ...context,
        chainPerService: true,
      }),
    );
    const { text } = table.script()!;
    new FakeNft().apply(text);
    expect(text).toContain("10.96.0.7 . tcp . 80 : goto service-");
    expect(text).not.toContain(". numgen");
  });
});

test("the cluster's connections get their own timeouts, unless the kernel has none", () => {
  const tcpTimeouts = { close_wait: 3600, established: 90 };
  const partsOf = (more: Partial<TableOptions>) => {
    const { timeouts, chains } = proxyBase({ ...options, ...more });
    const users = chains.filter(({ rules }) => rules.some((rule) => rule.includes("ct timeout")));
    return [timeouts, users.map(({ hook }) => hook)];
  };
  expect(partsOf({ tcpTimeouts })).toEqual([
    { cluster: "{ protocol tcp; policy = { close_wait: 3600, established: 90 }; }" },
    ["nat hook input priority 50", "nat hook postrouting priority 50"],
  ]);
  expect(partsOf({})).toEqual([undefined, []]);
  expect(partsOf({ tcpTimeouts, missingExpressions: ["ct timeout"] })).toEqual([undefined, []]);
});

test("an endpoint sees a neighbor's node IP, if both of its addresses are of the table's family", () => {
  const neighbors = ["169.254.0.2", "fe80::2"].flatMap((source) =>
    ["192.0.2.2", "2001:db8::2"].map((nodeIP) => ({ source, nodeIP })),
  );
  const rules = proxyBase({ ...options, neighbors }).chains.flatMap((chain) => chain.rules);
  expect(rules.filter((rule) => rule.includes("snat to"))).toEqual([
    "ct status dnat ip saddr 169.254.0.2 snat to 192.0.2.2",
  ]);
});
