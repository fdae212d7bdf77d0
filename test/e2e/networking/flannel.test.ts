// Our flannel beside upstream's flanneld: either is a host of the other's
// network, with pods that reach each other.
//
// @long
// @reads src/flannel/ src/components/flannel/ src/cmd/components/flannel.ts
import { describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { lacks, type Need } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program, TestCluster, until } from "../support/cluster.ts";
import { LabApi } from "../support/flannel/api.ts";
import { BareHost, checksum } from "../support/flannel/bare-host.ts";
import { flanneld, upstreamFlanneld } from "../support/flannel/flanneld.ts";
import { Lab, type LabHost, type LabPod } from "../support/flannel/hosts.ts";
import { confined, type Joined, NETWORK, Net, type Program } from "../support/flannel/net.ts";
import { LabStore, type StoreKind } from "../support/flannel/store.ts";
import { kubectlOnPath, root } from "../support/tools.ts";

const ours: Program = { name: "ours", command: [...program, "flannel"] };
const theirs: Program = { name: "flanneld", command: [flanneld], needs: [upstreamFlanneld] };
const beside = test.skipIf(lacks(upstreamFlanneld));

const backends = ["udp", "vxlan", "host-gw"] as const;

/** What pods may have of a link's 1500 bytes. */
const mtu: Record<(typeof backends)[number], string> = {
  udp: "1472",
  vxlan: "1450",
  "host-gw": "1500",
};

async function allReach(
  pods: readonly LabPod[],
  families: readonly ("address" | "addressV6")[] = ["address"],
): Promise<void> {
  for (const from of pods)
    for (const to of pods)
      if (from !== to) for (const family of families) await from.reaches(to[family]!);
}

const stores: { kind: StoreKind; title: string; needs?: Need[] }[] = [
  { kind: "etcd", title: "Debian's etcd", needs: ["etcd"] },
  { kind: "kubun", title: "our store" },
];

for (const { kind, title, needs = [] } of stores) {
  describe.skipIf(lacks(...needs))(`over ${title}`, () => {
    for (const type of backends)
      beside(`pods of both reach each other with ${type}, whichever was there first`, async () => {
        await using net = await Net.open(kind, { Backend: { Type: type } });
        const joined = [
          await net.join("a", ours),
          await net.join("b", theirs),
          await net.join("c", ours),
        ];
        const leases = await net.store.leases();
        for (const { host } of joined) {
          const { FLANNEL_SUBNET, ...rest } = host.subnet();
          expect(rest).toEqual({
            FLANNEL_NETWORK: NETWORK,
            FLANNEL_MTU: mtu[type],
            FLANNEL_IPMASQ: "false",
          });
          expect(leases[FLANNEL_SUBNET!.replace(".1/", ".0-")]).toMatchObject({
            PublicIP: host.address,
          });
        }
        const pods = await Promise.all(joined.map(({ host }) => host.pod()));
        const [a, b, c] = pods as [LabPod, LabPod, LabPod];
        await allReach(pods);
        const right = { got: net.lab.page.sum, sent: net.lab.page.sum };
        expect(await a.exchanges(b.address!)).toEqual(right);
        expect(await b.exchanges(c.address!)).toEqual(right);
        if (type === "udp") {
          // Packet by packet, as the kernel gives them where it has no segments of many.
          for (const i of [0, 2])
            await joined[i]!.host.ok(["ip", "link", "set", "flannel0", "gso_max_segs", "1"]);
          expect(await a.exchanges(b.address!)).toEqual(right);
          expect(await b.exchanges(c.address!)).toEqual(right);
        }
        // Three pieces, which the other end puts together.
        expect(await a.pings(b.address!, 4000)).toBe(true);
        expect(await b.pings(c.address!, 4000)).toBe(true);
        // Pods that do not know the network's MTU learn it by ICMP.
        const [large, alsoLarge] = [
          await joined[0]!.host.pod(1500),
          await joined[1]!.host.pod(1500),
        ];
        expect(await large.exchanges(alsoLarge.address!)).toEqual(right);
      });
  });
}

