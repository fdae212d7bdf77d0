// A control plane replica: an etcd member, an API server, and leader-elected controllers and
// scheduler. The only control plane of a cluster with isolated nodes runs as one too, without peers
// and elections.

import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { waitForStore } from "../../client/etcd/external.ts";
import { pingStore } from "../../client/etcd/ping.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";
import { memberNetwork, openEtcd } from "../../components/etcd/open.ts";
import { clusterFeatures } from "../../components/model/features.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import type { Store } from "../../store/mod.ts";
import { watchApiServerCertificates } from "../credentials/api-server.ts";
import { Pki } from "../credentials/pki.ts";
import { Renewal } from "../credentials/renewal.ts";
import { hasUnfinishedChange } from "../model/change.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { storeQuotaBytes } from "../model/etcd-settings.ts";
import { HISTORY_DIR } from "../model/history-settings.ts";
import { hasWal } from "../model/members.ts";
import { remedy } from "../model/remedy.ts";
import type { Progress } from "../processes/progress.ts";
import {
  type ComponentStatus,
  componentStatuses,
  fetchHealth,
} from "../processes/status-socket.ts";
import { serveStore } from "../processes/store-socket.ts";
import type { ControlPlaneOptions } from "./control-plane.ts";
import type { ReplicaSettings } from "./high-availability.ts";
import { replicaDir, replicaName, replicaRunDir } from "./high-availability.ts";
import { deleteHostPath } from "./host-path.ts";
import { keptTestParts } from "./kept-test-controls.ts";
import { standaloneStore } from "./single.ts";
import { addEtcdMembers, isEtcdScalingUp, joinStore } from "./store-growth.ts";

const ports = { client: 2379, peer: 2380 };

export const memberUrl = (host: string) => `https://${host}:${ports.peer}`;

const isAlone = ({ hosts }: ReplicaSettings): boolean => hosts.length === 1;

/**
 * This replica's running etcd member. `membersAdded` settles when the missing members have been
 * added.
 */
interface OpenMember {
  store: Component & {
    client(): StoreClient;
    readonly member?: { onFatalError(error: Error): void };
  };
  /** The same, unless it is an external etcd. */
  builtIn?: Store;
  membersAdded?: Promise<void>;
}

async function openMember(
  dir: DataDir,
  cluster: ClusterFile,
  plane: ReplicaSettings,
  renewal: Renewal,
  stopRequested: Promise<void>,
): Promise<OpenMember> {
  if (cluster.etcd) {
    const store = new (await import("./external-etcd.ts")).ExternalEtcd(cluster.etcd);
    await store.start();
    return { store };
  }
  const quotaBackendBytes = storeQuotaBytes(plane.spec);
  if (isAlone(plane)) {
    const store = await standaloneStore(dir, quotaBackendBytes);
    await store.start();
    return { store, builtIn: store };
  }
  const pki = Pki.open(dir.file("pki/etcd"));
  const name = replicaName(plane.index);
  const address = plane.hosts[plane.index]!;
  const certificate = renewal.watch(pki, name);
  const dataDir = dir.file(replicaDir(plane.index), "etcd");
  const isScalingUp = isEtcdScalingUp(dir);
  const isJoining = isScalingUp && plane.index > 0 && !hasWal(dataDir);
  // Members join in order, so a new member's initial cluster ends with itself.
  const hosts = isJoining ? plane.hosts.slice(0, plane.index + 1) : plane.hosts;
  const { limits } = await (await distributionOf(cluster)).controlPlane(dir).etcdTls();
  const createStore = () =>
    openEtcd({
      ...memberNetwork(
        { name, address },
        ports,
        { ...certificate.current, ca: pki.caBundle },
        limits,
      ),
      dataDir,
      autoMaintenance: true,
      quotaBackendBytes,
      initialCluster: hosts.map((h, i) => `${replicaName(i)}=${memberUrl(h)}`).join(","),
      initialClusterToken: cluster.id,
      ...(isJoining ? { initialClusterState: "existing" as const } : {}),
    });
  const abort = new AbortController();
  void stopRequested.then(() => abort.abort());
  const store = isJoining ? await joinStore(createStore, abort.signal) : await createStore();
  if (!isJoining) await store.start();
  const { peerUrls = [] } = store.member.state.membership.get(store.member.identity.memberId) ?? {};
  const owner = plane.hosts.findIndex((host) => peerUrls.includes(memberUrl(host)));
  // No peer would ever answer it, and it must not vote in the other's name.
  if (owner >= 0 && owner !== plane.index) {
    await store.stop();
    throw new Error(
      `${dataDir} has the etcd data of ${replicaName(owner)}: run ${remedy("down", dir)}, and then ${remedy("etcd repair", dir)}`,
    );
  }
  certificate.onRenewed((pair) => store.useCertificate(pair));
  if (!isScalingUp || plane.index > 0) return { store, builtIn: store };
  const membersAdded = addEtcdMembers(store, plane.hosts.map(memberUrl), dir, abort.signal);
  return { store, builtIn: store, membersAdded };
}

