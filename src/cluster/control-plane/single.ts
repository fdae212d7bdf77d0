// The components of `up` that need no node: etcd, the API server, controllers and scheduler, in one
// process with direct calls.

import type { StoreClient } from "../../client/etcd.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import type { ManifestPlaneOptions } from "../../kind/control-plane/from-manifests.ts";
import {
  adminSpecOf,
  type ControlPlaneHost,
  controlPlaneHost,
  hasKubeadmFiles,
  isLoadBalancer,
} from "../../kind/kubeadm/node.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { urlPort } from "../../platform/url-port.ts";
import type { Store } from "../../store/mod.ts";
import { ADMIN_GROUP, issueApiServerCertificates } from "../credentials/api-server.ts";
import { transportWithCertificate } from "../credentials/client.ts";
import { keyAlgorithmOf } from "../credentials/key-algorithms.ts";
import { maintainKubeconfigs } from "../credentials/kubeconfig/kubeconfig.ts";
import { Pki } from "../credentials/pki.ts";
import type { PlanePki } from "../credentials/plane-pki.ts";
import type { Certificate, Renewal } from "../credentials/renewal.ts";
import type { ClusterFile, ResolvedCluster } from "../model/cluster-file.ts";
import { roleOf } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { HISTORY_DIR } from "../model/history-settings.ts";
import { finishStoreReplacement } from "../model/members.ts";
import { nodeName } from "../model/node-layout.ts";
import { versionOf } from "../model/upgrade.ts";
import type { Progress } from "../processes/progress.ts";
import { fetchHealth } from "../processes/status-socket.ts";
import { serveStore } from "../processes/store-socket.ts";
import { controlPlane, type RunningControlPlane } from "./control-plane.ts";
import { deleteHostPath } from "./host-path.ts";
import { keptTestParts } from "./kept-test-controls.ts";
import { Fence } from "./machines/fence.ts";
import { ControlPlaneMachine, type MachineOptions } from "./machines/machine.ts";
import { electionIdentity, readMembership } from "./machines/membership.ts";
import type { StoreMemberOptions } from "./machines/store-member.ts";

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
  finishStoreReplacement(dir.file("etcd"));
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
  /** Where this process sees the node's root directory. */
  root: string;
  /** See `ControlPlane`. */
  clientServer: string;
}

/**
 * Writes kubeadm's files if this is a kind cluster. Returns the certificate that this process uses
 * there, because the administrator has no permissions until kubeadm's objects exist.
 */
export async function prepareKubeadmNode(
  options: Pick<ControlPlaneStartOptions, "dir" | "cluster" | "renewal">,
  pki: Pki,
  port: number,
  root: string,
): Promise<Certificate | undefined> {
  if (!hasKubeadmFiles(options.dir, options.cluster)) return undefined;
  const { prepareControlPlaneNode } = await import("../../kind/kubeadm/control-plane-files.ts");
  return prepareControlPlaneNode(options, pki, controlPlaneHost(options.cluster, port), root);
}

/** What the main process needs of a control plane that runs in it. */
interface LocalPlane extends Omit<RunningControlPlane, "api"> {
  server: string;
  addListenAddress?: ControlPlane["addListenAddress"];
}

async function startLocal(...args: Parameters<typeof controlPlane>): Promise<LocalPlane> {
  const { api, ...plane } = await controlPlane(...args);
  return { ...plane, server: api.address!, addListenAddress: (host) => api.addListenAddress(host) };
}

/** The API server may be restarted or replaced, so this process reaches it as any client does. */
async function startFromManifests(
  host: ControlPlaneHost,
  pki: PlanePki,
  client: StoreClient,
  options: ManifestPlaneOptions,
  superAdmin: Certificate,
): Promise<LocalPlane> {
  const { controlPlaneFromManifests } = await import("../../kind/control-plane/from-manifests.ts");
  await controlPlaneFromManifests(host, pki, client, options);
  const server = `https://127.0.0.1:${host.port}`;
  const api = transportWithCertificate(superAdmin, server, pki.caBundle ?? pki.ca.cert);
  // The manifests decide about leader election.
  return { server, transport: () => api, enableLeaderElection: async () => {} };
}

/** Starts the components in order. After a failure, those that already run are stopped. */
export async function startControlPlane(
  { dir, cluster, previous, kubeconfig, renewal, progress }: ControlPlaneStartOptions,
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
        const adminSpec = adminSpecOf(dir, cluster);
        const admin = pki.pregenerateRsaLeaf(adminSpec).then(() => renewal.issue(pki, adminSpec));
        admin.catch(() => undefined);
        await pki.pregenerateServiceAccountKeys(keyAlgorithmOf(cluster));
        return {
          pki,
          certificates: issueApiServerCertificates(renewal, pki, dir, cluster, ips),
          admin,
        };
      }),
    ]);
    const client = store.component.client();
    group.adopt(serveStore(cluster.runDir, client));
    const test = cluster.testing ? keptTestParts(cluster, client) : undefined;
    const options = {
      group,
      clock: test?.clock,
      testControls: test?.testing,
      dataDir: dir.path,
      historyDir: dir.file(HISTORY_DIR),
      listen: listen.map((host) => ({ host, port: cluster.port })),
      advertiseAddress: ips[0],
      servesComponentMetrics: true,
      health: () => fetchHealth(cluster),
      controllerOptions: { deleteHostPath: (path: string) => deleteHostPath(cluster, path) },
      electionIdentity: membership && electionIdentity(memberOptions.name, membership),
    };
    const superAdmin = await prepareKubeadmNode({ dir, cluster, renewal }, pki, cluster.port, "");
    const host = controlPlaneHost(cluster, cluster.port);
    const builtIn = store.standalone ?? store.member?.store;
    // A store that is about to get peers leaves its usual ports to the member that it becomes.
    const servesClients = !membership && !isLoadBalancer(host.endpoint);
    const etcd = builtIn && { store: builtIn, servesClients };
    const isNew = previous.server === undefined;
    const starting = superAdmin
      ? startFromManifests(host, certificates, client, { ...options, etcd, isNew }, superAdmin)
      : startLocal(cluster, certificates, test?.store ?? client, options);
    const { server, transport, enableLeaderElection, addListenAddress } = await starting.catch(
      (e: unknown) => {
        throw explainPortInUse(e, cluster.port);
      },
    );
    if (test) group.adopt(test.saver);
    await maintainKubeconfigs(dir, kubeconfig, { server, caPem: pki.caBundle }, await admin);
    const machine = new ControlPlaneMachine({
      ...memberOptions,
      hasJoined: roleOf(cluster) === "control-plane",
      port: urlPort(server),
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
      server,
      clientServer: server,
      components: group.members,
      clock: test?.clock,
      transport,
      machine,
      addListenAddress,
    };
  });
}
