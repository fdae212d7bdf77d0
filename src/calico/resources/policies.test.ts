import { expect, test } from "bun:test";
import { startApiServer } from "../../testing/api-server.ts";
import { policyDefinitions } from "./policies.ts";

test("the API server accepts the CRDs and supported policies, and rejects unsupported ones", async () => {
  await using s = await startApiServer();
  for (const definition of policyDefinitions) {
    const { code, body } = await s.call(
      "POST",
      "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
      definition,
    );
    expect([code, body.message]).toEqual([201, undefined]);
  }
  let n = 0;
  const make = async (plural: string, spec: object) => {
    const path = `/apis/projectcalico.org/v3/${plural}?fieldValidation=Strict`;
    const { code, body } = await s.call("POST", path, {
      apiVersion: "projectcalico.org/v3",
      kind: policyDefinitions.find((d) => d.spec.names.plural === plural)!.spec.names.kind,
      metadata: { name: `a${n++}` },
      spec,
    });
    return code === 201 ? "" : (body.message as string);
  };
  const rule = (overrides: object) => ({
    selector: "all()",
    ingress: [{ action: "Allow", ...overrides }],
  });
  const valid: [plural: string, spec: object][] = [
    [
      "globalnetworkpolicies",
      rule({
        protocol: "TCP",
        source: { selector: "app == 'a' && !has(b)", notNets: ["10.0.0.0/8"] },
        destination: { ports: [80, "81:90", "http"] },
      }),
    ],
    [
      "globalnetworkpolicies",
      rule({
        protocol: 6,
        source: { namespaceSelector: "global()", serviceAccounts: { names: ["a"] } },
      }),
    ],
    ["globalnetworkpolicies", rule({ protocol: "ICMP", icmp: { type: 8 } })],
    ["globalnetworkpolicies", rule({ destination: { services: { name: "web", namespace: "x" } } })],
    [
      "globalnetworkpolicies",
      { preDNAT: true, applyOnForward: true, ingress: [{ action: "Deny" }] },
    ],
    [
      "hostendpoints",
      { node: "n1", interfaceName: "eth0", profiles: ["projectcalico-default-allow"] },
    ],
    ["tiers", { order: 5, defaultAction: "Pass" }],
    [
      "globalnetworksets",
      { nets: ["10.0.0.0/8", "192.0.2.7", "fd00::1", "::/0", "2001:db8::/32"] },
    ],
  ];
  for (const [plural, spec] of valid) expect([spec, await make(plural, spec)]).toEqual([spec, ""]);
  const refused: [plural: string, spec: object, why: string][] = [
    ["globalnetworkpolicies", { selector: "app = 'a'" }, "spec.selector"],
    [
      "globalnetworkpolicies",
      { selector: "global()" },
      "global() can only be used in an EntityRule namespaceSelector",
    ],
    ["globalnetworkpolicies", rule({ action: "Reject" }), "spec.ingress[0].action"],
    ["globalnetworkpolicies", rule({ destination: { ports: [80] } }), "must set protocol"],
    ["globalnetworkpolicies", rule({ icmp: { type: 8 } }), "ICMP fields require protocol"],
    [
      "globalnetworkpolicies",
      rule({ source: { nets: ["here"] } }),
      "spec.ingress[0].source.nets[0]",
    ],
    ["globalnetworkpolicies", { selector: "(app == 'a'" }, "expected ), found the end"],
    ["globalnetworkpolicies", rule({ source: { notSelector: "global()" } }), "source.notSelector"],
    ["globalnetworkpolicies", rule({ source: { nets: ["fd00:::1/64"] } }), "source.nets[0]"],
    ["globalnetworkpolicies", rule({ protocol: 6, source: { ports: ["90:81"] } }), "port range"],
    ["globalnetworkpolicies", rule({ protocol: 6, source: { ports: [70_000] } }), "port range"],
    ["globalnetworkpolicies", rule({ protocol: 256 }), "invalid protocol"],
    [
      "globalnetworkpolicies",
      rule({ ipVersion: 6, source: { nets: ["192.0.2.0/24"] } }),
      "IP version",
    ],
    ["hostendpoints", { node: "n1", expectedIPs: ["192.0.2.1000"] }, "must be an IP address"],
    ["globalnetworksets", { nets: ["10.0.0.300/8"] }, "spec.nets[0]"],
    ["globalnetworksets", { nets: ["10.0.0.0/33"] }, "spec.nets[0]"],
    [
      "globalnetworkpolicies",
      rule({ http: { methods: ["GET"] } }),
      "spec.ingress[0].http: Invalid value: kubun does not support HTTP rules",
    ],
    ["globalnetworkpolicies", { preDNAT: true }, "applyOnForward must be true"],
    ["hostendpoints", { node: "n1" }, "spec.interfaceName"],
    ["tiers", { defaultAction: "Allow" }, "spec.defaultAction"],
  ];
  for (const [plural, spec, reason] of refused)
    expect([spec, await make(plural, spec)]).toEqual([spec, expect.stringContaining(reason)]);
});
