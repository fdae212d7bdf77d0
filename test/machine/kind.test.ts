// `kind create cluster` on Debian 13 with Docker: as on a hosted runner of GitHub Actions, and then
// rootless.
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { lacks } from "../../src/testing/needs.ts";
import { MACHINE_STATE, PREPARE_MACHINE, runNodeAgents } from "../e2e/support/node-agents.ts";
import { CURL, WAIT } from "./support/steps.ts";
import { quote, TEST_TIMEOUT, VirtualMachine, virtualMachines } from "./support/virtual-machine.ts";

setDefaultTimeout(TEST_TIMEOUT);

/** Only systemd-resolved, on the machine's loopback, knows the name outside.test. */
const PREPARE = `
  apt-get update
  DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends docker.io docker-cli busybox-static uidmap
  tar -C /usr/bin -c busybox | docker import - box:local
  chgrp user /run/docker.sock
  echo 10.0.2.15 outside.test >>/etc/hosts
  mkdir /srv/www; echo outside >/srv/www/index.html
  systemd-run busybox httpd -f -p 7000 -h /srv/www`;

const STATE = `
  ps -eo comm= | grep -E 'kubun|conmon|slirp|sleep' || true
  ip -o link; iptables -S; ss -Hltn | awk '{ print $4 }' | sort
  find /etc /mnt -maxdepth 2 -name written
  find /sys/fs/cgroup /run /var/lib -maxdepth 5 -name '*kubun*'`;

const config = {
  kind: "Cluster",
  apiVersion: "kind.x-k8s.io/v1alpha4",
  nodes: [
    { role: "control-plane" },
    {
      role: "worker",
      extraMounts: [{ hostPath: "/home/user/shared", containerPath: "/shared" }],
      extraPortMappings: [{ containerPort: 80, hostPort: 8080 }],
    },
  ],
};

const hostPaths = Object.entries({ etc: "/etc", data: "/mnt/data", shared: "/shared" });
const pod = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "box" },
  spec: {
    volumes: hostPaths.map(([name, path]) => ({
      name,
      hostPath: { path, type: "DirectoryOrCreate" },
    })),
    containers: [
      {
        name: "box",
        image: "box:local",
        imagePullPolicy: "Never",
        command: [
          "/busybox",
          "sh",
          "-ec",
          "for dir in /node/*; do echo $dir >$dir/written; done; exec /busybox httpd -f -h /node",
        ],
        ports: [{ containerPort: 80, hostPort: 80 }],
        resources: { limits: { memory: "64Mi" } },
        volumeMounts: hostPaths.map(([name]) => ({ name, mountPath: `/node/${name}` })),
      },
    ],
  },
};

describe.skipIf(lacks(...virtualMachines))("kind on Debian 13 with Docker", () => {
  let vm: VirtualMachine;

  const asUser = (script: string) => vm.user(`export PATH=$HOME/tools:$PATH\n${script}`);

  /** Creates, uses and deletes a cluster. Returns what its creation printed. */
  async function runJob(): Promise<string> {
    const before = await vm.root(STATE);
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(async () => void (await asUser("kind delete cluster")));
    const created = await asUser(
      `echo ${quote(JSON.stringify(config))} | kind create cluster --config - 2>&1`,
    );
    const answers = await asUser(`
      kind load docker-image box:local >&2
      echo ${quote(JSON.stringify(pod))} | kubectl create -f - >&2
      kubectl wait pod/box --for=condition=Ready ${WAIT} >&2 || { kubectl describe pod box; false; }
      ${CURL} http://127.0.0.1:8080/etc/written
      kubectl exec box -- /busybox sh -c '/busybox wget -qO- http://outside.test:7000/; /busybox cat /sys/fs/cgroup/memory.max'`);
    expect(answers).toBe(`/node/etc\noutside\n${64 * 2 ** 20}\n`);
    await cleanup.disposeAsync();
    expect(await asUser("kind get clusters; cat ~/shared/written; rm -rf ~/shared")).toBe(
      "/node/shared\n",
    );
    expect(await vm.root(STATE)).toBe(before);
    return created;
  }

  /** Node agents act on their node. kured would otherwise reboot this machine. */
  async function runAgents(): Promise<void> {
    const before = await vm.root(MACHINE_STATE);
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(async () => void (await asUser("kind delete cluster")));
    await asUser("kind create cluster; kind load docker-image box:local");
    const withSudo =
      'kubun() { if [ -e /var/lib/kubun/clusters/kind ]; then sudo bin/kubun "$@"; else bin/kubun "$@"; fi; }';
    await runNodeAgents((script) => asUser(`set +o pipefail; ${withSudo}\n${script}`), {
      productDelay: 600_000,
    });
    await cleanup.disposeAsync();
    expect(await vm.root(MACHINE_STATE)).toBe(before);
  }

  beforeAll(async () => {
    vm = await VirtualMachine.create();
    await vm.boot();
    await vm.root(PREPARE + PREPARE_MACHINE);
    await vm.user("bin/kubun kind link ~/tools");
  });
  afterAll(() => vm?.[Symbol.asyncDispose]());

  test("on a hosted runner, it uses sudo and installs what it needs", async () => {
    // Ubuntu restricts user namespaces with AppArmor, for which Debian's kernel has this switch
    // instead.
    await vm.root("sysctl -w kernel.unprivileged_userns_clone=0");
    const facts = await asUser(
      "sudo iptables -S FORWARD; cat /etc/resolv.conf; unshare --user true || echo restricted; sudo which kind || echo hidden",
    );
    expect(facts).toMatch(/^-P FORWARD DROP.*nameserver 127\.0\.0\.53.*restricted\nhidden\n$/s);
    expect(await runJob()).toContain("Using sudo");
  });

  test("node agents leave the machine unchanged, with sudo", runAgents);

  test("without sudo, it runs rootless", async () => {
    await vm.root("sysctl -w kernel.unprivileged_userns_clone=1; rm /etc/sudoers.d/no-password");
    expect(await runJob()).not.toContain("sudo");
  });

  test("node agents leave the machine unchanged, rootless", runAgents);
});
