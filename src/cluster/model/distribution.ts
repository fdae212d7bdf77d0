// A distribution decides how a cluster looks and behaves where tools differ. cluster/distribution.ts
// is kubun's own, and kind/mod.ts imitates kind.
//
// Code calls it from below the files whose types it names, so this file may import only types.

import type { MemberTls } from "../../components/etcd/open.ts";
import type { ComponentFlags, FlagRules } from "../../components/model/arguments.ts";
import type { Addon } from "../addons/addon.ts";
import type {
  ControlPlane,
  ControlPlaneStartOptions,
  PlaneInstance,
  StartedInstance,
} from "../control-plane/start.ts";
import type { LeafSpec, Pki } from "../credentials/pki.ts";
import type { Certificate } from "../credentials/renewal.ts";
import type { examineComponents } from "../health/probes.ts";
import type { NodeAddons } from "../node/addons.ts";
import type { NodeDescription } from "../node/context.ts";
import type { NodeProcesses } from "../node/processes.ts";
import type { PreparedMachine, StartupContext } from "../steps/start.ts";
import type { ClusterFile } from "./cluster-file.ts";
import type { DataDir } from "./data-dir.ts";
import type { ClusterSpec } from "./spec.ts";

export interface Distribution {
  readonly settings: SettingsRules;
  /** The directory shows whether this machine is a node of kubun's image for kind. */
  controlPlane(dir: { path: string }): ControlPlaneConventions;
  readonly nodes: NodeConventions;
  /** These replace the add-ons of the same names in `addons/table.ts`. Others run in addition. */
  readonly addons: Readonly<Record<string, Addon>>;
  /** Whether add-ons such as DNS run as pods, which start after the steps of `up`. */
  readonly hasAddonPods: boolean;
  /** Compares what the processes report with the cluster's objects, for `status`. */
  readonly examineComponents: typeof examineComponents;
}

interface SettingsRules {
  /** See `FlagRules`. */
  isFileOnlyFlag(component: ComponentFlags, flag: string): boolean;
  /** Throws for a change that would have no effect on the running cluster. */
  checkChange(dir: DataDir, stored: ClusterFile, desired: ClusterSpec): Promise<void>;
  /** Throws a UsageError for files of the nodes with which a component would not start. */
  checkFiles(dir: DataDir, stored: ClusterFile): Promise<void>;
  /** Whether components read this file of the user's itself, so that its copy may be behind. */
  isReadInPlace(file: string): boolean;
}

/** The methods are in the order of a start. */
export interface ControlPlaneConventions {
  readonly adminSpec: LeafSpec;
  /** The API server's host in the kubeconfig of a cluster with isolated nodes. */
  readonly clientHost: string;
  /** Whether the components take their arguments from files on their node, and not from the spec. */
  readonly readsManifests: boolean;
  /** Creates missing service account keys, if they are of a type that takes long. */
  pregenerateKeys(dir: DataDir): Promise<void>;
  /** For the members of an etcd that has peers. */
  etcdTls(): Promise<MemberTls>;
  /** Runs the migrations that read a node's files, before those are replaced. */
  migrate(context: StartupContext): Promise<void>;
  /**
   * Writes the node's files. Returns the certificate with which the main process calls the API, if
   * that is not the administrator's.
   * @param root where this process sees the node's root directory
   */
  writeFiles(
    options: ControlPlaneStartOptions,
    pki: Pki,
    root: string,
  ): Promise<Certificate | undefined>;
  /** Starts an API server with its controllers and scheduler, in this process. */
  startControlPlane(instance: PlaneInstance): Promise<StartedInstance>;
  /** Resolves when the API serves. Returns the first node's process if it has started meanwhile. */
  waitForApi(
    context: StartupContext,
    machine: PreparedMachine,
    plane: ControlPlane,
  ): Promise<NodeProcesses | undefined>;
}

interface NodeConventions {
  addons(node: NodeDescription): Promise<NodeAddons>;
  /** Whether a pod makes the pod network, so that a node takes no address from the pod CIDR. */
  readonly hasNetworkAddon: boolean;
  /** Provisioners of local volumes besides kubun's, each with its directory in an isolated node. */
  readonly provisioners: readonly { readonly name: string; readonly path: string }[];
  /** More programs for an isolated node, as commands by their names. */
  programs(index: number): Record<string, readonly string[]>;
  /** The environment of `kubun hosts exec` in an isolated node. */
  environment(name: string, index: number): NodeJS.ProcessEnv;
}

type Chooser = (spec: Partial<ClusterSpec>) => Promise<Distribution>;

let chooser: Chooser = async () => {
  throw new Error("no distribution is chosen: call chooseDistributionsBy first");
};

/** The program's entry point calls this once, as does a test that runs without it. */
export function chooseDistributionsBy(choose: Chooser): void {
  chooser = choose;
}

export const distributionOf: Chooser = (spec) => chooser(spec);

/** The spec as the components' flag parsers take it. */
export const withFlagRules = async <S extends Partial<ClusterSpec>>(
  spec: S,
): Promise<S & FlagRules> => ({
  ...spec,
  isFileOnlyFlag: (await distributionOf(spec)).settings.isFileOnlyFlag,
});
