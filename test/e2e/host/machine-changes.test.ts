// Changes of machines that need a story of their own. disturbances.test.ts draws the others at
// random.
//
// @needs cpu
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import {
  ChangingCluster,
  fetchFrom,
  must,
  podIpOf,
  ports,
  serviceIp,
  servingPod,
} from "../support/changing/cluster.ts";
import type { Machine } from "../support/changing/machine.ts";
import { TestNetwork } from "../support/hosts.ts";
import { Admin } from "../support/joined.ts";

setDefaultTimeout(600_000);

const problemsOn = async (machine: Machine): Promise<string[]> =>
  ((await machine.status()).problems ?? []).map(({ code }) => code);
const stopProcess = ({ host, record }: Machine): Promise<string> =>
  host.sh(`kill ${record.pid}; while kill -0 ${record.pid} 2>/dev/null; do sleep 0.1; done`);

describe.skipIf(lacks(exhaustive))("on machines that change", () => {
  test.each(["bridge", "flannel"])(
    "a worker on %s boots without the API server, with its Services and policies",
    async (network) => {
      await using cluster = await ChangingCluster.create({
        flags: `--network ${network}`,
        joinFlags: "--kubelet-arg pod-manifest-path=/var/lib/static",
      });
      const [one, two, three] = cluster.machines;
      await one.cutPower();
      await cluster.eventually(async () =>
        expect(await problemsOn(two)).toContain("ApiServerUnreachable"),
      );
      await two.cutPower();
      await Bun.write(
        `${two.host.dir}/lib/static/pod.json`,
        JSON.stringify(servingPod("static", "two")),
      );
      await two.boot();
      await cluster.eventually(async () =>
        expect(await fetchFrom(two.processOf("static"), serviceIp("three"), ports.open)).toBe(
          "three",
        ),
      );
      const ip = podIpOf(two.processOf("static"));
      expect(await fetchFrom(three.processOf("three"), ip, ports.guarded)).toBe("static");
      const fromHost = `/proc/${three.host.networkPid}`;
      expect([
        await fetchFrom(fromHost, ip, ports.open),
        await fetchFrom(fromHost, ip, ports.guarded),
      ]).toEqual(["static", "nothing"]);
      await one.boot();
      await cluster.healed();
    },
  );

  test("a Calico worker restarts without the API server, and restores its annotations with it", async () => {
    await using cluster = await ChangingCluster.create({ flags: "--network calico" });
    const [one, two, three] = cluster.machines;
    const annotations = () =>
      cluster.admin.kubectl("get", "nodes", "-o", "jsonpath={.items[*].metadata.annotations}");
    const before = await annotations();
    await cluster.admin.kubectl(
      "patch",
      "node",
      "one",
      "two",
      "--type=merge",
      '--patch={"metadata":{"annotations":null}}',
    );
    await cluster.eventually(async () => expect(await annotations()).toBe(before));
    await cluster.healed();
    await one.cutPower();
    await stopProcess(two);
    await two.flushRoutes();
    await two.host.sh("nft flush ruleset; kubun join --detach");
    await cluster.eventually(() => cluster.checkTraffic([two, three]));
  });

  test.each(["embedded", "containerd"])(
    "pods of the %s runtime get their host ports and links back, and a free pod CIDR",
    async (runtime) => {
      await using cluster = await ChangingCluster.create({ joinFlags: `--runtime ${runtime}` });
      const [, two, three] = cluster.machines;
      const before = two.processOf("two");
      await stopProcess(two);
      await two.host.sh(`nft flush ruleset; ip link del kb-${two.record.id}; kubun join --detach`);
      // This also stalls its connections to the API server, whose segments are now too large.
      await three.host.sh("ip link set eth0 mtu 1400");
      await cluster.eventually(async () =>
        expect(await three.host.sh("cat /var/lib/kubun/join/node/cni/net.d/*")).toContain(
          '"mtu": 1350',
        ),
      );
      await three.host.sh("ip link del $(ls /sys/class/net | grep ^veth)");
      await cluster.healed();
      expect(two.processOf("two")).toBe(before);

      const { admin } = cluster;
      const podCidr = () => admin.kubectl("get", "node", "two", "-o", "jsonpath={.spec.podCIDR}");
      const podCIDR = await podCidr();
      await cluster.network.sh("ip link set dev two nomaster");
      await admin.kubectl("delete", "node", "two");
      await admin.apply({
        apiVersion: "v1",
        kind: "Node",
        metadata: { name: "four" },
        spec: { podCIDR },
      });
      await cluster.network.sh("ip link set dev two master subnet0");
      expect(await cluster.eventually(podCidr)).not.toBe(podCIDR);
      await admin.kubectl("delete", "node", "four");
      await cluster.healed();
    },
  );

  test("a worker whose overlay is blocked takes no new pods, and the server's status names it", async () => {
    await using cluster = await ChangingCluster.create();
    const [one, two] = cluster.machines;
    const taints = () =>
      cluster.admin.kubectl("get", "node", "two", "-o", "jsonpath={.spec.taints[*].key}");
    await two.host.sh(
      "nft 'table ip block { chain in { type filter hook prerouting priority 0; udp dport 8472 drop; }; }'",
    );
    await cluster.eventually(async () =>
      expect(await problemsOn(one)).toContain("PodNetworkFailing"),
    );
    await cluster.eventually(async () => expect(await problemsOn(one)).toContain("PodNetworkDown"));
    expect(await one.host.run(["kubun", "status"])).toMatchObject({
      code: 1,
      stdout: expect.stringContaining("UDP port 8472"),
    });
    await cluster.eventually(async () =>
      expect(await taints()).toBe("node.kubernetes.io/network-unavailable"),
    );
    await two.host.sh("nft delete table ip block");
    await cluster.healed();
    await cluster.eventually(async () => expect(await taints()).toBe(""));
  });

  test("a worker in the foreground follows its address, and keeps its process ID and its pods", async () => {
    await using cluster = await ChangingCluster.create();
    const [, two] = cluster.machines;
    await stopProcess(two);
    await two.host.sh("kubun join >output 2>&1 &");
    await cluster.healed();
    const before = [two.record.pid, two.processOf("two")];
    await two.takeAddress(20);
    await cluster.healed();
    expect([two.record.pid, two.processOf("two")]).toEqual(before);
  });

  test("control plane machines follow their addresses, also if two of three boot with new ones", async () => {
    await using cluster = await ChangingCluster.create({ tokenFlags: "--control-plane" });
    const [one, two, three] = cluster.machines;
    const healed = async (): Promise<void> => {
      await cluster.healed();
      const urls = (await one.status()).members!.map(({ etcdUrl }) => new URL(etcdUrl).hostname);
      must(
        "etcd's members",
        urls,
        [one, three, two].map(({ address }) => address),
      );
    };
    await Promise.all([one.takeAddress(21), two.takeAddress(22)]);
    await healed();
    await Promise.all(cluster.machines.map((machine) => machine.cutPower()));
    await Promise.all([two.takeAddress(three.number), three.takeAddress(22)]);
    await Promise.all(cluster.machines.map((machine) => machine.boot()));
    await healed();
  });

  test("the join line for a second interface works, also after a restart", async () => {
    await using network = await TestNetwork.create();
    const [one, two] = [await network.host("one"), await network.host("two")];
    // As in Vagrant, every machine has the same address on the interface of its default route.
    for (const host of [one, two])
      await host.sh(`ip link add nat type veth peer name far; ip link set far up; ip link set nat up
        ip address add 192.0.2.15/24 dev nat; ip route replace default via 192.0.2.2`);
    await one.sh("kubun up --name test --detach");
    const admin = new Admin(one);
    expect(
      await two.sh(await admin.joinLine(`--server https://${one.address}:6443`)),
    ).not.toContain("✗");
    expect(await admin.joinLine()).toContain(one.address);
    await one.sh("kubun down --name test; kubun up --name test --detach");
    expect(
      await two.sh(`curl -sSk --retry 30 --retry-connrefused https://${one.address}:6443/readyz`),
    ).toBe("ok");
  });
});
