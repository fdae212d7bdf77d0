// What a start tells the guard. Nothing reaches the kernel.
import { afterEach, beforeEach, expect, mock, spyOn, test } from "bun:test";
import * as guards from "../../network/guard/guard.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import type { GuardSettings } from "../../network/model/model.ts";
import type { Listener } from "../../network/model/ports.ts";
import type { PodNetwork } from "../../network/pod-network.ts";
import { serviceLink } from "../../proxy/userspace-names.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { proxyTable } from "../model/node-layout.ts";
import * as user from "../model/user.ts";
import { chooseBackend, type GuardedMachine, installGuard } from "./guard.ts";

const id = "0123abcd";
const cidrs = { podCidr: "10.244.0.0/16", serviceCidr: "10.96.0.0/12" };
const network = { underlayRequirements: { ports: [], links: () => ["tunnel"] } };
const withNode: GuardedMachine = {
  links: ["bridge"],
  networks: [network as unknown as PodNetwork],
  podCidrs: ["10.244.0.0/24"],
  hostCidr: undefined,
};
const withoutNode = { networks: [], podCidrs: [] };
const hostCidr = "10.200.0.0/24";
const worker = { address: "192.0.2.2", settings: { ...cidrs, hostCidr, allowFrom: ["a"] } };

let backend: guards.GuardBackend | undefined;
let installed: (GuardSettings & { backend: string }) | undefined;
let claimed: readonly Listener[];

beforeEach(() => {
  backend = "iptables";
  installed = undefined;
  claimed = [];
  spyOn(user, "isRootless").mockReturnValue(false);
  spyOn(user, "isInClusterNamespaces").mockReturnValue(false);
  spyOn(guards, "findBackend").mockImplementation(async () => backend);
  spyOn(guards.Guard.prototype, "install").mockImplementation(async function (
    this: guards.Guard,
    settings,
    backend,
  ) {
    installed = { ...settings, backend };
    Object.defineProperty(this, "settings", { value: { ...installed, hasFuse: true } });
  });
  spyOn(PortClaims.prototype, "listen").mockImplementation((holder, listeners) => {
    if (holder === "cluster") claimed = listeners;
  });
});
afterEach(() => mock.restore());

const install = (fields: object, machine: Partial<GuardedMachine> = {}) =>
  installGuard({ id, ...cidrs, ...fields } as ClusterFile, { ...withNode, ...machine });

test.each<[object, Partial<GuardedMachine>, Partial<GuardSettings & { backend: string }>]>([
  [
    {},
    {},
    {
      backend: "nftables",
      families: ["IPv4"],
      links: ["bridge", "tunnel"],
      hasUnknownLinks: false,
      isPrivate: false,
      podCidrs: [cidrs.podCidr],
      inside: [cidrs.podCidr, cidrs.serviceCidr],
      allowedSources: [],
      nodeIp: "10.244.0.1",
      nodeAddresses: ["10.244.0.1"],
    },
  ],
  [{}, { ...withoutNode, hostCidr }, { backend: "iptables", podCidrs: [], inside: [hostCidr] }],
  [{ ipv6: { podCidr: "fd00::/56" } }, {}, { families: ["IPv4", "IPv6"] }],
  [
    { proxyMode: "userspace" },
    {},
    { backend: "iptables", links: ["bridge", "tunnel", serviceLink(proxyTable(id))] },
  ],
  [{ network: { name: "none" } }, {}, { hasUnknownLinks: true }],
  [{ runtime: "external" }, {}, { hasUnknownLinks: true }],
  [{ hasSeparateComponents: true }, {}, { isPrivate: true }],
  [{ path: "/tmp/kubun-run-abc123/cluster" }, {}, { isPrivate: true }],
  [
    { worker },
    {},
    {
      inside: [cidrs.podCidr, cidrs.serviceCidr, hostCidr],
      allowedSources: ["a"],
      nodeIp: "192.0.2.2",
    },
  ],
])("the guard of a cluster with %j on %j", async (fields, machine, expected) => {
  expect(await install(fields, machine)).toBeInstanceOf(guards.Guard);
  expect(installed).toMatchObject(expected);
});

test.each<[object, Partial<GuardedMachine>, (string | undefined)[]]>([
  [{}, {}, [undefined, "10.244.0.1"]],
  [{}, { hostCidr }, [undefined, "10.244.0.1", hostCidr]],
  [{ worker }, { podCidrs: [] }, [undefined, hostCidr]],
])("with %j on %j, the kubelet's port is claimed at %j", async (fields, machine, addresses) => {
  await install(fields, machine);
  const ofKubelets = claimed.filter(({ port }) => port === 10250);
  expect(ofKubelets.map(({ address }) => address)).toEqual(addresses);
});

test("a node does not start without a firewall, unless the user accepts that", async () => {
  backend = undefined;
  const cluster = { proxyMode: "userspace" } as const;
  await expect(install(cluster)).rejects.toThrow("--allow-unenforced-policies");
  expect(await install({ ...cluster, allowUnenforcedPolicies: true })).toBeUndefined();
  expect(await chooseBackend(cluster, ["IPv4"], false)).toBeUndefined();
  expect(installed).toBeUndefined();
});

test("a cluster in its own namespaces claims its ports, and needs no guard", async () => {
  spyOn(user, "isInClusterNamespaces").mockReturnValue(true);
  expect(await install({})).toBeUndefined();
  expect(installed).toBeUndefined();
  expect(claimed).not.toEqual([]);
});
