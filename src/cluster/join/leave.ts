import { LEAVING_ANNOTATION } from "../../api/rules/node-join.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { nodes, resource } from "../../client/resources.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import type { DataDir } from "../model/data-dir.ts";
import { withOfflineFallback } from "../model/offline.ts";
import { openSession, type WorkerFile } from "./worker-dir.ts";

/** The timeout and polling interval, in milliseconds, for the control plane to delete the Node. */
const REMOVAL_TIMEOUT = 30_000;
const POLL_INTERVAL = 100;

/** Whether the API server answers this node. */
export async function isConnected(dir: DataDir, cluster: WorkerFile): Promise<boolean> {
  await using session = openSession(dir, cluster);
  const answered = resource(session.identity.kubelet, nodes)
    .get(session.identity.nodeName)
    .catch(ignoreNotFound);
  return await withOfflineFallback(
    answered.then(() => true).catch(() => false),
    false,
  );
}

/**
 * Asks the control plane to delete the Node, which a kubelet may not do itself. The node must be
 * stopped.
 */
export async function deregister(dir: DataDir, cluster: WorkerFile): Promise<void> {
  await using session = openSession(dir, cluster);
  const { kubelet, nodeName } = session.identity;
  const nodesApi = resource(kubelet, nodes);
  const isDeleted = async () => !(await nodesApi.get(nodeName).catch(ignoreNotFound));
  try {
    await nodesApi.patch(nodeName, "merge", {
      metadata: { annotations: { [LEAVING_ANNOTATION]: "true" } },
    });
  } catch (error) {
    // A node that was already removed, by `machines remove` or by an interrupted `leave`, gets
    // Forbidden instead of NotFound.
    if (!(await isDeleted())) throw error;
  }
  if (await pollUntil(isDeleted, { interval: POLL_INTERVAL, timeout: REMOVAL_TIMEOUT })) return;
  throw new Error(`the control plane has not deleted node ${nodeName}: check 'kubun status' there`);
}

/** Best-effort `deregister`. On failure, returns instructions for deleting the Node manually. */
export async function tryDeregister(dir: DataDir): Promise<string[]> {
  const cluster = dir.read() as WorkerFile;
  try {
    if (!(await isConnected(dir, cluster))) throw new Error(`${cluster.server} does not answer`);
    await deregister(dir, cluster);
    return [];
  } catch (error) {
    return [
      `the Node is still in its cluster (${(error as Error).message}): run 'kubectl delete node ${cluster.nodeName}' there`,
    ];
  }
}
