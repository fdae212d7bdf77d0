// The mandatory FlowSchemas and priority levels. Their specs are immutable, so that every request
// has a level and an administrator is never locked out.
import type * as flowcontrol from "../gen/flowcontrol/v1.ts";

const allRequestsOf = (...groups: string[]): flowcontrol.PolicyRulesWithSubjects[] => [
  {
    subjects: groups.map((name) => ({ kind: "Group", group: { name } })),
    resourceRules: [
      { verbs: ["*"], apiGroups: ["*"], resources: ["*"], clusterScope: true, namespaces: ["*"] },
    ],
    nonResourceRules: [{ verbs: ["*"], nonResourceURLs: ["*"] }],
  },
];

export const mandatoryFlowSchemas = new Map<string, flowcontrol.FlowSchemaSpec>([
  [
    "exempt",
    {
      priorityLevelConfiguration: { name: "exempt" },
      matchingPrecedence: 1,
      rules: allRequestsOf("system:masters"),
    },
  ],
  [
    "catch-all",
    {
      priorityLevelConfiguration: { name: "catch-all" },
      matchingPrecedence: 10_000,
      distinguisherMethod: { type: "ByUser" },
      rules: allRequestsOf("system:unauthenticated", "system:authenticated"),
    },
  ],
]);

/** Administrators may still change `spec.exempt` of the exempt level. */
export const mandatoryPriorityLevels = new Map<string, flowcontrol.PriorityLevelConfigurationSpec>([
  ["exempt", { type: "Exempt", exempt: { nominalConcurrencyShares: 0, lendablePercent: 0 } }],
  [
    "catch-all",
    {
      type: "Limited",
      limited: {
        nominalConcurrencyShares: 5,
        limitResponse: { type: "Reject" },
        lendablePercent: 0,
      },
    },
  ],
]);
