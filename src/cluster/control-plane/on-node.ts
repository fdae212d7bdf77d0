import { adminSpecOf } from "../../kind/kubeadm/node.ts";
import type { Component } from "../../platform/component.ts";
import { issueApiServerCertificates } from "../credentials/api-server.ts";
import { transportWithCertificate } from "../credentials/client.ts";
import { keyAlgorithmOf } from "../credentials/key-algorithms.ts";
import { maintainKubeconfigs } from "../credentials/kubeconfig/kubeconfig.ts";
import { Pki } from "../credentials/pki.ts";
import { pickSpec } from "../model/spec-values.ts";
import { clusterFeatures } from "../model/upgrade.ts";
import { MAIN_LOG } from "../processes/launch.ts";
import { ProcessGroup, type StepReceiver } from "../processes/process-group.ts";
import { type ReplicaSettings, replicaRunDir, replicaSettingsFile } from "./high-availability.ts";
import {
  type ControlPlane,
  type ControlPlaneAddresses,
  type ControlPlaneNode,
  type ControlPlaneStartOptions,
  prepareKubeadmNode,
} from "./single.ts";

/** Like `startControlPlane`. `cluster.port` must not be 0. */
export async function startControlPlaneOnNode(
  { dir, cluster, kubeconfig, verbosity, renewal, progress }: ControlPlaneStartOptions,
  { ips, listen }: ControlPlaneAddresses,
  { enterCommand, root, clientServer }: ControlPlaneNode,
): Promise<ControlPlane> {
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
    prepare: () => {},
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
  const pki = await progress.run("certificates", async () => {
    const pki = Pki.open(dir.file("pki"));
    await pki.pregenerateServiceAccountKeys(keyAlgorithmOf(cluster));
    issueApiServerCertificates(renewal, pki, dir, cluster, ips);
    return pki;
  });
  const adminSpec = adminSpecOf(dir, cluster);
  const superAdmin = await prepareKubeadmNode({ dir, cluster, renewal }, pki, cluster.port, root);
  try {
    await progress.interruptible(
      Promise.all([component.start(), pki.pregenerateRsaLeaf(adminSpec)]),
    );
    const admin = renewal.issue(pki, adminSpec);
    await maintainKubeconfigs(
      dir,
      kubeconfig,
      { server: clientServer, caPem: pki.caBundle },
      admin,
    );
    const api = transportWithCertificate(superAdmin ?? admin, server, pki.caBundle);
    return { pki, server, clientServer, components: [component], transport: () => api };
  } catch (error) {
    await component.stop();
    throw error;
  }
}
