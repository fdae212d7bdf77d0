// The process of one node.

import { readFileSync } from "node:fs";
import { ServerPool } from "../../../client/failover.ts";
import { skipDefaultCAs } from "../../../platform/default-cas.ts";
import { deferJitDuringBursts } from "../../../platform/runtime/jit.ts";
import { lowerOomScore, oomScores } from "../../../platform/runtime/oom-score.ts";
import { SERVERS_FILE, ServerList } from "../../control-plane/machines/server-list.ts";
import type { LeafSpec } from "../../credentials/pki.ts";
import { type Certificate, Renewal } from "../../credentials/renewal.ts";
import { currentSettings } from "../../credentials/tokens/published.ts";
import { ClusterConnection } from "../../join/connection.ts";
import { NodeIdentity } from "../../join/identity.ts";
import { nodeName } from "../../model/node-layout.ts";
import { issuedCredentials } from "../../node/credentials.ts";
import { type RunningNode, startNode } from "../../node/node.ts";
import { type NodeProcessFile, nodeFile, processDir } from "../../node/process-file.ts";
import type { RunningSubprocess, SubprocessContext } from "../../processes/launch.ts";
import { restartRequested } from "../../processes/restart.ts";
import { componentStatuses } from "../../processes/status-socket.ts";
import { providerOf } from "../../providers/choose.ts";

const read = (file: string): string => readFileSync(file, "utf8");

/**
 * Starts the first node. It shares the control plane's machine, and the main process issues and
 * renews its certificates.
 */
async function startFirst(
  { dir, cluster, progress }: SubprocessContext,
  file: NodeProcessFile,
  cleanup: AsyncDisposableStack,
): Promise<RunningNode> {
  const renewal = cleanup.adopt(new Renewal(), (renewal) => renewal.stop());
  const node = {
    nodeName: nodeName(cluster, 0),
    address: file.ip,
    ca: read(dir.file("pki/ca.crt")),
  };
  const servers = cleanup.adopt(
    new ServerList(dir.file(SERVERS_FILE), {
      local: file.server,
      generation: cluster.generation ?? 0,
    }),
    (servers) => servers.stop(),
  );
  const watchCertificate = ({ name }: LeafSpec): Certificate => {
    const [cert, key] = [dir.file("pki", `${name}.crt`), dir.file("pki", `${name}.key`)];
    return renewal.watchFiles(cert, () => ({ cert: read(cert), key: read(key) }));
  };
  const credentials = issuedCredentials(node, watchCertificate, servers.pool);
  servers.watchRecords(credentials.agent);
  const host = await providerOf(cluster).hostOf(dir, cluster, 0, file);
  return startNode({ credentials, host, settings: file.settings }, progress);
}

/** Starts an additional node, which joins as another machine would. */
async function startWorker(
  { dir, cluster, index, progress }: SubprocessContext,
  file: NodeProcessFile,
  cleanup: AsyncDisposableStack,
): Promise<RunningNode> {
  const host = await providerOf(cluster).hostOf(dir, cluster, index, file);
  const connection = new ClusterConnection(
    cleanup.use(new ServerPool({ servers: [file.server] })),
    read(dir.file("pki/ca.crt")),
  );
  const identity = new NodeIdentity({
    connection,
    nodeName: nodeName(cluster, index),
    address: file.ip,
    dir: host.dir,
    token: file.token,
  });
  cleanup.defer(() => identity.stop());
  await progress.run(identity.name, () => identity.start());
  const settings = {
    ...file.settings,
    cluster: await currentSettings(identity.agent, file.settings.cluster),
  };
  return startNode({ credentials: identity, host, settings }, progress);
}

export const loadCode = (): Promise<unknown>[] => [
  import("../../../kubelet/mod.ts"),
  import("../../../proxy/mod.ts"),
  import("../../../runtime/mod.ts"),
  import("../../node/default-addons.ts"),
];

export default async function start(context: SubprocessContext): Promise<RunningSubprocess> {
  lowerOomScore(oomScores.node);
  skipDefaultCAs();
  deferJitDuringBursts();
  const { dir, cluster, index } = context;
  const file = JSON.parse(read(nodeFile(cluster, index))) as NodeProcessFile;
  await using cleanup = new AsyncDisposableStack();
  const node = await (index === 0 ? startFirst : startWorker)(context, file, cleanup);
  cleanup.defer(() => node.stop());
  const running = cleanup.move();
  return {
    server: file.server,
    kubeconfig: cluster.kubeconfig,
    runDir: processDir(dir, cluster, index),
    statuses: () => componentStatuses(node.components, node.name),
    announcesComponents: true,
    fatalError: restartRequested,
    stop: () => running.disposeAsync(),
  };
}
