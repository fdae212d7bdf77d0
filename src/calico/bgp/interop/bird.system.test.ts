import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { lacks } from "../../../testing/needs.ts";
import { eventually } from "../../../testing/until.ts";
import { sendCommand } from "../control/client.ts";
import { nodeStatus } from "../control/node-status.ts";
import { calico, documents, type Host, Lab, node, until } from "./testing.ts";

const secret = JSON.stringify({
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name: "bgp" },
  stringData: { key: "s3cret" },
});
const password = { secretKeyRef: { name: "bgp", key: "key" } };

describe.skipIf(lacks("root", "ip", "nsenter", "bird", "birdc", "ping", "curl"))(
  "with BIRD",
  () => {
    let lab: Lab;
    let ours: Host;
    let bird: Host;
    beforeAll(async () => {
      lab = await Lab.make(2);
      [ours, bird] = lab.hosts as [Host, Host];
      // Addresses of "pods", which answer pings.
      await ours.run("ip", "address", "add", "10.1.0.1/32", "dev", "lo");
      await bird.run("ip", "address", "add", "10.2.0.1/32", "dev", "lo");
    });
    afterAll(() => lab?.[Symbol.asyncDispose]());

    // BIRD delays its own connection, because a collision can end a session.
    const birdConfig = `
    protocol direct { ipv4; ipv6; }
    protocol kernel k4 { ipv4 { export where source = RTS_BGP; }; persist; graceful restart; }
    protocol kernel k6 { ipv6 { export where source = RTS_BGP; }; persist; graceful restart; }
    protocol static s4 { ipv4; route 10.2.0.0/26 blackhole { bgp_community.add((64512,7)); bgp_large_community.add((64512,1,2)); bgp_med = 50; }; route 0.0.0.0/0 blackhole; }
    protocol static s6 { ipv6; route fd02::/122 blackhole; }
    template bgp peer { graceful restart on; graceful restart time 60; connect delay time 5; connect retry time 1; error wait time 1,2; }
    protocol bgp b4 from peer {
      local 10.9.0.2 as 64512; neighbor 10.9.0.1 as 64512; password "s3cret";
      ipv4 { import all; export where source = RTS_STATIC; next hop self; add paths on; };
    }
    protocol bgp b6 from peer {
      local fd09::2 as 64512; neighbor fd09::1 as 64512; ttl security on;
      ipv6 { import all; export where source = RTS_STATIC; next hop self; };
    }`;
    const resources = () =>
      documents(
        ...[node(ours, ["10.1.0.0/26", "fd01::/122"]), secret],
        ...["10.0.0.0/12", "fd01::/64"].map((cidr, i) => calico("IPPool", `p${i}`, { cidr })),
        calico("BGPConfiguration", "default", {
          prefixAdvertisements: [{ cidr: "10.1.0.0/16", communities: ["64512:9", "64512:8:7"] }],
        }),
        calico("BGPPeer", "b4", {
          peerIP: bird.address,
          asNumber: 64_512,
          password,
          maxRestartTime: "60s",
        }),
        calico("BGPPeer", "b6", {
          peerIP: bird.addressV6,
          asNumber: 64_512,
          ttlSecurity: 1,
          maxRestartTime: "60s",
        }),
      );
    const isUp = (text: string) => (text.match(/Established/g) ?? []).length === 2;
    const kernel = async (host: Host) =>
      `${await host.run("ip", "route")}${await host.run("ip", "-6", "route")}`;

    test("sessions come up with a password and TTL security, and routes go both ways with their attributes", async () => {
      bird.bird(birdConfig);
      ours.kubun(resources(), "--metrics-port=9101");
      await until("sessions", () => ours.birdc("show protocols"), isUp);
      const learned = await until(
        "BIRD's routes",
        () => ours.birdc("show route all"),
        (t) => t.includes("10.2.0.0/26") && t.includes("fd02::/122"),
      );
      for (const line of [
        "BGP.community: (64512,7)",
        "BGP.large_community: (64512, 1, 2)",
        "BGP.med: 50",
        "BGP.next_hop: 10.9.0.2",
      ])
        expect(learned).toContain(line);
      const output = await until(
        "our routes",
        () => bird.birdc("show route all", "bird.ctl"),
        (t) => t.includes("10.1.0.0/26") && t.includes("fd01::/122"),
      );
      for (const line of [
        "BGP.community: (64512,9)",
        "BGP.large_community: (64512, 8, 7)",
        "BGP.local_pref: 2147482623",
        "BGP.next_hop: fd09::1",
      ])
        expect(output).toContain(line);
      await until(
        "routes in our kernel",
        () => kernel(ours),
        (t) => t.includes("10.2.0.0/26 via 10.9.0.2") && t.includes("fd02::/122 via fd09::2"),
      );
      await until(
        "routes in BIRD's kernel",
        () => kernel(bird),
        (t) => t.includes("10.1.0.0/26 via 10.9.0.1") && t.includes("fd01::/122 via fd09::1"),
      );
    });

    test("birdc shows exported, received and filtered routes", async () => {
      const networks = async (command: string) =>
        Array.from((await ours.birdc(command)).matchAll(/^[\da-f.:]+\/\d+/gm), ([text]) => text);
      expect(await networks("show route export Global_10_9_0_2")).toEqual(["10.1.0.0/26"]);
      expect(await networks("show route primary protocol Global_10_9_0_2")).toEqual([
        "10.2.0.0/26",
      ]);
      expect(await networks("show route for 10.2.0.9")).toEqual(["10.2.0.0/26"]);
      expect(await networks("show route filtered")).toEqual(["0.0.0.0/0"]);
      const counted = await ours.birdc("show route count");
      expect(counted).toContain("2 of 2 routes for 2 networks in table master4");
      expect(await ours.birdc("show route 10.0.0.0/8 count")).toContain("0 of 0 routes");
    });

    test("a pod with a borrowed address is advertised individually", async () => {
      await ours.run("ip", "route", "add", "10.8.0.5", "dev", "eth0", "scope", "link");
      await until(
        "its route",
        () => bird.birdc("show route", "bird.ctl"),
        (t) => t.includes("10.8.0.5/32"),
      );
      await ours.run("ip", "route", "delete", "10.8.0.5");
      await until(
        "its end",
        () => bird.birdc("show route", "bird.ctl"),
        (t) => !t.includes("10.8.0.5/32"),
      );
    });

    test("metrics count peers and routes", async () => {
      const text = await ours.run("curl", "-s", "http://127.0.0.1:9101/metrics");
      for (const line of [
        'bgp_peers{status="Established"} 2',
        'bgp_routes_imported{ip_version="4"} 2',
        'bgp_kernel_routes{ip_version="6"} 2',
      ])
        expect(text).toContain(`${line}\n`);
      expect(await ours.run("curl", "-s", "http://127.0.0.1:9101/readyz")).toBe("ok");
    });

    test("calicoctl's table is the same for our socket and BIRD's", async () => {
      const table = nodeStatus(await sendCommand(join(ours.dir, "kubun.ctl"), "show protocols"));
      expect(table).toMatch(/\| 10\.9\.0\.2 +\| global +\| up +\| [\d:.]+ \| Established \|/);
      expect((await sendCommand(join(bird.dir, "bird.ctl"), "show protocols")).join()).toContain(
        "b4 ",
      );
      await expect(sendCommand(join(bird.dir, "bird.ctl"), "show nonsense")).rejects.toThrow(
        "syntax error",
      );
    });

    test("either side sends its routes again when it is asked to", async () => {
      const updates = async (socket: string, name: string) =>
        (await bird.birdc(`show protocols all ${name}`, socket)).match(
          /Import updates:\s+(\d+)/,
        )?.[1];
      const before = Number(await updates("bird.ctl", "b4"));
      expect(await bird.birdc("reload in b4", "bird.ctl")).toContain("b4: reloading");
      await until(
        "an update from us",
        () => updates("bird.ctl", "b4"),
        (n) => Number(n) > before,
      );
      expect(await ours.birdc("reload Global_10_9_0_2")).toContain("reloading");
      expect(await ours.birdc("show protocols")).toSatisfy(isUp);
    });

    test("BIRD restarts without a lost packet", async () => {
      const ping = await ours.ping("10.2.0.1");
      await bird.kill("bird");
      await until(
        "the end of a session",
        () => ours.birdc("show protocols"),
        (t) => !isUp(t),
      );
      bird.bird(birdConfig, "-R");
      await until("new sessions", () => ours.birdc("show protocols"), isUp);
      await until(
        "fresh routes",
        () => ours.log("kubun"),
        (t) => (t.match(/session established/g) ?? []).length === 4,
      );
      expect(await ping.stopAndCountLost()).toBe(0);
    });

    test("we restart without a lost packet", async () => {
      const ping = await bird.ping("10.1.0.1");
      await ours.kill("kubun");
      ours.kubun(resources());
      await until("new sessions", () => ours.birdc("show protocols"), isUp);
      await until(
        "the end of the restart",
        () => ours.birdc("show status"),
        (t) => t.includes("up and running"),
      );
      expect(await ping.stopAndCountLost()).toBe(0);
    });

    test("shutdown communications are sent and shown by both sides", async () => {
      await ours.birdc('disable Global_10_9_0_2 "new kernel"');
      await until(
        "our words",
        () => bird.birdc("show protocols", "bird.ctl"),
        (t) => /b4 .*Administrative shutdown/.test(t),
      );
      await eventually(async () => expect(await bird.log("bird")).toContain("new kernel"));
      await ours.birdc("enable Global_10_9_0_2");
      await until("the session", () => ours.birdc("show protocols"), isUp);
      await bird.birdc('disable b4 "lunch"', "bird.ctl");
      await until(
        "BIRD's words",
        () => ours.birdc("show protocols"),
        (t) => t.includes('Received: Administrative shutdown ("lunch")'),
      );
    });
  },
);
