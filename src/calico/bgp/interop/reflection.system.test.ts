import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks } from "../../../testing/needs.ts";
import { calico, documents, type Host, Lab, node, until } from "./testing.ts";

// Two reflectors with a client each: ours has GoBGP, and FRR has our second node.
//
//   gobgp ── ours ── frr ── client
describe.skipIf(lacks("root", "ip", "nsenter", "bgpd", "vtysh", "gobgpd", "gobgp", "birdc"))(
  "with FRR and GoBGP",
  () => {
    let lab: Lab;
    let ours: Host;
    let frr: Host;
    let gobgp: Host;
    let client: Host;
    beforeAll(async () => {
      lab = await Lab.make(4);
      [ours, frr, gobgp, client] = lab.hosts as [Host, Host, Host, Host];
      const peers = [ours, client].flatMap((h) => [h.address, h.addressV6]);
      const each = (line: (peer: string) => string, wanted = peers) =>
        wanted.map((p) => ` ${line(p)}`).join("\n");
      const [v4, v6] = [
        peers.filter((p) => !p.includes(":")),
        peers.filter((p) => p.includes(":")),
      ];
      frr.frr(`
router bgp 64512
 bgp router-id ${frr.address}
 bgp cluster-id 3.3.3.3
 no bgp default ipv4-unicast
${each((p) => `neighbor ${p} remote-as 64512`)}
${each((p) => `neighbor ${p} timers connect 1`)}
${each((p) => `neighbor ${p} password s3cret`)}
 address-family ipv4 unicast
  network 10.2.0.0/26
${each((p) => `neighbor ${p} activate`, v4)}
  neighbor ${client.address} route-reflector-client
 exit-address-family
 address-family ipv6 unicast
  network fd02::/122
${each((p) => `neighbor ${p} activate`, v6)}
  neighbor ${client.addressV6} route-reflector-client
 exit-address-family
`);
      gobgp.gobgp(`
[global.config]
  as = 64512
  router-id = "${gobgp.address}"
[[neighbors]]
  [neighbors.config]
    neighbor-address = "${ours.address}"
    peer-as = 64512
    auth-password = "s3cret"
  [neighbors.timers.config]
    connect-retry = 1
`);
      // This covers TCP MD5 over IPv6. The BIRD test covers IPv4.
      const password = { secretKeyRef: { name: "bgp", key: "key" } };
      const secret = JSON.stringify({
        apiVersion: "v1",
        kind: "Secret",
        metadata: { name: "bgp" },
        stringData: { key: "s3cret" },
      });
      const peer = (host: Host, ip: string) =>
        calico("BGPPeer", `to-${ip.replaceAll(":", "-")}`, {
          peerIP: ip,
          node: `n${host.n}`,
          asNumber: 64_512,
          password,
        });
      const nodes = [
        node(ours, ["10.1.0.0/26", "fd01::/122"], {
          "projectcalico.org/RouteReflectorClusterID": "1.0.0.1",
        }),
        node(client, ["10.4.0.0/26", "fd04::/122"]),
        // FRR is configured as another route reflector.
        node(frr, [], { "projectcalico.org/RouteReflectorClusterID": "3.3.3.3" }),
      ];
      const both = [frr.address, frr.addressV6];
      const resources = documents(
        secret,
        ...nodes,
        ...both.flatMap((ip) => [peer(ours, ip), peer(client, ip)]),
        peer(ours, gobgp.address),
      );
      ours.kubun(resources);
      client.kubun(resources);
    });
    afterAll(() => lab?.[Symbol.asyncDispose]());

    const hasAll =
      (...parts: string[]) =>
      (text: string) =>
        parts.every((part) => text.includes(part));

    test("routes of both families pass two reflectors, with ORIGINATOR_ID and CLUSTER_LIST", async () => {
      await until(
        "GoBGP takes a route",
        () =>
          gobgp.run("gobgp", "global", "rib", "add", "10.3.0.0/26").then(
            () => true,
            () => false,
          ),
        Boolean,
      );
      const clientRoutes = await until(
        "all routes at the client",
        () => client.birdc("show route all"),
        hasAll("10.1.0.0/26", "10.2.0.0/26", "10.3.0.0/26", "fd01::/122", "fd02::/122"),
      );
      const part = clientRoutes.slice(clientRoutes.indexOf("10.3.0.0/26"));
      expect(part).toContain("via 10.9.0.3 on eth0");
      expect(part).toContain("BGP.originator_id: 10.9.0.3");
      expect(part).toContain("BGP.cluster_list: 3.3.3.3 1.0.0.1");
      const atGobgp = await until(
        "all routes at GoBGP",
        () => gobgp.run("gobgp", "global", "rib"),
        hasAll("10.1.0.0/26", "10.2.0.0/26", "10.4.0.0/26"),
      );
      expect(atGobgp).toContain("{Originator: 10.9.0.4} {ClusterList: [1.0.0.1 3.3.3.3]}");
    });

    test("a withdrawal reaches all speakers", async () => {
      await gobgp.run("gobgp", "global", "rib", "del", "10.3.0.0/26");
      await until(
        "one route less",
        () => client.birdc("show route"),
        (t) => !t.includes("10.3.0.0/26"),
      );
      await until(
        "and in the kernel",
        () => client.run("ip", "route"),
        (t) => !t.includes("10.3.0.0/26") && t.includes("10.2.0.0/26"),
      );
    });

    test("FRR and GoBGP ask for all routes again, and get them", async () => {
      const updates = async () =>
        Number(
          /Updates:\s+\d+\s+(\d+)/.exec(await frr.vtysh(`show bgp neighbors ${ours.address}`))?.[1],
        );
      const before = await updates();
      await frr.vtysh("clear bgp ipv4 unicast * soft in");
      await until("updates for FRR", updates, (n) => n > before);
      await gobgp.run("gobgp", "neighbor", ours.address, "softresetin");
      expect(await ours.birdc("show protocols")).toContain("Established");
    });
  },
);
