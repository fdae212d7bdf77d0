// How an input gets into a cluster and out of it.
import type { KubeObject } from "../../api/object.ts";
import type { Manifest } from "../model/manifest.ts";
import type { Outcome } from "../model/problem.ts";

export interface Deployer {
  /** The objects, each with its namespace. */
  readonly manifests: readonly Manifest[];
  /** The namespace that must exist before the install, for the tool's own records. */
  readonly ownNamespace?: string;
  /** Marks an object so that the tool takes it over, instead of refusing to replace it. */
  adoptable(object: KubeObject): KubeObject;
  install(): Promise<Outcome>;
  upgrade(base: readonly Manifest[]): Promise<Outcome>;
  uninstall(): Promise<Outcome>;
}
