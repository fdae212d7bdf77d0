// Upstream's side of the tasks, set up in its favor: its components are administrators,
// have no rate limits and elect no leader.
import { symlinkSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import type * as core from "../../src/api/gen/core/v1.ts";
import { nodes } from "../../src/client/resources.ts";
import { Pki } from "../../src/cluster/credentials/pki.ts";
import { dial } from "../../src/kubelet/cri/client.ts";
import { startContainerd } from "../../src/kubelet/testing/containerd.ts";
import { createCgroup } from "../../src/platform/linux/cgroup.ts";
import { freePorts } from "../../src/testing/ports.ts";
import { keepKernelParameters } from "../../test/e2e/support/upstream.ts";
import { Server } from "../api/servers.ts";
import { findPeer, type Peer, withoutRateLimit } from "../peers.ts";
import { until } from "../processes.ts";
import { type Cluster, connect, type Side, scratchDirectory } from "./task.ts";

const programs = [
  "etcd",
  "kube-apiserver",
  "kube-controller-manager",
  "kube-scheduler",
  "kubelet",
] as const;
type Peers = Record<(typeof programs)[number], Peer>;

/**
 * The kubelet writes to /var/lib and /var/log regardless of its flags, and would delete the host's
 * device plugin sockets.
 */
const withOwnPaths = [
  "unshare",
  "--mount",
  "sh",
  "-c",
  'mount -t tmpfs tmpfs /var/lib && mount -t tmpfs tmpfs /var/log && exec "$@"',
  "sh",
];

/** Returns its process ID. */
export function spawn(parts: AsyncDisposableStack, command: string[]): number {
  const child = Bun.spawn(command, {
    stdout: "ignore",
    stderr: process.env.KUBUN_DEBUG ? "inherit" : "ignore",
  });
  parts.defer(async () => {
    child.kill("SIGKILL");
    await child.exited;
  });
  return child.pid;
}

/** Containers outlive both the kubelet and containerd. */
async function removePods(socket: string): Promise<void> {
  const cri = await dial(socket);
  for (const { id } of (await cri.runtime.listPodSandbox({})).items)
    await cri.runtime.removePodSandbox({ podSandboxId: id });
  await cri.close();
}

export class Upstream implements Side {
  readonly title: string;
  readonly #peers: Peers;
  readonly #kubun: string;

  private constructor(peers: Peers, kubun: string) {
    this.title = `${peers["kube-apiserver"].title}, ${peers.etcd.title}`;
    this.#peers = peers;
    this.#kubun = kubun;
  }

  /** @param kubun the executable, which simulates the nodes */
  static find(kubun: string): Upstream | undefined {
    const found = programs.map((name) => [name, findPeer(name)] as const);
    if (found.some(([, peer]) => !peer)) return undefined;
    console.error(`upstream is ${found.map(([, peer]) => peer!.title).join(", ")}`);
    return new Upstream(Object.fromEntries(found) as Peers, kubun);
  }

  async writeAssets(dir: string): Promise<void> {
    for (const name of ["etcd", "kube-apiserver"] as const)
      symlinkSync(this.#peers[name].path, join(dir, name));
  }

  /** The simulator is not among the cluster's processes, though it is in kubun's. */
  async simulated(parts: AsyncDisposableStack, count: number): Promise<Cluster> {
    const cluster = await this.controlPlane(parts);
    spawn(parts, [
      this.#kubun,
      "simulate",
      `--kubeconfig=${cluster.kubeconfig}`,
      `--simulated-nodes=${count}`,
    ]);
    const api = await connect(parts, cluster.kubeconfig);
    // A new node is tainted until the controller manager has seen it.
    const usable = async () =>
      (await api.list<core.Node>(nodes)).items.filter((node) => !node.spec?.taints?.length).length;
    await until("nodes are missing", 120, async () => (await usable()) === count || undefined, 500);
    return cluster;
  }

  async withNode(parts: AsyncDisposableStack): Promise<Cluster> {
    console.error(`the runtime is ${findPeer("containerd")?.title}`);
    parts.use(keepKernelParameters());
    const dir = scratchDirectory(parts);
    const pki = Pki.open(join(dir, "client"));
    pki.leaf({
      name: "apiserver",
      commonName: "kube-apiserver",
      organizations: ["system:masters"],
    });
    const kubeletClient = [
      `--kubelet-client-certificate=${dir}/client/apiserver.crt`,
      `--kubelet-client-key=${dir}/client/apiserver.key`,
    ];
    const starting = [
      this.controlPlane(parts, kubeletClient),
      startContainerd({ hostPorts: false }).then((runtime) => parts.use(runtime)),
    ] as const;
    // Wait for both, so that if one fails, the other is still disposed.
    await Promise.allSettled(starting);
    const [cluster, { socket, cgroupRoot, pid: containerd }] = await Promise.all(starting);
    parts.defer(() => removePods(socket));
    createCgroup(cgroupRoot);
    const config = {
      apiVersion: "kubelet.config.k8s.io/v1beta1",
      kind: "KubeletConfiguration",
      containerRuntimeEndpoint: `unix://${socket}`,
      cgroupRoot,
      podLogsDir: join(dir, "logs"),
      volumePluginDir: join(dir, "plugins"),
      address: "127.0.0.1",
      port: freePorts(1)[0],
      authentication: { x509: { clientCAFile: join(dir, "client/ca.crt") } },
      healthzPort: 0,
      failCgroupV1: false,
      failSwapOn: false,
      makeIPTablesUtilChains: false,
      evictionHard: { "memory.available": "1Mi" },
    };
    writeFileSync(join(dir, "kubelet.json"), JSON.stringify(config));
    // The API server reaches the kubelet by the node's name. The kubelet resolves that name for
    // each status update, which takes 10 s if the DNS server does not respond.
    const flags = [
      `--config=${dir}/kubelet.json`,
      `--root-dir=${dir}/root`,
      `--cert-dir=${dir}/pki`,
      "--hostname-override=localhost",
    ];
    const kubelet = spawn(parts, [
      ...withOwnPaths,
      this.#peers.kubelet.path,
      `--kubeconfig=${cluster.kubeconfig}`,
      ...flags,
    ]);
    return { ...cluster, pids: [...cluster.pids, kubelet, containerd] };
  }

  async controlPlane(
    parts: AsyncDisposableStack,
    apiServerFlags: readonly string[] = [],
  ): Promise<Cluster> {
    const peers = this.#peers;
    const commands = {
      name: this.title,
      store: [peers.etcd.path],
      apiserver: [peers["kube-apiserver"].path],
    };
    const server = parts.use(await Server.make(commands, `0-${availableParallelism() - 1}`));
    await server.up(apiServerFlags);
    const dir = scratchDirectory(parts);
    const kubeconfig = join(dir, "kubeconfig");
    const config = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [
        {
          name: "c",
          cluster: { server: `https://${server.host}`, "insecure-skip-tls-verify": true },
        },
      ],
      users: [{ name: "c", user: { token: server.token } }],
      contexts: [{ name: "c", context: { cluster: "c", user: "c" } }],
      "current-context": "c",
    };
    writeFileSync(kubeconfig, JSON.stringify(config));
    const flags = [
      `--kubeconfig=${kubeconfig}`,
      "--secure-port=0",
      "--leader-elect=false",
      ...withoutRateLimit,
    ];
    const manager = spawn(parts, [
      peers["kube-controller-manager"].path,
      ...flags,
      `--flex-volume-plugin-dir=${dir}`,
    ]);
    const scheduler = spawn(parts, [peers["kube-scheduler"].path, ...flags]);
    return { kubeconfig, pids: [...server.pids, manager, scheduler] };
  }
}
