// What the checks of a start judge, and what they find.
import type { UsageError } from "../../api/options/usage-error.ts";
import type { Check } from "../doctor/finding.ts";
import type { NodeFacts } from "../doctor/node-facts.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { ResolvedSpec, SpecValues } from "../model/spec.ts";
import type { Owner } from "../model/user.ts";

/** `kubun kind`, `run`, `clone` and a control plane that has joined all start by `up`. */
export type Way = "up" | "service" | "worker" | "components";

export interface Start {
  way: Way;
  /** Reads the user's files as the start will. */
  dir: DataDir;
  stored: ClusterFile | undefined;
  spec: ResolvedSpec;
  /** The settings that the user gave. */
  request: SpecValues;
  /** Set if nothing will start, as for `doctor` and a dry run. */
  isPreview?: boolean;
  /** The record, if the start replaces its main process. */
  replaced?: ClusterFile | undefined;
  owner?: Owner | undefined;
  kubeconfig?: string | undefined;
  /** For a worker: its cluster. */
  joins?: { server: string; settings: ClusterSettings };
}

export interface Findings {
  /** With the CIDRs and the port that the cluster gets, once those are checked. */
  spec: ResolvedSpec;
  /** What `doctor` shows of the machine. */
  rows: Check[];
  /** Templates, as in a SpecError. */
  warnings: string[];
  notes: string[];
  refusals: { check: string; error: UsageError }[];
  /** Undefined without a node. */
  facts?: NodeFacts;
}
