// `kubun node`: the process of one node of `up`.

import { readFileSync } from "node:fs";
import { ServerPool } from "../../client/failover.ts";
import { SERVERS_FILE, ServerList } from "../../cluster/control-plane/machines/server-list.ts";
import type { LeafSpec } from "../../cluster/credentials/pki.ts";
import { type Certificate, Renewal } from "../../cluster/credentials/renewal.ts";
import { currentSettings } from "../../cluster/credentials/tokens/published.ts";
import { ClusterConnection } from "../../cluster/join/connection.ts";
import { NodeIdentity } from "../../cluster/join/identity.ts";
import { nodeName } from "../../cluster/model/node-layout.ts";
import { chooseAddons } from "../../cluster/node/choose-addons.ts";
import { issuedCredentials } from "../../cluster/node/credentials.ts";
import { type RunningNode, startNode } from "../../cluster/node/node.ts";
import { type NodeProcessFile, nodeFile, processDir } from "../../cluster/node/process-file.ts";
import { restartRequested } from "../../cluster/processes/restart.ts";
import { componentStatuses, serveStatusSocket } from "../../cluster/processes/status-socket.ts";
import { providerOf } from "../../cluster/providers/choose.ts";
import { skipDefaultCAs } from "../../platform/default-cas.ts";
import { deferJitDuringBursts } from "../../platform/runtime/jit.ts";
import { lowerOomScore, oomScores } from "../../platform/runtime/oom-score.ts";
import { type SubprocessContext, subprocessCommand } from "./subprocess.ts";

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
  const description = { credentials, host, settings: file.settings };
  return startNode(description, await chooseAddons(description), progress);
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
  const description = { credentials: identity, host, settings };
  return startNode(description, await chooseAddons(description), progress);
}

export default subprocessCommand({
  name: "node",
  summary: "Runs one node of a cluster (used by up)",
  index: [1, "index of the node; 0 is the first node", [0, 99]],
  async start(context) {
    lowerOomScore(oomScores.node);
    skipDefaultCAs();
    deferJitDuringBursts();
    const { dir, cluster, index } = context;
    const file = JSON.parse(read(nodeFile(cluster, index))) as NodeProcessFile;
    await using cleanup = new AsyncDisposableStack();
    const node = await (index === 0 ? startFirst : startWorker)(context, file, cleanup);
    cleanup.defer(() => node.stop());
    const rows = () => componentStatuses(node.components, node.name);
    cleanup.adopt(serveStatusSocket(processDir(dir, cluster, index), rows), (control) =>
      control.stop(),
    );
    const running = cleanup.move();
    return {
      server: file.server,
      kubeconfig: cluster.kubeconfig,
      componentStatuses: rows(),
      fatalError: restartRequested,
      stop: () => running.disposeAsync(),
    };
  },
});
