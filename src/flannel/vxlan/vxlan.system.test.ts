import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { hosts, lacks } from "../../testing/needs.ts";
import { connect, dualStack, type TestHost, TestNetwork } from "../testing.ts";
import { Vxlan, type VxlanConfig } from "./vxlan.ts";

const config = (backend: Partial<VxlanConfig> = {}) =>
  dualStack({
    type: "vxlan" as const,
    vni: 1,
    port: 0,
    mtu: 0,
    gbp: false,
    learning: false,
    directRouting: false,
    macPrefix: "0E-2A",
    ...backend,
  });

describe.skipIf(lacks(...hosts))("vxlan", () => {
  let network: TestNetwork;
  let hosts: readonly TestHost[];
  beforeAll(async () => {
    network = await TestNetwork.make([0, 0, 1]);
    hosts = network.hosts;
  });
  afterAll(() => TestNetwork.disposeAll());

  const vxlan = (options = config()) =>
    connect(hosts, (h) => Vxlan.make({ config: options, external: h.external, ip: h.ip }));
  const pairs = () =>
    hosts.flatMap((a) => hosts.filter((b) => a !== b).map((b) => [a, b] as const));
  const reached = () =>
    Promise.all(pairs().flatMap(([a, b]) => [a.getsReply(b), a.getsReply(b, 6)]));
  const allReachable = Array(12).fill(true);

  test("pods of three hosts reach each other over both families, and a second sync changes nothing", async () => {
    const { apply } = await vxlan();
    await apply();
    expect(await reached()).toEqual(allReachable);
    expect(await apply()).toEqual([[], [], []]);
  });

  test("kernel state that another program removed or changed is restored, and nothing else is touched", async () => {
    const { apply, leases } = await vxlan();
    await apply();
    const [host] = hosts as [TestHost];
    const faults: Record<string, [...string[]]> = {
      "a route": ["ip route delete 10.244.2.0/24"],
      "a route with the wrong next hop": [
        "ip route replace 10.244.2.0/24 via 10.9.0.254",
        "ip -6 route replace fd44:2::/64 via fd09::fe",
      ],
      "a route to nowhere": [
        "ip route replace unreachable 10.244.2.0/24",
        "ip -6 route replace unreachable fd44:2::/64",
      ],
      neighbours: ["ip neighbour flush dev flannel.1 nud permanent"],
      "a neighbor with the wrong MAC address": [
        "ip neighbour replace 10.244.2.0 lladdr 02:00:00:00:00:01 dev flannel.1 nud permanent",
      ],
      "an FDB entry": [
        `bridge fdb delete ${(leases[1]!.attributes.backendData as { VtepMAC: string }).VtepMAC} dev flannel.1 dst 10.9.0.2`,
      ],
      "the device's address": ["ip address flush dev flannel.1 scope global"],
      "the device, which is down": ["ip link set flannel.1 down"],
      "both devices": ["ip link delete flannel.1", "ip link delete flannel-v6.1"],
      "a device with the wrong settings": [
        "ip link delete flannel.1",
        "ip link add flannel.1 type vxlan id 1 dstport 4789",
      ],
    };
    const outcome: Record<string, unknown> = {};
    for (const [what, commands] of Object.entries(faults)) {
      for (const command of commands) await host.run("sh", "-c", command);
      const [done, ...others] = await apply();
      outcome[what] = [
        done!.length > 0,
        others,
        await apply(),
        await host.getsReply(hosts[1]!),
        await host.getsReply(hosts[2]!, 6),
      ];
    }
    expect(outcome).toEqual(
      Object.fromEntries(
        Object.keys(faults).map((what) => [what, [true, [[], []], [[], [], []], true, true]]),
      ),
    );
  });

  test("the device follows the configuration", async () => {
    const settings: Partial<VxlanConfig>[] = [
      { gbp: true },
      { learning: true },
      { mtu: 1400 },
      { port: 4789 },
      { vni: 5 },
      {},
    ];
    for (const backend of settings) {
      const { apply } = await vxlan(config(backend));
      await apply();
      expect([backend, await hosts[0]!.getsReply(hosts[1]!), await apply()]).toEqual([
        backend,
        true,
        [[], [], []],
      ]);
    }
    const [host] = hosts as [TestHost];
    expect(await host.run("ip", "-d", "link", "show", "flannel.5")).toMatch(
      /mtu 1450 .* vxlan id 5 local 10\.9\.0\.1 dev eth0 .* dstport 8472 /s,
    );
    await host.run(
      "sh",
      "-ec",
      "ip link delete flannel.1; ip link add other type vxlan id 1 dstport 8472",
    );
    await expect(vxlan()).rejects.toThrow(
      /VNI already exists. Choose another VNI, or delete the device that has it$/,
    );
    await host.run("ip", "link", "delete", "other");
    const { leases } = await vxlan(config({ macPrefix: "02-AB" }));
    expect(leases[0]!.attributes.backendData).toEqual({
      VNI: 1,
      VtepMAC: expect.stringMatching(/^02:ab(:[\da-f]{2}){4}$/),
    });
  });

  test("with DirectRouting packets to hosts on the same link go without the vxlan", async () => {
    const { apply } = await vxlan(config({ directRouting: true }));
    await apply();
    expect(await reached()).toEqual(allReachable);
    expect(await apply()).toEqual([[], [], []]);
    const [host] = hosts as [TestHost];
    const routeTo = async (to: string) =>
      (await host.run("ip", "-o", "route", "get", to))
        .split(" uid")[0]!
        .trim()
        .replace(/ src .*/, "");
    expect(
      await Promise.all(["10.244.2.10", "10.244.3.10", "fd44:2::10", "fd44:3::10"].map(routeTo)),
    ).toEqual([
      "10.244.2.10 via 10.9.0.2 dev eth0",
      "10.244.3.10 via 10.244.3.0 dev flannel.1",
      "fd44:2::10 from :: via fd09::2 dev eth0 proto 107",
      "fd44:3::10 from :: via fd44:3:: dev flannel-v6.1 proto 107",
    ]);
    // Turn DirectRouting off again.
    const { apply: again } = await vxlan();
    await again();
    expect(await routeTo("10.244.2.10")).toBe("10.244.2.10 via 10.244.2.0 dev flannel.1");
    expect(await reached()).toEqual(allReachable);
  });

  test("a host with an invalid lease is reported, and the others are still reached", async () => {
    const { apply, leases } = await vxlan();
    await apply();
    const [own, second, third] = leases.map((l) => l.attributes.backendData);
    const { ip, external } = hosts[0]!;
    const backend = await Vxlan.make({ config: config(), external, ip });
    await backend.configure(leases[0]!);
    const attempt = (backendData: unknown) =>
      backend
        .syncPeers([
          { ...leases[1]!, attributes: { ...leases[1]!.attributes, backendData } },
          leases[2]!,
        ])
        .then(
          () => "",
          (error: Error) => error.message,
        );
    expect(await attempt({ VNI: 1, VtepMAC: "nonsense" })).toBe(
      "no route to 10.244.2.0/24 at 10.9.0.2: its lease has no VtepMAC",
    );
    expect(await attempt(undefined)).toBe(
      "no route to 10.244.2.0/24 at 10.9.0.2: its lease has no VtepMAC",
    );
    expect(await attempt(own)).toContain("is also that of 10.9.0.1");
    expect(await hosts[0]!.canPing(hosts[1]!)).toBe(false);
    expect(await hosts[0]!.getsReply(hosts[2]!)).toBe(true);
    expect(third).not.toEqual(second);
    expect(await attempt(second)).toBe("");
    expect(await hosts[0]!.getsReply(hosts[1]!)).toBe(true);
  });

  test("the routes to a host that left are removed", async () => {
    const { apply, leases } = await vxlan();
    await apply();
    const { ip, external } = hosts[0]!;
    const backend = await Vxlan.make({ config: config(), external, ip });
    await backend.configure(leases[0]!);
    expect((await backend.syncPeers([leases[2]!])).length).toBe(6);
    expect(
      await hosts[0]!.run(
        "sh",
        "-c",
        "ip route; ip -6 route; ip neighbour show dev flannel.1; bridge fdb show dev flannel.1",
      ),
    ).not.toMatch(/10\.244\.2\.|fd44:2::|10\.9\.0\.2\b/);
    expect(await hosts[0]!.getsReply(hosts[2]!)).toBe(true);
  });
});
