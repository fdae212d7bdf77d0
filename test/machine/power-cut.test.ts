// A systemd service of 0.7.0 is upgraded, and then loses power and boots with a wrong clock. Only
// the virtual machine's clock is set.
//
// @peers releases
import { expect, test } from "bun:test";
import { mustRun } from "../../src/platform/process.ts";
import { lacks } from "../../src/testing/needs.ts";
import { releaseExecutable, releaseInHistory } from "../e2e/support/release.ts";
import { apply, webServer } from "../e2e/support/working-cluster.ts";
import { CURL, WAIT } from "./support/steps.ts";
import { TEST_TIMEOUT, VirtualMachine, virtualMachines } from "./support/virtual-machine.ts";

const RELEASE = "b9ad24351";

const migration = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "migration" },
  spec: {
    restartPolicy: "Never",
    containers: [
      {
        name: "box",
        image: "box:local",
        command: ["/busybox", "sh", "-c", "echo run >>/work/runs; exec /busybox sleep 99999999"],
        volumeMounts: [{ name: "work", mountPath: "/work" }],
      },
    ],
    volumes: [{ name: "work", hostPath: { path: "/srv/work" } }],
  },
};

const ASK_WEB = `${CURL} http://$(kubectl get service web -o jsonpath={.spec.clusterIP})/hostname`;

/** A script that fails with the service's log unless the command succeeds within five minutes. */
const soon = (command: string): string =>
  `for i in $(seq 100); do ${command} && exit; sleep 3; done; journalctl -b -u kubun -n 60; false`;

test.skipIf(lacks(...virtualMachines, await releaseInHistory(RELEASE)))(
  "an upgraded service survives a power cut, a clock in 1970 and then behind, and a typing error",
  async () => {
    const release = await releaseExecutable(RELEASE);
    await using vm = await VirtualMachine.create();
    const sh = (script: string) =>
      vm.root(`export KUBECONFIG=/etc/kubun/admin.kubeconfig\n${script}`);
    const upload = (file: string, to: string) =>
      mustRun(["sh", "-c", '"$@" <"$0"', file, ...vm.ssh("root"), `install -D /dev/stdin ${to}`]);
    await vm.boot();
    await upload(release, "/root/kubun");
    await upload(Bun.which("busybox")!, "/root/box/busybox");
    await sh(`/root/kubun install; kubun image build /root/box -t box:local
      ${apply(...webServer("web"), migration)}
      kubectl rollout status deploy/web ${WAIT}; kubectl wait pod/migration --for=condition=Ready ${WAIT}`);
    const containers = await sh("pgrep -x conmon");

    await sh("dist/kubun install; ! cmp -s /root/kubun /usr/local/lib/kubun/kubun");
    expect(await sh("pgrep -x conmon")).toBe(containers);
    expect(await sh("systemd-analyze verify --man=no kubun.service 2>&1")).toBe("");

    await sh("echo 'nodez: 2' >>/etc/kubun/up.yaml; sync; kubectl create configmap last-write");
    const cutAt = Number(await sh("date +%s"));
    await vm.cutPower();
    // systemd moves such a clock forward to the date of its own build, unless it is given one.
    await vm.boot({
      qemuArgs: ["-rtc", "base=1970-01-02"],
      kernelArgs: ["systemd.clock_usec=86400000000"],
    });
    await sh(soon("systemctl show -P StatusText kubun | grep 'Waiting, because.*clock says 1970'"));

    await sh(`date -s @${cutAt - 7200}; ${soon("systemctl is-active kubun")}`);
    expect(await sh(ASK_WEB)).toStartWith("web-");
    await sh(`date -s @${cutAt + 600}; kubectl get configmap last-write
      kubectl wait pod/migration --for=jsonpath={.status.phase}=Failed ${WAIT}`);
    expect(await sh(soon("kubun status"))).toMatch(/EditIgnored.*nodez/);
    expect(await sh(ASK_WEB)).toStartWith("web-");
    expect(await sh("cat /srv/work/runs")).toBe("run\n");
    const allocated = await sh(
      "find /var/lib/kubun/cluster/node/cni/ipam -name '[0-9]*' -printf %f",
    );
    expect(await sh("kubectl get pods -l app=web -o jsonpath='{..restartCount} {..podIP}'")).toBe(
      `1 ${allocated}`,
    );
  },
  TEST_TIMEOUT,
);
