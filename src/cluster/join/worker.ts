// Starts the node of a worker machine from its data directory alone.

import { featuresOf } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { familyOf } from "../../api/rules/ip.ts";
import { nodes, pods } from "../../client/resources.ts";
import { waitFor } from "../../client/wait-for.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { logger } from "../../platform/log.ts";
import { startFetch } from "../../platform/runtime/start-fetch.ts";
import { TUNNEL_PATH } from "../../rpc/tunnel.ts";
import { certificateProblems, diskProblems } from "../health/data-dir.ts";
import { nodeProblems } from "../health/nodes.ts";
import { componentProblem, nodeRows } from "../health/report.ts";
import { restrictionProblems } from "../health/restrictions.ts";
import { claimNetworks } from "../machine/neighbours.ts";
import { prepareForPods } from "../machine/prepare.ts";
import type { DataDir } from "../model/data-dir.ts";
import { podNetwork } from "../model/network-choice.ts";
import { orStored } from "../model/offline.ts";
import { problem } from "../model/problems.ts";
import { machineHost } from "../node/machine-host.ts";
import { type RunningNode, startNode } from "../node/node.ts";
import { type ClusterStatus, componentRows } from "../processes/status-socket.ts";
import { restartProblems } from "../processes/supervisor.ts";
import { Progress } from "../progress/progress.ts";
import { beginRun, saveSpec } from "../spec/save.ts";
import { fetchNodeSettings } from "./discovery.ts";
import type { NodeIdentity } from "./identity.ts";
import { ApiTunnel } from "./tunnel.ts";
import { chooseAddress, nodeSettingsOf, openSession, type WorkerFile, withSettings } from "./worker-dir.ts";

const log = logger("kubun");

/** Milliseconds. */
const READY_TIMEOUT = 300_000;
const STATUS_TIMEOUT = 3000;

export interface RunningWorker {
  server: string;
  status(): Promise<ClusterStatus>;
  /** Containers keep running. */
  stop(): Promise<void>;
}

/** For a start that goes on after the command has returned. */
class Unobserved extends Progress {
  step(): void {}
}

/** The machine may have another address than at its last start. */
async function recordStart(dir: DataDir, stored: WorkerFile): Promise<WorkerFile> {
  const family = familyOf(stored.podCidr);
  const address = stored.nodeIp ?? (await chooseAddress(stored.server, family, stored.worker.address));
  if (address === undefined) throw new Error(`this machine has no ${family} address besides loopback, and a node needs one`);
  const cluster = beginRun(dir, stored, { worker: { ...stored.worker, address } });
  claimNetworks(dir.path, { ...cluster, port: undefined });
  return cluster;
}

async function examine({ nodeName, kubelet }: NodeIdentity): Promise<Pick<ClusterStatus, "nodes" | "problems">> {
  const [node, { items }] = await Promise.all([
    kubelet.get<core.Node>({ ...nodes, name: nodeName }),
    kubelet.list<core.Pod>(pods, { fieldSelector: `spec.nodeName=${nodeName}` }),
  ]);
  return { nodes: nodeRows([node], items), problems: nodeProblems([node], items, []) };
}

async function statusOf(dir: DataDir, cluster: WorkerFile, identity: NodeIdentity, running: readonly Component[]): Promise<ClusterStatus> {
  const failed = (why: string) => ({ nodes: [], problems: [problem("ComponentUnhealthy", "kube-apiserver", why)] });
  const { nodes, problems = [] } = await orStored(examine(identity), failed(`${cluster.server} does not answer`), STATUS_TIMEOUT).catch(
    (error: Error) => failed(error.message),
  );
  const components = componentRows(running, identity.nodeName);
  return {
    id: cluster.id,
    ready: components.every(({ healthy }) => healthy) && nodes[0]?.ready === true,
    server: cluster.server,
    components,
    nodes,
    problems: [
      ...diskProblems(dir),
      ...(await restrictionProblems({ ...cluster, ...featuresOf(cluster.worker.settings) }, dir.path)),
      ...restartProblems(cluster),
      ...identity.certificates.flatMap(({ path, expiry }) => certificateProblems(path, expiry, Date.now())),
      ...components.filter(({ healthy }) => !healthy).map(componentProblem),
      ...problems,
    ],
  };
}

/** Reports what a firewall or NAT keeps from working. The node runs pods all the same. */
async function checkPorts(node: RunningNode, { agent }: NodeIdentity, progress: Progress): Promise<void> {
  const [name, started] = ["pod network", performance.now()];
  progress.step({ name, state: "starting", note: "", took: 0 });
  const problem = await node.checkNetwork();
  progress.step({ name, state: problem ? "failed" : "ready", note: problem ?? "", took: performance.now() - started });
  const { kubelet, reachable } = (await agent.raw(TUNNEL_PATH).catch(() => ({}))) as { kubelet?: string; reachable?: boolean };
  const note = `a firewall or NAT blocks TCP ${kubelet}; logs, exec and port-forward work through the node's own connection, but nothing else can scrape the kubelet`;
  if (reachable === false) progress.step({ name: "kubelet port", state: "failed", note, took: 0 });
}

/** Resolves when the node is Ready, or once it is clear that the API server is down: the node then connects later. */
export async function startWorker(dir: DataDir, stored: WorkerFile, progress: Progress): Promise<RunningWorker> {
  await startFetch();
  let cluster = await recordStart(dir, stored);
  const session = openSession(dir, cluster);
  const { identity } = session;
  const group = new ComponentGroup(progress);
  const end = new AbortController();
  let node: RunningNode | undefined;
  const stop = async (): Promise<void> => {
    end.abort();
    await node?.stop();
    await group.stop();
    await session[Symbol.asyncDispose]();
  };
  const run = async (reporter: Progress): Promise<void> => {
    await prepareForPods(dir, cluster, await podNetwork(cluster), reporter);
    const host = await machineHost(dir, cluster, cluster.worker.address);
    node = await startNode(identity, host, nodeSettingsOf(cluster), reporter, end.signal);
    cluster = { ...cluster, runtimeEndpoint: node.runtimeEndpoint };
    // The port in a worker's URL is another machine's.
    await saveSpec(dir, cluster, { worker: cluster.worker, runtimeEndpoint: node.runtimeEndpoint, port: undefined });
  };
  try {
    await group.start(identity);
    session.servers.follow(identity.agent);
    await group.start(new ApiTunnel({ pool: session.servers.pool, ca: identity.ca, certificate: () => identity.agentCertificate.current }));
    const current = await orStored(fetchNodeSettings(identity.agent), null);
    if (current) {
      cluster = withSettings(cluster, current);
      await run(progress);
      await progress.run(`node ${identity.nodeName}`, () =>
        waitFor(identity.kubelet, nodes, identity.nodeName, isReady, { timeout: READY_TIMEOUT }),
      );
      await checkPorts(node!, identity, progress);
    } else {
      const note = `${cluster.server} does not answer; running pods are not affected, and the node connects when it is back`;
      progress.step({ name: "API server", state: "failed", note, took: 0 });
      run(new Unobserved()).catch((error: unknown) => {
        if (end.signal.aborted) return;
        log.error("Failed to start the node", error);
        // Its supervisor starts it again.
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
      statusOf(dir, { ...cluster, server: session.servers.pool.current }, identity, [...group.members, ...(node?.components ?? [])]),
    stop,
  };
}
