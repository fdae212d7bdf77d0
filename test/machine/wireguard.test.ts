// Runs the WireGuard tests on Debian 13's kernel. Their hosts are namespaces of one virtual
// machine.
import { expect, test } from "bun:test";
import { lacks } from "../../src/testing/needs.ts";
import { flanneld, upstreamFlanneld } from "../e2e/support/flannel/flanneld.ts";
import { TEST_TIMEOUT, VirtualMachine, virtualMachines } from "./support/virtual-machine.ts";

test.skipIf(lacks(...virtualMachines, upstreamFlanneld))(
  "with WireGuard on, a capture between two hosts shows no pod payload, and flanneld works as the other node",
  async () => {
    await using vm = await VirtualMachine.create();
    await vm.boot();
    const copy = Bun.spawn([...vm.ssh("root"), "install /dev/stdin /usr/local/bin/flanneld"], {
      stdin: Bun.file(Bun.which(flanneld)!),
    });
    expect(await copy.exited).toBe(0);
    const output = await vm.root(`
    # busybox-static would rebuild the initrd, which takes minutes.
    echo update_initramfs=no >/etc/initramfs-tools/update-initramfs.conf
    apt-get update -qq
    apt-get install -qq --no-install-recommends runc conmon containernetworking-plugins nftables iptables conntrack busybox-static tcpdump etcd-client
    modprobe -a wireguard br_netfilter
    # Not scripts/test.ts, which downloads programs.
    bin/bun test ./test/e2e/networking/wireguard.test.ts 2>&1`);
    expect(output).toMatch(/ 4 pass\n 2 skip\n 0 fail\n/);
  },
  TEST_TIMEOUT,
);
