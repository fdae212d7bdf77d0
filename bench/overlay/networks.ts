// The data paths between two hosts that are compared.
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { release, tmpdir } from "node:os";
import { join } from "node:path";
import { connect, dualStack, TestNetwork } from "../../src/flannel/testing.ts";
import { startBackend } from "../../src/flannel/udp/testing/process.ts";
import type { Offload } from "../../src/flannel/udp/udp.ts";
import { Vxlan } from "../../src/flannel/vxlan/vxlan.ts";
import { executable } from "../../src/testing/executable.ts";
import { findPeer } from "../peers.ts";

export interface DataPath extends AsyncDisposable {
  /** The pods' MTU. */
  readonly mtu: number;
  /** Processes that carry packets. */
  readonly pids: readonly number[];
}

/** Stops processes by closing their stdin or with a signal, and waits for them. */
async function end(processes: readonly Bun.Subprocess[]): Promise<void> {
  for (const p of processes) {
    if (p.stdin && typeof p.stdin !== "number") await p.stdin.end();
    else p.kill();
  }
  await Promise.all(processes.map((p) => p.exited));
}

/** Plain routing, without encapsulation. */
async function plain({ hosts }: TestNetwork): Promise<DataPath> {
  const route = (verb: "add" | "delete") =>
    Promise.all(
      hosts.map((host, i) =>
        host.run("ip", "route", verb, `10.244.${2 - i}.0/24`, "via", hosts[1 - i]!.address),
      ),
    );
  await route("add");
  return {
    mtu: 1500,
    pids: [],
    async [Symbol.asyncDispose]() {
      await route("delete");
    },
  };
}

async function vxlan({ hosts }: TestNetwork): Promise<DataPath> {
  const backend = {
    type: "vxlan" as const,
    vni: 1,
    port: 0,
    mtu: 0,
    gbp: false,
    learning: false,
    directRouting: false,
    macPrefix: "0E-2A",
  };
  const { apply } = await connect(hosts, (h) =>
    Vxlan.make({ config: dualStack(backend), external: h.external, ip: h.ip }),
  );
  await apply();
  return {
    mtu: 1430,
    pids: [],
    async [Symbol.asyncDispose]() {
      for (const host of hosts)
        for (const device of ["flannel.1", "flannel-v6.1"])
          await host.run("ip", "link", "delete", device);
    },
  };
}

/** Our udp backend from the sources, because the executable has no flag that limits offloads. */
async function udp({ hosts }: TestNetwork, offload: Offload): Promise<DataPath> {
  const processes = await Promise.all(hosts.map((host) => startBackend(host, offload)));
  return {
    mtu: 1472,
    pids: processes.map((p) => p.pid),
    [Symbol.asyncDispose]: () => end(processes),
  };
}

/** The udp backend's system calls with no packet processing. */
async function passthrough({ hosts }: TestNetwork): Promise<DataPath> {
  const command = [process.execPath, join(import.meta.dirname, "passthrough.ts")];
  const processes = hosts.map((host, i) =>
    Bun.spawn([...host.prefix, ...command, host.address, hosts[1 - i]!.address]),
  );
  const firstOutputs = await Promise.all(processes.map((p) => p.stdout.getReader().read()));
  if (firstOutputs.some(({ done }) => done)) {
    await end(processes);
    throw new Error("passthrough.ts exited before it was ready");
  }
  return {
    mtu: 1472,
    pids: processes.map((p) => p.pid),
    [Symbol.asyncDispose]: () => end(processes),
  };
}

const flanneldPeer = findPeer("flanneld");

