// Clusters of three nodes over each of flannel's backends, on a machine that has
// another flannel already.
//
// @long
// @reads src/network/ src/cluster/machine/
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { eventually } from "../../../src/testing/until.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { OwnMachine } from "../support/own-machine.ts";
import { root } from "../support/tools.ts";

interface Pods {
  items: { metadata: { name: string }; spec: { nodeName: string }; status: { podIP: string } }[];
}

/** Snapshots the state that `up` may change, and that of the other flannel. */
const look = (machine: OwnMachine) =>
  machine.ok([
    "sh",
    "-c",
    "ip -o link | cut -d: -f2; ip -4 route; ip rule; ip netns; nft list tables; ls -R /run; cat /run/flannel/subnet.env",
  ]);

test("partitioned hosts cannot reach each other, lose the requested packets, and recover after heal", async () => {
  await using machine = await OwnMachine.boot();
  await using cluster = await TestCluster.up(["--nodes=3"], { machine });
  const hosts = async (command: string, ...args: string[]) => {
    const r = await cluster.kubun(["hosts", command, `--data-dir=${cluster.dataDir}`, ...args]);
    expect(r, r.stderr).toMatchObject({ code: 0 });
    return r.stdout;
  };
  const all = JSON.parse(await hosts("list", "-o", "json")) as {
    name: string;
    address: string;
    faults: string[];
  }[];
  const [first, second, third] = all.map((h) => h.name) as [string, string, string];
  /** How many of 20 packets are answered. */
  const answered = async (from: string, to: string) => {
    const ping = [
      "busybox",
      "ping",
      "-q",
      "-c",
      "20",
      "-i",
      "0.02",
      "-W",
      "1",
      all.find((h) => h.name === to)!.address,
    ];
    const { stdout } = await cluster.kubun([
      "hosts",
      "exec",
      `--data-dir=${cluster.dataDir}`,
      from,
      "--",
      ...ping,
    ]);
    return Number(/(\d+) packets received/.exec(stdout)![1]);
  };

  await hosts("partition", second, third);
  expect(
    await Promise.all([answered(second, third), answered(third, second), answered(second, first)]),
  ).toEqual([0, 0, 20]);
  await hosts("heal");
  // Both have cached the other's address as unreachable, and resolve it again a second later.
  await until(
    "the hosts to find each other again",
    async () => (await answered(second, third)) === 20,
  );

  await hosts("partition", "--one-way", first, second);
  const faults = (JSON.parse(await hosts("list", "-o", "json")) as typeof all).map((h) => h.faults);
  expect(faults).toEqual([[`can't send to ${second}`], [`hears nothing of ${first}`], []]);
  expect(await Promise.all([answered(second, first), answered(third, first)])).toEqual([0, 20]);

  await hosts("heal");
  await hosts("netem", second, "--loss", "100%", "--rate", "10mbit");
  expect(await Promise.all([answered(third, second), answered(third, first)])).toEqual([0, 20]);
  expect(await hosts("exec", second, "--", "tc", "qdisc", "show", "dev", "eth0")).toContain(
    "rate 10Mbit",
  );
});

/** Bytes that a backend takes of the uplink's MTU. */
const overhead = { "host-gw": 0, vxlan: 50, udp: 28 };

describe.each(["vxlan", "host-gw", "udp"] as const)("flannel over %s", (backend) => {
  test("pods of three nodes reach each other and a service, and down leaves another flannel alone", async () => {
    await using machine = await OwnMachine.boot();
    // As kube-flannel has it, with its usual number and port.
    await machine.ok([
      "ip",
      "link",
      "add",
      "flannel.1",
      "type",
      "vxlan",
      "id",
      "1",
      "dstport",
      "8472",
      "local",
      machine.address,
      "dev",
      "eth0",
    ]);
    await machine.ok([
      "sh",
      "-c",
      "mkdir /run/flannel /run/netns && echo FLANNEL_MTU=1450 > /run/flannel/subnet.env",
    ]);
    await machine.ok(["ip", "link", "set", "eth0", "mtu", "1460"]);
    const before = await look(machine);
    {
      await using cluster = await TestCluster.up(
        ["--nodes=3", "--network=flannel", `--flannel-backend=${backend}`],
        { machine },
      );
      await cluster.kubectl(["apply", "-f", join(root, "examples/hello")]);
      await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=100s"]);
      const { items } = await cluster.json<Pods>(["get", "pods", "-l", "app=hello"]);
      expect(new Set(items.map((p) => p.spec.nodeName)).size).toBe(3);
      // Red Hat's distributions use strict reverse path filtering, which drops asymmetric traffic.
      const strict = "for f in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 1 > $f; done";
      for (const inside of [
        [],
        ...[2, 3].map((n) => ["ip", "netns", "exec", `kubun-${cluster.state.id}-node${n}`]),
      ])
        await machine.ok([...inside, "sh", "-c", strict]);
      const port = await cluster.kubectl([
        "get",
        "service",
        "hello",
        "-o",
        "jsonpath={.spec.ports[0].nodePort}",
      ]);
      const nodes = await cluster.kubectl([
        "get",
        "nodes",
        "-o",
        "jsonpath={.items[*].status.addresses[0].address}",
      ]);
      const services = [
        "http://hello/",
        ...nodes.split(" ").map((node) => `http://${node}:${port}/`),
      ];
      const urls = [...items.map((p) => `http://${p.status.podIP}:8080/`), ...services];
      // A body of many packets, each as large as the way takes them.
      const ask = `const body = "x".repeat(300_000);
        for (const url of ${JSON.stringify(urls)}) console.log((await (await fetch(url, { method: "POST", body })).text()).trim());
        console.log(require("fs").readFileSync("/sys/class/net/eth0/mtu", "utf8").trim());`;
      for (const client of items) {
        await eventually(async () => {
          const lines = (
            await cluster.kubectl(["exec", client.metadata.name, "--", "bun", "-e", ask], {
              timeout: 20_000,
            })
          )
            .trim()
            .split("\n");
          expect(lines.slice(0, 3)).toEqual(items.map((p) => `Hello from ${p.metadata.name}`));
          for (const line of lines.slice(3, -1)) expect(line).toStartWith("Hello from hello-");
          expect(lines.slice(7)).toEqual([String(1460 - overhead[backend])]);
        });
      }
      // The only ways to other hosts are flannel's own.
      const routes = (
        await machine.ok(["ip", "route", "show", "root", cluster.state.podCidr])
      ).split("\n");
      const ways = routes.filter((route) => route.includes(" via "));
      expect(ways).toHaveLength(backend === "udp" ? 0 : 2);
      for (const way of ways) expect(way).toContain("proto 107");
      // down has to do without what died.
      await machine.ok(["kill", "-9", String(cluster.state.pid)]);
    }
    expect(await look(machine)).toBe(before);
  });
});
