// What each backend asks of the kernel for its peers' leases. The system tests send packets.
import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseNetwork } from "../api/rules/ip.ts";
import { IpRoute, type Listing, type Program } from "../network/iproute.ts";
import { WireGuardDevice } from "../network/wireguard/device.ts";
import { makeBackend } from "./backend.ts";
import { trafficTables } from "./masquerade.ts";
import { parseNetworkConfig } from "./model/config.ts";
import type { ExternalInterface, Lease, LeaseAttributes } from "./model/types.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-backend-"));
afterAll(() => rmSync(dir, { recursive: true }));

class RecordedIp extends IpRoute {
  readonly commands: string[] = [];
  readonly listings: Record<string, object[]> = {
    "route get 192.0.2.2": [{ type: "unicast", dev: "eth0" }],
    "route get 192.0.2.3": [{ type: "unicast", dev: "eth1" }],
  };

  override async apply(_: Program, commands: readonly string[]) {
    this.commands.push(...commands);
    return commands.map((command) => ({ command }));
  }

  override async applyOrThrow(program: Program, commands: readonly string[]): Promise<void> {
    await this.apply(program, commands);
  }

  override async list<Row>(_: Program, commands: readonly string[]): Promise<Listing<Row>[]> {
    return commands.map((command) => ({ command, rows: (this.listings[command] ?? []) as Row[] }));
  }
}

const configOf = (Backend: object, EnableIPv6 = false) =>
  parseNetworkConfig(
    JSON.stringify({ Network: "10.5.0.0/16", IPv6Network: "fd05::/48", EnableIPv6, Backend }),
    "etcd",
  );

const lease = (
  host: number,
  backendType: LeaseAttributes["backendType"],
  data?: object,
  more: Partial<LeaseAttributes> = {},
): Lease => ({
  ipv4: parseNetwork(`10.5.${host}.0/24`),
  ipv6: parseNetwork(`fd05:0:0:${host}::/64`),
  attributes: {
    backendType,
    publicIP: `192.0.2.${host}`,
    publicIPv6: `2001:db8::${host}`,
    backendData: data,
    backendV6Data: data,
    ...more,
  },
});
const own = lease(1, "vxlan");

async function start(
  settings: object,
  { dual = false, ip = new RecordedIp(), external = {} as Partial<ExternalInterface> } = {},
) {
  const { publicIP, publicIPv6 } = own.attributes;
  const backend = await makeBackend({
    config: configOf(settings, dual),
    external: {
      name: "eth0",
      index: 2,
      mtu: 1500,
      address: publicIP,
      addressV6: publicIPv6,
      publicIP,
      publicIPv6,
      ...external,
    },
    ip,
    storedAttributes: {},
    wireguardKeyFile: join(dir, "key"),
  });
  await backend.configure(own);
  return {
    backend,
    ip,
    routes: () => ip.commands.filter((command) => command.startsWith("route")),
  };
}

describe("host-gw", () => {
  const Type = "host-gw";

  test("routes to a host on its link, also beside one that is not", async () => {
    const { backend, routes } = await start({ Type });
    await expect(backend.syncPeers([lease(3, Type), lease(2, Type)])).rejects.toThrow(
      "192.0.2.3 is not on the link",
    );
    expect(routes()).toEqual([expect.stringContaining("10.5.2.0/24 via 192.0.2.2 dev eth0")]);
    expect(await backend.syncPeers([])).toEqual([]);
  });

  test("refuses NAT in the families that it uses", async () => {
    await expect(start({ Type }, { external: { publicIP: "203.0.113.1" } })).rejects.toThrow(
      "across NAT",
    );
    const external = { publicIPv6: "2001:db8::99" };
    await expect(start({ Type }, { external, dual: true })).rejects.toThrow("across NAT");
    expect((await start({ Type }, { external })).backend.attributes).toEqual({
      backendType: Type,
      publicIP: "192.0.2.1",
    });
  });
});

describe("vxlan", () => {
  const Type = "vxlan";
  const peer = (host: number, mac = host) =>
    lease(host, Type, { VtepMAC: `02:00:00:00:00:0${mac}` });

  test.each([
    [{}, false, 1450, 8472],
    [{ MTU: 9000, Port: 4789 }, true, 8930, 4789],
  ])("with %j and IPv6 %p has the MTU %d and the port %d", async (settings, dual, mtu, port) => {
    const { backend, ip } = await start({ Type, ...settings }, { dual });
    expect(backend.mtu).toBe(mtu);
    const { backendData, backendV6Data } = backend.attributes;
    const announced = [backendData, backendV6Data].filter(Boolean) as { VtepMAC: string }[];
    expect(ip.commands.filter((command) => command.startsWith("link add"))).toEqual(
      announced.map(({ VtepMAC }) =>
        expect.stringMatching(`address ${VtepMAC} .* dstport ${port} `),
      ),
    );
  });

  test("serves good leases beside bad ones, and directly where it can", async () => {
    const { backend, routes } = await start({ Type, DirectRouting: true });
    await expect(backend.syncPeers([lease(6, Type), peer(4), peer(5, 4), peer(2)])).rejects.toThrow(
      /has no VtepMAC.*is also that of 192.0.2.4$/,
    );
    expect(routes()).toEqual([
      expect.stringContaining("10.5.4.0/24 via 10.5.4.0 dev flannel.1"),
      expect.stringContaining("10.5.2.0/24 via 192.0.2.2 dev eth0"),
    ]);
    expect((await backend.syncPeers([])).join()).not.toContain("recreated");
  });

  test.each([
    ["vxlan", true],
    ["bridge", false],
  ])("recreates a different %s device, and keeps its MAC address: %p", async (kind, isKept) => {
    const ip = new RecordedIp();
    ip.listings["address show dev flannel.1"] = [
      { address: "02:00:00:00:00:09", linkinfo: { info_kind: kind } },
    ];
    const { backend } = await start({ Type }, { ip });
    expect(JSON.stringify(backend.attributes).includes("02:00:00:00:00:09")).toBe(isKept);
    expect((await backend.syncPeers([]))[0]).toContain("recreated flannel.1");
  });

  test("says why its device cannot be created", async () => {
    await expect(
      start({ Type }, { dual: true, external: { addressV6: undefined } }),
    ).rejects.toThrow("has no IPv6 address");
    const { backend, ip } = await start({ Type });
    await expect(backend.configure({ attributes: own.attributes })).rejects.toThrow(
      "has no IPv4 subnet",
    );
    for (const [error, shown] of [
      ["Unknown device type", /modprobe vxlan/],
      ["busy", /^busy$/],
    ] as const) {
      ip.applyOrThrow = () => Promise.reject(new Error(error));
      await expect(backend.configure(own)).rejects.toThrow(shown);
    }
  });
});

