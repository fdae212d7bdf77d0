// `scripts/machine` boots a stock Debian 13 with a copy of this checkout, and opens a shell
// there as an ordinary user.
//
// `scripts/machine COMMAND` runs a line of shell as root instead, after it has added what
// some tests need: two NUMA nodes, swap, huge pages, project quotas in $TMPDIR, and NFS.
//
// The machine is deleted when the shell exits. KUBUN_MACHINE_ACCEL=tcg or kvm overrides
// the choice of QEMU's accelerator.
import { join } from "node:path";
import { mustRun } from "../src/platform/process.ts";
import { unmet } from "../src/testing/needs.ts";
import { VirtualMachine, virtualMachines } from "../test/machine/support/virtual-machine.ts";

const PREPARE = `
mkswap /dev/vdd && swapon /dev/vdd
echo 16 >/proc/sys/vm/nr_hugepages
modprobe -a quota_v2 br_netfilter nfsd
mkdir /disk && mount -o prjquota /dev/vdc /disk && chmod 1777 /disk
# Tests start their own containerd and NFS server.
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d
# QEMU loads the initrd from the host, and building another takes minutes.
echo update_initramfs=no >/etc/initramfs-tools/update-initramfs.conf
apt-get update
DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \\
  runc conmon containernetworking-plugins nftables conntrack containerd busybox-static nfs-kernel-server`;

async function bootForTests(vm: VirtualMachine): Promise<void> {
  await mustRun([
    "mkfs.ext4",
    "-q",
    "-O",
    "project,quota",
    "-E",
    "quotatype=usrquota:grpquota:prjquota",
    join(vm.dir, "quota.img"),
    "8G",
  ]);
  await mustRun(["truncate", "--size=2G", join(vm.dir, "swap.img")]);
  const disks = ["quota.img", "swap.img"].flatMap((file) => [
    "-drive",
    `file=${file},format=raw,if=virtio,cache=unsafe`,
  ]);
  const numa = [0, 1].flatMap((n) => [
    "-object",
    `memory-backend-ram,id=memory${n},size=2G`,
    "-numa",
    `node,cpus=${n},memdev=memory${n}`,
  ]);
  await vm.boot({ cpus: 2, qemuArgs: [...disks, ...numa] });
  await vm.root(PREPARE);
}

async function main(command: string): Promise<number> {
  const reason = unmet(...virtualMachines);
  if (reason) {
    console.error(`scripts/machine ${reason}: see docs/internals/testing.md#run-the-machine-tests`);
    return 1;
  }
  await using vm = await VirtualMachine.create();
  // A signal's default action would leave the disks behind.
  for (const signal of ["SIGINT", "SIGTERM"])
    process.once(signal, () => void vm[Symbol.asyncDispose]().then(() => process.exit(1)));
  console.error(`Booting Debian 13; its console is in ${vm.dir}/console.log`);
  await (command ? bootForTests(vm) : vm.boot());
  const shell = command
    ? [
        ...vm.ssh("root"),
        `cd /home/user/kubun && export TMPDIR=/disk KUBUN_MACHINE=1 && ${command}`,
      ]
    : [...vm.ssh("user", process.stdin.isTTY ? "-t" : "-T"), "cd kubun && exec bash --login"];
  return await Bun.spawn(shell, { stdio: ["inherit", "inherit", "inherit"] }).exited;
}

process.exit(await main(process.argv.slice(2).join(" ")));
