// The systems of `up` that need no node: store, apiserver, controllers and
// scheduler, in one process, joined by direct calls.

import { UsageError } from "../../api/options/usage-error.ts";
import type { StoreClient } from "../../client/etcd.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { ADMIN, issueApiServerCertificates } from "../certificates/api-server.ts";
import { Pki } from "../certificates/pki.ts";
import type { Renewal } from "../certificates/renewal.ts";
import { keepKubeconfigs } from "../kubeconfig/kubeconfig.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { UpOptions } from "../model/up-options.ts";
import type { ComponentStatus } from "../processes/status-socket.ts";
import type { Progress } from "../progress/progress.ts";
import { controlPlane } from "./control-plane.ts";

export interface ControlPlane {
  pki: Pki;
  server: string;
  components: Component[];
  /** The apiserver, as this user, without sockets. */
  transport(name: string, ...groups: string[]): ApiTransport;
  /** Components of control planes in processes of their own. */
  rows?(): Promise<ComponentStatus[]>;
}

export function inUse(e: unknown, port: number): unknown {
  if ((e as NodeJS.ErrnoException).code !== "EADDRINUSE") return e;
  return new UsageError(`--port ${port} is in use by another process: choose another port, or 0 for a free one`);
}

async function openStore(dir: DataDir, cluster: ClusterFile): Promise<Component & { client(): StoreClient }> {
  if (cluster.etcd) return new (await import("./external-etcd.ts")).ExternalEtcd(cluster.etcd);
  const { Store } = await import("../../store/mod.ts");
  return new Store({ dataDir: dir.file("etcd"), name: "kubun", unattended: true });
}

/** Starts them in order; on a failure the ones that already run are stopped again. */
export async function startControlPlane(
  options: UpOptions,
  dir: DataDir,
  cluster: ClusterFile,
  /** `ips` are the addresses of this machine that clients connect to; the first is advertised. `listen` are those to listen on. */
  { ips, listen }: { ips: readonly string[]; listen: readonly string[] },
  renewal: Renewal,
  progress: Progress,
): Promise<ControlPlane> {
  const group = new ComponentGroup(progress);
  return group.rollBackOnError(async () => {
    // The store opens while the certificates are made.
    const [store, { pki, certificates, admin }] = await Promise.all([
      openStore(dir, cluster).then((s) => group.start(s)),
      progress.run("certificates", async () => {
        const pki = Pki.open(dir.file("pki"));
        return {
          pki,
          certificates: issueApiServerCertificates(renewal, pki, dir, cluster, ips),
          admin: renewal.issue(pki, { name: "admin", commonName: "kubernetes-admin", organizations: [ADMIN] }),
        };
      }),
    ]);
    const { api, transport } = await controlPlane(cluster, certificates, store.client(), {
      group,
      dataDir: dir.path,
      listen: listen.map((host) => ({ host, port: options.port })),
      advertiseAddress: ips[0],
      serving: (api) => keepKubeconfigs(dir, options.kubeconfig, { server: api.address!, caPem: pki.ca.cert }, admin),
    }).catch((e: unknown) => {
      throw inUse(e, options.port);
    });
    return { pki, server: api.address!, components: group.members, transport };
  });
}
