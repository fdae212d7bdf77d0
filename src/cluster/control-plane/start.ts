// What the three ways to run a cluster's control plane share: in the main process (single.ts), in a
// process on an isolated node (on-node.ts), and as replicas (high-availability.ts).

import type { StoreClient } from "../../client/etcd/store-client.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { MemberTls } from "../../components/etcd/open.ts";
import type { SpecDir } from "../../components/model/paths.ts";
import type { Component } from "../../platform/component.ts";
import type { Clock } from "../../platform/time/clock.ts";
import type { Store } from "../../store/mod.ts";
import { issueApiServerCertificates } from "../credentials/api-server.ts";
import { transportWithCertificate } from "../credentials/client.ts";
import { maintainKubeconfigs } from "../credentials/kubeconfig/kubeconfig.ts";
import { type LeafSpec, Pki } from "../credentials/pki.ts";
import type { PlanePki } from "../credentials/plane-pki.ts";
import type { Certificate, Renewal } from "../credentials/renewal.ts";
import type { ClusterFile, ResolvedCluster } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { Distribution } from "../model/distribution.ts";
import type { Progress } from "../processes/progress.ts";
import type { ControlPlaneOptions, RunningControlPlane } from "./control-plane.ts";
import type { ControlPlaneMachine } from "./machines/machine.ts";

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
  /** Set if they still wait for the administrator's RSA key, which nodes do not need. */
  kubeconfigsWritten?: Promise<void>;
  /** The adjustable clock of a test cluster. Absent if the cluster uses real time. */
  clock?: Clock | undefined;
  /** The API, with administrator credentials. */
  api: ApiTransport;
  /**
   * Lets other control plane machines join. The caller starts it. Absent if the control plane runs
   * as replicas in network namespaces.
   */
  machine?: ControlPlaneMachine;
  /** Makes the API server listen on one more address. Absent for replicas in namespaces. */
  addListenAddress?(host: string): Promise<() => Promise<void>>;
}

export interface ControlPlaneStartOptions {
  dir: DataDir;
  cluster: ResolvedCluster;
  distribution: Distribution;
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

/** One API server with its controllers and scheduler, in this process. */
export interface PlaneInstance {
  cluster: ClusterFile;
  port: number;
  pki: PlanePki;
  client: StoreClient;
  options: ControlPlaneOptions & { dir: SpecDir };
  /** Distinguishes the replicas on one node. */
  replica?: number;
  /** Undefined with an external etcd. A member with peers has client ports of its own. */
  etcd: { store: Store; hasPeers: boolean } | undefined;
  /** Whether the cluster is being created. */
  isNew: boolean;
}

/** What the main process needs of an instance that runs in it. */
export interface StartedInstance extends Pick<ControlPlane, "server" | "addListenAddress"> {
  /**
   * Returns the API, with administrator credentials.
   * @param superAdmin what the distribution's `writeFiles` returned
   */
  connect(superAdmin: Certificate | undefined): ApiTransport;
  enableLeaderElection: RunningControlPlane["enableLeaderElection"];
}

export interface PlaneCredentials {
  pki: Pki;
  certificates: PlanePki;
  /** Its key is generated while the control plane starts. */
  admin: Promise<Certificate>;
}

export function issueCredentials(
  { dir, cluster, distribution, renewal, progress }: ControlPlaneStartOptions,
  ips: readonly string[],
): Promise<PlaneCredentials> {
  return progress.run("certificates", async () => {
    const pki = Pki.open(dir.file("pki"));
    const { adminSpec, pregenerateKeys } = distribution.controlPlane(dir);
    const admin = pki.pregenerateRsaLeaf(adminSpec).then(() => renewal.issue(pki, adminSpec));
    // A failure is reported where the key is needed.
    admin.catch(() => undefined);
    await pregenerateKeys(dir);
    const certificates = issueApiServerCertificates(renewal, pki, dir, cluster, ips);
    return { pki, certificates, admin };
  });
}

/**
 * Writes the kubeconfigs of a control plane in other processes. Nodes and add-ons have their own
 * certificates, so this process always acts as an administrator there.
 */
export async function connectToPlane(
  { dir, kubeconfig }: ControlPlaneStartOptions,
  { pki, admin }: PlaneCredentials,
  superAdmin: Certificate | undefined,
  plane: Pick<ControlPlane, "server" | "clientServer" | "components">,
): Promise<ControlPlane> {
  const endpoint = { server: plane.clientServer, caPem: pki.caBundle };
  await maintainKubeconfigs(dir, kubeconfig, endpoint, await admin);
  const api = transportWithCertificate(superAdmin ?? (await admin), plane.server, pki.caBundle);
  return { ...plane, pki, api };
}

/** The methods are in the order of a start. */
export interface ControlPlaneConventions {
  readonly adminSpec: LeafSpec;
  /** The API server's host in the kubeconfig of a cluster with isolated nodes. */
  readonly clientHost: string;
  /** Whether the components take their arguments from files on their node, and not from the spec. */
  readonly readsManifests: boolean;
  /** Creates missing service account keys, if they are of a type that takes long. */
  pregenerateKeys(dir: DataDir): Promise<void>;
  /** For the members of an etcd that has peers. */
  etcdTls(): Promise<MemberTls>;
  /**
   * Writes the node's files. Returns the certificate with which the main process calls the API, if
   * that is not the administrator's.
   * @param root where this process sees the node's root directory
   */
  writeFiles(
    options: ControlPlaneStartOptions,
    pki: Pki,
    root: string,
  ): Promise<Certificate | undefined>;
  /** Starts an API server with its controllers and scheduler, in this process. */
  startControlPlane(instance: PlaneInstance): Promise<StartedInstance>;
}

declare module "../model/distribution.ts" {
  interface Distribution {
    /** The directory shows whether this machine is a node of kubun's image for kind. */
    controlPlane(dir: { path: string }): ControlPlaneConventions;
  }
}
