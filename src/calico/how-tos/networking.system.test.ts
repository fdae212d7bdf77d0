// The tasks of Calico's manual on IP pools, tunnels and BGP.
//
// @long
// @reads src/calico src/components/calico/ src/cmd/components/calico src/cmd/tools/calicoctl/
import { expect } from "bun:test";
import { eventually } from "../../testing/until.ts";
import { recipe, type TestHost } from "../testing/hosts.ts";
import { calico, type Lab, POOL } from "../testing/lab.ts";
import { expectTraffic, failureOf, howTo } from "./testing.ts";

const DEFAULT_POOL = "ippool default-ipv4-ippool";
const STATUS = "kubun calicoctl node status";
const router = { peerIP: "192.0.2.3", asNumber: 65_000, node: "host-1" };

const expectOutput = (host: TestHost, script: string, pattern: string | RegExp): Promise<void> =>
  eventually(async () => expect(await host.sh(script)).toMatch(pattern), {
    details: () => host.log,
  });

/** Makes the outside host a router that has only the routes which host-1 advertises. */
async function startRouter({ outside }: Lab, options = ""): Promise<void> {
  await outside.sh(
    `ip route flush root ${POOL}; cat > bird.conf`,
    `router id 192.0.2.3;
    protocol device {}
    protocol kernel { ipv4 { export all; }; }
    protocol bgp { local as 65000; neighbor 192.0.2.1 as 64512; passive; ${options} ipv4 { import all; export none; }; }`,
  );
  await outside.start("bird -f -c bird.conf -s bird.ctl &");
}

howTo("use VXLAN, which only known hosts may send", async ({ lab, web, client, outside }) => {
  await lab.patch(DEFAULT_POOL, { vxlanMode: "Always" });
  await expectOutput(lab.two, `ip route get ${web.address}`, "vxlan.calico");
  await lab.tunnelFromOutside(web);
  await expectTraffic({ open: [[client, web]], closed: [[outside, web]] });
  await lab.patch("felixconfiguration default", { externalNodesList: ["192.0.2.3/32"] });
  await expectTraffic({ open: [[outside, web]] });
});

howTo("set the MTU", async ({ lab, client }) => {
  await lab.patch(DEFAULT_POOL, { vxlanMode: "Always" });
  await expectOutput(lab.one, "cat /var/lib/calico/mtu", "1450");
  await lab.patch("felixconfiguration default", { vxlanMTU: 1400 });
  await expectOutput(lab.one, "cat /var/lib/calico/mtu", "1400");
  await expectTraffic({ open: [[client, await lab.addWorkload(lab.one, "new")]] });
  expect(await lab.one.sh("ip -n new link show eth0")).toContain("mtu 1400");
});

howTo("migrate to another pool", async ({ lab }) => {
  await lab.patch(DEFAULT_POOL, { vxlanMode: "Always" });
  await expectOutput(lab.one, "ip address show vxlan.calico", "10.65.");
  await lab.apply(calico("IPPool", "next", { cidr: "10.66.0.0/16", vxlanMode: "Always" }));
  await lab.outside.sh(`kubun calicoctl get ippool -o yaml > pools.yaml
    sed -i 's|^\\( *\\)cidr: ${POOL}|&\\n\\1disabled: true|' pools.yaml
    kubun calicoctl apply -f pools.yaml`);
  await lab.cni(lab.one, "DEL", "web");
  await lab.cni(lab.two, "DEL", "client");
  const first = await lab.addWorkload(lab.one, "first");
  const second = await lab.addWorkload(lab.two, "second");
  await lab.calicoctl(`delete ${DEFAULT_POOL}`);
  await eventually(async () =>
    expect(await lab.one.sh("ip route; ip address")).not.toContain("10.65."),
  );
  await expectTraffic({ open: [[first, second]] });
});

howTo(
  "change the block size, with kubectl",
  async ({ lab }) => {
    const smaller = calico("IPPool", "smaller", { cidr: POOL, blockSize: 28 });
    await lab.kubectl(`delete ${DEFAULT_POOL}`);
    await expectOutput(lab.one, "ip route show type blackhole", /^$/);
    expect(await failureOf(lab.apply(smaller))).toContain("still in use");
    await lab.cni(lab.one, "DEL", "web");
    await lab.cni(lab.two, "DEL", "client");
    await eventually(() => lab.apply(smaller));
    await expectTraffic({
      open: [[await lab.addWorkload(lab.one, "first"), await lab.addWorkload(lab.two, "second")]],
    });
    expect(await lab.one.sh("ip route show type blackhole")).toContain("/28");
  },
  ["kubernetes"],
);

howTo("assign addresses by rack, around a reserved one", async ({ lab, web }) => {
  await lab.calicoctl("label node host-2 rack=b");
  await lab.patch(DEFAULT_POOL, { nodeSelector: "!has(rack)" });
  await lab.apply(
    calico("IPPool", "rack-b", { cidr: "10.66.0.0/26", nodeSelector: "rack == 'b'" }),
    calico("IPReservation", "gateway", { reservedCIDRs: ["10.66.0.0"] }),
  );
  const workload = await lab.addWorkload(lab.two, "new");
  expect(workload.address).toBe("10.66.0.1");
  await expectTraffic({ open: [[web, workload]] });
});

