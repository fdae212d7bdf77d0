// Runs control plane replicas behind one address, each as a process in a separate network
// namespace.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { clusterFeatures, type FeatureSpec } from "../../components/model/features.ts";
import type { Component } from "../../platform/component.ts";
import { Pki } from "../credentials/pki.ts";
import type { Renewal } from "../credentials/renewal.ts";
import { replicaLogFile } from "../logs/files.ts";
import type { HostNetwork } from "../machine/hosts/addresses.ts";
import {
  enterHostCommand,
  FIRST_CONTROL_PLANE_INDEX,
  hostNamespaceFile,
  keepHostNamespaces,
} from "../machine/hosts/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { ClusterSpec } from "../model/spec.ts";
import { pickSpec } from "../model/spec-values.ts";
import { ProcessGroup } from "../processes/process-group.ts";
import { BalancerProcess } from "./balancer-process.ts";
import { waitForMajority } from "./majority.ts";
import {
  type ControlPlane,
  type ControlPlaneAddresses,
  type ControlPlaneNode,
  type ControlPlaneStartOptions,
  connectToPlane,
  issueCredentials,
} from "./start.ts";
import { isEtcdScalingUp, markEtcdScalingUp, moveEtcdDataToFirstReplica } from "./store-growth.ts";

/** Milliseconds that a start waits for the other replicas once a majority serves. */
const SLOW_REPLICA_TIMEOUT = 30_000;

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

function issueEtcdCertificates(
  renewal: Renewal,
  dir: DataDir,
  ips: readonly string[],
  rsa: boolean | undefined,
): void {
  const etcd = Pki.open(dir.file("pki/etcd"));
  // The client certificate for etcdctl.
  renewal.issue(etcd, { name: "client", commonName: "root" });
  for (const [i, ip] of ips.entries())
    renewal.issue(etcd, {
      name: replicaName(i),
      commonName: replicaName(i),
      hosts: [ip, "localhost", "127.0.0.1"],
      peer: true,
      rsa,
    });
}

/** Like `startControlPlane`, for several replicas. */
export async function startControlPlanes(
  options: ControlPlaneStartOptions,
  net: HostNetwork,
  { ips, listen }: ControlPlaneAddresses,
  node?: ControlPlaneNode,
): Promise<ControlPlane> {
  const { dir, cluster, previous, distribution, verbosity, renewal, progress } = options;
  const indexes = Array.from({ length: cluster.controlPlanes }, (_, i) => i);
  const replicaIps = indexes.map((i) => net.address(FIRST_CONTROL_PLANE_INDEX + i));
  const isGrowing = cluster.controlPlanes > (previous.controlPlanes ?? 1);
  if (isGrowing) {
    if (!cluster.etcd) markEtcdScalingUp(dir, replicaDir(0));
    // Save the new replica count now, because the added etcd members remain even if this start
    // fails.
    dir.set({ controlPlanes: cluster.controlPlanes, testing: cluster.testing });
  }
  if (!cluster.etcd) moveEtcdDataToFirstReplica(dir, replicaDir(0));
  const balancer = new BalancerProcess(
    options,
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
  let unwatch: (() => Promise<void>) | undefined;
  const planes: Component = {
    name: "control planes",
    /** Creates the namespaces, and adopts processes that outlived a killed main process. */
    async start() {
      await balancer.adoptOrChoosePort();
      const namespaces = indexes.map((i) => ({ index: FIRST_CONTROL_PLANE_INDEX + i }));
      unwatch = await keepHostNamespaces(cluster, net, namespaces);
      await Promise.all(indexes.map((index) => group.adopt(index)));
    },
    notReady: () => group.notReady(),
    childStatuses: async () =>
      (await Promise.all([balancer.group.components(), group.components()])).flat(),
    async stop() {
      await Promise.all([balancer.group.stop(), group.stop(), unwatch?.()]);
    },
  };
  const { rsa } = await distribution.controlPlane(dir).etcdTls();
  issueEtcdCertificates(renewal, dir, replicaIps, rsa);
  try {
    const [credentials] = await Promise.all([
      issueCredentials(options, [...ips, ...replicaIps]),
      progress.run(planes.name, () => planes.start()),
    ]);
    const withPort = { ...options, cluster: { ...cluster, port: balancer.port } };
    const { writeFiles } = distribution.controlPlane(dir);
    const superAdmin = node && (await writeFiles(withPort, credentials.pki, node.root));
    const balancing = progress.run(
      "balancer",
      () => balancer.group.start(0),
      () => balancer.address,
    );
    const starts = indexes.map((i) =>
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
    );
    // A replica that has never worked is more likely misconfigured than damaged.
    const hasNewReplicas = previous.server === undefined || isGrowing || isEtcdScalingUp(dir);
    await Promise.all([
      balancing,
      hasNewReplicas ? Promise.all(starts) : waitForMajority(starts, SLOW_REPLICA_TIMEOUT),
    ]);
    const server = balancer.address;
    const plane = { server, clientServer: node?.clientServer ?? server, components: [planes] };
    return await connectToPlane(options, credentials, superAdmin, plane);
  } catch (e) {
    await planes.stop();
    throw e;
  }
}
