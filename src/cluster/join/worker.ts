// Starts the node of a worker machine from its data directory alone.

import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { familyOf } from "../../api/rules/ip.ts";
import { StatusError } from "../../api/status.ts";
import { withOfflineCache } from "../../client/last-known.ts";
import { nodes, pods } from "../../client/resources.ts";
import { waitFor } from "../../client/wait-for.ts";
import { watchAddresses } from "../../network/watcher.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { cgroupPids, cgroupsError } from "../../platform/linux/cgroup.ts";
import { logger } from "../../platform/log.ts";
import { pollUntil, retry, withTimeout } from "../../platform/time/wait.ts";
import { TUNNEL_PATH } from "../../rpc/tunnel.ts";
import { blockedPortProblems } from "../health/blocked-ports.ts";
import { certificateProblems, diskProblems, runDirProblems } from "../health/data-dir.ts";
import { ownNodeProblems } from "../health/nodes.ts";
import { componentProblem, findingProblems, nodeRows } from "../health/report.ts";
import { recordClusterAllocation } from "../machine/neighbours.ts";
import { prepareForPods } from "../machine/prepare.ts";
import { chooseAddress, nodeUplink, uplinkWithAddress } from "../machine/uplink.ts";
import type { DataDir } from "../model/data-dir.ts";
import { podNetwork } from "../model/network-choice.ts";
import { cgroupRootOf } from "../model/node-layout.ts";
import { withOfflineFallback } from "../model/offline.ts";
import { problem } from "../model/problems.ts";
import { serviceProblems } from "../model/service-start.ts";
import { machineHost } from "../node/machine-host.ts";
import { type RunningNode, startNode } from "../node/node.ts";
import { checkNoPolicies } from "../node/policy-check.ts";
import { Progress, type StepEvent } from "../processes/progress.ts";
import { requestRestart } from "../processes/restart.ts";
import { type ClusterStatus, componentStatuses } from "../processes/status-socket.ts";
import { restartProblems } from "../processes/supervisor.ts";
import { RotationParticipant, workerRole } from "../rotation/participant.ts";
import { recordPendingStart, saveSpec } from "../spec/save.ts";
import { ApiMonitor } from "./api-monitor.ts";
import { fetchNodeSettings } from "./discovery.ts";
import type { NodeIdentity } from "./identity.ts";
import { restartOnNewSettings } from "./settings-watch.ts";
import { ApiTunnel } from "./tunnel.ts";
import { nodeSettingsOf, openSession, type WorkerFile, withSettings } from "./worker-dir.ts";

const log = logger("kubun");

/** Milliseconds. */
const READY_TIMEOUT = 300_000;
const ADDRESS_TIMEOUT = 60_000;
const STATUS_TIMEOUT = 3000;

export interface RunningWorker {
  server: string;
  status(): Promise<ClusterStatus>;
  /** Stops the node's components. Containers keep running. */
  stop(): Promise<void>;
}

/** Reports progress until the command returns. The start may continue after that. */
class DetachableProgress extends Progress {
  observer: Progress | undefined;

  step(event: StepEvent): void {
    this.observer?.step(event);
  }
}

/** Returns undefined while the machine has no address that a node can use. */
const currentAddress = async ({
  nodeIp,
  server,
  podCidr,
  worker,
}: WorkerFile): Promise<string | undefined> =>
  nodeIp
    ? (await uplinkWithAddress(nodeIp))?.address
    : chooseAddress(server, familyOf(podCidr), worker.address);

/**
 * Records the start with the machine's current address. Waits for an address, because the DHCP
 * server may still be booting too.
 */
async function recordStart(
  dir: DataDir,
  stored: WorkerFile,
  progress: Progress,
): Promise<WorkerFile> {
  const waitForAddress = async (): Promise<string> =>
    (await pollUntil(() => currentAddress(stored), { interval: 500, timeout: ADDRESS_TIMEOUT })) ??
    (await nodeUplink(stored.nodeIp ?? stored.worker.address)).address;
  const address =
    (await currentAddress(stored)) ?? (await progress.run("node address", waitForAddress));
  const cluster = recordPendingStart(dir, stored, () => ({
    worker: { ...stored.worker, address },
  }));
  recordClusterAllocation(dir.path, { ...cluster, port: undefined });
  return cluster;
}

