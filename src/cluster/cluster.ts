// The steps of `up`, in order: machine, control plane, nodes and add-ons.

import { urlPort } from "../platform/url-port.ts";
import { explainSlowStart } from "./health/conflicts.ts";
import type { ClusterFile } from "./model/cluster-file.ts";
import type { DataDir } from "./model/data-dir.ts";
import { terminateLeftovers } from "./processes/process-group.ts";
import type { Progress } from "./processes/progress.ts";
import type { ClusterStatus } from "./processes/status-socket.ts";
import { providerOf } from "./providers/choose.ts";
import { rewriteSecrets } from "./spec/encryption.ts";
import { saveStorageSettings } from "./spec/save.ts";
import { clusterStatus, type StatusSources } from "./status.ts";
import { addonContext, startAddons } from "./steps/addons.ts";
import {
  revokeControlPlaneTokens,
  startControlPlaneStep,
  startMembership,
  startRotationParticipant,
} from "./steps/control-plane.ts";
import {
  prepareNodes,
  runtimeEndpointOf,
  type SurplusNodes,
  startNodes,
  surplusNodesOf,
} from "./steps/nodes.ts";
import { preloadFirstNode } from "./steps/preload.ts";
import { beginStart, finishStart, type StartPlan, type StartupContext } from "./steps/start.ts";

export interface RunningCluster {
  server: string;
  status(): Promise<ClusterStatus>;
  surplusNodes?: SurplusNodes | undefined;
  /** Stops the components. Containers keep running. */
  stop(): Promise<void>;
}

/**
 * Starts all components. If a component fails to start, stops the components that are already
 * running and rethrows the error.
 */
export async function startComponents(
  dir: DataDir,
  stored: ClusterFile,
  plan: StartPlan,
  progress: Progress,
): Promise<RunningCluster> {
  const previous =
    stored.etcd || plan.spec.etcd
      ? await (await import("./store-move/move.ts")).moveStore(dir, stored, plan.spec, progress)
      : stored;
  const start = await beginStart(dir, previous, plan, progress);
  const stop = () => start.renewal.stop().then(() => start.group.stop());
  try {
    const { surplusNodes, ...sources } = await runSteps(start);
    return { server: sources.server, status: () => clusterStatus(sources), surplusNodes, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function runSteps(
  start: StartupContext,
): Promise<StatusSources & Pick<RunningCluster, "surplusNodes">> {
  const machine = await providerOf(start.cluster).prepare(start);
  const hostCidr = machine.hosts?.cidr ?? start.cluster.hostCidr;
  using _ = explainSlowStart({ ...start.cluster, hostCidr }, start.progress);
  preloadFirstNode(start, machine);
  const plane = await startControlPlaneStep(start, machine);
  if (!start.cluster.port) await machine.guardChosenPort?.(urlPort(plane.server));
  const earlyNode = await start.distribution
    .controlPlane(start.dir)
    .waitForApi(start, machine, plane);
  saveStorageSettings(start.dir, start.previous, start.cluster);
  const addons = addonContext(start, machine, plane, await machine.publishPorts?.(plane));
  await revokeControlPlaneTokens(start, addons);
  await prepareNodes(start, machine, plane, addons.runSetupTask);
  const [nodes] = await Promise.all([
    startNodes(start, machine, plane, earlyNode),
    startAddons("onApiServerReady", addons),
    plane.kubeconfigsWritten,
  ]);
  await addons.runSetupTask("secrets-encryption", () => rewriteSecrets(addons.api, start.dir));
  await startAddons("onNodesReady", addons);
  if (start.previous.pid !== undefined) await terminateLeftovers(start.dir);
  finishStart(start, plane.clientServer, { runtimeEndpoint: runtimeEndpointOf(start), hostCidr });
  await startAddons("onStarted", addons);
  await startMembership(start, plane);
  await startRotationParticipant(start, plane);
  await startAddons("onComplete", addons);
  return {
    dir: start.dir,
    cluster: { ...start.cluster, hostCidr },
    distribution: start.distribution,
    certificates: start.renewal.certificates,
    server: plane.clientServer,
    api: addons.api,
    controlPlane: start.statusComponents,
    firewall: await machine.firewallOpened,
    surplusNodes: surplusNodesOf(start, machine, plane.api, addons.runSetupTask),
    members: async () => plane.machine?.status(),
    childComponents: async () => (await Promise.all(nodes.map((each) => each.components()))).flat(),
  };
}
