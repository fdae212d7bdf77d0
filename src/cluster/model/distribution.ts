// A distribution makes a cluster look and behave like that of another tool, such as kind. Each of
// its members replaces or extends one thing that kubun does by itself.

import type { FlagRules } from "../../components/model/arguments.ts";
import type { Addon } from "../addons/addon.ts";
import type {
  ControlPlane,
  ControlPlaneStartOptions,
  PlaneInstance,
} from "../control-plane/start.ts";
import type { KeyAlgorithm } from "../credentials/key-algorithms.ts";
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
  readonly settings?: SettingsRules;
  readonly controlPlane?: ControlPlaneConventions;
  readonly nodes?: NodeConventions;
  /** These replace the add-ons of the same names. The others run in addition. */
  readonly addons?: Readonly<Record<string, Addon>>;
  /** Whether add-ons such as DNS run as pods, which start after the steps of `up`. */
  readonly hasAddonPods?: boolean;
  /** Replaces `examineComponents` in `status`. */
  readonly examinePods?: typeof examineComponents;
}

interface SettingsRules extends Required<FlagRules> {
  /** Throws for a change that would have no effect on the running cluster. */
  checkChange(dir: DataDir, stored: ClusterFile, desired: ClusterSpec): Promise<void>;
  /** Whether components read this file of the user's itself, so that its copy may be behind. */
  isReadInPlace(file: string): boolean;
}

interface ControlPlaneConventions {
  /** The type of the key that signs service account tokens. */
  readonly keyAlgorithm: KeyAlgorithm;
  /** Replaces loopback in the kubeconfig of a cluster with isolated nodes. */
  readonly clientHost: string | undefined;
  /** Returns undefined if the control plane takes its settings from the spec. */
  staticPods(dir: { path: string }): StaticPods | undefined;
}

/** A control plane that takes its settings from files on its node. */
export interface StaticPods {
  readonly adminSpec: LeafSpec;
  /** Reads what the files of 0.4.0 say, before they are replaced. */
  migrate(context: StartupContext): Promise<void>;
  /**
   * Returns the certificate with which the main process calls the API.
   * @param root where this process sees the node's root directory
   */
  writeFiles(options: ControlPlaneStartOptions, pki: Pki, root: string): Promise<Certificate>;
  start(instance: PlaneInstance): Promise<void>;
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
  /** The provisioner of local volumes, and their directory in an isolated node. */
  readonly volumes: { readonly provisioner: string; readonly path: string };
  /** More programs for an isolated node, as commands by their names. */
  programs(index: number): Record<string, readonly string[]>;
  /** The environment of `kubun hosts exec` in an isolated node. */
  environment(name: string, index: number): NodeJS.ProcessEnv;
}

type Chooser = (spec: Partial<ClusterSpec>) => Promise<Distribution>;

let chooser: Chooser = async () => ({});

/** The program's entry point calls this once. Without it, every cluster is kubun's own. */
export function chooseDistributionsBy(choose: Chooser): void {
  chooser = choose;
}

export const distributionOf: Chooser = (spec) => chooser(spec);

/** The spec as the components' flag parsers take it. */
export const withFlagRules = async <S extends Partial<ClusterSpec>>(
  spec: S,
): Promise<S & FlagRules> => ({
  ...spec,
  isFileOnlyFlag: (await distributionOf(spec)).settings?.isFileOnlyFlag,
});
