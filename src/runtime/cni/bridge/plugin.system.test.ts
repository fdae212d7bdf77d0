import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../../testing/needs.ts";
import { inProcessBridgePlugin } from "./plugin.ts";

const config = {
  type: "bridge",
  name: "pods",
  bridge: "kb-test",
  isGateway: true,
  hairpinMode: true,
  mtu: 1400,
  ipam: {
    type: "host-local",
    dataDir: "/nowhere",
    ranges: [[{ subnet: "10.9.0.0/29" }], [{ subnet: "fd09::/64" }]],
    routes: [{ dst: "0.0.0.0/0" }, { dst: "::/0" }],
  },
};

test("unsupported configurations fall back to the executables", () => {
  expect(inProcessBridgePlugin(config)).toBeDefined();
  const { ipam } = config;
  for (const other of [
    { ...config, type: "macvlan" },
    { ...config, vlan: 7 },
    { ...config, runtimeConfig: { portMappings: [] } },
    { ...config, ipam: { type: "dhcp" } },
    { ...config, ipam: { ...ipam, resolvConf: "/etc/resolv.conf" } },
    { ...config, ipam: { ...ipam, ranges: [[{ subnet: "10.9.0.0/29", rangeStart: "10.9.0.4" }]] } },
    { ...config, ipam: { ...ipam, routes: [{ dst: "0.0.0.0/0", gw: "10.9.0.6" }] } },
    { ...config, ipam: { ...ipam, ranges: [[{ subnet: "10.9.0" }]] } },
  ])
    expect(inProcessBridgePlugin(other)).toBeUndefined();
});

const PLUGINS = "/usr/lib/cni";

/** Runs in a separate network namespace and reports each pod's configuration. */
const script = `
  import { addNetwork, delNetwork } from ${JSON.stringify(join(import.meta.dirname, "../invoke.ts"))};
  import { createNamespaces, linkUp } from ${JSON.stringify(join(import.meta.dirname, "../../../platform/linux/netns.ts"))};
  const [dir, plugin] = [process.env.DIR, JSON.parse(process.env.CONFIG)];
  plugin.ipam.dataDir = dir + "/ipam";
  const json = (argv) => JSON.parse(Bun.spawnSync(argv.split(" ")).stdout.toString() || "[]");
  const shown = (rows) => rows.map(({ link_index, stats64, ...row }) => row);
  async function pod(name, more) {
    const netns = dir + "/" + name;
    createNamespaces({ net: netns }, () => linkUp("lo"));
    const list = { cniVersion: "1.0.0", name: "pods", plugins: [{ ...plugin, ...more }] };
    const target = { containerId: name, netns, ifName: "eth0", args: {}, portMappings: [] };
    const result = await addNetwork(list, target, [${JSON.stringify(PLUGINS)}]);
    const inside = (what) => json("nsenter --net=" + netns + " ip -j " + what);
    const [{ mtu, operstate, addr_info }] = inside("addr show dev eth0");
    const port = json("bridge -j -d link show").find(({ ifname }) => ifname === result.interfaces[1].name);
    return {
      mtu, operstate, hairpin: port.hairpin, master: port.master, result,
      addresses: addr_info.filter((a) => a.scope === "global").map(({ local, prefixlen, broadcast }) => [local, prefixlen, broadcast]),
      routes: [...inside("route"), ...inside("-6 route")].map(({ dst, gateway, dev }) => [dst, gateway, dev]).filter(([dst]) => dst !== "fe80::/64"),
      reaches: Bun.spawnSync(["nsenter", "--net=" + netns, "ip", "route", "get", "10.9.0.1"]).success,
      end: () => delNetwork(list, target, [${JSON.stringify(PLUGINS)}], result),
    };
  }
  const theirs = await pod("theirs", { vlanTrunk: [] });
  const ours = await pod("ours", {});
  const pods = [await pod("third", {}), await pod("fourth", {}), await pod("fifth", {})];
  const full = await pod("sixth", {}).catch((error) => error.message);
  const bridge = json("ip -j addr show dev kb-test")[0].addr_info.filter((a) => a.scope === "global").map((a) => a.local);
  const portAddresses = json("ip -j addr show dev " + ours.result.interfaces[1].name)[0].addr_info;
  await ours.end();
  const links = json("ip -j link show master kb-test").length;
  const again = await pod("again", { vlanTrunk: [] });
  const ipam = { ...plugin.ipam, dataDir: dir + "/other", ranges: [[{ subnet: "fd0a::/64" }]] };
  await pod("first", { bridge: "kb-other", ipam });
  await pod("v4", { bridge: "kb-v4", ipam: { ...ipam, dataDir: dir + "/v4-ipam", ranges: [[{ subnet: "10.10.0.0/24" }]] } });
  const v4Bridge = (await Bun.file("/proc/sys/net/ipv6/conf/kb-v4/addr_gen_mode").text()).trim();
  const dad = (await Bun.file("/proc/sys/net/ipv6/conf/kb-other/accept_dad").text()).trim();
  console.log(JSON.stringify({ theirs, ours, full, bridge, links, dad, portAddresses, v4Bridge, again: again.addresses }));
`;

test.skipIf(lacks("root", join(PLUGINS, "bridge")))(
  "a pod gets the same link, addresses and routes as from the executables, and both share the IPAM state",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "kubun-bridge-"));
    try {
      const argv = [
        "unshare",
        "--net",
        "--mount",
        "--propagation=private",
        process.execPath,
        "-e",
        script,
      ];
      const child = Bun.spawn(argv, {
        stdout: "pipe",
        stderr: "inherit",
        env: { ...process.env, DIR: dir, CONFIG: JSON.stringify(config) },
      });
      const { theirs, ours, full, bridge, links, again, dad, portAddresses, v4Bridge } = JSON.parse(
        await new Response(child.stdout).text(),
      );
      const comparable = ({ result, addresses, ...rest }: typeof ours) => ({
        ...rest,
        interfaces: result.interfaces.map((i: object) => Object.keys(i).sort()),
        ips: result.ips.map(({ address, ...ip }: { address: string }) => ip),
        routes: result.routes,
        prefixes: addresses.map(([, ...others]: unknown[]) => others),
      });
      expect(comparable(ours)).toEqual(comparable(theirs));
      expect(ours.routes).toEqual(theirs.routes);
      const first = (pod: typeof ours) => pod.addresses.map(([address]: string[]) => address);
      expect([first(theirs), first(ours)]).toEqual([
        ["10.9.0.2", "fd09::2"],
        ["10.9.0.3", "fd09::3"],
      ]);
      expect(full).toContain("no IP addresses available in range set: 10.9.0.0/29");
      expect(bridge).toEqual(["10.9.0.1", "fd09::1"]);
      expect(links).toBe(4);
      expect(v4Bridge, "a bridge without IPv6 generates no link-local address").toBe("1");
      expect(portAddresses, "addresses of the machine's end of the veth pair").toEqual([]);
      expect(dad, "duplicate address detection on a new bridge").toBe("0");
      expect(again[0][0]).toBe("10.9.0.3");
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  },
);
