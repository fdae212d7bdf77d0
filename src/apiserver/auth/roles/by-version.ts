// The rules that upstream's roles have only in some Kubernetes versions, or with a feature gate.
import { appliesTo, type FeatureCondition } from "../../../api/features/condition.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type * as rbac from "../../../api/gen/rbac/v1.ts";
import {
  eventsRule,
  nonResourceRule,
  READ,
  type Rules,
  rule,
  WRITE,
} from "../../../api/rules/rbac.ts";

export const TRUST_BUNDLE_READER = "system:cluster-trust-bundle-discovery";

type Row = readonly [when: FeatureCondition, role: string, ...rules: rbac.PolicyRule[]];

const [CERTIFICATES, RESOURCE] = ["certificates.k8s.io", "resource.k8s.io"];
const SCHEDULING = "scheduling.k8s.io";
const withPodGroups: FeatureCondition = { gate: "GenericWorkload", since: "1.37" };
const SCHEDULER = "system:kube-scheduler";
const bindsClaims = rule("update patch", RESOURCE, "resourceclaims/binding");
const readsBundles = rule(READ, CERTIFICATES, "clustertrustbundles");
const readsTaintRules = rule(READ, RESOURCE, "devicetaintrules");

/** A role that appears only in this table exists only while one of its rows applies. */
const rows: readonly Row[] = [
  [{ until: "1.35" }, "system:node", rule("create update patch", "core", "events")],
  [{ since: "1.35" }, "system:node", eventsRule],
  [{ until: "1.35" }, "system:aggregate-to-view", rule(READ, "core", "events")],
  [{ since: "1.35" }, "system:aggregate-to-view", rule(READ, "core events.k8s.io", "events")],
  [{ until: "1.35" }, "system:aggregate-to-edit", rule(WRITE, "core", "events")],
  [{ since: "1.35" }, "system:aggregate-to-edit", rule(WRITE, "core events.k8s.io", "events")],
  [{ gate: "ComponentFlagz" }, "system:monitoring", nonResourceRule("/flagz")],
  [{ gate: "ComponentStatusz" }, "system:monitoring", nonResourceRule("/statusz")],

  [{ gate: "ClusterTrustBundle" }, "system:node", readsBundles],
  [{ gate: "ClusterTrustBundle" }, TRUST_BUNDLE_READER, readsBundles],
  [
    { gate: "PodCertificateRequest" },
    "system:node",
    rule(`${READ} create`, CERTIFICATES, "podcertificaterequests"),
  ],

  [{ gate: "DRAExtendedResource" }, SCHEDULER, rule("create delete", RESOURCE, "resourceclaims")],
  [{ gate: "DRADeviceTaintRules" }, SCHEDULER, readsTaintRules],
  [{ gate: "DRAResourceClaimGranularStatusAuthorization" }, SCHEDULER, bindsClaims],

  [
    withPodGroups,
    "system:aggregate-to-view",
    rule(READ, SCHEDULING, "podgroups podgroups/status workloads"),
  ],
  [withPodGroups, "system:aggregate-to-edit", rule(WRITE, SCHEDULING, "podgroups workloads")],
  [
    withPodGroups,
    SCHEDULER,
    rule(READ, SCHEDULING, "podgroups"),
    rule("patch update", SCHEDULING, "podgroups/status"),
  ],
];

/** The rules that apply to a cluster, by the full name of their role. */
export function rulesByVersion(gates: FeatureGates): Rules {
  const rules: Record<string, rbac.PolicyRule[]> = {};
  for (const [when, role, ...more] of rows)
    if (appliesTo(gates, when)) rules[role] = [...(rules[role] ?? []), ...more];
  return rules;
}
