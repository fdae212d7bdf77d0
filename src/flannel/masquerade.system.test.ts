import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { Nft } from "../network/nft.ts";
import { StaticTables } from "../network/static-tables.ts";
import { hosts, lacks } from "../testing/needs.ts";
import { trafficTables } from "./masquerade.ts";
import { connect, dualStack, type TestHost, TestNetwork } from "./testing.ts";
import { Vxlan } from "./vxlan/vxlan.ts";

const config = dualStack({
  type: "vxlan",
  vni: 1,
  port: 0,
  mtu: 0,
  gbp: false,
  learning: false,
  directRouting: false,
  macPrefix: "0E-2A",
});

describe.skipIf(lacks(...hosts, "nft", "curl"))("masquerade", () => {
  let network: TestNetwork;
  let hosts: [TestHost, TestHost];
  const servers: Bun.Subprocess[] = [];
  beforeAll(async () => {
    network = await TestNetwork.make([0, 1]);
    hosts = network.hosts as [TestHost, TestHost];
    // Responds with the client's address.
    const code = `Bun.serve({ port: 80, hostname: "::", fetch: (r, s) => new Response(s.requestIP(r).address.replace("::ffff:", "")) }); console.log("up")`;
    for (const netns of [network.netns, hosts[0].podNetns, hosts[1].podNetns]) {
      const server = Bun.spawn(["nsenter", `--net=${netns}`, process.execPath, "-e", code], {
        stdout: "pipe",
        stderr: "inherit",
      });
      servers.push(server);
      await server.stdout.getReader().read();
    }
    const { apply, leases } = await connect(hosts, (h) =>
      Vxlan.make({ config, external: h.external, ip: h.ip }),
    );
    await apply();
    for (const [i, host] of hosts.entries()) {
      const tables = trafficTables(config, leases[i]!, {
        masquerade: true,
        randomPorts: true,
        forward: true,
      });
      const traffic = new StaticTables(new Nft(host.prefix), () => undefined, tables);
      expect(await traffic.ensure()).toEqual(["table ip flannel-ipv4", "table ip6 flannel-ipv6"]);
      expect(await traffic.ensure()).toEqual([]);
    }
  });
  afterAll(async () => {
    for (const server of servers) server.kill("SIGKILL");
    await Promise.all(servers.map((s) => s.exited));
    await TestNetwork.disposeAll();
  });

  test("pods see each other's addresses, and the outside sees their host's", async () => {
    const [a, b] = hosts;
    // The router reaches the first host's pods, and through that host the second's.
    await network.runIpOnRouter(
      "route add 10.244.0.0/16 via 10.9.0.1",
      "route add fd44::/16 via fd09::1",
    );
    // The second host reaches a third host's pod through the first, as when hosts are attached to
    // another's bridge.
    await network.runIpOnRouter("address add 10.244.3.10/32 dev lo");
    await b.run(
      "ip",
      "route",
      "add",
      "10.244.3.0/24",
      "via",
      "10.244.1.0",
      "dev",
      "flannel.1",
      "onlink",
    );
    const outside = (url: string) => network.run("curl", "-sS", "--max-time", "30", url);
    const curl = (url: string) => ["curl", "-sS", "--max-time", "30", url] as const;
    expect({
      "pod to pod": await a.runInPod(...curl("http://10.244.2.10")),
      "pod to pod, IPv6": await a.runInPod(...curl("http://[fd44:2::10]")),
      "pod to pod, via another host": await b.runInPod(...curl("http://10.244.3.10")),
      "pod to the world": await a.runInPod(...curl("http://10.9.0.254")),
      "pod to the world, IPv6": await a.runInPod(...curl("http://[fd09::fe]")),
      "host to a remote pod": await a.run(...curl("http://10.244.2.10")),
      "host to a remote pod, IPv6": await a.run(...curl("http://[fd44:2::10]")),
      "the world to a local pod": await outside("http://10.244.1.10"),
      "the world to a local pod, IPv6": await outside("http://[fd44:1::10]"),
      "the world to a remote pod": await outside("http://10.244.2.10"),
      "the world to a remote pod, IPv6": await outside("http://[fd44:2::10]"),
    }).toEqual({
      "pod to pod": "10.244.1.10",
      "pod to pod, IPv6": "fd44:1::10",
      "pod to pod, via another host": "10.244.2.10",
      "pod to the world": a.address,
      "pod to the world, IPv6": "fd09::1",
      "host to a remote pod": "10.244.1.0",
      "host to a remote pod, IPv6": "fd44:1::",
      "the world to a local pod": "10.9.0.254",
      "the world to a local pod, IPv6": "fd09::fe",
      "the world to a remote pod": "10.244.1.0",
      "the world to a remote pod, IPv6": "fd44:1::",
    });
    expect(b.address).toBe("10.9.1.2");
  });
});
