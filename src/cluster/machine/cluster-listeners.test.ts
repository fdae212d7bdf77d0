import { afterAll, expect, spyOn, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PortClaims } from "../../network/guard/port-claims.ts";
import type { Listener } from "../../network/model/ports.ts";
import type { PodNetwork } from "../../network/pod-network.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { ingressPortsFile, ingressServingFile } from "../model/ingress-ports.ts";
import {
  claimListeners,
  listenersOf,
  listenersOn,
  nodeListeners,
  peerControlPlaneListeners,
  remoteListeners,
} from "./cluster-listeners.ts";

const path = mkdtempSync(join(tmpdir(), "kubun-listeners-"));
afterAll(() => rmSync(path, { recursive: true }));
for (const name of ["registry", "node"]) mkdirSync(join(path, name));
writeFileSync(join(path, "registry/port"), "5001");
writeFileSync(ingressPortsFile(path), JSON.stringify({ http: 80 }));
writeFileSync(ingressServingFile(path), "");

const clusterWith = (fields: object) =>
  ({ id: "0123abcd", path, port: 6443, bindAddress: "local", ...fields }) as ClusterFile;

const overlay = (...ports: number[]) =>
  ({
    underlayRequirements: { ports: ports.map((port) => ({ protocol: "udp", port })) },
  }) as unknown as PodNetwork;

/** Such as "192.0.2.1:10249 closed". */
const texts = (listeners: readonly Listener[]): string[] =>
  listeners.map(({ address, port, access, yields }) =>
    [address ? `${address}:${port}` : port, access, yields && "yields"].filter(Boolean).join(" "),
  );

const closed = (...ports: number[]) => ports.map((port) => `${port} closed`);
const idleEtcd = ["2379 yields", "2380 yields"];
const monitoring = closed(10257, 10259, 9153, 10290);
const ofNode = ["10250", ...closed(10249, 10256)];

test.each<[object, string[]]>([
  [{}, ["6443", ...idleEtcd]],
  [{ port: 0, bindAddress: "0.0.0.0" }, idleEtcd],
  [{ controlPlanes: 3 }, ["6443", "2379", "2380"]],
  [{ joinedControlPlane: {} }, ["6443", "2379", "2380"]],
  [{ registryPort: 5000 }, ["6443", ...idleEtcd]],
  [{ registry: true, registryPort: 5000 }, ["6443", "5000", ...idleEtcd]],
  [{ registry: true }, ["6443", "5001", ...idleEtcd]],
  [{ registry: true, path: join(path, "new") }, ["6443", ...idleEtcd]],
])("a control plane with %j has the ports %j", (fields, expected) => {
  expect(texts(listenersOf(clusterWith(fields), []))).toEqual(expected);
});

test.each<[object, string[]]>([
  [{}, ["6443", ...idleEtcd, ...monitoring, ...ofNode]],
  [{ hasLoopbackMetrics: true }, ["6443", ...idleEtcd, ...ofNode]],
  [
    { disable: ["dns", "gateway", "kube-proxy"] },
    ["6443", ...idleEtcd, ...closed(10257, 10259), "10250"],
  ],
  [{ worker: { settings: {} } }, ofNode],
  [{ worker: { settings: { disable: ["kube-proxy"] } } }, ["10250"]],
])("a machine with a node and %j has the ports %j", (fields, expected) => {
  expect(texts(listenersOf(clusterWith(fields), [{} as PodNetwork]))).toEqual(expected);
});

test.each<[object, string]>([
  [{ network: { name: "calico" } }, "51820 yields"],
  [{ worker: { settings: { network: { name: "calico" } } } }, "51820 yields"],
  [{ network: { name: "calico" }, wireguard: true }, "51820"],
  [{ network: { name: "flannel" } }, "51820"],
])("WireGuard's port with %j is %p", (fields, expected) => {
  const listeners = listenersOf(clusterWith(fields), [overlay(4789, 51820)]);
  expect(texts(listeners.filter(({ protocol }) => protocol === "udp"))).toEqual(["4789", expected]);
});

test("an external IP cannot take the ports that other machines and nodes need", () => {
  const fields = {
    bindAddress: "192.0.2.1",
    network: { name: "calico" },
    hasLoopbackMetrics: true,
  };
  const own = listenersOf(clusterWith(fields), [overlay(4789, 51820)]);
  const at = (address: string, ...ports: number[]) => ports.map((port) => `${address}:${port}`);
  const [node, metrics] = [
    [10250, 10249, 10256, 4789],
    [10257, 10259, 10249, 9153],
  ];
  const peer = "192.0.2.2/32";
  const cases: [Listener[], string[]][] = [
    [listenersOn("10.244.0.1", own), at("10.244.0.1", 6443, ...node)],
    [nodeListeners(peer, own), at(peer, ...node)],
    [peerControlPlaneListeners(peer, "192.0.2.1:7443"), at(peer, 7443, 2379, 2380, ...metrics)],
    [peerControlPlaneListeners(peer, undefined), at(peer, 2379, 2380, ...metrics)],
    [
      remoteListeners("10.244.0.0/16", "192.0.2.1:7443"),
      ["192.0.2.1:7443", ...at("10.244.0.1", 7443, 10250, ...metrics)],
    ],
  ];
  for (const [listeners, expected] of cases) {
    expect(texts(listeners)).toEqual(expected);
    expect(listeners.filter(({ isRemote }) => !isRemote)).toEqual([]);
  }
});

test.each<[object, Record<string, string[]>]>([
  [{}, { ingress: [], services: [], gateway: [] }],
  [{ proxyMode: "userspace" }, { ingress: [], gateway: [] }],
  [{ ingressAddress: ["0.0.0.0"] }, { ingress: ["80"], services: [] }],
  [{ ingressAddress: ["127.0.0.1", "192.0.2.1"] }, { ingress: ["192.0.2.1:80"], services: [] }],
  [
    { ingressAddress: ["0.0.0.0"], disable: ["gateway"] },
    { ingress: [], services: [], gateway: [] },
  ],
])("a start with %j replaces the claims %j, and keeps the others", (fields, expected) => {
  using listen = spyOn(PortClaims.prototype, "listen").mockReturnValue();
  claimListeners(clusterWith(fields), [{ owner: "the API server", protocol: "tcp", port: 6443 }]);
  const claims = listen.mock.calls.map(([holder, listeners]) => [holder, texts(listeners)]);
  expect(Object.fromEntries(claims)).toEqual({ cluster: ["6443"], registry: [], ...expected });
});