describe("wireguard", () => {
  const Type = "wireguard";
  const keyOf = (n: number) => Buffer.alloc(32, n).toString("base64");
  const PublicKey = keyOf(2);
  const stubDevice = () => spyOn(WireGuardDevice.prototype, "sync").mockResolvedValue([]);
  const [V4, V6] = ["192.0.2.2 7", "2001:db8::2 7"];
  const behindNat = { publicIP: "10.0.0.2" };

  test.each<[string, Partial<LeaseAttributes>, Partial<ExternalInterface>, string[]]>([
    ["separate", {}, {}, [V4, V6]],
    ["ipv4", {}, {}, [V4]],
    ["ipv6", {}, {}, [V6]],
    ["auto", {}, {}, [V4]],
    ["auto", { publicIP: undefined, publicIPv6: "fd00::2" }, {}, ["fd00::2 7"]],
    ["auto", {}, { publicIP: undefined }, [V6]],
    ["auto", behindNat, {}, [V6]],
    ["auto", behindNat, { publicIPv6: "fd00::1" }, ["10.0.0.2 7"]],
    ["auto", { ...behindNat, publicIPv6: undefined }, {}, ["10.0.0.2 7"]],
  ])(
    "in Mode %s, a peer with %j is reached from %j at %j",
    async (Mode, attributes, external, expected) => {
      using sync = stubDevice();
      const { backend } = await start({ Type, Mode }, { dual: true, external });
      expect(sync.mock.calls.map(([{ peers, mtu }]) => [peers, mtu])).toEqual(
        expected.map(() => [undefined, 1420]),
      );
      await backend.syncPeers([lease(2, Type, { PublicKey, Port: 7 }, attributes)]);
      const peers = sync.mock.calls.flatMap(([device]) => device.peers ?? []);
      expect(peers.map(({ endpoint }) => `${endpoint!.host} ${endpoint!.port}`)).toEqual(expected);
      expect(peers.flatMap(({ allowedIPs }) => allowedIPs)).toEqual([
        "10.5.2.0/24",
        "fd05:0:0:2::/64",
      ]);
    },
  );

  test.each([0, 65_536, 1.5, "7"])(
    "a peer with the port %p gets this host's, and the pre-shared key",
    async (Port) => {
      using sync = stubDevice();
      const { backend } = await start({ Type, PSK: keyOf(9), MTU: 9000 });
      await backend.syncPeers([lease(2, Type, { PublicKey, Port })]);
      expect(sync.mock.lastCall![0]).toMatchObject({
        mtu: 8920,
        peers: [{ presharedKey: keyOf(9), endpoint: { port: 51_820 } }],
      });
    },
  );

  test("serves a good lease beside bad ones", async () => {
    using sync = stubDevice();
    const { backend } = await start({ Type });
    const leases = [
      { attributes: own.attributes },
      lease(3, "vxlan"),
      lease(4, Type),
      lease(5, Type, { PublicKey: "short" }),
      lease(6, Type, { PublicKey }, { publicIP: undefined }),
      lease(2, Type, { PublicKey }),
      lease(7, Type, { PublicKey }),
      lease(8, Type, backend.attributes.backendData as object),
    ];
    await expect(backend.syncPeers(leases)).rejects.toThrow(
      /backend vxlan(.*no valid PublicKey){2}.*no public address(.*same WireGuard key){2}/,
    );
    expect(sync.mock.lastCall![0].peers).toMatchObject([{ allowedIPs: ["10.5.2.0/24"] }]);
  });

  test.each([
    ["10.5.0.0/16", 4_294_967_294, false],
    ["10.5.0.0/16", 1, true],
    ["10.6.0.0/16", 4_294_967_294, true],
  ])(
    "beside a route to %s with metric %d, the route against clear text is added: %p",
    async (dst, metric, isAdded) => {
      using _ = stubDevice();
      const ip = new RecordedIp();
      ip.listings["route show table all"] = [{ dst, metric, type: "unreachable", flags: [] }];
      const { routes } = await start({ Type }, { ip });
      expect(routes().join().includes("replace unreachable 10.5.0.0/16")).toBe(isAdded);
    },
  );
});

test.each([
  [false, ["ip"]],
  [true, ["ip", "ip6"]],
])("with IPv6 %p, traffic is masqueraded in the families %j", (dual, families) => {
  const tables = trafficTables(configOf({ Type: "vxlan" }, dual), own, {
    masquerade: true,
    randomPorts: false,
    forward: false,
  });
  expect(tables).toMatchObject(
    families.map((family) => ({
      id: { family },
      base: {
        chains: [
          {
            rules: expect.arrayContaining([
              expect.stringMatching(`^${family} saddr .* masquerade$`),
            ]),
          },
        ],
      },
    })),
  );
});