/**
 * Restarts on an address change, because the kubelet, its certificate and the pod network read the
 * address only at startup.
 */
const restartOnAddressChange = (cluster: WorkerFile): (() => Promise<void>) =>
  watchAddresses(async () => {
    const [before, address] = [cluster.worker.address, await currentAddress(cluster)];
    if (address && address !== before)
      requestRestart(`the machine's address has changed from ${before} to ${address}`);
  });

async function fetchNodeStatus({
  nodeName,
  kubelet,
}: NodeIdentity): Promise<Pick<ClusterStatus, "nodes" | "problems">> {
  const [node, { items }] = await Promise.all([
    kubelet.get<core.Node>({ ...nodes, name: nodeName }),
    kubelet.list<core.Pod>(pods, { fieldSelector: `spec.nodeName=${nodeName}` }),
  ]);
  return { nodes: nodeRows([node], items), problems: ownNodeProblems([node], items) };
}

/** As upstream's, the kubelet keeps no copy of its pods, which may have been replaced elsewhere. */
function describePodsWhileOffline({ id, runtime }: WorkerFile): string {
  const canTell = runtime !== "external" && cgroupsError() === undefined;
  return canTell && cgroupPids(cgroupRootOf(id)).length === 0
    ? "this node's pods are not running, only static pods can start"
    : "running pods are not affected, only static pods can start";
}

async function statusOf(
  dir: DataDir,
  cluster: WorkerFile,
  identity: NodeIdentity,
  members: readonly Component[],
  isDown: boolean,
): Promise<ClusterStatus> {
  // Fail fast while the API server is down, or `join NEW-URL`, which waits for this status, would
  // consider the node hung.
  const nodeStatus = isDown
    ? Promise.reject(new Error("connections to it fail"))
    : withTimeout(fetchNodeStatus(identity), STATUS_TIMEOUT, () => new Error("timed out"));
  const { nodes, problems = [] } = await nodeStatus.catch((error: Error) => ({
    nodes: [],
    problems: [
      error instanceof StatusError
        ? problem("ComponentUnhealthy", "kube-apiserver", error.message)
        : problem(
            "ApiServerUnreachable",
            cluster.server,
            `${error.message}; ${describePodsWhileOffline(cluster)}`,
          ),
    ],
  }));
  const components = componentStatuses(members, identity.nodeName);
  return {
    id: cluster.id,
    ready: components.every(({ healthy }) => healthy) && nodes[0]?.ready === true,
    server: cluster.server,
    components,
    nodes,
    problems: [
      ...diskProblems(dir),
      ...runDirProblems(cluster),
      ...restartProblems(cluster),
      ...serviceProblems(),
      ...identity.certificates.flatMap(({ path, expiry }) =>
        certificateProblems(path, expiry, Date.now()),
      ),
      ...problems,
      ...findingProblems(components),
      ...(await blockedPortProblems(cluster)),
      ...components.filter(({ healthy }) => !healthy).map(componentProblem),
    ],
  };
}

/**
 * Waits until the node is Ready, and reports whether the pod network or the kubelet port is
 * blocked. Neither is fatal.
 */
async function checkNode(
  node: RunningNode,
  { agent, kubelet: api }: NodeIdentity,
  progress: Progress,
): Promise<void> {
  const untilReady = () => waitFor(api, nodes, node.name, isReady, { timeout: READY_TIMEOUT });
  const isRetriable = (error: unknown): boolean =>
    !(error instanceof StatusError && error.code < 500);
  await progress.run(`node ${node.name}`, () =>
    retry(untilReady, { interval: 1000, timeout: READY_TIMEOUT, isRetriable }),
  );
  const [name, started] = ["pod network", performance.now()];
  progress.step({ name, state: "starting", note: "", took: 0 });
  const problem = await node.checkNetwork();
  progress.step({
    name,
    state: problem ? "failed" : "ready",
    note: problem ?? "",
    took: performance.now() - started,
  });
  const { kubelet, reachable } = (await agent.raw(TUNNEL_PATH).catch(() => ({}))) as {
    kubelet?: string;
    reachable?: boolean;
  };
  const note = `a firewall or NAT blocks TCP ${kubelet}; logs, exec and port-forward work through the node's own connection, but nothing else can scrape the kubelet`;
  if (reachable === false) progress.step({ name: "kubelet port", state: "failed", note, took: 0 });
}

