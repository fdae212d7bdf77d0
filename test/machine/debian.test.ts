// An ordinary user follows the README on a freshly installed Debian 13, logs out, installs
// kubun as a service, and reboots. The tests are steps of one story, in one virtual machine.
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { lacks } from "../../src/testing/needs.ts";
import { type Registry, startRegistry } from "./support/registry.ts";
import {
  ASK_HELLO,
  askFromPod,
  CURL,
  HELLO_TWICE,
  README_ENV,
  RUN_HELLO,
  runPod,
  trust,
  WAIT,
} from "./support/steps.ts";
import { TEST_TIMEOUT, VirtualMachine, virtualMachines } from "./support/virtual-machine.ts";

setDefaultTimeout(TEST_TIMEOUT);

const SERVICE_ENV = "export KUBECONFIG=/etc/kubun/admin.kubeconfig";

describe.skipIf(lacks(...virtualMachines, "docker-registry"))("on a stock Debian 13", () => {
  const undo = new AsyncDisposableStack();
  let vm: VirtualMachine;
  let registry: Registry;

  const asUser = (script: string) => vm.user(`${README_ENV}\n${script}`);
  const withService = (script: string) => vm.root(`${SERVICE_ENV}\n${script}`);
  /** Its process ignores SIGTERM, because it is PID 1 and has no handler. */
  const runSleeper = () => `
    kubectl run sleeper --image=${registry.image}
    kubectl wait pod/sleeper --for=condition=Ready ${WAIT}`;

  /** systemd waits 90 seconds for processes that nobody stops, and says so. */
  async function expectPromptPowerOff(): Promise<void> {
    await vm.powerOff();
    expect(vm.console).toContain("reboot: Power down");
    expect(vm.console).not.toMatch(
      /Waiting for process|Failed with result 'timeout'|Stopped \(with error\)/,
    );
  }

  beforeAll(async () => {
    registry = undo.use(await startRegistry());
    vm = undo.use(await VirtualMachine.create());
    await vm.boot({ forwardedPorts: [registry.port] });
    await vm.root(trust(registry));
  });
  afterAll(() => undo.disposeAsync());

  test("nothing is prepared for kubun", async () => {
    const facts = await vm.root(`
      stat -fc %T /sys/fs/cgroup
      cat /sys/module/apparmor/parameters/enabled /proc/sys/net/ipv4/ip_forward
      command -v runc crun conmon nft conntrack || true
      grep -E '^(br_netfilter|bridge|overlay|veth|nf_tables) ' /proc/modules || true`);
    expect(facts).toBe("cgroup2fs\nY\n0\n");
  });

  test("the README's commands start a cluster with sudo, and the example answers", async () => {
    await vm.user("sudo bin/kubun up --detach");
    expect(await asUser(RUN_HELLO)).toMatch(HELLO_TWICE);
  });

  test("a pod from a registry whose CA the machine trusts reaches the example", async () => {
    expect(await asUser(askFromPod(registry))).toStartWith("Hello from hello-");
  });

  test("a privileged pod is in the host's cgroup namespace, and leaves the host's cgroup mount as it was", async () => {
    const log = await asUser(
      runPod(registry, "privileged", "cat /proc/self/cgroup", {
        securityContext: { privileged: true },
      }),
    );
    expect(log).toContain("kubepods");
    expect(await vm.root("findmnt -no OPTIONS /sys/fs/cgroup")).toContain("nsdelegate");
  });

  test("status, logs and image need no sudo", async () => {
    expect(await asUser("kubun status")).toContain("kubelet");
    expect(await asUser("kubun logs")).toContain("kube-dns] Reloaded Corefile");
    expect(await asUser("kubun image list")).toContain("/box");
  });

  test("the cluster and its containers survive the end of the user's sessions", async () => {
    const processes = "pgrep -x conmon; grep -E '\"pid\"' .kubun/cluster.json";
    const before = await vm.root(processes);
    await vm.root(
      "loginctl terminate-user user || true; while systemctl -q is-active user-1000.slice; do sleep 1; done",
    );
    expect(await vm.root(processes)).toBe(before);
    expect(await asUser(ASK_HELLO)).toMatch(HELLO_TWICE);
  });

  test("a detached cluster does not delay a shutdown", async () => {
    await asUser(runSleeper());
    await expectPromptPowerOff();
  });

  describe("booted without the memory controller, on a CPU without AVX", () => {
    const boot = () =>
      vm.boot({
        cpu: "Nehalem",
        kernelArgs: ["cgroup_disable=memory"],
        forwardedPorts: [registry.port],
      });
    const INSTALL = "install up --allow-unenforced-limits";
    // It is still on if only these tests were selected.
    beforeAll(() => vm.powerOff().then(boot));

    test("kubun install starts a cluster only if it may ignore limits, and pods with one then run", async () => {
      expect(
        await vm.root(
          "grep -ow avx /proc/cpuinfo || true; grep -ow memory /sys/fs/cgroup/cgroup.controllers || true",
        ),
      ).toBe("");
      expect(await vm.user("sudo bin/kubun install 2>&1 || true")).toContain(
        "no memory controller",
      );
      await vm.user(`sudo bin/kubun ${INSTALL}`);
      expect(await withService(RUN_HELLO)).toMatch(HELLO_TWICE);
      expect(
        await withService(askFromPod(registry, { resources: { limits: { memory: "64Mi" } } })),
      ).toStartWith("Hello from hello-");
      expect(await withService("kubectl get events")).toContain("LimitNotEnforced");
    });

    const askHostPort = `${CURL} http://10.0.2.15:8000/hostname`;

    test("Services, DNS and host ports survive a reload of Debian's nftables service", async () => {
      await withService(`
        kubectl run published --image=${registry.image} --port=80 --overrides='{"spec":{"containers":[{"name":"published","ports":[{"containerPort":80,"hostPort":8000}]}]}}' \\
          --override-type=strategic --command -- busybox httpd -f -h /etc
        kubectl wait pod/published --for=condition=Ready ${WAIT}
        systemctl enable --now nftables
        ${askHostPort}`);
      const containers = await vm.root("pgrep -x conmon");
      expect(
        await vm.root("nft add table ip witness; systemctl reload nftables; nft list tables"),
      ).not.toContain("witness");
      expect(await withService(askHostPort)).toStartWith("published");
      expect(await withService(ASK_HELLO)).toMatch(HELLO_TWICE);
      expect(
        await withService(
          "kubectl exec published -- wget -qO- http://hello.default.svc.cluster.local",
        ),
      ).toStartWith("Hello from");
      expect(await vm.root("pgrep -x conmon")).toBe(containers);
    });

    test("after a hard reset the service has every acknowledged write, its pods come back, and no address is leaked", async () => {
      await withService("kubectl create configmap last-write");
      await vm.cutPower();
      await boot();
      await withService(
        "until kubectl get --raw /readyz; do sleep 5; done; kubectl get configmap last-write",
      );
      expect(await withService(ASK_HELLO)).toMatch(HELLO_TWICE);
      expect(await withService(askHostPort)).toStartWith("published");
      await withService(`
        allocated() { find /var/lib/kubun -maxdepth 7 -path '*/cni/ipam/kubun/[0-9]*' -printf '%f\\n' | sort; }
        used() { kubectl get pods --field-selector status.phase=Running -o jsonpath='{range .items[*]}{.status.podIP}{"\\n"}{end}' | sort; }
        for _ in $(seq 12); do diff <(allocated) <(used) && systemctl is-active kubun && exit; sleep 5; done
        kubectl get pods -o wide
        find /var/lib/kubun -maxdepth 7 -path '*/cni/ipam/kubun/*' -ls -exec cat -v {} ';'
        cat /var/lib/kubun/cluster/log/kubun.log
        false`);
    });

    test("install refuses what up refuses, and rolls back settings with which the service fails", async () => {
      const state = () =>
        vm.root("cat /etc/kubun/up.yaml; pgrep -x conmon; systemctl is-active kubun");
      const before = await state();
      expect(await vm.root(`kubun ${INSTALL} --service-cidr 10.77.0.0/16 2>&1 || true`)).toContain(
        "which can't change",
      );
      await vm.root(
        `echo '{"apiVersion":"audit.k8s.io/v1","kind":"Policy","rules":[{"level":"None"}]}' >/run/policy.json`,
      );
      const failing =
        "--apiserver-arg audit-policy-file=/run/policy.json --apiserver-arg audit-log-path=/proc/nope/a.log";
      expect(await vm.root(`kubun ${INSTALL} ${failing} 2>&1 || true`)).toMatch(
        /\/proc\/nope.*was restored and is running/s,
      );
      expect(await state()).toBe(before);
    });

    test("the service does not delay a shutdown", async () => {
      await withService(runSleeper());
      await expectPromptPowerOff();
    });

    test("after a reboot the service and its pods come back", async () => {
      await boot();
      expect(
        await withService(`until kubectl get --raw /readyz; do sleep 5; done >&2\n${ASK_HELLO}`),
      ).toMatch(HELLO_TWICE);
      expect(
        await withService(
          runPod(registry, "later", "wget -qO- http://hello.default.svc.cluster.local"),
        ),
      ).toStartWith("Hello from");
      await withService("until pgrep -x sleep; do sleep 2; done; systemctl is-active kubun");
    });
  });
});
