// Runs control plane replicas behind one address, each as a process in a separate network
// namespace.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { adminSpecOf } from "../../kind/kubeadm/node.ts";
import type { LinkConfig } from "../../network/kernel/links.ts";
import { enforceLinkConfig } from "../../network/watcher.ts";
import type { Component } from "../../platform/component.ts";
import { issueApiServerCertificates } from "../credentials/api-server.ts";
import { transportWithCertificate } from "../credentials/client.ts";
import { keyAlgorithmOf } from "../credentials/key-algorithms.ts";
import { maintainKubeconfigs } from "../credentials/kubeconfig/kubeconfig.ts";
import { Pki } from "../credentials/pki.ts";
import type { Renewal } from "../credentials/renewal.ts";
import { replicaLogFile } from "../logs/files.ts";
import type { HostNetwork } from "../machine/hosts/addresses.ts";
import {
  ensureHostNamespaces,
  enterHostCommand,
  FIRST_CONTROL_PLANE_INDEX,
  hostNamespaceFile,
} from "../machine/hosts/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { ClusterSpec } from "../model/spec.ts";
import { pickSpec } from "../model/spec-values.ts";
import { clusterFeatures, type FeatureSpec } from "../model/upgrade.ts";
import { ProcessGroup } from "../processes/process-group.ts";
import type { ComponentStatus } from "../processes/status-socket.ts";
import { BalancerProcess } from "./balancer-process.ts";
import {
  type ControlPlane,
  type ControlPlaneAddresses,
  type ControlPlaneNode,
  type ControlPlaneStartOptions,
  prepareKubeadmNode,
} from "./single.ts";
import { markEtcdScalingUp, moveEtcdDataToFirstReplica } from "./store-growth.ts";

export const replicaName = (index: number) => `control-plane-${index + 1}`;
/** A replica's directory, relative to the data directory. */
export const replicaDir = (index: number) => `control-plane${index + 1}`;
export const replicaRunDir = (cluster: Pick<ClusterFile, "runDir">, index: number) =>
  join(cluster.runDir, `c${index + 1}`);
export const replicaSettingsFile = (cluster: Pick<ClusterFile, "runDir">, index: number) =>
  join(cluster.runDir, `${replicaDir(index)}.json`);

/** The settings of a replica's process. */
export interface ReplicaSettings extends FeatureSpec {
  index: number;
  /** The addresses of all replicas, in order. */
  hosts: string[];
  /** The addresses that its API server listens on. Default: its own, and loopback. */
  listen?: readonly string[];
  /** The port of every API server and of the load balancer. */
  port: number;
  /** A replica that outlived the main process is restarted if the spec has changed. */
  spec: ClusterSpec;
}

class ControlPlanes implements Component {
  readonly name = "control planes";
  readonly #balancer: BalancerProcess;
  readonly #group: ProcessGroup;
  readonly #createHosts: () => Promise<LinkConfig>;
  #unwatch: (() => Promise<void>) | undefined;
  readonly #indexes: readonly number[];

  constructor(
    balancer: BalancerProcess,
    group: ProcessGroup,
    indexes: readonly number[],
    hosts: () => Promise<LinkConfig>,
  ) {
    this.#balancer = balancer;
    this.#group = group;
    this.#indexes = indexes;
    this.#createHosts = hosts;
  }

  /** Creates the namespaces, and adopts processes that outlived a killed main process. */
  async start(): Promise<void> {
    await this.#balancer.adoptOrChoosePort();
    const [wiring] = await Promise.all([
      this.#createHosts(),
      ...this.#indexes.map((index) => this.#group.adopt(index)),
    ]);
    this.#unwatch = enforceLinkConfig(() => wiring);
  }

  notReady(): string | undefined {
    return this.#group.notReady();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#balancer.stop(), this.#group.stop(), this.#unwatch?.()]);
  }

