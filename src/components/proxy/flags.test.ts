import { expect, test } from "bun:test";
import { withDefaults } from "../../api/options/settings.ts";
import { kubernetesVersions } from "../../api/version.ts";
import { conntrackOptions, conntrackSysctls } from "../../proxy/conntrack-settings.ts";
import type { ProxyOptions } from "../../proxy/mod.ts";
import { configureProxy, proxyModeOf } from "./flags.ts";

test.each([...kubernetesVersions])(
  "--nodeport-addresses applies in %s",
  async (kubernetesVersion) => {
    const warnings: string[] = [];
    const overrides = await configureProxy(
      ["nodeport-addresses=198.51.100.0/24,2001:db8::/64"],
      { kubernetesVersion },
      (warning) => warnings.push(warning),
    );
    expect(overrides({} as ProxyOptions).nodeportAddresses).toEqual([
      "198.51.100.0/24",
      "2001:db8::/64",
    ]);
    expect(warnings).toEqual([]);
  },
);

const optionsOf = async (...args: string[]): Promise<ProxyOptions> =>
  (await configureProxy(args, {}, () => {}))({} as ProxyOptions);

test.each([
  ["iptables-sync-period=7s iptables-min-sync-period=0s ipvs-sync-period=8s", 7000, 0],
  [
    "proxy-mode=ipvs iptables-sync-period=7s ipvs-sync-period=8s ipvs-min-sync-period=2s",
    8000,
    2000,
  ],
  ["iptables-sync-period=7s nftables-sync-period=9s", 9000, undefined],
])("with %s, the sync periods are %d and %p", async (line, period, minPeriod) => {
  const { nftablesSyncPeriod, nftablesMinSyncPeriod } = await optionsOf(...line.split(" "));
  expect([nftablesSyncPeriod, nftablesMinSyncPeriod]).toEqual([period, minPeriod]);
});

test("in a cluster, iptables and ipvs mean nftables, with one warning", async () => {
  const warnings: string[] = [];
  await configureProxy(["proxy-mode=ipvs", "ipvs-scheduler=lc"], {}, (text) => warnings.push(text));
  expect(warnings).toEqual([
    "The ipvs mode is served with nftables, which picks endpoints at random and not by lc",
  ]);
  expect(proxyModeOf(["proxy-mode=iptables"])).toBe("nftables");
});

test("--detect-local-mode needs its interface", async () => {
  await expect(optionsOf("detect-local-mode=BridgeInterface")).rejects.toThrow(
    "needs --pod-bridge-interface",
  );
});

test.each([
  ["", {}],
  ["conntrack-max-per-core=0 conntrack-min=500000", {}],
  ["conntrack-max-per-core=1000", { max: "131072" }],
  ["conntrack-max-per-core=100000", { max: "800000", buckets: "200000" }],
  ["conntrack-max-per-core=200000", { max: "1048576", buckets: "262144" }],
  ["conntrack-min=1", { max: "262144" }],
])("with '%s' and 8 CPUs, the conntrack sizes are %p", async (line, sizes) => {
  const settings = withDefaults(conntrackOptions, await optionsOf(...(line.match(/\S+/g) ?? [])));
  const expected = Object.entries(sizes).map(([name, value]) => [
    `net/netfilter/nf_conntrack_${name}`,
    value,
  ]);
  expect(conntrackSysctls(settings, { cpus: 8, buckets: 65_536, lacksOwnTimeouts: false })).toEqual(
    Object.fromEntries(expected),
  );
});

test("--masquerade-pod-egress=false still masquerades the machine's other nodes", async () => {
  const overrides = await configureProxy(["masquerade-pod-egress=false"], {}, () => {});
  const masqueraded = (base: Partial<ProxyOptions>) =>
    overrides({ podCidrs: ["10.244.0.0/16"], ...base } as ProxyOptions).masqueradeCidrs;
  const hostCidrs = ["100.72.66.0/24"];
  expect(masqueraded({})).toEqual([]);
  expect(masqueraded({ hostCidrs })).toEqual(hostCidrs);
  expect(masqueraded({ hostCidrs, masqueradeCidrs: hostCidrs })).toEqual(hostCidrs);
  expect(masqueraded({ hostCidrs, masqueradeCidrs: [] })).toEqual([]);
});

test("a requested address names its flag", async () => {
  expect((await optionsOf("healthz-bind-address=0.0.0.0:10998")).status?.health).toEqual([
    { host: "0.0.0.0", port: 10998, flag: "healthz-bind-address" },
  ]);
});

test.each([
  ["nftables-sync-period=0s", "greater than 0"],
  ["nftables-sync-period=1s nftables-min-sync-period=2s", "greater than or equal to"],
  ["proxy-mode=iptables iptables-min-sync-period=1m", "greater than or equal to"],
  ["healthz-bind-address=localhost:10256", "must be an address"],
  ["conntrack-udp-timeout=-1s", "conntrack-udp-timeout"],
  ["kube-api-burst=-1", "kube-api-burst"],
])("'%s' is refused, as upstream", async (line, message) => {
  await expect(optionsOf(...line.split(" "))).rejects.toThrow(message);
});
