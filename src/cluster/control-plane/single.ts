// The components of `up` that need no node: etcd, the API server, controllers and scheduler, in one
// process with direct calls.

import type { StoreClient } from "../../client/etcd.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { urlPort } from "../../platform/url-port.ts";
import type { Store } from "../../store/mod.ts";
import { ADMIN_GROUP, adminSpec, issueApiServerCertificates } from "../certificates/api-server.ts";
import { Pki } from "../certificates/pki.ts";
import type { Renewal } from "../certificates/renewal.ts";
import { maintainKubeconfigs } from "../kubeconfig/kubeconfig.ts";
import type { ClusterFile, ResolvedCluster } from "../model/cluster-file.ts";
import { roleOf } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { HISTORY_DIR } from "../model/history-settings.ts";
import { nodeName } from "../model/node-layout.ts";
import { SpecError } from "../model/spec-error.ts";
import { versionOf } from "../model/upgrade.ts";
import { serveStore } from "../processes/store-socket.ts";
import type { Progress } from "../progress/progress.ts";
import { controlPlane } from "./control-plane.ts";
import { deleteHostPath } from "./host-path.ts";
import { Fence } from "./machines/fence.ts";
import { ControlPlaneMachine, type MachineOptions } from "./machines/machine.ts";
import { electionIdentity, readMembership } from "./machines/membership.ts";
import type { StoreMemberOptions } from "./machines/store-member.ts";
import { testParts } from "./test-controls.ts";

export interface ControlPlane {
  pki: Pki;
  /** The URL for the components on this machine's first node. */
  server: string;
  /**
   * The URL in kubeconfigs. It differs from `server` if a port of the machine is forwarded into the
   * node.
   */
  clientServer: string;
  components: Component[];
  /** The adjustable clock of a test cluster. Absent if the cluster uses real time. */
  clock?: Clock | undefined;
  /** Returns an in-process transport that acts as this user. */
  transport(name: string, ...groups: string[]): ApiTransport;
  /**
   * Lets other control plane machines join. The caller starts it. Absent if the control plane runs
   * as replicas in network namespaces.
   */
  machine?: ControlPlaneMachine;
  /** Makes the API server listen on one more address. Absent for replicas in namespaces. */
  addListenAddress?(host: string): Promise<() => Promise<void>>;
}

export function explainPortInUse(e: unknown, port: number): unknown {
  if ((e as NodeJS.ErrnoException).code !== "EADDRINUSE") return e;
  return new SpecError(
    `{apiServer.port} ${port} is in use by another process: choose another port, or 0 for a free one`,
  );
}

type OpenStore = MachineOptions["store"] & { component: Component & { client(): StoreClient } };

/** An etcd without peers or ports. */
export async function standaloneStore(dir: DataDir): Promise<Store> {
  const { Store } = await import("../../store/mod.ts");
  return new Store({ dataDir: dir.file("etcd"), name: "kubun", autoMaintenance: true });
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
  const standalone = await standaloneStore(memberOptions.dir);
  return { component: standalone, standalone };
}

export interface ControlPlaneStartOptions {
  dir: DataDir;
  cluster: ResolvedCluster;
  /** The content of cluster.json before this start. */
  previous: ClusterFile;
  /** The file that gets the admin kubeconfig. */
  kubeconfig: string;
  verbosity: number;
  renewal: Renewal;
  progress: Progress;
}

export interface ControlPlaneAddresses {
  /** This machine's addresses that clients connect to. The first is advertised. */
  ips: readonly string[];
  listen: readonly string[];
  /** The address at which other machines reach this one. */
  address: string;
}

/** The isolated node in which a control plane runs. */
export interface ControlPlaneNode {
  /** @param netns the file of a replica's own network namespace */
  enterCommand(netns?: string): string[];
  /** See `ControlPlane`. */
  clientServer: string;
}

/** Starts the components in order. After a failure, those that already run are stopped. */
export async function startControlPlane(
  { dir, cluster, kubeconfig, renewal, progress }: ControlPlaneStartOptions,
  { ips, listen, address }: ControlPlaneAddresses,
): Promise<ControlPlane> {
  const group = new ComponentGroup(progress);
  const membership = readMembership(dir);
  const memberOptions = { dir, name: nodeName(cluster, 0), address, renewal };
  return group.rollBackOnError(async () => {
    const fence = new Fence(dir, cluster);
    group.adopt(fence);
    if (membership) await fence.start();
    // The store opens while the certificates are made.
    const [store, { pki, certificates, admin }] = await Promise.all([
      openStore(cluster, { ...memberOptions, progress }, membership !== undefined).then((opened) =>
        group.start(opened.component).then(() => opened),
      ),
      progress.run("certificates", async () => {
        const pki = Pki.open(dir.file("pki"));
        // The admin key is generated while the control plane starts. A failure is reported where
        // the key is needed.
        const admin = pki.pregenerateRsaLeaf(adminSpec).then(() => renewal.issue(pki, adminSpec));
        admin.catch(() => undefined);
        return {
          pki,
          certificates: issueApiServerCertificates(renewal, pki, dir, cluster, ips),
          admin,
        };
      }),
    ]);
    const client = store.component.client();
    group.adopt(serveStore(cluster.runDir, client));
    const test = cluster.testing
      ? testParts(client, { hasRealNodes: cluster.runtime !== "none" })
      : undefined;
    const { api, transport, enableLeaderElection } = await controlPlane(
      cluster,
      certificates,
      test?.store ?? client,
      {
        group,
        clock: test?.clock,
        testControls: test?.testing,
        dataDir: dir.path,
        historyDir: dir.file(HISTORY_DIR),
        listen: listen.map((host) => ({ host, port: cluster.port })),
        advertiseAddress: ips[0],
        servesComponentMetrics: true,
        controllerOptions: { deleteHostPath: (path) => deleteHostPath(cluster, path) },
        electionIdentity: membership && electionIdentity(memberOptions.name, membership),
      },
    ).catch((e: unknown) => {
      throw explainPortInUse(e, cluster.port);
    });
    await maintainKubeconfigs(
      dir,
      kubeconfig,
      { server: api.address!, caPem: pki.caBundle },
      await admin,
    );
    const machine = new ControlPlaneMachine({
      ...memberOptions,
      hasJoined: roleOf(cluster) === "control-plane",
      port: urlPort(api.address!),
      endpoint: ips[0] ?? address,
      ca: pki.caBundle,
      apiCertificate: () => pki.readLeaf("apiserver").cert,
      api: transport("system:kubun", ADMIN_GROUP),
      client,
      store,
      fence,
      version: versionOf(cluster),
      hasEncryptionKey: cluster.encryptionKey !== undefined,
      enableLeaderElection,
    });
    return {
      pki,
      server: api.address!,
      clientServer: api.address!,
      components: group.members,
      clock: test?.clock,
      transport,
      machine,
      addListenAddress: (host) => api.addListenAddress(host),
    };
  });
}
