import { clusterFeatures } from "../../components/model/features.ts";
import type { Component } from "../../platform/component.ts";
import { pickSpec } from "../model/spec-values.ts";
import { MAIN_LOG } from "../processes/launch.ts";
import { ProcessGroup, type StepReceiver } from "../processes/process-group.ts";
import { type ReplicaSettings, replicaRunDir, replicaSettingsFile } from "./high-availability.ts";
import {
  type ControlPlane,
  type ControlPlaneAddresses,
  type ControlPlaneNode,
  type ControlPlaneStartOptions,
  connectToPlane,
  issueCredentials,
} from "./start.ts";

/** Like `startControlPlane`. `cluster.port` must not be 0. */
export async function startControlPlaneOnNode(
  start: ControlPlaneStartOptions,
  { ips, listen }: ControlPlaneAddresses,
  { enterCommand, root, clientServer }: ControlPlaneNode,
): Promise<ControlPlane> {
  const { dir, cluster, distribution, verbosity, progress } = start;
  const settings: ReplicaSettings = {
    index: 0,
    hosts: [ips[0]!],
    listen,
    port: cluster.port,
    ...clusterFeatures(cluster),
    spec: pickSpec(cluster, ({ scope }) => scope === "cluster"),
  };
  const group = new ProcessGroup({
    dir,
    command: "control-plane",
    indexes: [0],
    name: () => "",
    commandPrefix: () => enterCommand(),
    runDir: () => replicaRunDir(cluster, 0),
    logFile: () => MAIN_LOG,
    verbosity,
    settings: () => ({ file: replicaSettingsFile(cluster, 0), content: settings }),
  });
  const server = `https://127.0.0.1:${cluster.port}`;
  // On the machine, the node's own port may belong to another cluster.
  const forClients = (text: string): string => text.replace(server, clientServer);
  const steps: StepReceiver = {
    step: (step) => progress.step({ ...step, note: forClients(step.note) }),
    recordProblem: (text) => progress.recordProblem(text),
  };
  const component: Component = {
    name: "control planes",
    start: () => group.adopt(0).then(() => group.start(0, steps)),
    notReady: () => group.notReady(),
    childStatuses: async () =>
      (await group.components()).map((row) => ({ ...row, address: forClients(row.address) })),
    stop: () => group.stop(),
  };
  const credentials = await issueCredentials(start, ips);
  const superAdmin = await distribution.controlPlane(dir).writeFiles(start, credentials.pki, root);
  try {
    await progress.interruptible(component.start());
    const plane = { server, clientServer, components: [component] };
    return await connectToPlane(start, credentials, superAdmin, plane);
  } catch (error) {
    await component.stop();
    throw error;
  }
}
