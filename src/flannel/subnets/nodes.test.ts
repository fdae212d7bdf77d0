import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { formatNetwork } from "../../api/rules/ip.ts";
import { parseNetworkConfig } from "../model/config.ts";
import type { LeaseAttributes } from "../model/types.ts";
import {
  annotationNames,
  leaseOf,
  localNodeSubnets,
  missingAnnotations,
  type NodeSubnets,
  storedAttributesOf,
} from "./nodes.ts";

const names = annotationNames();
const P = "flannel.alpha.coreos.com/";
const config = parseNetworkConfig(
  '{"Network": "10.244.0.0/16", "Backend": {"Type": "vxlan"}}',
  "nodes",
);
const dual = parseNetworkConfig(
  '{"Network": "10.244.0.0/16", "EnableIPv6": true, "IPv6Network": "fd00:244::/48", "Backend": {"Type": "vxlan"}}',
  "nodes",
);

const node = (podCIDRs: string[], annotations: Record<string, string> = {}): coreV1.Node => ({
  metadata: { name: "n", annotations },
  spec: { podCIDR: podCIDRs[0], podCIDRs },
});
const shown = ({ ipv4, ipv6 }: NodeSubnets) => [ipv4, ipv6].map((n) => n && formatNetwork(n));
const mac = (n: number) => ({ VNI: 1, VtepMAC: `02:00:00:00:00:0${n}` });

test("annotations have a prefix that can be chosen", () => {
  const types = {
    "flannel.alpha.coreos.com": "",
    "flannel.alpha.coreos.com/": "",
    "org9.com": "",
    "org.com/9": "9-",
    "org.com/own-": "own-",
  };
  for (const [prefix, rest] of Object.entries(types))
    expect(annotationNames(prefix).backendType).toBe(`${prefix.split("/")[0]}/${rest}backend-type`);
  for (const prefix of ["org", "org/", "org/own", "org.COM", "org.com/OWN", "", "org.com/own name"])
    expect(() => annotationNames(prefix)).toThrow(
      "subnet/kube: prefix must be in a format: fqdn/[0-9a-z-_]*",
    );
  expect(() => annotationNames("org.com/a/b")).toThrow(
    "subnet/kube: prefix can contain at most single slash",
  );
});

test("a node's podCIDRs are its subnets", () => {
  expect(shown(localNodeSubnets(node(["10.244.3.0/24"]), config) as NodeSubnets)).toEqual([
    "10.244.3.0/24",
    undefined,
  ]);
  expect(
    shown(localNodeSubnets(node(["fd00:244:0:3::/64", "10.244.3.0/24"]), dual) as NodeSubnets),
  ).toEqual(["10.244.3.0/24", "fd00:244:0:3::/64"]);
  const old: coreV1.Node = { metadata: { name: "n" }, spec: { podCIDR: "10.244.3.0/24" } };
  expect(shown(localNodeSubnets(old, config) as NodeSubnets)).toEqual(["10.244.3.0/24", undefined]);
});

test("a node without a podCIDR is waited for, and one with a wrong podCIDR refused", () => {
  expect(localNodeSubnets(node([]), config)).toBe(
    'node "n" pod cidr not assigned: run the controller manager with --allocate-node-cidrs and --cluster-cidr',
  );
  expect(() => localNodeSubnets(node(["10.0.3.0/24"]), config)).toThrow(
    `subnet "10.244.0.0/16" specified in the flannel net config doesn't contain "10.0.3.0/24" PodCIDR of the "n" node`,
  );
  expect(() => localNodeSubnets(node(["10.244.0.0/15"]), config)).toThrow("doesn't contain");
  expect(() => localNodeSubnets(node(["10.244.3.0/24"]), dual)).toThrow(
    'node "n" has no IPv6 podCIDR',
  );
  expect(() =>
    localNodeSubnets(node(["10.244.3.0/24", "fd00::/64", "10.244.4.0/24"]), dual),
  ).toThrow("should be IPv4/IPv6 only or dualstack");
});

