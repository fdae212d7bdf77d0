// Tests BFD against BIRD and FRR. The detection time is four seconds, to tolerate a busy machine.
// BIRD does not connect by itself, because a connection collision could end a session during the
// restart test.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks } from "../../../testing/needs.ts";
import { calico, documents, type Host, Lab, node, until } from "./testing.ts";

describe.skipIf(lacks("root", "ip", "nsenter", "bird", "birdc", "bgpd", "bfdd", "zebra", "vtysh"))(
  "BFD",
  () => {
    let lab: Lab;
    let ours: Host;
    let bird: Host;
    let frr: Host;
    let start: () => void;
    beforeAll(async () => {
      lab = await Lab.make(3);
      [ours, bird, frr] = lab.hosts as [Host, Host, Host];
      bird.bird(`
      protocol bfd { interface "eth0" { min rx interval 100 ms; min tx interval 100 ms; idle tx interval 1 s; multiplier 40; }; }
      protocol kernel { ipv4 { export where source = RTS_BGP; }; }
      protocol static { ipv4; route 10.2.0.0/26 blackhole; }
      protocol bgp b4 { direct; local 10.9.0.2 as 64512; neighbor 10.9.0.1 as 64512; passive; bfd graceful; graceful restart on; connect delay time 1; connect retry time 1; error wait time 1,2;
        ipv4 { import all; export where source = RTS_STATIC; next hop self; }; }
      protocol bgp b6 { direct; local fd09::2 as 64512; neighbor fd09::1 as 64512; passive; bfd graceful; graceful restart on; connect delay time 1; connect retry time 1; error wait time 1,2;
        ipv6 { import all; export all; }; }`);
      await frr.frrWithBfd(`
router bgp 64512
 bgp router-id ${frr.address}
 no bgp network import-check
 neighbor ${ours.address} remote-as 64512
 neighbor ${ours.address} bfd 40 100 100
 neighbor ${ours.address} timers connect 1
 address-family ipv4 unicast
  network 10.3.0.0/26
`);
      const peer = (name: string, peerIP: string) =>
        calico("BGPPeer", name, {
          peerIP,
          asNumber: 64_512,
          failureDetectionMode: "BFDIfDirectlyConnected",
        });
      const timers = { minimumRecvInterval: "100ms", minimumSendInterval: "100ms", multiplier: 40 };
      const configuration = calico("BFDConfiguration", "default", {
        interfaces: [{ matchPattern: "eth*", ...timers }],
      });
      const peers = [peer("b4", bird.address), peer("b6", bird.addressV6), peer("f4", frr.address)];
      start = () => ours.kubun(documents(node(ours, ["10.1.0.0/26"]), configuration, ...peers));
      start();
    });
    afterAll(() => lab?.[Symbol.asyncDispose]());

    const ups = (text: string) => (text.match(/ Up /g) ?? []).length;
    const routes = () => ours.run("ip", "route", "show", "proto", "108");

    test("sessions with BIRD and FRR come up over both families, with negotiated timers", async () => {
      const sessions = await until(
        "our sessions",
        () => ours.birdc("show bfd sessions"),
        (t) => ups(t) === 3 && !t.includes("1.000"),
      );
      for (const address of [bird.address, bird.addressV6])
        expect(sessions).toMatch(new RegExp(`${address} +eth0 +Up .* 0.100 +4.000`));
      await until(
        "BIRD's",
        () => bird.birdc("show bfd sessions", "bird.ctl"),
        (t) => ups(t) === 2,
      );
      await until(
        "FRR's",
        () => frr.vtysh("show bfd peers"),
        (t) => t.includes("Status: up"),
      );
      await until(
        "the routes of both",
        routes,
        (t) => t.includes("10.2.0.0/26") && t.includes("10.3.0.0/26"),
      );
    });

    test("a host that falls silent loses its routes within seconds, and has them again when it is back", async () => {
      for (const [host, network] of [
        [bird, "10.2.0.0/26"],
        [frr, "10.3.0.0/26"],
      ] as const) {
        await lab.link(`link set h${host.n} down`);
        await until(`no route to n${host.n}`, routes, (t) => !t.includes(network));
        // The hold timer alone would take another minute.
        expect(await ours.birdc("show protocols")).toContain("BFD session down");
        await lab.link(`link set h${host.n} up`);
        await until("the route again", routes, (t) => t.includes(network));
      }
    });

    test("a graceful restart of the daemon is not a failure to the peer", async () => {
      await ours.run("ip", "address", "add", "10.1.0.1/32", "dev", "lo");
      await bird.run("ip", "address", "add", "10.2.0.1/32", "dev", "lo");
      const ping = await bird.ping("10.1.0.1");
      await ours.kill("kubun");
      start();
      await until(
        "our sessions",
        () => ours.birdc("show bfd sessions"),
        (t) => ups(t) === 3,
      );
      await until(
        "the end of the restart",
        () => ours.birdc("show status"),
        (t) => t.includes("up and running"),
      );
      expect(await ping.stopAndCountLost()).toBe(0);
    });
  },
);