/** Milliseconds that etcd has to answer a status check. */
const PROBE_TIMEOUT = 1500;

export interface RunningReplica {
  stop(): Promise<void>;
  /** Resolves on a disk failure, which a restart may recover from. */
  fatalError: Promise<Error>;
  /** Component statuses. Without a quorum, etcd and the API server are unhealthy. */
  componentStatuses(): Promise<ComponentStatus[]>;
}

async function statusesOf(
  name: string,
  components: readonly Component[],
  store: StoreClient,
): Promise<ComponentStatus[]> {
  const problem = await Promise.race([
    pingStore(store).then(
      () => undefined,
      (error: Error) => error.message,
    ),
    delay(PROBE_TIMEOUT).then(() => "no response from a quorum of etcd"),
  ]);
  const own = componentStatuses(components, name);
  const rows = (
    await Promise.all(components.map((each, i) => each.childStatuses?.() ?? own[i]!))
  ).flat();
  if (problem === undefined) return rows;
  const needQuorum = ["etcd", "kube-apiserver"];
  return rows.map((row) =>
    row.healthy && needQuorum.includes(row.name)
      ? { ...row, healthy: false, message: problem }
      : row,
  );
}

/** What tells this replica and its files from the others. */
function identityOf(
  dir: DataDir,
  plane: ReplicaSettings,
): Pick<ControlPlaneOptions, "history" | "logSuffix" | "electionIdentity"> {
  const isOnTrial = (): boolean => hasUnfinishedChange(dir);
  if (isAlone(plane)) return { history: { dir: dir.file(HISTORY_DIR), isOnTrial } };
  const name = replicaName(plane.index);
  return {
    history: { dir: dir.file(replicaDir(plane.index), HISTORY_DIR), isOnTrial },
    logSuffix: `-${name}`,
    electionIdentity: `${name}_${randomUUID()}`,
  };
}

/**
 * Starts a replica and resolves when its API server is ready. `stopRequested` cancels the wait for
 * the other replicas.
 */
export async function startReplica(
  dir: DataDir,
  cluster: ClusterFile,
  plane: ReplicaSettings,
  progress: Progress,
  stopRequested: Promise<void>,
): Promise<RunningReplica> {
  const group = new ComponentGroup(progress);
  const name = replicaName(plane.index);
  const renewal = new Renewal();
  const stop = () => renewal.stop().then(() => group.stop());
  try {
    const { store, builtIn, membersAdded } = await progress.run("etcd", () =>
      openMember(dir, cluster, plane, renewal, stopRequested),
    );
    group.adopt(store);
    membersAdded?.catch(() => {});
    const client = store.client();
    const broken = new Promise<Error>((resolve) => {
      if (store.member) store.member.onFatalError = resolve;
    });
    group.adopt(serveStore(replicaRunDir(cluster, plane.index), client));
    const running = {
      fatalError: broken,
      stop,
      componentStatuses: () => statusesOf(name, group.members, client),
    };
    if (!(await waitForStore(client, stopRequested))) return running;
    await builtIn?.waitForDisarm();
    const host = plane.hosts[plane.index]!;
    const pki = watchApiServerCertificates(renewal, Pki.open(dir.file("pki")), dir);
    const spec = { ...cluster, ...clusterFeatures(plane) };
    const test = cluster.testing ? keptTestParts(cluster, client, plane.index) : undefined;
    const options = {
      group,
      dir,
      ...identityOf(dir, plane),
      testControls: test?.testing,
      listen: (plane.listen ?? [host, "127.0.0.1"]).map((host) => ({ host, port: plane.port })),
      advertiseAddress: host,
      servesComponentMetrics: true,
      holdsLeases: true,
      health: () => fetchHealth(cluster),
      controllerOptions: { deleteHostPath: (path: string) => deleteHostPath(cluster, path) },
    };
    const distribution = await distributionOf(cluster);
    await distribution.controlPlane(dir).startControlPlane({
      cluster: spec,
      port: plane.port,
      pki,
      client,
      options,
      replica: plane.index,
      etcd: builtIn && { store: builtIn, hasPeers: !isAlone(plane) },
      isNew: dir.read()?.server === undefined,
    });
    if (test) group.adopt(test.saver);
    await Promise.race([membersAdded, stopRequested]);
    return running;
  } catch (e) {
    await stop();
    throw e;
  }
}
