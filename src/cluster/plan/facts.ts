// What the plan of a start is made from. All of it is plain data.

import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import type { IgnoredEdits } from "../../components/model/paths.ts";
import type { NodeFacts } from "../doctor/node-facts.ts";
import type { PackageFacts } from "../doctor/packages.ts";
import type { RootlessFacts } from "../doctor/rootless.ts";
import type { Listener } from "../machine/listeners.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import type { Problem } from "../model/problems.ts";
import type { SpecValues } from "../model/spec.ts";
import type { PeerVersions } from "../model/upgrade.ts";
import type { Owner } from "../model/user.ts";
import type { ResolveContext } from "../spec/resolve.ts";

/** What a command asks for. `run`, `clone`, kind and `join --control-plane` ask as `up` does. */
export interface StartRequest {
  /** What runs on this machine: a control plane with its nodes, a worker, or separate components. */
  role: "cluster" | "worker" | "components";
  /** With complete lists. */
  settings: SpecValues;
  /**
   * Set if the start is not this command's. "now" follows the end of whatever runs the cluster, as
   * for a service. "later" may be on another machine.
   */
  handOver?: "now" | "later" | undefined;
  detach?: boolean;
  owner?: Owner | undefined;
  kubeconfig?: string | undefined;
  verbosity?: number | undefined;
  /** For a worker: its cluster. */
  joins?: { server: string; settings: ClusterSettings; hasToken?: boolean; isNewServer?: boolean };
  /** Set once the missing packages were installed, so that it is not tried again. */
  hasInstalled?: boolean;
}

/** The state of the files that the settings name. */
export interface Edits {
  /** The edits that the start leaves out. */
  ignored: IgnoredEdits | undefined;
  /** The edited files that the request names. */
  requested: readonly string[];
  /** The other edited files that the start reads. */
  others: readonly string[];
  /** The files of the request that running components need a restart to read. */
  toReread: readonly string[];
}

/** What is known before the spec is. */
export interface Situation {
  /** Its paths are as cluster.json stores them. */
  request: StartRequest;
  /** The texts of the variables that a start reads. */
  environment: Partial<Record<"version" | "imageCacheSize" | "allowUnenforcedLimits", string>>;
  isLinux: boolean;
  /** Undefined for root. Otherwise, what tells this user how to get there. */
  sudo?: { advice: string; command: string; whyUseless?: string | undefined } | undefined;
  /** The command that does the same with simulated nodes. */
  simulatedCommand: string;
  /** Such as "the cluster dev". */
  title: string;
  stored: ClusterFile | undefined;
  /** Its `state` is the cluster's now. */
  context: ResolveContext;
  /** Whether the main process exists, even if it does not serve. */
  hasProcess: boolean;
  /** The -v of that process, if it is detached. */
  runningVerbosity?: number | undefined;
  /** Whether the cluster's namespaces can be entered, or this process is in them. */
  namespaces?: "usable" | "entered" | undefined;
  /** The other control plane machines, if their versions matter. */
  peers: { versions: PeerVersions; unresponsive: readonly string[] };
  edits: Edits;
  /** Whether a kind cluster's objects are in an etcd that kubun cannot read. */
  hasOtherEtcd: boolean;
  /** Whether the copy from before an earlier upgrade exists. */
  hasWayBack: boolean;
}

/** What a validation has to say besides a refusal. Texts are templates, as in a SpecError. */
export interface Remarks {
  /** The errors among them refuse the start. */
  problems?: readonly Problem[];
  warnings?: readonly string[];
  notes?: readonly string[];
}

export interface Allocation extends Remarks {
  podCidr: string;
  serviceCidr: string;
  port: number;
  /** Why the CIDRs, and why the port, are not the ones that were wanted. */
  networkNotes: string[];
  portNotes: string[];
}

/** The answers of the probes that only observe. The plan interprets them. */
export interface Observations {
  rootless: RootlessFacts;
  isolation: PackageFacts & { tunError?: string | undefined; namespacesError?: string | undefined };
  ports: { listeners: readonly Listener[]; savedRegistryPort: number };
  node: NodeFacts & { requestedProxyMode?: ProxyMode | undefined; hasEnforcedPolicies: boolean };
  /** `first` is the key of a stored network policy. */
  policies: Remarks & { first?: string | undefined };
  networks: Allocation;
  "other machines": Remarks & { exist?: boolean | undefined };
}

/** These ask the code that will read a file or use a setting, and report its answer. */
type Validation =
  | "version"
  | "kubeconfig"
  | "format"
  | "settings"
  | "service"
  | "arguments"
  | "join"
  | "directories"
  | "last kubeconfig"
  | "port"
  | "restart"
  | "data"
  | "etcd"
  | "firewall"
  | "pod network"
  | "published ports"
  | "Corefile"
  | "Ingresses"
  | "CRDs"
  | "node files"
  | "manifests"
  | "change";

export type Answers = Observations & Record<Validation, Remarks | void>;

export type ProbeName = keyof Answers;

export interface Facts extends Situation {
  /** Of the probes that have run, and have not refused. */
  answers: Partial<Answers>;
  /** Why the owner of a file, an address or the store refuses the start, with the remedy. */
  refusals: Partial<Record<ProbeName, string>>;
}
