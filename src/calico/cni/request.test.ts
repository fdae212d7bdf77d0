import { expect, test } from "bun:test";
import { podRequest } from "./request.ts";

const annotated = (name: string, value: string) => ({ [`cni.projectcalico.org/${name}`]: value });

test("a pod's annotation overrides its namespace's, which overrides the configuration", () => {
  const config = {
    type: "calico-ipam",
    assign_ipv4: "false",
    assign_ipv6: "true",
    ipv4_pools: ["config"],
  };
  const namespace = annotated("ipv4pools", '["namespace"]');
  expect(podRequest({}, {}, undefined)).toEqual({
    addresses: [],
    families: ["IPv4"],
    pools: { IPv4: [], IPv6: [] },
  });
  expect(podRequest({}, {}, config)).toMatchObject({
    families: ["IPv6"],
    pools: { IPv4: ["config"] },
  });
  expect(podRequest({}, namespace, config).pools.IPv4).toEqual(["namespace"]);
  const pod = {
    ...annotated("ipv4pools", '["pod"]'),
    ...annotated("ipAddrs", '["10.0.0.1", "fd00::1"]'),
    ...annotated("hwAddr", "02:00:00:00:00:01"),
    "qos.projectcalico.org/egressBandwidth": "1M",
  };
  expect(podRequest(pod, namespace, config)).toMatchObject({
    pools: { IPv4: ["pod"] },
    addresses: [{}, {}],
    mac: "02:00:00:00:00:01",
    limits: {},
  });
});

test.each([
  ["floatingIPs", "[]", "is not supported"],
  ["ipv4pools", "[1]", "a JSON list of strings"],
  ["ipv4pools", '"a"', "a JSON list of strings"],
  ["ipFamilies", '["IPv5"]', "neither IPv4 nor IPv6"],
  ["ipAddrs", '["a"]', "not an IP address"],
  ["ipAddrs", '["10.0.0.1", "10.0.0.2"]', "one address per IP family"],
  ["ipAddrs", "[]", "specified but empty"],
  ["hwAddr", "02", "not a MAC address"],
])("the annotation %s: %s is rejected", (name, value, message) => {
  expect(() => podRequest(annotated(name, value), {}, undefined)).toThrow(message);
});

test("ipFamilies gives one address of each family, IPv4 first", () => {
  const pod = annotated("ipFamilies", '["IPv6", "IPv4", "IPv6"]');
  expect(podRequest(pod, {}, undefined).families).toEqual(["IPv4", "IPv6"]);
});

test.each(["02-00-00-00-00-0a", "0200.0000.000a"])("hwAddr may be written %s", (text) => {
  expect(podRequest(annotated("hwAddr", text), {}, undefined).mac).toBe("02:00:00:00:00:0a");
});
