// The replies of an extender (k8s.io/kube-scheduler/extender/v1), with the fields that are read.
import { type GoType, struct } from "../../api/codec/go-types.ts";

export interface ExtenderFilterResult {
  readonly Nodes?: {
    readonly items?: readonly { readonly metadata?: { readonly name?: string } }[];
  };
  readonly NodeNames?: readonly string[];
  readonly FailedNodes?: Readonly<Record<string, string>>;
  readonly FailedAndUnresolvableNodes?: Readonly<Record<string, string>>;
  readonly Error?: string;
}

const node = struct("v1.Node", { metadata: struct("v1.ObjectMeta", { name: "string" }) });

export const filterResult: GoType = struct("v1.ExtenderFilterResult", {
  Nodes: struct("v1.NodeList", { items: [node] }),
  NodeNames: ["string"],
  FailedNodes: { "*": "string" },
  FailedAndUnresolvableNodes: { "*": "string" },
  Error: "string",
});

export interface HostPriority {
  readonly Host?: string;
  readonly Score?: number;
}

export const hostPriorityList: GoType = [
  struct("v1.HostPriority", { Host: "string", Score: "int64" }),
];

interface MetaVictims {
  readonly Pods?: readonly { readonly UID?: string }[];
  readonly NumPDBViolations?: number;
}

export interface ExtenderPreemptionResult {
  readonly NodeNameToMetaVictims?: Readonly<Record<string, MetaVictims>>;
}

const metaVictims = struct("v1.MetaVictims", {
  Pods: [struct("v1.MetaPod", { UID: "string" })],
  NumPDBViolations: "int64",
});

export const preemptionResult: GoType = struct("v1.ExtenderPreemptionResult", {
  NodeNameToMetaVictims: { "*": metaVictims },
});

export interface ExtenderBindingResult {
  readonly Error?: string;
}

export const bindingResult: GoType = struct("v1.ExtenderBindingResult", { Error: "string" });
