// The steps of `up`, in order: machine, control plane, nodes and add-ons.

import { startFetch } from "../platform/runtime/start-fetch.ts";
import type { UpOptions } from "./model/up-options.ts";
import { endLeftovers } from "./processes/process-group.ts";
import type { ClusterStatus } from "./processes/status-socket.ts";
import type { Progress } from "./progress/progress.ts";
import { rewriteSecrets } from "./spec/encryption.ts";
import { clusterStatus, type StatusSources } from "./status.ts";
import { addonContext, startAddons } from "./steps/addons.ts";
import { admitPeers, startPlane } from "./steps/control-plane.ts";
import { publishPorts } from "./steps/host-ports.ts";
import { prepareMachine } from "./steps/machine.ts";
import { prepareNodes, runtimeEndpointOf, startFirstNode, startWorkerNodes } from "./steps/nodes.ts";
import { beginStart, recordStart, type Start } from "./steps/start.ts";

export interface RunningCluster {
  server: string;
  status(): Promise<ClusterStatus>;
  /** Ends the processes' work; containers keep running. */
  stop(): Promise<void>;
}

/** Starts the components; stops those that have started if one can't. */
export async function startComponents(wanted: UpOptions, given: ReadonlySet<string>, progress: Progress): Promise<RunningCluster> {
  const start = await beginStart(wanted, given, progress);
  const stop = () => start.renewal.stop().then(() => start.group.stop());
  try {
    const sources = await runSteps(start);
    return { server: sources.server, status: () => clusterStatus(sources), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function runSteps(start: Start): Promise<StatusSources> {
  await startFetch();
  const machine = await prepareMachine(start);
  const plane = await startPlane(start, machine);
  const addons = addonContext(start, machine, plane, await publishPorts(start, machine, plane));
  await prepareNodes(start, machine, plane, addons.setup);
  const [node] = await Promise.all([startFirstNode(start, machine, plane), startAddons("withControlPlane", addons)]);
  const workers = await startWorkerNodes(start, machine, plane);
  await addons.setup("secrets-encryption", () => rewriteSecrets(addons.api, start.dir));
  await startAddons("afterNodes", addons);
  if (start.cluster.pid !== undefined) await endLeftovers(start.dir);
  recordStart(start, { server: plane.server, runtimeEndpoint: runtimeEndpointOf(start), hostCidr: machine.hosts?.cidr });
  await admitPeers(start, plane);
  return {
    dir: start.dir,
    cluster: start.cluster,
    certificates: start.renewal.certificates,
    server: plane.server,
    api: addons.api,
    controlPlane: start.shown,
    members: async () => plane.machine?.status(),
    further: async () => (await Promise.all([node?.components() ?? [], workers?.components() ?? []])).flat(),
  };
}
