import { describe, expect, test } from "bun:test";
import { parseCidr } from "../model/cidr.ts";
import { checkNetworks, chooseNetworks, ipv6OverlapWarnings } from "./choose-networks.ts";
import {
  cidrsUsedByClusters,
  cidrsUsedByRoutes,
  nameServers,
  type UsedCidr,
  withoutNestedCidrs,
} from "./claims.ts";

const routes = (...list: string[]) => cidrsUsedByRoutes(list.map((dst) => ({ dst, dev: "tun0" })));
const cluster = (id: string, podCidr: string, serviceCidr: string) =>
  cidrsUsedByClusters([{ id, dataDir: `/home/${id}`, podCidr, serviceCidr }]);

describe("a new cluster's networks", () => {
  const rows: [name: string, claims: UsedCidr[], pods: string, services: string][] = [
    [
      "are the usual ones on a machine that uses neither",
      routes("192.0.2.0/24", "10.0.1.0/24", "172.17.0.0/16"),
      "10.244.0.0/16",
      "10.96.0.0/12",
    ],
    [
      "move out of the range of which a company has a part",
      routes("10.100.1.0/24"),
      "10.244.0.0/16",
      "172.16.0.0/20",
    ],
    [
      "move out of all of 10.0.0.0/8 where a VPN has that",
      routes("10.0.0.0/8"),
      "172.21.0.0/16",
      "172.16.0.0/20",
    ],
    [
      "are found where a VPN has all private networks",
      routes("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"),
      "198.18.128.0/17",
      "198.19.0.0/20",
    ],
    [
      "do not heed a VPN that takes the place of the default route",
      routes("0.0.0.0/1", "128.0.0.0/1", "default"),
      "10.244.0.0/16",
      "10.96.0.0/12",
    ],
    [
      "lie beside those of another cluster",
      cluster("a", "10.244.0.0/16", "10.96.0.0/12"),
      "10.245.0.0/16",
      "10.112.0.0/16",
    ],
    [
      "lie beside those of two other clusters",
      [
        ...cluster("a", "10.244.0.0/16", "10.96.0.0/12"),
        ...cluster("b", "10.245.0.0/16", "10.112.0.0/16"),
      ],
      "10.246.0.0/16",
      "10.113.0.0/16",
    ],
  ];
  for (const [name, claims, podCidr, serviceCidr] of rows) {
    test(name, () => expect(chooseNetworks({}, claims)).toMatchObject({ podCidr, serviceCidr }));
  }

  test("are explained in a note if they are not the defaults", () => {
    expect(chooseNetworks({}, routes("10.100.1.0/24")).notes).toEqual([
      "services get 172.16.0.0/20, because 10.96.0.0/12 holds 10.100.1.0/24, a network that tun0 of this machine leads to",
    ]);
    expect(chooseNetworks({}, cluster("a", "10.244.0.0/16", "10.0.0.0/24")).notes).toEqual([
      "pods get 10.245.0.0/16, because 10.244.0.0/16 is the pods' network of the kubun cluster in /home/a",
    ]);
  });

  test("are the user's if those are free, and the defaults avoid them", () => {
    expect(chooseNetworks({ podCidr: "10.96.0.0/16" }, [])).toMatchObject({
      podCidr: "10.96.0.0/16",
      serviceCidr: "10.112.0.0/16",
    });
  });

  test("are refused with the conflict and a free alternative if the user's are taken", () => {
    expect(() => chooseNetworks({ serviceCidr: "10.96.0.0/12" }, routes("10.100.1.0/24"))).toThrow(
      "networking.serviceCIDR 10.96.0.0/12 holds 10.100.1.0/24, a network that tun0 of this machine leads to: choose another CIDR, such as 172.16.0.0/20",
    );
    expect(() => chooseNetworks({ podCidr: "10.82.0.0/16" }, routes("10.0.0.0/8"))).toThrow(
      "networking.podCIDR 10.82.0.0/16 lies in 10.0.0.0/8, a network that tun0 of this machine leads to: choose another CIDR, such as 172.21.0.0/16",
    );
  });
});