/** Runs flanneld or `kubun flannel`, with the leases in an etcd on the first host. */
async function daemon({ hosts }: TestNetwork, ...command: string[]): Promise<DataPath> {
  const dir = mkdtempSync(join(tmpdir(), "kubun-bench-flannel-"));
  const url = `http://${hosts[0]!.address}:2379`;
  const quiet = { stdin: "ignore", stdout: "ignore", stderr: "ignore" } as const;
  const inHost = (i: number, ...argv: string[]) =>
    Bun.spawn(["nsenter", `--net=${hosts[i]!.netns}`, ...argv], quiet);
  const urls = [
    "--listen-client-urls",
    url,
    "--advertise-client-urls",
    url,
    "--listen-peer-urls",
    "http://127.0.0.1:2380",
  ];
  const etcd = inHost(0, "etcd", "--data-dir", join(dir, "etcd"), ...urls);
  const etcdctl = [
    "env",
    "ETCDCTL_API=3",
    "etcdctl",
    "--endpoints",
    url,
    "--dial-timeout=20s",
    "--command-timeout=20s",
  ];
  const put = (key: string, value: unknown) =>
    hosts[0]!.run(...etcdctl, "put", `/coreos.com/network/${key}`, JSON.stringify(value));
  await put("config", { Network: "10.244.0.0/16", Backend: { Type: "udp" } });
  // A daemon reuses the lease that has its address.
  for (const { n, address } of hosts)
    await put(`subnets/10.244.${n}.0-24`, {
      PublicIP: address,
      PublicIPv6: null,
      BackendType: "udp",
    });
  const files = hosts.map(({ n }) => join(dir, `${n}.env`));
  // Firewall rules would outlast the daemon, and slow down the other data paths.
  const flags = [`--etcd-endpoints=${url}`, "--iface=eth0", "--iptables-forward-rules=false"];
  const daemons = files.map((file, i) => inHost(i, ...command, ...flags, `--subnet-file=${file}`));
  const stop = async () => {
    await end([...daemons, etcd]);
    rmSync(dir, { recursive: true, force: true });
  };
  while (!files.every((file) => existsSync(file))) {
    if (daemons.some((p) => p.exitCode !== null)) {
      await stop();
      throw new Error(
        `${command.join(" ")} exited before it was ready; upstream's udp backend needs an amd64 build with CGO_ENABLED=1`,
      );
    }
    await Bun.sleep(20);
  }
  return { mtu: 1472, pids: daemons.map((p) => p.pid), [Symbol.asyncDispose]: stop };
}

const dataPaths: Readonly<Record<string, (network: TestNetwork) => Promise<DataPath>>> = {
  veth: plain,
  vxlan,
  passthrough,
  kubun: (network) => daemon(network, executable, "flannel"),
  "udp with offload": (network) => udp(network, "all"),
  "udp by datagrams": (network) => udp(network, "device"),
  "udp by packets": (network) => udp(network, "none"),
  ...(flanneldPeer
    ? { flanneld: (network: TestNetwork) => daemon(network, flanneldPeer.path) }
    : {}),
};
export const dataPathNames: readonly string[] = Object.keys(dataPaths);

const linux = `Linux ${/^[\d.]+/.exec(release())![0]}`;

/** How reports name the data paths that serve as peers. */
export const peerTitles = {
  veth: `no overlay, ${linux}`,
  vxlan: `VXLAN of ${linux}`,
  passthrough: `the system calls alone, ${linux}`,
  flanneld: flanneldPeer?.title ?? "flanneld",
};
export type PeerName = keyof typeof peerTitles;

/** Two hosts on a switch, which has no firewall. */
export async function twoHosts(): Promise<TestNetwork> {
  const network = await TestNetwork.make([0, 0]);
  await network.run(
    "sh",
    "-c",
    "for f in /proc/sys/net/bridge/bridge-nf-call-*; do [ ! -e $f ] || echo 0 > $f; done",
  );
  return network;
}

/**
 * Makes Linux segment, checksum and coalesce the hosts' packets in software, as it does for a NIC
 * without offloads.
 */
export async function disableLinkOffloads(network: TestNetwork): Promise<void> {
  const offloads = [
    "rx",
    "tx",
    "tso",
    "tx-udp-segmentation",
    "tx-udp_tnl-segmentation",
    "tx-udp_tnl-csum-segmentation",
  ];
  const settings = offloads.flatMap((offload) => [offload, "off"]);
  for (const host of network.hosts) {
    await network.run("ethtool", "--features", `h${host.n}`, ...settings);
    // GRO is done in software. It is on by default for a NIC, but not for veth.
    await host.run("ethtool", "--features", "eth0", ...settings, "gro", "on");
  }
}

/** Connects the hosts' pods by the named data path, until it is disposed. */
export async function connectBy(name: string, network: TestNetwork): Promise<DataPath> {
  const dataPath = await dataPaths[name]!(network);
  for (const host of network.hosts)
    await host.runInPod("ip", "link", "set", "eth0", "mtu", String(dataPath.mtu));
  return dataPath;
}
