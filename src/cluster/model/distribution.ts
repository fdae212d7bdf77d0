// A distribution decides how a cluster looks and behaves where tools differ. cluster/distribution.ts
// is kubun's own, and kind/mod.ts imitates kind.
//
// The members whose types belong to a higher directory are declared there, so that imports point
// one way: in ../control-plane/start.ts, ../steps/start.ts, ../node/addons.ts, ../addons/addon.ts and
// ../health/probes.ts.

import type { ComponentFlags, FlagRules } from "../../components/model/arguments.ts";
import type { ClusterFile } from "./cluster-file.ts";
import type { DataDir } from "./data-dir.ts";
import type { ClusterSpec } from "./spec.ts";

export interface Distribution {
  readonly settings: SettingsRules;
  readonly nodes: NodeConventions;
  /** Whether add-ons such as DNS run as pods, which start after the steps of `up`. */
  readonly hasAddonPods: boolean;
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

export interface NodeConventions {
  /** Whether a pod makes the pod network, so that a node takes no address from the pod CIDR. */
  readonly hasNetworkAddon: boolean;
  /** Provisioners of local volumes besides kubun's, each with its directory in an isolated node. */
  readonly provisioners: readonly { readonly name: string; readonly path: string }[];
  /** More programs for an isolated node, as commands by their names. */
  programs(index: number): Record<string, readonly string[]>;
  /** The environment of `kubun hosts exec` in an isolated node. */
  environment(name: string, index: number): NodeJS.ProcessEnv;
}

type Chooser = (spec: Omit<Partial<ClusterSpec>, "kubernetesVersion">) => Promise<Distribution>;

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