test("one node reads the lease that another has written", () => {
  const cases: [
    podCIDRs: string[],
    attributes: LeaseAttributes,
    annotations: Record<string, string>,
  ][] = [
    [
      ["10.244.3.0/24"],
      { backendType: "vxlan", publicIP: "192.0.2.1", backendData: mac(1) },
      {
        "backend-data": '{"VNI":1,"VtepMAC":"02:00:00:00:00:01"}',
        "backend-type": "vxlan",
        "public-ip": "192.0.2.1",
      },
    ],
    [
      ["10.244.3.0/24", "fd00:244:0:3::/64"],
      {
        backendType: "vxlan",
        publicIP: "192.0.2.1",
        publicIPv6: "2001:db8::1",
        backendData: mac(1),
        backendV6Data: mac(2),
      },
      {
        "backend-data": '{"VNI":1,"VtepMAC":"02:00:00:00:00:01"}',
        "backend-v6-data": '{"VNI":1,"VtepMAC":"02:00:00:00:00:02"}',
        "backend-type": "vxlan",
        "public-ip": "192.0.2.1",
        "public-ipv6": "2001:db8::1",
      },
    ],
    [
      ["10.244.3.0/24", "fd00:244:0:3::/64"],
      { backendType: "host-gw", publicIP: "192.0.2.1", publicIPv6: "2001:db8::1" },
      {
        "backend-data": "null",
        "backend-v6-data": "null",
        "backend-type": "host-gw",
        "public-ip": "192.0.2.1",
        "public-ipv6": "2001:db8::1",
      },
    ],
    // Upstream's udp backend has no name in a lease.
    [
      ["10.244.3.0/24"],
      { backendType: "udp", publicIP: "192.0.2.1" },
      { "backend-data": "null", "backend-type": "", "public-ip": "192.0.2.1" },
    ],
  ];
  for (const [podCIDRs, attributes, expected] of cases) {
    const missing = missingAnnotations(node(podCIDRs), names, attributes);
    const all = { "kube-subnet-manager": "true", ...expected };
    expect(missing).toEqual(
      Object.fromEntries(Object.entries(all).map(([name, value]) => [P + name, value])),
    );
    const written = node(podCIDRs, missing);
    expect(missingAnnotations(written, names, attributes)).toEqual({});
    const lease = leaseOf(written, names, podCIDRs.length > 1 ? dual : config)!;
    expect([shown(lease), lease.attributes]).toEqual([[podCIDRs[0], podCIDRs[1]], attributes]);
  }
});

test("a public IP annotation overrides the detected address", () => {
  const attributes: LeaseAttributes = { backendType: "host-gw", publicIP: "192.0.2.1" };
  const behindNat = node(["10.244.3.0/24"], {
    [`${P}public-ip-overwrite`]: "198.51.100.7",
    [`${P}node-public-ip`]: "203.0.113.9",
  });
  expect(missingAnnotations(behindNat, names, attributes)[`${P}public-ip`]).toBe("198.51.100.7");
  expect(storedAttributesOf(behindNat, names)).toEqual({ publicIP: "203.0.113.9" });
  expect(
    storedAttributesOf(
      node([], { [`${P}backend-data`]: JSON.stringify(mac(1)), [`${P}backend-v6-data`]: "null" }),
      names,
    ),
  ).toEqual({
    backendData: mac(1),
  });
  expect(storedAttributesOf(node([], { [`${P}backend-data`]: "{" }), names)).toEqual({});
});

test("a node without flannel's annotations has no lease, and incomplete ones are an error", () => {
  const managed = { [`${P}kube-subnet-manager`]: "true", [`${P}backend-type`]: "vxlan" };
  expect(leaseOf(node(["10.244.3.0/24"]), names, config)).toBeUndefined();
  expect(() => leaseOf(node(["10.244.3.0/24"], managed), names, config)).toThrow(
    "it has no podCIDR, or no public address of that IP family",
  );
  expect(() =>
    leaseOf(node([], { ...managed, [`${P}public-ip`]: "192.0.2.1" }), names, config),
  ).toThrow("it has no podCIDR");
  expect(() =>
    leaseOf(node(["10.244.3.0/24"], { ...managed, [`${P}backend-type`]: "ipsec" }), names, config),
  ).toThrow("ipsec");
  expect(() =>
    leaseOf(
      node(["10.244.3.0/24"], {
        ...managed,
        [`${P}public-ip`]: "192.0.2.1",
        [`${P}backend-data`]: "{",
      }),
      names,
      config,
    ),
  ).toThrow('its backend-data is not JSON: "{"');
});

test("udp uses a node's only public IP for both families", () => {
  const annotations = {
    [`${P}kube-subnet-manager`]: "true",
    [`${P}backend-type`]: "",
    [`${P}public-ip`]: "192.0.2.1",
  };
  const lease = leaseOf(node(["10.244.3.0/24", "fd00:244:0:3::/64"], annotations), names, dual)!;
  expect([shown(lease), lease.attributes]).toEqual([
    ["10.244.3.0/24", "fd00:244:0:3::/64"],
    { backendType: "udp", publicIP: "192.0.2.1" },
  ]);
});

test("with dual stack a node that has one family is reached by that", () => {
  const one = node(["10.244.3.0/24"], {
    [`${P}kube-subnet-manager`]: "true",
    [`${P}backend-type`]: "host-gw",
    [`${P}public-ip`]: "192.0.2.1",
  });
  expect(leaseOf(one, names, dual)).toMatchObject({
    attributes: { backendType: "host-gw", publicIP: "192.0.2.1" },
  });
  expect(leaseOf(one, names, dual)!.ipv6).toBeUndefined();
});
