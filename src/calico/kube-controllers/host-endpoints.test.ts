import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { AutoHostEndpoints, HostEndpointTemplate } from "../resources/kube-controllers.ts";
import { planHostEndpoints } from "./host-endpoints.ts";

const nodeWith = (metadata: object = {}): coreV1.Node =>
  ({
    metadata: {
      name: "n1",
      labels: { zone: "a" },
      annotations: {
        "projectcalico.org/IPv4VXLANTunnelAddr": "10.244.1.0",
        "projectcalico.org/IPv4Address": "192.0.2.1/24",
        "projectcalico.org/IPv6Address": "not an address",
        "projectcalico.org/Interfaces": JSON.stringify([
          { name: "eth0", addresses: ["192.0.2.1"] },
          { name: "eth1", addresses: ["198.51.100.1", "2001:db8::1"] },
        ]),
      },
      ...metadata,
    },
    spec: {},
    status: {
      addresses: [
        { type: "InternalIP", address: "192.0.2.9" },
        { type: "ExternalIP", address: "203.0.113.1" },
      ],
    },
  }) as coreV1.Node;

const on: AutoHostEndpoints = { autoCreate: "Enabled" };
const creator = { "projectcalico.org/created-by": "calico-kube-controllers" };
const existing = planHostEndpoints(nodeWith(), on, []).create;
const only = (template: HostEndpointTemplate): AutoHostEndpoints => ({
  ...on,
  createDefaultHostEndpoint: "Disabled",
  templates: [template],
});

test("a node's default endpoint is open, for all interfaces, and has the node's labels and internal addresses", () => {
  expect(existing).toEqual([
    {
      apiVersion: "projectcalico.org/v3",
      kind: "HostEndpoint",
      metadata: { name: "n1-auto-hep", labels: { zone: "a", ...creator } },
      spec: {
        node: "n1",
        interfaceName: "*",
        expectedIPs: ["192.0.2.1", "10.244.1.0", "192.0.2.9", "198.51.100.1", "2001:db8::1"],
        profiles: ["projectcalico-default-allow"],
      },
    },
  ]);
  expect(planHostEndpoints(nodeWith(), on, existing)).toEqual({
    create: [],
    update: [],
    remove: [],
    problems: [],
  });
});

test("an endpoint follows its node's labels, and is deleted with the node or the setting", () => {
  expect(
    planHostEndpoints(nodeWith({ labels: { rack: "1" } }), on, existing).update[0]?.metadata.labels,
  ).toEqual({
    rack: "1",
    ...creator,
  });
  expect(planHostEndpoints(undefined, on, existing).remove).toEqual(existing);
  for (const settings of [
    {},
    { autoCreate: "Disabled" },
    { ...on, createDefaultHostEndpoint: "Disabled" },
  ] as const)
    expect(planHostEndpoints(nodeWith(), settings, existing).remove).toEqual(existing);
});

test.each<[HostEndpointTemplate, string[]]>([
  [{ interfaceCIDRs: ["192.0.2.0/24"] }, ["n1-t-auto-hep - 192.0.2.1,192.0.2.9"]],
  [{ interfaceCIDRs: ["172.16.0.0/12"] }, []],
  [
    { interfacePattern: "th" },
    ["n1-t-eth0-auto-hep eth0 192.0.2.1", "n1-t-eth1-auto-hep eth1 198.51.100.1,2001:db8::1"],
  ],
  [
    { interfacePattern: "^eth0$", interfaceCIDRs: ["10.0.0.0/8"] },
    ["n1-t-eth0-auto-hep eth0 10.244.1.0,192.0.2.1"],
  ],
  [{ interfacePattern: "eth", nodeSelector: "zone == 'b'" }, []],
  [{}, []],
])("the template %j gives %j", (template, expected) => {
  const { create } = planHostEndpoints(
    nodeWith(),
    only({ generateName: "t", labels: { zone: "dmz" }, ...template }),
    [],
  );
  expect(
    create.map(
      ({ metadata, spec }) => `${metadata.name} ${spec.interfaceName ?? "-"} ${spec.expectedIPs}`,
    ),
  ).toEqual(expected);
  for (const { metadata } of create) expect(metadata.labels).toEqual({ zone: "dmz", ...creator });
});

test.each<HostEndpointTemplate>([
  { generateName: "t", interfacePattern: "(" },
  { generateName: "t", nodeSelector: "zone ==" },
  { interfacePattern: "eth" },
])("the invalid template %j is reported, and removes nothing", (template) => {
  expect(planHostEndpoints(nodeWith(), only(template), existing)).toMatchObject({
    remove: [],
    problems: [expect.stringContaining("templates[0]: ")],
  });
});

test("a name that would be too long is hashed, and an unreadable list of interfaces is ignored", () => {
  const node = nodeWith({
    name: "n".repeat(250),
    annotations: { "projectcalico.org/Interfaces": "{" },
  });
  expect(planHostEndpoints(node, on, []).create).toMatchObject([
    {
      metadata: { name: expect.stringMatching(/^[a-z0-9]{35,43}-auto-hep$/) },
      spec: { expectedIPs: ["192.0.2.9"] },
    },
  ]);
});
