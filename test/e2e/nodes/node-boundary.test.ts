// What a kind cluster's node is from the inside: its own machine, with the DNS of the user's.
// test/machine/kind.test.ts has cgroup v2.
//
// @long
// @reads src/cluster/node/ src/cluster/providers/ src/cluster/machine/namespaces/ src/kind/node/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { shellQuote } from "../../../src/platform/shell-word.ts";
import { containers, exhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import {
  MACHINE_STATE,
  PREPARE_MACHINE,
  runNodeAgents,
  type Shell,
  VOLUMES_DIR,
} from "../support/node-agents.ts";
import { checkCrictl, checkKubeadm } from "../support/node-programs.ts";
import { addUser, userCommand } from "../support/ordinary-user.ts";

/**
 * If the boundary fails, pods write to these mounts of the test's host, and not to the real
 * machine.
 */
const GUARD = `
  for dir in etc opt; do
    mkdir /run/$dir /run/$dir.work
    mount -t overlay -o lowerdir=/$dir,upperdir=/run/$dir,workdir=/run/$dir.work overlay /$dir
  done`;

const BUILD_BOX = `mkdir box; cp $(command -v busybox) box; printf 'FROM scratch\\nCOPY busybox /' >box/Dockerfile
  kubun image build box -t box:local`;

/** Listens on the machine's loopback, and answers every query with 192.0.2.1. */
const DNS_SERVER = `
  const answer = Buffer.of(192, 12, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 192, 0, 2, 1);
  await Bun.udpSocket({ hostname: "127.0.0.1", port: 53, socket: { data(socket, query, port, address) {
    const question = query.subarray(12, query.indexOf(0, 12) + 5);
    socket.send(Buffer.concat([query.subarray(0, 2), Buffer.of(129, 128, 0, 1, 0, 1, 0, 0, 0, 0), question, answer]), port, address);
  } } });`;

const setResolvConf = (...servers: string[]): string =>
  `printf '${servers.map((server) => `nameserver ${server}\\n`).join("")}' >/etc/resolv.new; mv /etc/resolv.new /etc/resolv.conf`;

const needs = [
  ...containers,
  "setpriv",
  "newuidmap",
  "slirp4netns",
  "kubectl",
  "/etc/subuid",
] as const;

for (const [who, needsOfUser] of [
  ["root", []],
  ["a user, in test:all", [exhaustive]],
] as const)
  describe.skipIf(lacks(...needs, ...needsOfUser))(`a kind cluster of ${who}`, () => {
    const undo = new AsyncDisposableStack();
    let host: TestHost;
    let sh: Shell;

    const lookUp = (name: string): Promise<string> =>
      eventually(() => sh(`kubectl exec client -- /busybox nslookup -type=a ${name}.`));
    const startClient = () =>
      sh(
        "kubectl run client --image box:local -- /busybox sleep 9999; kubectl wait --for=condition=Ready --timeout=3m pod/client",
      );

    beforeAll(async () => {
      host = await undo.use(await TestNetwork.create()).host("laptop");
      await host.sh(`${GUARD}; ${setResolvConf("127.0.0.1")}`);
      const home = await addUser(host);
      undo.defer(() => rmSync(VOLUMES_DIR, { recursive: true, force: true }));
      await host.sh(`${PREPARE_MACHINE}; ${process.execPath} -e '${DNS_SERVER}' >/dev/null 2>&1 &`);
      const prefix = "export KUBECONFIG=$HOME/config";
      sh = (script) =>
        who === "root"
          ? host.sh(`${prefix}; ${script}`)
          : host.ok(userCommand(home, `${prefix}; ${script}`), { timeout: 300_000 });
    });
    afterAll(() => undo.disposeAsync());

    test("node agents change their node, and not the machine", async () => {
      const before = await host.sh(MACHINE_STATE);
      await sh(`kubun kind create cluster; ${BUILD_BOX} --name kind`);
      await runNodeAgents(sh);
      // The node's processes are among the machine's for as long as it runs.
      await sh("kubun down --name kind");
      expect(await host.sh(MACHINE_STATE)).toBe(before);
    });

    test("the agents run again after a restart, with the same address", async () => {
      const address = "kubectl get nodes -o jsonpath={..addresses[0].address}";
      const { firstNodeIp } = JSON.parse(
        await sh(`cat ${JSON.parse(await sh("kubun list -o json"))[0].dataDir}/cluster.json`),
      );
      expect(await sh(`kubun up --detach --name kind >/dev/null; ${address}`)).toBe(firstNodeIp);
      await eventually(async () =>
        expect(await sh("kubectl get pod csi -o jsonpath={..restartCount}; kubectl logs csi")).toBe(
          "2staged\ntoken\ndone\n",
        ),
      );
    });

    const onNode: Shell = (script) =>
      sh(`kubun hosts exec --name kind kind-control-plane -- sh -ec ${shellQuote(script)}`);

    test("crictl and kubeadm work on the node", async () => {
      await checkCrictl(onNode, "box:local", "/busybox");
      await checkKubeadm(onNode);
    });

    test("systemctl refuses what the node cannot do", async () => {
      const script = "systemctl daemon-reload; systemctl restart docker 2>&1 || echo $?";
      expect(await onNode(script)).toMatch(/^systemctl restart docker: .* has no systemd.*\n1\n$/);
    });

    test("the control plane runs in the node, with a CPU share of its own", async () => {
      const script =
        'for command in control-plane node; do grep -hE ":cpu[,:]|^0::" /proc/$(pgrep -of " $command --data-di[r]")/cgroup | head -1; done';
      expect(
        await sh(`kubun hosts exec --name kind kind-control-plane -- sh -c '${script}'`),
      ).toMatch(/:\/control-plane\n.*:\/init\n$/);
    });

    test("pods resolve the node, and what the machine resolves, also after its resolv.conf was replaced", async () => {
      await startClient();
      expect(await lookUp("kind-control-plane")).toContain(
        await sh("kubectl get nodes -o jsonpath={..addresses[0].address}"),
      );
      expect(await lookUp("first.test")).toContain("192.0.2.1");
      // Nothing listens on the first server.
      await host.sh(setResolvConf("127.0.0.2", "127.0.0.1"));
      expect(await lookUp("second.test")).toContain("192.0.2.1");
      await sh("kubun kind delete cluster");
    });

    if (who !== "root")
      test("a rootless cluster without isolated nodes has that DNS too", async () => {
        await host.sh(setResolvConf("127.0.0.1"));
        await sh(`rm -r box; kubun up --detach --kubeconfig $KUBECONFIG; ${BUILD_BOX}`);
        await startClient();
        await host.sh(setResolvConf("127.0.0.2", "127.0.0.1"));
        expect(await lookUp("third.test")).toContain("192.0.2.1");
        await sh("kubun down --purge --grace-period 0");
      });
  });
