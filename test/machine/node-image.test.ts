// The node image under the real kind on Debian 13: cgroup v2, AppArmor, and a kernel that lacks the
// same nftables modules as LinuxKit's.
//
// @peers docker debian-root
import { expect, test } from "bun:test";
import { join } from "node:path";
import { lacks } from "../../src/testing/needs.ts";
import { buildNodeImage, NODE_IMAGE } from "../e2e/support/docker-host.ts";
import { realKind } from "../e2e/support/tools.ts";
import { quote, TEST_TIMEOUT, VirtualMachine, virtualMachines } from "./support/virtual-machine.ts";

const PREPARE = `
  for module in nft_numgen nft_fib_ipv4; do rm "$(modinfo --filename $module)"; done
  systemctl stop firewalld || true
  modprobe -r nft_fib_inet nft_fib_ipv4 nft_numgen || true
  apt-get update
  DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends docker.io docker-cli busybox-static
  tar -C /usr/bin -c busybox | docker import - box:1
  tar -C /usr/local/bin -xf /dev/vdd
  docker load </dev/vdc`;

const KUBECTL = "docker exec -i kind-control-plane kubectl --kubeconfig /etc/kubernetes/admin.conf";
const CALL_EXAMPLE = `
  address=$(docker inspect -f '{{.NetworkSettings.Networks.kind.IPAddress}}' kind-control-plane)
  curl -sS --max-time 5 --retry 100 --retry-delay 2 --retry-all-errors "http://$address:$(cat ~/port)"`;

const config = {
  kind: "Cluster",
  apiVersion: "kind.x-k8s.io/v1alpha4",
  nodes: [{ role: "control-plane" }, { role: "worker" }, { role: "worker" }],
};

test.skipIf(lacks(...virtualMachines, "containerd", "runc"))(
  "kind creates three nodes, runs the example, loads an image, exports logs, and deletes them after a restart",
  async () => {
    await using vm = await VirtualMachine.create();
    const saveDisks = `cd ${quote(vm.dir)}; docker save -o image.tar ${NODE_IMAGE}; cp ${quote(realKind())} kind; tar -cf kind.tar kind`;
    await buildNodeImage(join(vm.dir, "docker"), { script: saveDisks });
    await vm.boot({
      qemuArgs: ["image.tar", "kind.tar"].flatMap((file) => [
        "-drive",
        `file=${file},format=raw,if=virtio`,
      ]),
    });
    await vm.root(PREPARE);

    await vm.root(`kind create cluster --retain --image ${NODE_IMAGE} --config - <<<${quote(JSON.stringify(config))}
      for file in examples/hello/*.yaml; do cat $file; echo ---; done | ${KUBECTL} apply -f -
      ${KUBECTL} get service hello -o jsonpath={..nodePort} >~/port`);
    expect(await vm.root(CALL_EXAMPLE)).toStartWith("Hello from hello-");

    const resources = { limits: { memory: "64Mi" } };
    const command = [
      "/busybox",
      "sh",
      "-c",
      "/busybox cat /sys/fs/cgroup/memory.max; /busybox wget -qO- http://hello",
    ];
    const overrides = {
      spec: { containers: [{ name: "box", image: "box:1", resources, command }] },
    };
    const logs = await vm.root(`kind load docker-image box:1
      ${KUBECTL} run box --image box:1 --restart OnFailure --overrides ${quote(JSON.stringify(overrides))}
      ${KUBECTL} wait pod/box --for jsonpath={.status.phase}=Succeeded --timeout 300s
      kind export logs ~/logs
      cat ~/logs/*/containers/box_*`);
    expect(logs).toMatch(/ 67108864\n.* Hello from hello-/);

    expect(await vm.root(`docker restart $(kind get nodes) >/dev/null${CALL_EXAMPLE}`)).toStartWith(
      "Hello from hello-",
    );
    expect(await vm.root("cat /proc/modules")).not.toMatch(/nft_numgen|nft_fib_ipv4/);
    expect(await vm.root("kind delete cluster; docker ps -aq")).toBe("");
  },
  TEST_TIMEOUT,
);