  /** The component statuses that the processes report. */
  async childStatuses(): Promise<ComponentStatus[]> {
    return (
      await Promise.all([this.#balancer.group.components(), this.#group.components()])
    ).flat();
  }
}

async function issueCertificates(
  renewal: Renewal,
  dir: DataDir,
  cluster: ClusterFile,
  addresses: readonly string[],
  hosts: readonly string[],
) {
  const [pki, etcd] = [Pki.open(dir.file("pki")), Pki.open(dir.file("pki/etcd"))];
  const adminSpec = adminSpecOf(dir, cluster);
  await pki.pregenerateRsaLeaf(adminSpec);
  const admin = renewal.issue(pki, adminSpec);
  await pki.pregenerateServiceAccountKeys(keyAlgorithmOf(cluster));
  issueApiServerCertificates(renewal, pki, dir, cluster, [...addresses, ...hosts]);
  // The client certificate for etcdctl.
  renewal.issue(etcd, { name: "client", commonName: "root" });
  for (const [i, host] of hosts.entries())
    renewal.issue(etcd, {
      name: replicaName(i),
      commonName: replicaName(i),
      hosts: [host, "localhost", "127.0.0.1"],
      peer: true,
    });
  pki.serviceAccountKeys();
  return { pki, admin };
}

/** Like `startControlPlane`, for several replicas. */
export async function startControlPlanes(
  { dir, cluster, previous, kubeconfig, verbosity, renewal, progress }: ControlPlaneStartOptions,
  net: HostNetwork,
  { ips, listen }: ControlPlaneAddresses,
  node?: ControlPlaneNode,
): Promise<ControlPlane> {
  const indexes = Array.from({ length: cluster.controlPlanes }, (_, i) => i);
  const hosts = indexes.map((i) => net.address(FIRST_CONTROL_PLANE_INDEX + i));
  const components: Component[] = [];
  const start = async (c: Component): Promise<void> => {
    components.push(c);
    await progress.run(c.name, () => c.start());
  };
  try {
    if (cluster.controlPlanes > (previous.controlPlanes ?? 1)) {
      if (!cluster.etcd) markEtcdScalingUp(dir, replicaDir(0));
      // Save the new replica count now, because the added etcd members remain even if this start
      // fails.
      dir.write({ ...dir.read()!, controlPlanes: cluster.controlPlanes, testing: cluster.testing });
    }
    if (!cluster.etcd) moveEtcdDataToFirstReplica(dir, replicaDir(0));
    const balancer = new BalancerProcess(
      verbosity,
      dir,
      cluster,
      indexes.map((i) => ({ name: replicaName(i), host: hosts[i]! })),
      listen,
    );
    const group = new ProcessGroup({
      dir,
      command: "control-plane",
      indexes,
      name: replicaName,
      commandPrefix(index) {
        const host = FIRST_CONTROL_PLANE_INDEX + index;
        return node
          ? node.enterCommand(hostNamespaceFile(cluster.id, host))
          : enterHostCommand(cluster.id, host);
      },
      runDir: (index) => replicaRunDir(cluster, index),
      logFile: replicaLogFile,
      verbosity,
      settings: (index) => ({
        file: replicaSettingsFile(cluster, index),
        content: {
          index,
          hosts,
          port: balancer.port,
          ...clusterFeatures(cluster),
          spec: pickSpec({ ...cluster, port: balancer.port }, ({ scope }) => scope === "cluster"),
        } satisfies ReplicaSettings,
      }),
      prepare: (index) =>
        void mkdirSync(dir.file(replicaDir(index)), { recursive: true, mode: 0o700 }),
    });
    const planes = new ControlPlanes(balancer, group, indexes, () =>
      ensureHostNamespaces(
        cluster,
        net,
        indexes.map((i) => ({ index: FIRST_CONTROL_PLANE_INDEX + i })),
      ),
    );
    const [{ pki, admin }] = await Promise.all([
      progress.run("certificates", () => issueCertificates(renewal, dir, cluster, ips, hosts)),
      start(planes),
    ]);
    const superAdmin =
      node && (await prepareKubeadmNode({ dir, cluster, renewal }, pki, balancer.port, node.root));
    await Promise.all([
      progress.run(
        balancer.name,
        () => balancer.start(),
        () => balancer.address,
      ),
      ...indexes.map((i) =>
        progress.run(
          replicaName(i),
          async () => {
            await group.start(i);
            return group.components([i]);
          },
          (rows) => {
            const memory = rows[0]?.memory ?? 0;
            return `https://${hosts[i]}:${balancer.port}  ${Math.round(memory / 1024 / 1024)} MiB`;
          },
        ),
      ),
    ]);
    const server = balancer.address;
    const clientServer = node?.clientServer ?? server;
    await maintainKubeconfigs(
      dir,
      kubeconfig,
      { server: clientServer, caPem: pki.caBundle },
      admin,
    );
    // Nodes and add-ons have their own certificates, so this process always acts as the
    // administrator.
    const api = transportWithCertificate(superAdmin ?? admin, server, pki.caBundle);
    return { pki, server, clientServer, components, transport: () => api };
  } catch (e) {
    for (const c of components.reverse()) await c.stop();
    throw e;
  }
}