test("a dual-stack cluster's IPv6 CIDR that overlaps a route of the machine gets a warning", () => {
  const cidrs = { podCidr: "fd00:10:244::/56", serviceCidr: "fd00:10:96::/112" };
  expect(ipv6OverlapWarnings(cidrs, routes("fd00:1::/64", "fe80::/64", "10.0.0.0/8"))).toEqual([]);
  expect(ipv6OverlapWarnings(cidrs, routes("fd00:10:244:1::/64"))).toEqual([
    expect.stringContaining("fd00:10:244::/56 holds fd00:10:244:1::/64, a network that tun0"),
  ]);
});

describe("an existing cluster's networks", () => {
  const own = { podCidr: "10.244.0.0/16", serviceCidr: "10.96.0.0/12" };
  const check = (claims: UsedCidr[]) =>
    checkNetworks(own, ["10.244.0.0/24", "10.244.1.0/24"], claims);

  test("are kept if a VPN has appeared since, with a warning about the overlap", () => {
    expect(check(routes("10.112.1.0/24", "10.244.9.0/24"))).toEqual([]);
    expect(check(routes("10.100.1.0/24"))).toEqual([
      expect.stringContaining("where this cluster's Services are, holds 10.100.1.0/24"),
    ]);
    expect(check(cidrsUsedByRoutes([{ type: "local", dst: "10.96.0.1", dev: "lo" }]))).toEqual([]);
    expect(check(routes("10.244.0.0/23"))).toHaveLength(2);
    expect(check(routes("10.0.0.0/8"))[0]).toBe(
      "10.244.0.0/24, where this cluster's pods are, lies in 10.0.0.0/8, a network that tun0 of this machine leads to: what else is there can't be reached while the cluster is up",
    );
  });

  test("get no warning while the cluster's own routes cannot be told from others", () => {
    expect(checkNetworks(own, [], routes("10.100.1.0/24"))).toEqual([]);
  });

  test("are refused if its pods would be unreachable", () => {
    expect(() => check(routes("10.244.1.0/24"))).toThrow(
      "10.244.1.0/24, where this cluster's pods are, is a network that tun0 of this machine leads to",
    );
    expect(() => check(cluster("a", "10.9.0.0/16", "10.96.0.0/12"))).toThrow(
      "the services' network 10.96.0.0/12 of this cluster is the services' network of the kubun cluster in /home/a",
    );
  });
});

describe("the ranges in use on a machine", () => {
  test("include the destinations of routes in every table, but not blocked ones", () => {
    const printed = [
      { dst: "default", gateway: "192.0.2.1", dev: "eth0" },
      { dst: "100.64.0.0/10", dev: "tailscale0", table: "52" },
      { type: "unreachable", dst: "10.0.0.0/8" },
      { type: "local", dst: "192.0.2.2", dev: "eth0", table: "local" },
      { type: "broadcast", dst: "192.0.2.255", dev: "eth0", table: "local" },
      { dst: "10.9.0.0/24", dev: "kb-0badcafe" },
    ];
    expect(cidrsUsedByRoutes(printed)).toEqual([
      {
        cidr: parseCidr("100.64.0.0/10"),
        link: "tailscale0",
        description: "a network that tailscale0 of this machine leads to",
      },
      { cidr: parseCidr("192.0.2.2/32"), link: "eth0", description: "an address of eth0" },
      {
        cidr: parseCidr("10.9.0.0/24"),
        link: "kb-0badcafe",
        description: "a network of the kubun cluster 0badcafe",
        cluster: "0badcafe",
      },
    ]);
  });

  test("include the addresses of its DNS servers", () => {
    expect(
      nameServers(
        "# nameserver 10.0.0.1\nnameserver 10.96.0.53 # VPN\nnameserver ::1\nsearch x\n nameserver\t10.1.1.1 \n",
      ),
    ).toEqual(["10.96.0.53", "10.1.1.1"]);
  });

  test("are listed without nested ranges, as nftables requires", () => {
    const all = ["10.1.0.0/16", "10.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12"].map(parseCidr);
    expect(withoutNestedCidrs(all)).toEqual([all[1]!, all[3]!]);
  });
});
