import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { reconcileDnsEndpoints, reconcileEndpoints } from "../endpoints/core.ts";
import { type AddressSources, componentPods } from "./components.ts";
import { reconcileSlices } from "./core.ts";

const slice = (ips: string[], ready = true): discoveryV1.EndpointSlice => ({
  metadata: {},
  addressType: "IPv4",
  endpoints: ips.map((ip) => ({ addresses: [ip], conditions: { ready } })),
  ports: [{ name: "dns", protocol: "UDP", port: 40_053 }],
});
const node = (address: string, annotations = {}): coreV1.Node => ({
  metadata: { annotations },
  spec: {},
  status: { addresses: [{ type: "InternalIP", address }] },
});
const hosts: AddressSources = {
  apiServers: slice(["10.0.0.1", "10.0.0.2"]),
  dnsSlices: [slice(["10.0.0.1"]), slice(["10.0.0.2"], false)],
  nodes: [node("10.0.0.3"), node("10.0.0.4", { "kwok.x-k8s.io/node": "fake" })],
};
const service = (
  selector: Record<string, string> | undefined,
  ports: number[],
  namespace = "kube-system",
): coreV1.Service => ({
  metadata: { name: "s", namespace, uid: "u" },
  spec: {
    clusterIP: "None",
    selector,
    ports: ports.map((port) => ({ name: `p${port}`, port, targetPort: port })),
  },
});
const podsOf = (s: coreV1.Service) =>
  componentPods(s, ["kube-scheduler", "kube-proxy", "kube-dns"], () => hosts);
const addressesOf = (s: coreV1.Service) => podsOf(s).map(({ status }) => status?.podIP);

test("a Service for a component's metrics gets the addresses at which the component runs", () => {
  expect(addressesOf(service({ component: "kube-scheduler" }, [10259]))).toEqual([
    "10.0.0.1",
    "10.0.0.2",
  ]);
  expect(addressesOf(service({ "k8s-app": "kube-proxy" }, [10249]))).toEqual(["10.0.0.3"]);
  expect(addressesOf(service({ "k8s-app": "kube-dns" }, [9153]))).toEqual(["10.0.0.1"]);
});

test("other Services get none: those with more ports, in another namespace, or for a component that is not served", () => {
  expect(addressesOf(service({ "k8s-app": "kube-dns" }, [53, 9153]))).toEqual([]);
  expect(addressesOf(service({ component: "kube-scheduler" }, [10259], "default"))).toEqual([]);
  expect(addressesOf(service({ component: "kube-scheduler", app: "mine" }, [10259]))).toEqual([]);
  expect(addressesOf(service({ component: "kube-controller-manager" }, [10257]))).toEqual([]);
});

test("the endpoints of a component refer to no pod", () => {
  const scheduler = service({ component: "kube-scheduler" }, [10259]);
  const pods = podsOf(scheduler);
  const writes = [
    reconcileEndpoints(scheduler, pods, undefined),
    ...reconcileSlices({ service: scheduler, pods, slices: [], node: () => undefined }),
  ];
  expect(writes).toMatchObject([
    {
      object: {
        subsets: [
          { addresses: [{ ip: "10.0.0.1" }, { ip: "10.0.0.2" }], ports: [{ port: 10259 }] },
        ],
      },
    },
    { object: { endpoints: [{ addresses: ["10.0.0.1"] }, { addresses: ["10.0.0.2"] }] } },
  ]);
  expect(JSON.stringify(writes)).not.toContain("targetRef");
});

test("the Endpoints of kube-dns follow its slices and are not mirrored back, unless a user wrote them", () => {
  const dns = service(undefined, [53]);
  const { object } = reconcileDnsEndpoints(dns, hosts.dnsSlices, undefined) as {
    object: coreV1.Endpoints;
  };
  expect(object.subsets).toEqual([
    { addresses: [{ ip: "10.0.0.1" }], ports: [{ name: "dns", protocol: "UDP", port: 40_053 }] },
  ]);
  expect(object.metadata.labels).toMatchObject({
    "endpointslice.kubernetes.io/skip-mirror": "true",
  });
  expect(reconcileDnsEndpoints(dns, hosts.dnsSlices, object)).toBeUndefined();
  expect(reconcileDnsEndpoints(dns, [], object)).toMatchObject({
    op: "update",
    object: { subsets: [] },
  });
  expect(
    reconcileDnsEndpoints(dns, hosts.dnsSlices, { metadata: { name: "kube-dns" } }),
  ).toBeUndefined();
});
