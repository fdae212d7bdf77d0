// A cluster with networks of both families.
import { expect, test } from "bun:test";
import { join } from "node:path";
import { exhaustive, lacks } from "../../src/testing/needs.ts";
import { TestCluster } from "./support/cluster.ts";
import { OwnMachine } from "./support/own-machine.ts";
import { root } from "./support/tools.ts";

const v6 = { pods: "fd00:10:244::/56", services: "fd00:10:96::/112" };

const TITLE = "on %s pods reach each other and a Service over both families, and down leaves IPv6 as it was";

test.each([
  ["one node", []],
  ["three nodes", ["--nodes=3"]],
  ["three nodes with flannel's vxlan", ["--nodes=3", "--network=flannel"]],
])(TITLE, checkCluster);

test.skipIf(lacks(exhaustive)).each([
  ["three nodes with flannel's host-gw", ["--nodes=3", "--network=flannel", "--flannel-backend=host-gw"]],
  ["three nodes with flannel's udp", ["--nodes=3", "--network=flannel", "--flannel-backend=udp"]],
])(`in test:all, ${TITLE}`, checkCluster);

async function checkCluster(_title: string, flags: readonly string[]): Promise<void> {
  await using machine = await OwnMachine.boot();
  const look = () =>
    machine.ok([
      "sh",
      "-c",
      "ip -6 route; nft list tables; grep -H . /proc/sys/net/ipv6/conf/*/accept_ra /proc/sys/net/ipv6/conf/*/forwarding",
    ]);
  const before = await look();
  {
    await using cluster = await TestCluster.up(
      [...flags, `--pod-cidr=10.244.0.0/16,${v6.pods}`, `--service-cidr=10.96.0.0/16,${v6.services}`],
      { machine },
    );
    await cluster.kubectl(["apply", "-f", join(root, "examples/hello")]);
    await cluster.kubectl(["patch", "service", "hello", "-p", '{"spec":{"ipFamilyPolicy":"RequireDualStack"}}']);
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=60s"]);
    const { spec } = await cluster.json<{ spec: { clusterIPs: string[] } }>(["get", "service", "hello"]);
    const { items } = await cluster.json<{
      items: { metadata: { name: string }; spec: { nodeName: string }; status: { podIPs: { ip: string }[] } }[];
    }>([...["get", "pods", "-l", "app=hello"]]);
    const [client, other] = items;
    expect(new Set(items.map((p) => p.spec.nodeName)).size).toBe(flags.length > 0 ? 3 : 1);
    const addresses = [...spec.clusterIPs, ...other!.status.podIPs.map(({ ip }) => `${ip}:8080`)];
    expect(addresses.map((a) => a.startsWith("fd00:10:"))).toEqual([false, true, false, true]);
    const urls = [
      spec.clusterIPs[0],
      `[${spec.clusterIPs[1]}]`,
      `${other!.status.podIPs[0]!.ip}:8080`,
      `[${other!.status.podIPs[1]!.ip}]:8080`,
    ];
    const ask = `for (const url of ${JSON.stringify(urls)}) console.log((await (await fetch("http://" + url)).text()).trim())`;
    const answers = (await cluster.kubectl(["exec", client!.metadata.name, "--", "bun", "-e", ask], { timeout: 20_000 }))
      .trim()
      .split("\n");
    expect(answers.slice(0, 2)).toEqual([expect.stringMatching(/^Hello from hello-/), expect.stringMatching(/^Hello from hello-/)]);
    expect(answers.slice(2)).toEqual(Array(2).fill(`Hello from ${other!.metadata.name}`));
    // From the machine, which has no other way to IPv6.
    expect(await machine.ok(["curl", "-gsS", "--max-time", "5", `http://[${spec.clusterIPs[1]}]/`])).toStartWith("Hello from hello-");
  }
  expect(await look()).toBe(before);
}