for (const type of backends)
  beside(
    `with ${type}, either is killed and started again, and takes the other's place`,
    async () => {
      await using net = await Net.open("kubun", { Backend: { Type: type } });
      const joined = [await net.join("a", ours), await net.join("b", theirs)];
      const pods = await Promise.all(joined.map(({ host }) => host.pod()));
      await allReach(pods);
      for (const [one, other] of [
        [joined[0]!, theirs],
        [joined[1]!, ours],
      ] as const) {
        const before = one.host.subnet();
        for (const [signal, next] of [
          ["SIGKILL"],
          ["SIGTERM", other],
          ["SIGKILL", one.program],
        ] as const) {
          const code = await one.flannel.end(signal);
          if (signal === "SIGTERM") expect(code).toBe(0);
          // The kernel carries packets by itself, where there is no program in between.
          if (type !== "udp") expect(await pods[0]!.pings(pods[1]!.address!)).toBe(true);
          await one.start(next);
          expect(one.host.subnet()).toEqual(before);
          await allReach(pods);
        }
      }
    },
  );

beside("a lease that ends takes the way there with it, until its host has one again", async () => {
  await using net = await Net.open("kubun", { Backend: { Type: "vxlan" } });
  const [a, b] = [await net.join("a", ours), await net.join("b", theirs)];
  const pods = await Promise.all([a.host.pod(), b.host.pod()]);
  await allReach(pods);
  const subnet = ({ host }: Joined) => host.subnet().FLANNEL_SUBNET!.replace(".1/", ".0-");
  const routes = () => a.host.ok(["ip", "route"]);

  await net.store.expire(subnet(b));
  await b.flannel.ends();
  await until("no way to b", async () => !(await routes()).includes(subnet(b).replace("-", "/")));
  await b.start();
  await allReach(pods);

  await net.store.expire(subnet(a));
  await until("the lease of a to be back", async () => subnet(a) in (await net.store.leases()));
  await allReach(pods);
});

beside("--ip-masq hides pods from all but pods", async () => {
  for (const type of backends) {
    await using net = await Net.open("kubun", { Backend: { Type: type } });
    await net.lab.serve();
    const joined = [
      await net.join("a", ours, "--ip-masq"),
      await net.join("b", theirs, "--ip-masq"),
    ];
    const pods = await Promise.all(joined.map(({ host }) => host.pod()));
    await allReach(pods);
    for (const [i, { host }] of joined.entries()) {
      const [pod, other] = [pods[i]!, pods[1 - i]!];
      expect(host.subnet().FLANNEL_IPMASQ).toBe("true");
      expect(await pod.seenAs(net.lab.address)).toBe(host.address);
      expect(await pod.seenAs(other.address!)).toBe(pod.address!);
    }
  }
});

for (const peer of [ours, theirs])
  test.skipIf(lacks(...(peer.needs ?? [])))(
    `a firewall that forwards nothing, as Docker sets it, lets pods through: ${peer.name}`,
    async () => {
      await using net = await Net.open("kubun", {
        Backend: { Type: "host-gw" },
        EnableIPv6: true,
        IPv6Network: "fd00:5::/48",
      });
      const pods: LabPod[] = [];
      for (const [name, program] of Object.entries({ a: ours, b: peer })) {
        const host = await net.lab.host(name);
        for (const family of ["ip", "ip6"]) {
          await host.ok(["nft", "add", "table", family, "filter"]);
          await host.ok([
            "nft",
            "add",
            "chain",
            family,
            "filter",
            "FORWARD",
            "{ type filter hook forward priority filter; policy drop; }",
          ]);
        }
        await host.flannel(program.command, [`--etcd-endpoints=${net.store.endpoint}`]);
        pods.push(await host.pod());
      }
      await allReach(pods, ["address", "addressV6"]);
      // Docker may start later, or another program may flush the chain.
      // The repair can come before the ping.
      await eventually(async () => {
        await net.lab.hosts[0]!.ok(["nft", "flush", "chain", "ip", "filter", "FORWARD"]);
        expect(await pods[0]!.pings(pods[1]!.address!)).toBe(false);
      });
      await allReach(pods);
    },
  );

