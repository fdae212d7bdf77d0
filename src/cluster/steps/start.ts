// The context that all startup steps share, and the functions that persist state before the first
// step and after the last step.

import type { FirewallReconciler } from "../../network/firewall/reconciler.ts";
import type { PodNetwork } from "../../network/pod-network.ts";
import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { urlPort } from "../../platform/url-port.ts";
import type { PublishedPorts } from "../addons/addon.ts";
import { memberAddress } from "../control-plane/machine-address.ts";
import type { ControlPlane, ControlPlaneStartOptions } from "../control-plane/start.ts";
import { recordKubeconfig } from "../credentials/kubeconfig/kubeconfig.ts";
import { Renewal } from "../credentials/renewal.ts";
import type { HostNetwork } from "../machine/hosts/addresses.ts";
import { prepareLinkMtu } from "../machine/mtu.ts";
import { recordClusterAllocation } from "../machine/neighbours.ts";
import type { SettingsPlan } from "../model/change.ts";
import { type ClusterFile, joinedAddress } from "../model/cluster-file.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { nodeHomes } from "../model/node-layout.ts";
import { hasNodeArguments } from "../model/spec.ts";
import { withSpec } from "../model/spec-values.ts";
import type { NodeHosts } from "../node/node-hosts.ts";
import type { NodeProcesses } from "../node/processes.ts";
import type { Progress } from "../processes/progress.ts";
import { prepareEncryption } from "../spec/encryption.ts";
import type { NodeArguments } from "../spec/node-arguments.ts";
import { recordPendingStart, saveSpec } from "../spec/save.ts";

/** What a command hands to the main process, as JSON if that is another process. */
export interface StartPlan extends SettingsPlan {
  /** The file that gets the admin kubeconfig. */
  kubeconfig: string;
  verbosity: number;
  /** Whether to copy the objects first, if the start converts or upgrades them. */
  savesWayBack?: boolean;
}

export interface StartupContext extends ControlPlaneStartOptions {
  /** The kubelet's and kube-proxy's arguments: see `expandNodeArguments`. */
  nodeArguments: NodeArguments;
  /** Whether a node had a directory on this machine before the start. */
  hadNodes: boolean;
  /** Everything that has to be stopped. */
  group: ComponentGroup;
  /** The members of `group` that `status` shows without a node's name. */
  statusComponents: Component[];
}

export async function beginStart(
  dir: DataDir,
  previous: ClusterFile,
  { spec, ...plan }: StartPlan,
  progress: Progress,
): Promise<StartupContext> {
  const desired = withSpec(previous, spec);
  // The command has printed the warnings already.
  const nodeArguments = hasNodeArguments(spec)
    ? await (await import("../spec/node-arguments.ts")).expandNodeArguments(spec, dir, () => {})
    : {};
  const state = {
    encryptionKey: prepareEncryption(spec, dir),
    linkMtu: await prepareLinkMtu(dir, desired),
    joinedControlPlane: await currentAddress(dir, desired),
  };
  const cluster = recordPendingStart(dir, desired, (record) => ({
    ...state,
    kubeconfigs: recordKubeconfig(record, plan.kubeconfig).kubeconfigs,
  }));
  return {
    ...plan,
    distribution: await distributionOf(cluster),
    dir,
    cluster,
    previous: { ...previous, ...previous.undoneAddons },
    nodeArguments,
    hadNodes: nodeHomes(dir, previous).length > 0,
    progress,
    renewal: new Renewal(),
    group: new ComponentGroup(progress),
    statusComponents: [],
  };
}

/** A machine that joined may have another address than at its last start. */
async function currentAddress(
  dir: DataDir,
  cluster: ClusterFile,
): Promise<{ address: string } | undefined> {
  const before = joinedAddress(cluster);
  return before === undefined ? undefined : { address: await memberAddress(dir, cluster, before) };
}

/** Saves the spec with the results of the start, such as a dynamically chosen port. */
export function finishStart(
  { dir, cluster, kubeconfig }: StartupContext,
  server: string,
  state: Partial<ClusterFile>,
): void {
  const port = urlPort(server);
  if (cluster.runtime !== "none") recordClusterAllocation(dir.path, { ...cluster, port });
  saveSpec(dir, cluster, { ...state, server, port, kubeconfig });
}

export interface PreparedMachine {
  /** Undefined without a node. */
  network: PodNetwork | undefined;
  /**
   * The first node's address, on the pods' bridge unless the machine has joined or the node is
   * isolated. Undefined without a node.
   */
  nodeIp: string | undefined;
  /** The network of the namespaces of worker nodes and control plane replicas, if there is one. */
  hosts: HostNetwork | undefined;
  /**
   * On a machine that joined: the settings that the first machine published, once `prepareNodes`
   * has read them.
   */
  publishedSettings?: ClusterSettings | undefined;
  /** Resolves when the machine's firewall lets the cluster's links through. */
  firewallOpened: Promise<FirewallReconciler> | undefined;
  nodeHosts: NodeHosts;
  /** Replaces the start of the control plane on the machine itself. */
  startControlPlane?(): Promise<ControlPlane>;
  /** Claims and opens the port that the API server has got in place of 0. */
  guardChosenPort?(port: number): Promise<void>;
  /** Forwards ports from the machine to a cluster that has a network of its own. */
  publishPorts?(plane: ControlPlane): Promise<PublishedPorts>;
}

declare module "../control-plane/start.ts" {
  interface ControlPlaneConventions {
    /** Runs the migrations that read a node's files, before those are replaced. */
    migrate(context: StartupContext): Promise<void>;
    /** Resolves when the API serves. Returns the first node's process if it has started meanwhile. */
    waitForApi(
      context: StartupContext,
      machine: PreparedMachine,
      plane: ControlPlane,
    ): Promise<NodeProcesses | undefined>;
  }
}
