// Runs control plane replicas behind one address, each as a process in a separate network
// namespace.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { clusterFeatures, type FeatureSpec } from "../../components/model/features.ts";
import type { LinkConfig } from "../../network/kernel/links.ts";
import { enforceLinkConfig } from "../../network/watcher.ts";
import type { Component } from "../../platform/component.ts";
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
import { ProcessGroup } from "../processes/process-group.ts";
import type { ComponentStatus } from "../processes/status-socket.ts";
import { BalancerProcess } from "./balancer-process.ts";
import {
  type ControlPlane,
  type ControlPlaneAddresses,
  type ControlPlaneNode,
  type ControlPlaneStartOptions,
  connectToPlane,
  issueCredentials,
} from "./start.ts";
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
  /** The IP addresses of all replicas, in order. The key is stored, so it keeps its name. */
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
  readonly #createNamespaces: () => Promise<LinkConfig>;
  #unwatch: (() => Promise<void>) | undefined;
  readonly #indexes: readonly number[];

  constructor(
    balancer: BalancerProcess,
    group: ProcessGroup,
    indexes: readonly number[],
    createNamespaces: () => Promise<LinkConfig>,
  ) {
    this.#balancer = balancer;
    this.#group = group;
    this.#indexes = indexes;
    this.#createNamespaces = createNamespaces;
  }

  /** Creates the namespaces, and adopts processes that outlived a killed main process. */
  async start(): Promise<void> {
    await this.#balancer.adoptOrChoosePort();
    const [wiring] = await Promise.all([
      this.#createNamespaces(),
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

function issueEtcdCertificates(renewal: Renewal, dir: DataDir, ips: readonly string[]): void {
  const etcd = Pki.open(dir.file("pki/etcd"));
  // The client certificate for etcdctl.
  renewal.issue(etcd, { name: "client", commonName: "root" });
  for (const [i, ip] of ips.entries())
    renewal.issue(etcd, {
      name: replicaName(i),
      commonName: replicaName(i),
      hosts: [ip, "localhost", "127.0.0.1"],
      peer: true,
    });
}

/** Like `startControlPlane`, for several replicas. */
export async function startControlPlanes(
  options: ControlPlaneStartOptions,
  net: HostNetwork,
  { ips, listen }: ControlPlaneAddresses,
  node?: ControlPlaneNode,
): Promise<ControlPlane> {
  const { dir, cluster, previous, staticPods, verbosity, renewal, progress } = options;
  const indexes = Array.from({ length: cluster.controlPlanes }, (_, i) => i);
  const replicaIps = indexes.map((i) => net.address(FIRST_CONTROL_PLANE_INDEX + i));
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
      indexes.map((i) => ({ name: replicaName(i), host: replicaIps[i]! })),
      listen,
    );
    const group = new ProcessGroup({
      dir,
      command: "control-plane",
      indexes,
      name: replicaName,
      commandPrefix(index) {
        const namespace = FIRST_CONTROL_PLANE_INDEX + index;
        return node
          ? node.enterCommand(hostNamespaceFile(cluster.id, namespace))
          : enterHostCommand(cluster.id, namespace);
      },
      runDir: (index) => replicaRunDir(cluster, index),
      logFile: replicaLogFile,
      verbosity,
      settings: (index) => ({
        file: replicaSettingsFile(cluster, index),
        content: {
          index,
          hosts: replicaIps,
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
    issueEtcdCertificates(renewal, dir, replicaIps);
    const [credentials] = await Promise.all([
      issueCredentials(options, [...ips, ...replicaIps]),
      start(planes),
    ]);
    const withPort = { ...options, cluster: { ...cluster, port: balancer.port } };
    const superAdmin = node && (await staticPods?.writeFiles(withPort, credentials.pki, node.root));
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
            return `https://${replicaIps[i]}:${balancer.port}  ${Math.round(memory / 1024 / 1024)} MiB`;
          },
        ),
      ),
    ]);
    const server = balancer.address;
    const plane = { server, clientServer: node?.clientServer ?? server, components };
    return await connectToPlane(options, credentials, superAdmin, plane);
  } catch (e) {
    for (const c of components.reverse()) await c.stop();
    throw e;
  }
}
