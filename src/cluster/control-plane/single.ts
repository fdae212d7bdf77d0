// The components of `up` that need no node: etcd, the API server, controllers and scheduler, in one
// process with direct calls.

import type { StoreClient } from "../../client/etcd/store-client.ts";
import { openEtcd } from "../../components/etcd/open.ts";
import { versionOf } from "../../components/model/features.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { urlPort } from "../../platform/url-port.ts";
import type { Store } from "../../store/mod.ts";
import { maintainKubeconfigs } from "../credentials/kubeconfig/kubeconfig.ts";
import { hasUnfinishedChange } from "../model/change.ts";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { storeQuotaBytes } from "../model/etcd-settings.ts";
import { HISTORY_DIR } from "../model/history-settings.ts";
import { finishStoreReplacement } from "../model/members.ts";
import { nodeName } from "../model/node-layout.ts";
import { fetchHealth, unlistedComponent } from "../processes/status-socket.ts";
import { serveStore } from "../processes/store-socket.ts";
import { deleteHostPath } from "./host-path.ts";
import { keptTestParts } from "./kept-test-controls.ts";
import { createFence } from "./machines/fence.ts";
import { ControlPlaneMachine, type MachineOptions } from "./machines/machine.ts";
import { electionIdentity, readMembership } from "./machines/membership.ts";
import type { StoreMemberOptions } from "./machines/store-member.ts";
import {
  type ControlPlane,
  type ControlPlaneAddresses,
  type ControlPlaneStartOptions,
  issueCredentials,
  type PlaneInstance,
} from "./start.ts";

export function explainPortInUse(e: unknown, port: number): unknown {
  if ((e as NodeJS.ErrnoException).code !== "EADDRINUSE") return e;
  return new SpecError(
    `{apiServer.port} ${port} is in use by another process: choose another port, or 0 for a free one`,
  );
}

type OpenStore = MachineOptions["store"] & { component: Component & { client(): StoreClient } };

/** An etcd without peers or ports. */
export async function standaloneStore(dir: DataDir, quotaBackendBytes?: number): Promise<Store> {
  finishStoreReplacement(dir.file("etcd"));
  return openEtcd({
    dataDir: dir.file("etcd"),
    name: "kubun",
    autoMaintenance: true,
    quotaBackendBytes,
  });
}

async function openStore(
  cluster: ClusterFile,
  memberOptions: StoreMemberOptions,
  isMember: boolean,
): Promise<OpenStore> {
  if (cluster.etcd)
    return { component: new (await import("./external-etcd.ts")).ExternalEtcd(cluster.etcd) };
  if (isMember) {
    const member = new (await import("./machines/store-member.ts")).StoreMember(memberOptions);
    return { component: member, member };
  }
  const standalone = await standaloneStore(memberOptions.dir, memberOptions.quotaBackendBytes);
  return { component: standalone, standalone };
}

/** Starts the components in order. After a failure, those that already run are stopped. */
export async function startControlPlane(
  start: ControlPlaneStartOptions,
  { ips, listen, address }: ControlPlaneAddresses,
): Promise<ControlPlane> {
  const { dir, cluster, previous, distribution, kubeconfig, renewal, progress } = start;
  const group = new ComponentGroup(progress);
  const membership = readMembership(dir);
  const memberOptions = {
    dir,
    name: nodeName(cluster, 0),
    address,
    renewal,
    quotaBackendBytes: storeQuotaBytes(cluster),
    tls: await distribution.controlPlane(dir).etcdTls(),
  };
  return group.rollBackOnError(async () => {
    const fence = createFence(dir, cluster);
    group.adopt(fence);
    if (membership) await fence.start();
    // The store opens while the certificates are made.
    const [store, { pki, certificates, admin }] = await Promise.all([
      openStore(cluster, { ...memberOptions, progress }, membership !== undefined).then((opened) =>
        group.start(opened.component).then(() => opened),
      ),
      issueCredentials(start, ips),
    ]);
    const client = store.component.client();
    group.adopt(serveStore(cluster.runDir, client));
    const test = cluster.testing ? keptTestParts(cluster, client) : undefined;
    const options = {
      group,
      clock: test?.clock,
      testControls: test?.testing,
      dir,
      history: { dir: dir.file(HISTORY_DIR), isOnTrial: () => hasUnfinishedChange(dir) },
      listen: listen.map((host) => ({ host, port: cluster.port })),
      advertiseAddress: ips[0],
      servesComponentMetrics: true,
      holdsLeases: true,
      health: () => fetchHealth(cluster),
      controllerOptions: { deleteHostPath: (path: string) => deleteHostPath(cluster, path) },
      electionIdentity: membership && electionIdentity(memberOptions.name, membership),
    };
    const builtIn = store.standalone ?? store.member?.store;
    const instance: PlaneInstance = {
      cluster,
      port: cluster.port,
      pki: certificates,
      client: test?.store ?? client,
      options,
      etcd: builtIn && { store: builtIn, hasPeers: membership !== undefined },
      isNew: previous.server === undefined,
    };
    const conventions = distribution.controlPlane(dir);
    const superAdmin = await conventions.writeFiles(start, pki, "");
    const started = await conventions.startControlPlane(instance).catch((e: unknown) => {
      throw explainPortInUse(e, cluster.port);
    });
    const { server, addListenAddress, enableLeaderElection } = started;
    const api = started.connect(superAdmin);
    if (test) group.adopt(test.saver);
    const kubeconfigsWritten = admin.then((certificate) =>
      maintainKubeconfigs(dir, kubeconfig, { server, caPem: pki.caBundle }, certificate),
    );
    const settled = kubeconfigsWritten.catch(() => {});
    // A start that fails must not write them after it has cleaned up.
    group.adopt(unlistedComponent("kubeconfigs", () => settled));
    const machine = new ControlPlaneMachine({
      ...memberOptions,
      hasJoined: roleOf(cluster) === "control-plane",
      port: urlPort(server),
      endpoint: ips[0] ?? address,
      ca: pki.caBundle,
      apiCertificate: () => pki.readLeaf("apiserver").cert,
      api,
      client,
      store,
      fence,
      version: versionOf(cluster),
      hasEncryptionKey: cluster.encryptionKey !== undefined,
      enableLeaderElection,
    });
    return {
      pki,
      server,
      clientServer: server,
      components: group.members,
      clock: test?.clock,
      machine,
      kubeconfigsWritten,
      api,
      addListenAddress,
    };
  });
}
