// The FlowSchemas and levels that every cluster has from the start
// (k8s.io/apiserver/pkg/apis/flowcontrol/bootstrap).

import { deepEqual } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as flowcontrol from "../../api/gen/flowcontrol/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { parseBool } from "../../api/options/switch.ts";
import {
  mandatoryFlowSchemas,
  mandatoryPriorityLevels,
} from "../../api/validation/mandatory-flow-control.ts";

/** If this annotation is "true", the server keeps the object's spec up to date. */
export const AUTOUPDATE = "apf.kubernetes.io/autoupdate-spec";

const header = (kind: string, name: string) => ({
  apiVersion: "flowcontrol.apiserver.k8s.io/v1",
  kind,
  metadata: { name, annotations: { [AUTOUPDATE]: "true" } },
});

function limited(
  name: string,
  shares: number,
  lendablePercent: number,
  [queues, handSize]: readonly [number, number],
) {
  const limitResponse = {
    type: "Queue" as const,
    queuing: { queues, handSize, queueLengthLimit: 50 },
  };
  const spec = {
    type: "Limited" as const,
    limited: { nominalConcurrencyShares: shares, limitResponse, lendablePercent },
  };
  return { ...header("PriorityLevelConfiguration", name), spec };
}

export const defaultLevels: readonly flowcontrol.PriorityLevelConfiguration[] = [
  ...[...mandatoryPriorityLevels].map(([name, spec]) => ({
    ...header("PriorityLevelConfiguration", name),
    spec,
  })),

  limited("system", 30, 33, [64, 6]),
  limited("node-high", 40, 25, [64, 6]),
  limited("leader-election", 10, 0, [16, 4]),
  limited("workload-high", 40, 50, [128, 6]),
  limited("workload-low", 100, 90, [128, 6]),
  limited("global-default", 20, 50, [128, 6]),
];

type DistinguisherMethod = "ByUser" | "ByNamespace" | undefined;

const group = (name: string): flowcontrol.Subject => ({ kind: "Group", group: { name } });
const user = (name: string): flowcontrol.Subject => ({ kind: "User", user: { name } });
const account = (namespace: string, name: string): flowcontrol.Subject => ({
  kind: "ServiceAccount",
  serviceAccount: { namespace, name },
});
const accounts = (namespace: string): flowcontrol.Subject => account(namespace, "*");
const everybody = [group("system:unauthenticated"), group("system:authenticated")];

const resources = (
  verbs: string[],
  apiGroups: string[],
  names: string[],
  clusterScope: boolean,
): flowcontrol.ResourcePolicyRule => ({
  verbs,
  apiGroups,
  resources: names,
  ...(clusterScope ? { clusterScope } : {}),
  namespaces: ["*"],
});
const anything = {
  resourceRules: [resources(["*"], ["*"], ["*"], true)],
  nonResourceRules: [{ verbs: ["*"], nonResourceURLs: ["*"] }],
};

function schema(
  [name, level, matchingPrecedence]: readonly [string, string, number],
  distinguisher: DistinguisherMethod,
  subjects: flowcontrol.Subject[],
  rules: Omit<flowcontrol.PolicyRulesWithSubjects, "subjects"> = anything,
): flowcontrol.FlowSchema {
  return {
    ...header("FlowSchema", name),
    spec: {
      priorityLevelConfiguration: { name: level },
      matchingPrecedence,
      ...(distinguisher ? { distinguisherMethod: { type: distinguisher } } : {}),
      rules: [{ subjects, ...rules }],
    },
  };
}

const mandatorySchema = (name: string): flowcontrol.FlowSchema => ({
  ...header("FlowSchema", name),
  spec: mandatoryFlowSchemas.get(name)!,
});

const electionVerbs = ["get", "create", "update"];
const leases = (...verbs: string[]) => resources(verbs, ["coordination.k8s.io"], ["leases"], false);

