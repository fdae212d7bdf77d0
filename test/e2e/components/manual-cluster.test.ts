// kubun's programs in place of upstream's, in a cluster of three machines that was set up by hand.
//
// @long
// @reads src/components/ src/apiserver/kubelet/
import { expect, test } from "bun:test";
import { executable } from "../../../src/testing/executable.ts";
import { containerdContainers, hosts, lacks } from "../../../src/testing/needs.ts";
import { DEADLINE } from "../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import {
  hostsLines,
  IMPORT_IMAGE,
  installPrograms,
  type Machine,
  ManualCluster,
  podCidrOf,
  smokeOutput,
  smokeTest,
  writeFiles,
} from "../support/manual-cluster.ts";

const FORWARD = "echo 1 >/proc/sys/net/ipv4/ip_forward";

test.skipIf(lacks(...hosts, ...containerdContainers, "nft", "kubectl", "etcdctl"))(
  "with only the programs replaced, Secrets are encrypted, and port-forward, exec, logs and NodePorts work",
  async () => {
    await using network = await TestNetwork.create();
    const server = await network.host("control");
    const nodes = [await network.host("worker-a"), await network.host("worker-b")];
    const addresses = Object.fromEntries(nodes.map(({ name, address }) => [name, address]));
    const boot = (host: TestHost, { files, units }: Machine): Promise<string> => {
      const routes = nodes.flatMap((node, index) =>
        node === host ? [] : `ip route add ${podCidrOf(index)} via ${node.address}`,
      );
      const starts = Object.entries(units).map(
        ([name, command]) => `setsid ${command} </dev/null >/var/log/${name}.log 2>&1 &`,
      );
      const known = `127.0.0.1 localhost\n${hostsLines(server.address, addresses)}`;
      const steps = [
        writeFiles({ ...files, "/run/hosts": known }),
        "mount --bind /run/hosts /etc/hosts",
      ];
      return host.sh(
        [...steps, installPrograms(executable), FORWARD, ...routes, ...starts].join("\n"),
      );
    };

    const cluster = new ManualCluster();
    await boot(server, cluster.controlPlane());
    for (const [index, node] of nodes.entries()) {
      await boot(node, cluster.node(node.name, index, "cgroupfs"));
      await node.sh(IMPORT_IMAGE);
    }
    const names = Object.keys(addresses);
    try {
      const output = await server.sh(smokeTest(names, DEADLINE / 1000), { timeout: 3 * DEADLINE });
      expect(output.trim()).toBe(smokeOutput(names));
    } catch (error) {
      for (const host of [server, ...nodes]) console.error(await host.sh("tail /var/log/*.log"));
      throw error;
    }
  },
  5 * DEADLINE,
);
