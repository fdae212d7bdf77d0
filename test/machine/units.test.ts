// A cluster that was set up by hand for upstream's programs runs kubun's as systemd units.
import { expect, test } from "bun:test";
import { lacks } from "../../src/testing/needs.ts";
import {
  hostsLines,
  IMPORT_IMAGE,
  installPrograms,
  ManualCluster,
  smokeOutput,
  smokeTest,
  writeFiles,
} from "../e2e/support/manual-cluster.ts";
import { TEST_TIMEOUT, VirtualMachine, virtualMachines } from "./support/virtual-machine.ts";

const NODE = "machine";
const ADDRESS = "10.0.2.15";
const PACKAGES =
  "containerd containernetworking-plugins nftables conntrack busybox-static etcd-client";

/** What packages of upstream's programs add to their units. */
const serviceLines: Readonly<Record<string, string>> = {
  etcd: "Type=notify",
  "kube-apiserver": "Type=notify",
  containerd: "Type=notify\nDelegate=yes\nKillMode=process",
};

const unitOf = (name: string, command: string): string =>
  `[Service]\n${serviceLines[name] ?? ""}\nExecStart=${command}\nRestart=on-failure\n`;

test.skipIf(lacks(...virtualMachines))(
  "on Debian 13, the units start, pass a smoke test without a restart, and stop cleanly",
  async () => {
    await using vm = await VirtualMachine.create();
    await vm.boot();
    const cluster = new ManualCluster();
    const machines = [cluster.controlPlane(), cluster.node(NODE, 0, "systemd")];
    const units = machines.flatMap((machine) => Object.entries(machine.units));
    const unitFiles = units.map(([name, command]) => [
      `/etc/systemd/system/${name}.service`,
      unitOf(name, command),
    ]);
    const names = units.map(([name]) => name).join(" ");
    await vm.root(`
      apt-get update
      DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${PACKAGES}
      systemctl stop containerd
      modprobe br_netfilter
      echo '${hostsLines(ADDRESS, {})}' >>/etc/hosts
      sed -i 's/^127.0.1.1/${ADDRESS}/' /etc/hosts
      ${machines.map(({ files }) => writeFiles(files)).join("\n")}
      ${writeFiles(Object.fromEntries(unitFiles))}
      ${installPrograms("$PWD/dist/kubun")}
      systemctl daemon-reload
      for name in ${names}; do systemctl start $name; done
      ${IMPORT_IMAGE}`);

    const output = await vm.root(smokeTest([NODE], 1200)).catch(async (error: Error) => {
      throw new Error(`${error.message}\n${await vm.root("journalctl -n 100 --no-pager")}`);
    });
    expect(output.trim()).toBe(smokeOutput([NODE]));
    const property = async (name: string): Promise<string[]> =>
      (await vm.root(`systemctl show --value -p ${name} ${names}`)).match(/\S+/g) ?? [];
    expect(await property("NRestarts")).toEqual(units.map(() => "0"));
    await vm.root(`for name in $(printf '%s\\n' ${names} | tac); do systemctl stop $name; done`);
    expect(await property("Result")).toEqual(units.map(() => "success"));
  },
  TEST_TIMEOUT,
);
