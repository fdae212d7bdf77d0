// What clusters take from the machine's network: the uplink's MTU, IP forwarding, and ports that
// only one of them can have.
//
// @long
// @reads src/cluster/machine/ src/network/firewall/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { OwnMachine } from "../support/own-machine.ts";

const [NODE_PORT, HOST_PORT] = [30080, 8081];

/**
 * A host on the LAN and one behind a VPN, each with a default route through the machine, which does
 * not forward.
 */
const NEIGHBORS = `
echo 0 >/proc/sys/net/ipv4/ip_forward
for host in lan:1 vpn:2; do
  name=\${host%:*} net=192.168.\${host#*:}
  ip netns add $name
  ip link add $name type veth peer name eth0 netns $name
  ip addr add $net.1/24 dev $name && ip link set $name up
  ip -n $name addr add $net.2/24 dev eth0 && ip -n $name link set eth0 up
  ip -n $name route add default via $net.1
done`;

const ALLOW_LAN = "--allow-from=192.168.1.0/24";

/** A bridge with a container, as Docker creates them. */
const DOCKER = `
ip link add docker0 up type bridge && ip addr add 192.168.3.1/24 dev docker0
ip netns add container
ip link add container up master docker0 type veth peer name eth0 netns container
ip -n container addr add 192.168.3.2/24 dev eth0 && ip -n container link set eth0 up
ip -n container route add default via 192.168.3.1
nft 'table ip docker { chain out { type nat hook postrouting priority srcnat; ip saddr 192.168.3.2 masquerade; }; }'`;

/** A pod that answers with its name and its MTU. */
function pod(name: string, nodeName: string, hostPort?: number): object {
  const mtu = `require("fs").readFileSync("/sys/class/net/eth0/mtu", "utf8").trim()`;
  const args = ["-e", `Bun.serve({ port: 8080, fetch: () => new Response("${name} " + ${mtu}) })`];
  const containers = [
    {
      name: "web",
      image: "kubun.dev/bun",
      imagePullPolicy: "IfNotPresent",
      args,
      ports: [{ containerPort: 8080, hostPort }],
    },
  ];
  const spec = { runtimeClassName: "bun", nodeName, terminationGracePeriodSeconds: 0, containers };
  return { apiVersion: "v1", kind: "Pod", metadata: { name, labels: { name } }, spec };
}

const service = (name: string): object => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name },
  spec: { type: "NodePort", selector: { name }, ports: [{ port: 8080, nodePort: NODE_PORT }] },
});

const apply = (cluster: TestCluster, ...items: object[]) =>
  cluster.kubectl(["apply", "-f", "-"], {
    stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
  });

describe.skipIf(lacks("root", "curl", "ping"))(
  "two clusters on a machine whose uplink has an MTU of 1400",
  () => {
    const undo = new AsyncDisposableStack();
    let machine: OwnMachine;
    let first: TestCluster;
    let second: TestCluster;

    const get = (port: number, seconds = 60) =>
      machine.ok(["curl", "-sS", "--max-time", `${seconds}`, `http://${machine.address}:${port}/`]);
    const answers = (port: number, text: string) =>
      until(`port ${port} to answer "${text}"`, async () => (await get(port, 2)) === text);
    const hasEvent = (text: string) =>
      until(`the event "${text}"`, async () =>
        (await second.kubectl(["get", "events"])).includes(text),
      );

    beforeAll(async () => {
      machine = undo.use(await OwnMachine.boot());
      await machine.ok(["ip", "link", "set", "eth0", "mtu", "1400"]);
      await machine.ok(["sh", "-ec", NEIGHBORS]);
      first = undo.use(await TestCluster.up(["--nodes=2", ALLOW_LAN], { machine }));
      second = undo.use(
        await TestCluster.up(["--network=calico", "--mtu=1300", ALLOW_LAN], { machine }),
      );
    });
    afterAll(() => undo.disposeAsync());

    test("pods of every node get the uplink's MTU", async () => {
      const { nodeName } = first.state;
      await apply(
        first,
        pod("first", `${nodeName}-2`),
        service("first"),
        pod("first-host", nodeName, HOST_PORT),
      );
      await answers(NODE_PORT, "first 1400");
      await answers(HOST_PORT, "first-host 1400");
    });

    test("the first cluster keeps its node port and its host port, and the second reports the conflicts", async () => {
      const { nodeName } = second.state;
      await apply(
        second,
        pod("second", nodeName),
        service("second"),
        pod("second-host", nodeName, HOST_PORT),
      );
      const conflict = `Node port ${NODE_PORT}/tcp is in use by the kubun cluster in ${first.dataDir}`;
      await hasEvent(conflict);
      await hasEvent(
        `host port ${HOST_PORT}/tcp is in use by the kubun cluster in ${first.dataDir}`,
      );
      await second.kubectl(["wait", "--for=condition=Ready", "pod/second", "--timeout=100s"]);
      expect(await Bun.file(`${second.dataDir}/log/kubun.log`).text()).toContain(conflict);
      expect([await get(NODE_PORT), await get(HOST_PORT)]).toEqual([
        "first 1400",
        "first-host 1400",
      ]);
    });

    test("an allowed neighbor reaches the Services and pods of both, but not the machine's other networks", async () => {
      const fromLan = (...command: string[]) =>
        machine.run(["ip", "netns", "exec", "lan", ...command]);
      for (const [name, cluster] of Object.entries({ first, second })) {
        const addresses = await cluster.kubectl([
          "get",
          `service/${name}`,
          `pod/${name}`,
          "-o",
          "jsonpath={..clusterIP} {..podIP}",
        ]);
        for (const address of addresses.split(" "))
          await eventually(async () =>
            expect(
              (await fromLan("curl", "-sS", "--max-time", "20", `http://${address}:8080/`)).stdout,
            ).toStartWith(name),
          );
      }
      await machine.ok(["ping", "-c1", "192.168.2.2"]);
      expect(await fromLan("ping", "-c1", "-W1", "192.168.2.2")).toMatchObject({ code: 1 });
    });

    test("the second cluster gets the ports when the first is down, and its pods have the MTU of its flag", async () => {
      expect(await first.kubun(["down", `--data-dir=${first.dataDir}`])).toMatchObject({ code: 0 });
      await answers(NODE_PORT, "second 1300");
      await answers(HOST_PORT, "second-host 1300");
    });

    test("the next start reads the uplink's MTU again", async () => {
      await second.kubectl(["delete", "service", "second"]);
      await machine.ok(["ip", "link", "set", "eth0", "mtu", "1360"]);
      await first.start();
      await answers(NODE_PORT, "first 1360");
    });

    test("after the last `down`, a Docker that started later still has its network, and a neighbor still has no route", async () => {
      await machine.ok(["sh", "-ec", DOCKER]);
      for (const cluster of [first, second])
        expect(await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`])).toMatchObject({
          code: 0,
        });
      await machine.ok(["ip", "netns", "exec", "container", "ping", "-c1", "192.168.2.2"]);
      expect(
        await machine.run(["ip", "netns", "exec", "lan", "ping", "-c1", "-W1", "192.168.2.2"]),
      ).toMatchObject({ code: 1 });
    });
  },
);
