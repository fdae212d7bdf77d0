import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { parseNetwork } from "../../api/rules/ip.ts";
import { MACHINE_ADDRESS_ANNOTATION } from "../../api/rules/node-join.ts";
import { SIMULATED_NODE_NETWORK } from "../../api/rules/simulated.ts";
import { GATEWAY_SERVICE_LABEL } from "../../api/rules/well-known.ts";
import { DNS_SLICE_MANAGER, MANAGED_BY_LABEL } from "../model/dns-slice.ts";
import { hostNetworkPodPart, peerPart, servicePart, slicePart } from "./guard-state.ts";

const tcp = (port: number) => ({ protocol: "tcp", port });
const ofGateway = { [GATEWAY_SERVICE_LABEL]: "" };

test("a Service publishes its valid addresses, and the gateway's only if the user asks", () => {
  const service = (labels: object, externalIPs = ["192.0.2.1"]) =>
    ({ metadata: { labels }, spec: { externalIPs, ports: [{ port: 80 }] } }) as core.Service;
  const open = { published: [{ ip: "192.0.2.1", ...tcp(80) }] };
  expect(servicePart(service({}), false)).toEqual(open);
  expect(servicePart(service(ofGateway), true)).toEqual(open);
  expect(servicePart(service(ofGateway), false)).toBeUndefined();
  expect(servicePart(service({}, ["192.0.2.1 accept"]), true)).toBeUndefined();
});

test("a Service does not publish the addresses that kube-proxy ignores as too many", () => {
  const externalIPs = Array.from({ length: 250 }, (_, i) => `192.0.2.${i + 1}`);
  const ports = Array.from({ length: 1000 }, (_, i) => ({ port: i + 1 }));
  const { published } = servicePart({ metadata: {}, spec: { externalIPs, ports } }, false)!;
  expect(published!.length).toBe(100_000);
});

test("the machine's endpoints are open to pods, and those of add-ons closed to other machines", () => {
  const partOf = (labels: object, ip = "192.0.2.1") => {
    const endpoints = [{ addresses: [ip] }];
    const slice = { metadata: { labels }, endpoints, ports: [{ port: 53 }, {}] };
    return slicePart(slice as discovery.EndpointSlice, new Set(["192.0.2.1"]), [
      parseNetwork("10.244.0.0/16"),
    ]);
  };
  expect(partOf({})).toEqual({ endpoints: [{ ip: "192.0.2.1", ...tcp(53) }] });
  for (const labels of [ofGateway, { [MANAGED_BY_LABEL]: DNS_SLICE_MANAGER }])
    expect(partOf(labels)?.closed).toEqual([{ ip: "192.0.2.1", ...tcp(53) }]);
  expect(partOf(ofGateway, "10.244.0.2")).toBeUndefined();
  expect(partOf({}, "192.0.2.8")).toEqual({ backends: [{ ip: "192.0.2.8", ...tcp(53) }] });
  expect(partOf({}, "db.example.com")).toBeUndefined();
});

test("the ports of pods on the host's network are open to pods", () => {
  const pod = (ports: object[]) => ({ spec: { containers: [{ ports }] } }) as core.Pod;
  expect(hostNetworkPodPart(pod([{ containerPort: 9100 }]))).toEqual({ ownPorts: [tcp(9100)] });
  expect(hostNetworkPodPart(pod([]))).toBeUndefined();
});

test("another node is let in from its machine's and its internal addresses, if it is real", () => {
  function sourcesOf(address: string, annotations = {}): readonly string[] | undefined {
    const addresses = [
      { type: "InternalIP", address },
      { type: "ExternalIP", address: "203.0.113.1" },
    ];
    return peerPart({ metadata: { annotations }, status: { addresses } } as core.Node)
      ?.allowedSources;
  }
  expect(sourcesOf("192.0.2.2", { [MACHINE_ADDRESS_ANNOTATION]: "2001:db8::2" })).toEqual([
    "2001:db8::2/128",
    "192.0.2.2/32",
  ]);
  expect(sourcesOf(`${SIMULATED_NODE_NETWORK}.0.0.1`)).toBeUndefined();
  expect(sourcesOf("0.0.0.0/0")).toBeUndefined();
});

test("a node with the control plane's role is known as one", () => {
  const addresses = [{ type: "InternalIP", address: "192.0.2.2" }];
  const isControlPlane = (labels: object) =>
    peerPart({ metadata: { labels }, status: { addresses } } as core.Node)?.isControlPlane;
  expect(isControlPlane({ "node-role.kubernetes.io/control-plane": "" })).toBe(true);
  expect(isControlPlane({})).toBe(false);
});
