// Dual-stack and IPv6-only clusters.
//
// @slow-variants containerd
// @long
// @reads src/network/ src/proxy/ src/runtime/cni/
import { expect, test } from "bun:test";
import { isIP } from "node:net";
import { join } from "node:path";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";
import { Admin, buildBoxOn, webPod } from "../support/joined.ts";
import { OwnMachine } from "../support/own-machine.ts";
import { root } from "../support/tools.ts";

const v6 = { pods: "fd00:10:244::/56", services: "fd00:10:96::/112" };

const TITLE =
  "on %s pods reach each other and a Service over both families, and down leaves IPv6 as it was";

test.each([
  ["one node", []],
  ["three nodes", ["--nodes=3"]],
  ["three nodes with flannel's vxlan", ["--nodes=3", "--network=flannel"]],
])(TITLE, checkCluster);

test.skipIf(lacks(exhaustive)).each([
  [
    "three nodes with flannel's host-gw",
    ["--nodes=3", "--network=flannel", "--flannel-backend=host-gw"],
  ],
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
      [
        ...flags,
        `--pod-cidr=10.244.0.0/16,${v6.pods}`,
        `--service-cidr=10.96.0.0/16,${v6.services}`,
      ],
      { machine },
    );
    await cluster.kubectl(["apply", "-f", join(root, "examples/hello")]);
    await cluster.kubectl([
      "patch",
      "service",
      "hello",
      "-p",
      '{"spec":{"ipFamilyPolicy":"RequireDualStack"}}',
    ]);
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=100s"]);
    const { spec } = await cluster.json<{ spec: { clusterIPs: string[] } }>([
      "get",
      "service",
      "hello",
    ]);
    const { items } = await cluster.json<{
      items: {
        metadata: { name: string };
        spec: { nodeName: string };
        status: { podIPs: { ip: string }[] };
      }[];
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
    await eventually(async () => {
      const answers = (
        await cluster.kubectl(["exec", client!.metadata.name, "--", "bun", "-e", ask], {
          timeout: 20_000,
        })
      )
        .trim()
        .split("\n");
      expect(answers.slice(0, 2)).toEqual([
        expect.stringMatching(/^Hello from hello-/),
        expect.stringMatching(/^Hello from hello-/),
      ]);
      expect(answers.slice(2)).toEqual(Array(2).fill(`Hello from ${other!.metadata.name}`));
      // From the machine, which has no other way to IPv6.
      expect(
        await machine.ok(["curl", "-gsS", "--max-time", "5", `http://[${spec.clusterIPs[1]}]/`]),
      ).toStartWith("Hello from hello-");
    });
  }
  expect(await look()).toBe(before);
}

const ONLY =
  "an IPv6-only cluster on %s has DNS, Services, the API and policies, and down leaves IPv6 as it was";

test.each([["the default network", []]])(ONLY, checkIPv6Only);

test.skipIf(lacks(exhaustive)).each([
  ["Flannel's vxlan", ["--network=flannel"]],
  ["Flannel's host-gw", ["--network=flannel", "--flannel-backend=host-gw"]],
  ["Flannel's udp", ["--network=flannel", "--flannel-backend=udp"]],
  ["Calico", ["--network=calico"]],
])(`in test:all, ${ONLY}`, checkIPv6Only);

async function checkIPv6Only(_title: string, flags: readonly string[]): Promise<void> {
  await using machine = await OwnMachine.boot();
  const look = () =>
    machine.ok([
      "sh",
      "-c",
      "ip -6 route; nft list tables; grep -H . /proc/sys/net/ipv6/conf/*/forwarding",
    ]);
  const before = await look();
  {
    await using cluster = await TestCluster.up(["--ipv6-only", "--nodes=2", ...flags], { machine });
    await cluster.kubectl(["apply", "-f", join(root, "examples/hello")]);
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=100s"]);
    const addresses =
      "{.items[*].status.podIPs[*].ip} {.items[*].status.hostIPs[*].ip} {.items[*].spec.clusterIPs[*]}";
    const all = (
      await cluster.kubectl(["get", "pods,services", "-o", `jsonpath=${addresses}`])
    ).split(" ");
    expect(all.map((address) => isIP(address))).toEqual(Array(8).fill(6));
    const { items } = await cluster.json<{
      items: {
        metadata: { name: string };
        spec: { nodeName: string };
        status: { podIP: string };
      }[];
    }>(["get", "pods"]);
    const client = items.find(({ spec }) => spec.nodeName.endsWith("-2"))!;
    const other = items.find(({ spec }) => spec.nodeName !== client.spec.nodeName)!;
    const get = async (url: string): Promise<string> => {
      const options = `{ signal: AbortSignal.timeout(3000), tls: { ca: Bun.file("/var/run/secrets/kubernetes.io/serviceaccount/ca.crt") } }`;
      const program = `console.log(await fetch("${url}", ${options}).then((r) => r.text(), (e) => e.name))`;
      return (
        await cluster.kubectl(["exec", client.metadata.name, "--", "bun", "-e", program], {
          timeout: 20_000,
        })
      ).trim();
    };
    const direct = `http://[${other.status.podIP}]:8080/`;
    await until(
      "a route between the nodes",
      async () => (await get(direct)) === `Hello from ${other.metadata.name}`,
    );
    await eventually(async () =>
      expect(await get("http://hello/")).toStartWith("Hello from hello-"),
    );
    await eventually(async () => expect(await get("https://[fd00:10:96::1]/livez")).toBe("ok"));
    const policy = {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "deny" },
      spec: { podSelector: {} },
    };
    await cluster.kubectl(["apply", "-f", "-"], { stdin: JSON.stringify(policy) });
    await until(
      "the policy to deny the connection",
      async () => (await get(direct)) === "TimeoutError",
    );
  }
  expect(await look()).toBe(before);
}

test.skipIf(lacks(exhaustive)).each([
  ["the default network", ""],
  ["Flannel", "--network flannel"],
  ["Calico", "--network calico"],
])(
  "in test:all, a machine without IPv4 joins an IPv6-only cluster on %s",
  async (_title, flags) => {
    await using network = await TestNetwork.create();
    const [one, two] = [await network.host("one"), await network.host("two")];
    for (const host of [one, two]) await host.sh("ip -4 address flush dev eth0");
    const admin = new Admin(one);
    await one.sh(`kubun up --name test --detach --service-cidr fd00:96::/112 ${flags}`);
    await buildBoxOn(one);
    await two.sh(await admin.joinLine());
    await admin.apply(webPod("a", "one"), webPod("b", "two"));
    await admin.untilPodsReady();
    for (const pod of ["a", "b"])
      await admin.kubectl(
        "expose",
        "pod",
        pod,
        `--name=to-${pod}`,
        "--port=80",
        "--target-port=8080",
      );
    expect(await admin.kubectl("get", "pod", "b", "-o", "jsonpath={.status.hostIP}")).toBe(
      two.addressV6,
    );
    for (const pod of ["a", "b"])
      expect(await admin.fetchFrom(pod, "http://to-a", "http://to-b")).toEqual(["a", "b"]);
    expect(
      (
        await admin.kubectl(
          "exec",
          "b",
          "--",
          "sh",
          "-c",
          "timeout 20 wget -qO- http://to-a/large | wc -c",
        )
      ).trim(),
    ).toBe("1000000");
    await two.sh("kubun leave");
    await one.sh("kubun down --name test --purge");
  },
);