/**
 * Resolves when the node is Ready, or once it is clear that the API server is down: the node then
 * connects later.
 */
export async function startWorker(
  dir: DataDir,
  stored: WorkerFile,
  progress: Progress,
): Promise<RunningWorker> {
  let cluster = await recordStart(dir, stored, progress);
  const session = openSession(dir, cluster);
  const { identity } = session;
  const group = new ComponentGroup(progress);
  const abort = new AbortController();
  const unwatch = restartOnAddressChange(cluster);
  let unwatchSettings: (() => Promise<void>) | undefined;
  let rotation: RotationParticipant | undefined;
  let monitor: ApiMonitor;
  let node: RunningNode | undefined;
  const stop = async (): Promise<void> => {
    abort.abort();
    await unwatch();
    await unwatchSettings?.();
    await rotation?.stop();
    await node?.stop();
    await group.stop();
    await session[Symbol.asyncDispose]();
  };
  const run = async (reporter: Progress): Promise<void> => {
    await checkNoPolicies(dir, () => identity.agent);
    await prepareForPods(dir, cluster, await podNetwork(cluster), reporter);
    const host = await machineHost(dir, cluster, cluster.worker.address);
    const agent = withOfflineCache(identity.agent, {
      dir: join(host.dir, "last-known"),
      isApiServerDown: () => monitor.isDown,
    });
    const description = {
      credentials: { ...identity, agent },
      host,
      settings: nodeSettingsOf(cluster),
    };
    node = await startNode(description, reporter, abort.signal);
    cluster = { ...cluster, runtimeEndpoint: node.runtimeEndpoint };
    // The port in a worker's URL belongs to another machine.
    saveSpec(dir, cluster, {
      worker: cluster.worker,
      runtimeEndpoint: node.runtimeEndpoint,
      port: undefined,
    });
    rotation = new RotationParticipant(dir, workerRole(dir, identity));
    await rotation.start();
  };
  try {
    await group.start(identity);
    session.servers.watchRecords(identity.agent);
    await group.start(
      new ApiTunnel({
        pool: session.servers.pool,
        ca: identity.ca,
        certificate: () => identity.agentCertificate.current,
      }),
    );
    monitor = new ApiMonitor(
      [identity.agent, identity.kubelet],
      session.servers.pool,
      abort.signal,
    );
    const reporter = new DetachableProgress();
    reporter.observer = progress;
    const current = await withOfflineFallback(fetchNodeSettings(identity.agent), null);
    if (current) cluster = withSettings(cluster, current);
    unwatchSettings = restartOnNewSettings({
      api: identity.agent,
      dataDir: dir.path,
      applied: cluster.worker.settings,
      hasSeveralServers: () => session.servers.pool.servers.length > 1,
    });
    const started = run(reporter);
    const check = async (): Promise<boolean> => {
      await started;
      // Without a pod network, the node is Ready only once the user has installed one.
      if (cluster.network?.name !== "none") await checkNode(node!, identity, reporter);
      return true;
    };
    if (!current || !(await progress.interruptible(Promise.race([check(), monitor.firstOutage])))) {
      reporter.observer = undefined;
      const note = `${cluster.server} does not answer; ${describePodsWhileOffline(cluster)}, and the node connects when it is back`;
      progress.step({ name: "API server", state: "failed", note, took: 0 });
      started.catch((error: unknown) => {
        if (abort.signal.aborted) return;
        log.error("Failed to start the node", error);
        // The supervisor restarts this process.
        process.exit(1);
      });
    }
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    server: cluster.server,
    status: () =>
      statusOf(
        dir,
        { ...cluster, server: session.servers.pool.current },
        identity,
        [...group.members, ...(node?.components ?? [])],
        monitor.isDown,
      ),
    stop,
  };
}