for (const flannel of [ours, theirs])
  test.skipIf(lacks(...(flannel.needs ?? [])))(
    `a datagram of udp is one packet of a pod: ${flannel.name}`,
    async () => {
      await using net = await Net.open("kubun", { Backend: { Type: "udp" } });
      const { host } = await net.join("a", confined(flannel));
      const far = await net.lab.host("b");
      await net.store.ctl(
        "put",
        "/coreos.com/network/subnets/10.5.200.0-24",
        JSON.stringify({ PublicIP: far.address, PublicIPv6: null }),
      );
      const pod = await host.pod();
      await using wire = await BareHost.listen(far, 8285);
      const bytes = (address: string) => Buffer.from(address.split(".").map(Number));
      const packetOf = (data: Buffer) => ({
        version: data[0]! >> 4,
        length: data.readUInt16BE(2),
        ttl: data[8],
        protocol: data[9],
        from: data.subarray(12, 16),
        to: data.subarray(16, 20),
        sum: checksum(data.subarray(0, 20)),
      });
      const addresses = { from: bytes(pod.address!), to: bytes("10.5.200.5") };

      const pinging = pod.run([
        "busybox",
        "ping",
        "-c",
        "1",
        "-W",
        "10",
        "-s",
        "24",
        "-p",
        "ab",
        "10.5.200.5",
      ]);
      const echo = await wire.receive();
      expect({ from: echo.from, port: echo.port, bytes: echo.data.length }).toEqual({
        from: host.address,
        port: 8285,
        bytes: 52,
      });
      // The pod's host takes one from the TTL where it forwards the packet, and flannel another.
      expect(packetOf(echo.data)).toEqual({
        version: 4,
        length: 52,
        ttl: 62,
        protocol: 1,
        ...addresses,
        sum: 0,
      });
      expect(echo.data.subarray(-20)).toEqual(Buffer.alloc(20, 0xab));
      // The answer: addresses swapped, which changes no checksum, and the other type.
      const answer = Buffer.from(echo.data);
      answer.set(addresses.to, 12);
      answer.set(addresses.from, 16);
      answer[20] = 0;
      answer.writeUInt16BE(0, 22);
      answer.writeUInt16BE(checksum(answer.subarray(20)), 22);
      await wire.send({ from: host.address, port: 8285, data: answer });
      expect((await pinging).code).toBe(0);

      // The kernel leaves checksums of TCP to devices that offer to make them.
      const connecting = pod.run(["curl", "-s", "--max-time", "1", "http://10.5.200.5/"]);
      const { data: syn } = await wire.receive();
      expect(packetOf(syn)).toEqual({
        version: 4,
        length: syn.length,
        ttl: 62,
        protocol: 6,
        ...addresses,
        sum: 0,
      });
      const segment = syn.subarray(20);
      expect(
        checksum(addresses.from, addresses.to, Buffer.from([0, 6, 0, segment.length]), segment),
      ).toBe(0);
      await connecting;
    },
  );

const familyCases = [
  { title: "IPv4", config: { Network: "10.244.0.0/16" }, reach: ["address"] },
  {
    title: "IPv6",
    config: { EnableIPv4: false, EnableIPv6: true, IPv6Network: "2001:db8:42::/56" },
    reach: ["addressV6"],
  },
  {
    title: "both families",
    config: { Network: "10.244.0.0/16", EnableIPv6: true, IPv6Network: "2001:db8:42::/56" },
    reach: ["address", "addressV6"],
  },
] as const;

for (const { title, config, reach } of familyCases)
  for (const type of backends.filter((t) => t !== "udp" || title === "IPv4"))
    beside(
      `with leases from nodes, the arguments of the DaemonSet do for both: ${type}, ${title}`,
      async () => {
        await using lab = await Lab.open();
        const store = new LabStore(lab, "kubun");
        await store.start();
        const subnets = (i: number) => [
          ...("Network" in config ? [`10.244.${i}.0/24`] : []),
          ...("IPv6Network" in config ? [`2001:db8:42:${i}::/64`] : []),
        ];
        const netConf = { ...config, Backend: { Type: type } };
        const api = await LabApi.start(lab, store, netConf, {
          a: subnets(0),
          b: subnets(1),
          c: subnets(2),
        });
        const pods: LabPod[] = [];
        for (const [name, { command }] of Object.entries({
          a: confined(ours),
          b: confined(theirs),
          c: confined(ours),
        })) {
          const host = await lab.host(name);
          await host.flannel(command, ["--ip-masq", "--kube-subnet-mgr"], api.envOf(name));
          pods.push(await host.pod());
        }
        await allReach(pods, reach);
      },
    );