export const defaultSchemas: readonly flowcontrol.FlowSchema[] = [
  mandatorySchema("exempt"),
  schema(["probes", "exempt", 2], undefined, everybody, {
    nonResourceRules: [{ verbs: ["get"], nonResourceURLs: ["/healthz", "/readyz", "/livez"] }],
  }),
  schema(
    ["system-leader-election", "leader-election", 100],
    "ByUser",
    [
      user("system:kube-controller-manager"),
      user("system:kube-scheduler"),
      accounts("kube-system"),
    ],
    { resourceRules: [leases(...electionVerbs)] },
  ),
  schema(["system-node-high", "node-high", 400], "ByUser", [group("system:nodes")], {
    resourceRules: [resources(["*"], [""], ["nodes", "nodes/status"], true), leases("*")],
  }),
  schema(["system-nodes", "system", 500], "ByUser", [group("system:nodes")]),
  schema(["kube-controller-manager", "workload-high", 800], "ByNamespace", [
    user("system:kube-controller-manager"),
  ]),
  schema(["kube-scheduler", "workload-high", 800], "ByNamespace", [user("system:kube-scheduler")]),
  schema(["kube-system-service-accounts", "workload-high", 900], "ByNamespace", [
    accounts("kube-system"),
  ]),
  schema(["service-accounts", "workload-low", 9000], "ByUser", [group("system:serviceaccounts")]),
  schema(["global-default", "global-default", 9900], "ByUser", everybody),
  mandatorySchema("catch-all"),
];

/**
 * Those of 1.33 for leader election with Endpoints and ConfigMaps. The first keeps ordinary writes
 * of Endpoints out of the second.
 */
export const earlierSchemas: readonly flowcontrol.FlowSchema[] = [
  schema(
    ["endpoint-controller", "workload-high", 150],
    "ByUser",
    [
      user("system:kube-controller-manager"),
      account("kube-system", "endpoint-controller"),
      account("kube-system", "endpointslicemirroring-controller"),
    ],
    { resourceRules: [resources(electionVerbs, [""], ["endpoints"], false)] },
  ),
  schema(
    ["workload-leader-election", "leader-election", 200],
    "ByUser",
    [accounts("kube-system")],
    {
      resourceRules: [
        resources(electionVerbs, [""], ["endpoints", "configmaps"], false),
        leases(...electionVerbs),
      ],
    },
  ),
];

/** A FlowSchema's Dangling condition. */
export const danglingCondition = (
  level: string,
  exists: boolean,
): flowcontrol.FlowSchemaCondition => ({
  type: "Dangling",
  status: exists ? "False" : "True",
  reason: exists ? "Found" : "NotFound",
  message: `This FlowSchema references the PriorityLevelConfiguration object named ${JSON.stringify(level)} ${exists ? "and it exists" : "but there is no such object"}`,
});

/** The bootstrap flow control objects. */
export const bootstrapFlowControlObjects = (
  lastTransitionTime: string,
  gates: FeatureGates,
): KubeObject[] => [
  ...defaultLevels,
  ...[...defaultSchemas, ...(gates.has("NoWorkloadLeaderElection") ? [] : earlierSchemas)].map(
    (s) => ({
      ...s,
      status: {
        conditions: [
          {
            ...danglingCondition(s.spec.priorityLevelConfiguration.name, true),
            lastTransitionTime,
          },
        ],
      },
    }),
  ),
];

type FlowControlObject = flowcontrol.FlowSchema | flowcontrol.PriorityLevelConfiguration;

/** The object with this version's spec, or undefined if it is current or opts out of updates. */
export function reconcileFlowControlObject(
  live: FlowControlObject,
  wanted: FlowControlObject,
): FlowControlObject | undefined {
  const { name, annotations, generation } = live.metadata;
  const stated = parseBool(annotations?.[AUTOUPDATE] ?? "");
  // Upstream adopts any unmarked object in generation 1, also one that a user has recreated.
  const isUntouched = generation === 1 && deepEqual(live.spec, wanted.spec);
  const isMaintained = mandatoryFlowSchemas.has(name!) || (stated ?? isUntouched);
  // Administrators may configure the exempt level's shares.
  const exemptConfig =
    "exempt" in live.spec && live.spec.exempt ? { exempt: live.spec.exempt } : {};
  const spec = isMaintained ? { ...wanted.spec, ...exemptConfig } : live.spec;
  const keepsSpec = deepEqual(spec, live.spec);
  if (stated === isMaintained && keepsSpec) return undefined;
  const metadata = { ...live.metadata };
  if (stated !== isMaintained)
    metadata.annotations = { ...annotations, [AUTOUPDATE]: String(isMaintained) };
  if (!keepsSpec) metadata.generation = (generation ?? 0) + 1;
  return { ...live, metadata, spec } as FlowControlObject;
}
