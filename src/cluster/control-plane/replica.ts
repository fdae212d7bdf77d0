// A control plane replica: an etcd member, an API server, and leader-elected controllers and scheduler.

import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { featuresOf } from "../../api/features/gates.ts";
import type { StoreClient } from "../../client/etcd.ts";
import { waitForStore } from "../../client/external-etcd.ts";
import { pingStore } from "../../client/ping-store.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { followApiServerCertificates } from "../certificates/api-server.ts";
import { Pki } from "../certificates/pki.ts";
import { Renewal } from "../certificates/renewal.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { HISTORY_DIR } from "../model/history-settings.ts";
import { type ComponentStatus, componentRows } from "../processes/status-socket.ts";
import { serveStore } from "../processes/store-socket.ts";
import type { Progress } from "../progress/progress.ts";
import { controlPlane } from "./control-plane.ts";
import type { PlaneFile } from "./high-availability.ts";
import { planeDir, planeName, planeRunDir } from "./high-availability.ts";
import { growStore, isGrowing, joinStore } from "./store-growth.ts";

const CLIENT_PORT = 2379;
const PEER_PORT = 2380;

export const memberUrl = (host: string) => `https://${host}:${PEER_PORT}`;

/** This replica's running etcd member. `grown` settles when the missing members have been added. */
interface OpenMember {
  store: Component & { client(): StoreClient; readonly member?: { onFatalError(error: Error): void } };
  grown?: Promise<void>;
}

async function openMember(
  dir: DataDir,
  cluster: ClusterFile,
  plane: PlaneFile,
  renewal: Renewal,
  ended: Promise<void>,
): Promise<OpenMember> {
  if (cluster.etcd) {
    const store = new (await import("./external-etcd.ts")).ExternalEtcd(cluster.etcd);
    await store.start();
    return { store };
  }
  const [{ Store }, pki] = await Promise.all([import("../../store/mod.ts"), Pki.open(dir.file("pki/etcd"))]);
  const name = planeName(plane.index);
  const host = plane.hosts[plane.index]!;
  const certificate = renewal.follow(pki, name);
  const tls = () => ({ ...certificate.current, clientCa: pki.trusted, requireClientCert: true });
  const listenAddresses = (port: number) => [
    { host, port },
    { host: "127.0.0.1", port },
  ];
  const dataDir = dir.file(planeDir(plane.index), "etcd");
  const growing = isGrowing(dir);
  const isJoining = growing && plane.index > 0 && !existsSync(join(dataDir, "wal"));
  // Members join in order, so a new member's initial cluster ends with itself.
  const hosts = isJoining ? plane.hosts.slice(0, plane.index + 1) : plane.hosts;
  const make = () =>
    new Store({
      name,
      dataDir,
      autoMaintenance: true,
      listen: listenAddresses(CLIENT_PORT),
      tls: tls(),
      advertiseClientUrls: [`https://${host}:${CLIENT_PORT}`],
      peerUrls: [memberUrl(host)],
      initialCluster: hosts.map((h, i) => `${planeName(i)}=${memberUrl(h)}`).join(","),
      initialClusterToken: cluster.id,
      ...(isJoining ? { initialClusterState: "existing" as const } : {}),
      peer: { listen: [{ host, port: PEER_PORT }], tls: tls(), clientTls: { ...certificate.current, ca: pki.trusted } },
    });
  const end = new AbortController();
  void ended.then(() => end.abort());
  const store = isJoining ? await joinStore(make, end.signal) : make();
  if (!isJoining) await store.start();
  certificate.onRenewed((pair) => store.useCertificate(pair));
  return growing && plane.index === 0 ? { store, grown: growStore(store, plane.hosts.map(memberUrl), dir, end.signal) } : { store };
}

/** Milliseconds that etcd has to answer a status check. */
const PROBE_TIMEOUT = 1500;

export interface Plane {
  stop(): Promise<void>;
  /** Resolves on a disk failure, which a restart may recover from. */
  broken: Promise<Error>;
  /** Component statuses. Without a quorum, etcd and the API server are unhealthy. */
  rows(): Promise<ComponentStatus[]>;
}

async function rowsOf(name: string, components: readonly Component[], store: StoreClient): Promise<ComponentStatus[]> {
  const problem = await Promise.race([
    pingStore(store).then(
      () => undefined,
      (error: Error) => error.message,
    ),
    delay(PROBE_TIMEOUT).then(() => "no response from a quorum of etcd"),
  ]);
  const rows = componentRows(
    components.filter((component) => !component.childStatuses),
    name,
  );
  if (problem === undefined) return rows;
  const needQuorum = ["etcd", "kube-apiserver"];
  return rows.map((row) => (row.healthy && needQuorum.includes(row.name) ? { ...row, healthy: false, message: problem } : row));
}

/** Starts a replica and resolves when its API server is ready. `ended` cancels the wait for the other replicas. */
export async function startPlane(
  dir: DataDir,
  cluster: ClusterFile,
  plane: PlaneFile,
  progress: Progress,
  ended: Promise<void>,
): Promise<Plane> {
  const group = new ComponentGroup(progress);
  const name = planeName(plane.index);
  const renewal = new Renewal();
  const stop = () => renewal.stop().then(() => group.stop());
  try {
    const { store, grown } = await progress.run("etcd", () => openMember(dir, cluster, plane, renewal, ended));
    group.adopt(store);
    grown?.catch(() => {});
    const client = store.client();
    const broken = new Promise<Error>((resolve) => {
      if (store.member) store.member.onFatalError = resolve;
    });
    group.adopt(serveStore(planeRunDir(cluster, plane.index), client));
    const running = {
      broken,
      stop,
      rows: () =>
        rowsOf(
          name,
          group.members.filter((c) => !c.childStatuses),
          client,
        ),
    };
    if (!(await waitForStore(client, ended))) return running;
    const host = plane.hosts[plane.index]!;
    const pki = followApiServerCertificates(renewal, Pki.open(dir.file("pki")), dir);
    await controlPlane({ ...cluster, ...featuresOf(plane) }, pki, client, {
      group,
      dataDir: dir.path,
      historyDir: dir.file(planeDir(plane.index), HISTORY_DIR),
      logSuffix: `-${name}`,
      listen: [host, "127.0.0.1"].map((host) => ({ host, port: plane.port })),
      advertiseAddress: host,
      monitored: true,
      candidate: `${name}_${randomUUID()}`,
    });
    await Promise.race([grown, ended]);
    return running;
  } catch (e) {
    await stop();
    throw e;
  }
}