howTo("give a workload a fixed address; floating IPs are refused", async ({ lab, client }) => {
  const ip = "10.65.7.7";
  const annotations = { "cni.projectcalico.org/ipAddrs": `["${ip}"]` };
  await lab.addWorkload(
    lab.one,
    "fixed",
    lab.datastore === "kubernetes" ? { annotations } : { ip },
  );
  await expectTraffic({ open: [[client, { address: ip }]] });
  expect(
    await failureOf(lab.patch("felixconfiguration default", { floatingIPs: "Enabled" })),
  ).toContain("floating IPs");
});

howTo("exempt a network from outgoing NAT", async ({ lab, web, outside }) => {
  await lab.outside.sh(`ip route del ${web.address}`);
  await expectTraffic({ open: [[web, outside]] });
  await lab.apply(calico("IPPool", "no-nat", { cidr: "192.0.2.0/24", disabled: true }));
  await expectTraffic({ closed: [[web, outside]] });
});

howTo("choose a node's address", async ({ lab, web, client }) => {
  await lab.one.sh("ip address add 192.0.2.11/24 dev eth0");
  await lab.patch("node host-1", { bgp: { ipv4Address: "192.0.2.11/24" } });
  await expectOutput(lab.two, `ip route get ${web.address}`, "via 192.0.2.11 ");
  await expectTraffic({ open: [[client, web]] });
  expect(await lab.calicoctl("get node host-1 -o yaml")).toContain("192.0.2.11/24");
});

howTo("replace the mesh with a route reflector", async ({ lab, web }) => {
  await lab.calicoctl("label node host-1 reflector=yes");
  await lab.apply(
    calico("BGPPeer", "reflectors", { nodeSelector: "all()", peerSelector: "has(reflector)" }),
  );
  await lab.patch("node host-1", { bgp: { routeReflectorClusterID: "244.0.0.1" } });
  await lab.patch("bgpconfiguration default", { nodeToNodeMeshEnabled: false });
  await expectOutput(lab.two, STATUS, /node specific +\| up/);
  await expectTraffic({
    open: [[web, await lab.addWorkload(lab.two, "new", { ip: "10.65.7.7" })]],
  });
});

howTo("peer with a router, and filter its routes", async ({ lab, web, outside }) => {
  await startRouter(lab);
  await lab.apply(calico("BGPPeer", "router", { ...router, filters: ["export"] }));
  await expectOutput(lab.one, STATUS, /192\.0\.2\.3 .*down.*BGPFilter export not found/);
  await lab.apply(calico("BGPFilter", "export", {}));
  await expectTraffic({ open: [[outside, web]] });
  await lab.patch("bgpfilter export", {
    exportV4: [{ action: "Reject", matchOperator: "In", cidr: POOL }],
  });
  await expectTraffic({ closed: [[outside, web]] });
});

howTo("secure a BGP session with a password", async ({ lab, web, outside }) => {
  await startRouter(lab, 'password "sesame";');
  await lab.apply(
    calico("BGPPeer", "router", {
      ...router,
      password: { secretKeyRef: { name: "bgp", key: "router" } },
    }),
  );
  if (lab.datastore === "etcdv3")
    return expectOutput(lab.one, STATUS, /192\.0\.2\.3 .*--kubeconfig/);
  await expectOutput(lab.one, STATUS, /192\.0\.2\.3 .*forbidden/);
  await lab.outside.sh(
    recipe("reference/calico.md", "### BGP passwords")[0]!.replaceAll(
      " --context kubun-calico",
      "",
    ),
  );
  await expectTraffic({ open: [[outside, web]] });
});

howTo("advertise Service IPs, without a loop for unused ones", async ({ lab, web, outside }) => {
  await startRouter(lab);
  await lab.one.sh(
    `ip route add default via 192.0.2.3; iptables -t nat -A PREROUTING -d 10.96.0.10 -j DNAT --to ${web.address}`,
  );
  await lab.apply(calico("BGPPeer", "router", router));
  await lab.patch("bgpconfiguration default", { serviceClusterIPs: [{ cidr: "10.96.0.0/16" }] });
  await expectTraffic({ open: [[outside, { address: "10.96.0.10" }]] });
  await lab.outside.sh("iptables -t raw -A PREROUTING -d 10.96.0.99");
  const returned =
    "iptables -t raw -Z; busybox ping -c 1 -W 1 10.96.0.99 || iptables -t raw -S PREROUTING -v | tail -1";
  await expectOutput(lab.outside, returned, "-c 0 0");
  await lab.patch("felixconfiguration default", { serviceLoopPrevention: "Disabled" });
  await expectOutput(lab.outside, returned, /-c [1-9]/);
});

howTo(
  "delete a container whose namespace is no longer mounted",
  async ({ lab, web }) => {
    await lab.one.sh("umount /run/netns/web");
    await lab.cni(lab.one, "DEL", "web");
    expect(await lab.calicoctl("get workloadendpoints -o yaml")).not.toContain(`${web.address}/32`);
  },
  ["etcdv3"],
);
