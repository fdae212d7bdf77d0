// The data directory of a worker machine. It has no CA key, no store and no kubeconfig.

import { SERVERS_FILE, ServerList } from "../control-plane/machines/server-list.ts";
import type { ClusterFile, Worker } from "../model/cluster-file.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import { nodeHome, nodeName } from "../model/node-layout.ts";
import type { NodeSettings } from "../model/node-settings.ts";
import type { NodeFlags } from "../model/node-spec.ts";
import { labelsAndTaints } from "../model/node-spec.ts";
import { ClusterConnection } from "./connection.ts";
import { NodeIdentity } from "./identity.ts";

export type WorkerFile = ClusterFile & { server: string; worker: Worker };

export const isWorker = (cluster: ClusterFile | undefined): cluster is WorkerFile =>
  cluster?.worker !== undefined;

/** Adds the cluster settings that `down` needs to the record. */
export function withSettings(cluster: WorkerFile, settings: ClusterSettings): WorkerFile {
  const { podCidr, serviceCidr, ipv6, clusterDomain, network, wireguard } = settings;
  return {
    ...cluster,
    podCidr,
    serviceCidr,
    ipv6,
    clusterDomain,
    network,
    wireguard,
    worker: { ...cluster.worker, settings },
  };
}

/** What the user chose for this machine. */
export type JoinNodeOptions = NodeFlags &
  Pick<ClusterFile, "owner" | "mtu"> & {
    runtime?: "embedded" | "containerd";
    containerRuntimeEndpoint?: string;
  };

/** The options as cluster.json stores them. */
export const storedOptions = ({
  containerRuntimeEndpoint,
  ...options
}: JoinNodeOptions): Partial<ClusterFile> =>
  containerRuntimeEndpoint
    ? { ...options, runtime: "external", runtimeEndpoint: containerRuntimeEndpoint }
    : options;

export const nodeSettingsOf = ({
  worker,
  runtime = "embedded",
  runtimeEndpoint = "",
  ...own
}: WorkerFile): NodeSettings => ({
  cluster: worker.settings,
  runtime,
  runtimeEndpoint,
  ...labelsAndTaints(own),
  kubeletArgs: own.kubeletArgs,
  proxyArgs: own.proxyArgs,
});

export interface Session extends AsyncDisposable {
  servers: ServerList;
  /** The node's identity, which the caller must start. */
  identity: NodeIdentity;
}

/** @param token a bearer token, for a node without a valid certificate */
export function openSession(dir: DataDir, cluster: WorkerFile, token?: string): Session {
  const { ca, address } = cluster.worker;
  const servers = new ServerList(dir.file(SERVERS_FILE), { seed: cluster.server });
  const connection = new ClusterConnection(servers.pool, ca);
  const identity = new NodeIdentity({
    connection,
    nodeName: nodeName(cluster, 0),
    address,
    dir: nodeHome(dir, cluster, 0).dir,
    token,
  });
  return {
    servers,
    identity,
    async [Symbol.asyncDispose]() {
      await Promise.all([identity.stop(), servers.stop()]);
    },
  };
}