for (const type of backends)
  for (const peer of [ours, theirs])
    test.skipIf(lacks(...(peer.needs ?? [])))(
      `with ${type}, hosts get over lost routes, a store that is away, a changed address and a partition: ${peer.name}`,
      async () => {
        await using net = await Net.open("kubun", { Backend: { Type: type } });
        const joined = [
          await net.join("a", ours, "--iptables-resync=1"),
          await net.join("b", peer),
          await net.join("c", ours),
        ];
        const [a, b, c] = joined.map(({ host }) => host) as [LabHost, LabHost, LabHost];
        const pods = await Promise.all([a.pod(), b.pod(), c.pod()]);
        await allReach(pods);

        await net.store.kill();
        await allReach(pods);
        const ways = (await a.ok(["ip", "route"]))
          .split("\n")
          .filter((r) => r.startsWith("10.5.") && !r.includes("dev cni0"));
        expect(ways.length).toBeGreaterThan(0);
        // The repair can come before the ping.
        await eventually(async () => {
          await net.lab.ip(
            ways.map((way) => `route delete ${way.replace(" onlink", "")}`),
            a.name,
          );
          expect(await pods[0].pings(pods[1].address!)).toBe(false);
        });
        await allReach(pods);
        await net.store.start();

        await c.move("192.0.2.33");
        // A connection to the store that has lost its address is of no use, and says so late.
        const hasMoved = async () =>
          Object.values(await net.store.leases()).some((lease) => lease.PublicIP === c.address);
        await until("the lease to have the address", hasMoved, {
          details: () => c.ok(["cat", `${c.dir}/log`]),
        });
        await allReach(pods);

        await c.unplug();
        expect(await pods[0].pings(pods[2].address!)).toBe(false);
        await allReach([pods[0], pods[1]]);
        await c.replug();
        await allReach(pods);
      },
    );

for (const type of backends)
  beside(`with ${type}, flanneld makes its host a node of a cluster that up made`, async () => {
    await using lab = await Lab.open();
    await using cluster = await TestCluster.up(
      ["--nodes=2", "--network=flannel", `--flannel-backend=${type}`],
      { machine: lab.machine },
    );
    const kubectl = (args: string[], stdin = "") =>
      lab.machine.ok([kubectlOnPath(), ...args], {
        env: { KUBECONFIG: cluster.kubeconfig },
        stdin,
      });
    await kubectl(["apply", "-f", join(root, "examples/hello")]);
    const far = await lab.host("far");
    await kubectl(
      ["apply", "-f", "-"],
      JSON.stringify({
        apiVersion: "v1",
        kind: "Node",
        metadata: { name: far.name },
        spec: { unschedulable: true },
      }),
    );

    // On the link of the cluster's hosts, and with its number where it has one.
    const { podCidr, id, nodeName, server } = cluster.state;
    const read = async (node: string, path: string) =>
      await kubectl(["get", "node", node, "-o", `jsonpath={${path}}`]);
    const about = (name: string) =>
      read(nodeName, `.metadata.annotations.flannel\\.alpha\\.coreos\\.com/${name}`);
    const gateway = await about("public-ip");
    await far.replug(`kn-${id}`);
    await far.move(gateway.replace(/\d+$/, "200"), gateway);
    const { VNI } = (JSON.parse((await about("backend-data")) || "null") ?? {}) as { VNI?: number };
    const [config, netConf] = [join(lab.dir, "kubeconfig"), join(lab.dir, "net-conf.json")];
    writeFileSync(
      config,
      readFileSync(cluster.kubeconfig, "utf8").replace(new URL(server).hostname, gateway),
    );
    writeFileSync(
      netConf,
      JSON.stringify({ Network: podCidr, Backend: { Type: type, ...(VNI ? { VNI } : {}) } }),
    );
    await until("the node to have a subnet", () => read(far.name, ".spec.podCIDR"));
    await far.flannel(
      theirs.command,
      ["--kube-subnet-mgr", `--kubeconfig-file=${config}`, `--net-config-path=${netConf}`],
      {
        NODE_NAME: far.name,
      },
    );

    await kubectl(["rollout", "status", "deployment/hello", "--timeout=100s"]);
    const pod = await far.pod();
    const served = await kubectl([
      "get",
      "pods",
      "-l",
      "app=hello",
      "-o",
      "jsonpath={range .items[*]}{.metadata.name} {.status.podIP}{'\\n'}{end}",
    ]);
    for (const [name, ip] of served
      .trim()
      .split("\n")
      .map((line) => line.split(" ") as [string, string])) {
      await pod.reaches(ip);
      expect((await pod.run(["curl", "-sS", "--max-time", "5", `http://${ip}:8080/`])).stdout).toBe(
        `Hello from ${name}\n`,
      );
      const ask = `console.log(await (await fetch("http://${pod.address}/client")).text())`;
      expect((await kubectl(["exec", name, "--", "bun", "-e", ask])).trim()).toBe(ip);
    }
  });
