// The rules that upstream's roles have only in some Kubernetes versions, or with a feature gate.
import type { FeatureGates } from "../../../api/features/gates.ts";
import type { Feature } from "../../../api/features/table.ts";
import type * as rbac from "../../../api/gen/rbac/v1.ts";
import { existsIn, type VersionRange } from "../../../api/version.ts";
import { eventsRule, nonResourceRule, READ, type Rules, rule, WRITE } from "./rule.ts";

export const CONTROLLER_ROLE_PREFIX = "system:controller:";
export const TRUST_BUNDLE_READER = "system:cluster-trust-bundle-discovery";

type Condition = VersionRange & { readonly gate?: Feature };
type Row = readonly [when: Condition, role: string, ...rules: rbac.PolicyRule[]];

const [CERTIFICATES, RESOURCE] = ["certificates.k8s.io", "resource.k8s.io"];
const SCHEDULER = "system:kube-scheduler";
const EVICTOR = `${CONTROLLER_ROLE_PREFIX}device-taint-eviction-controller`;
const MIGRATOR = `${CONTROLLER_ROLE_PREFIX}storage-version-migrator-controller`;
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
  [
    { until: "1.36" },
    `${CONTROLLER_ROLE_PREFIX}expand-controller`,
    rule("get", "core", "services"),
  ],
  [
    { until: "1.36" },
    `${CONTROLLER_ROLE_PREFIX}persistent-volume-binder`,
    rule("get", "core", "services"),
  ],
  [
    { since: "1.36" },
    `${CONTROLLER_ROLE_PREFIX}pvc-protection-controller`,
    rule("update", "core", "persistentvolumeclaims/status"),
  ],
  [
    { since: "1.37" },
    `${CONTROLLER_ROLE_PREFIX}node-controller`,
    rule(READ, "coordination.k8s.io", "leases"),
  ],
  [{ gate: "ComponentFlagz" }, "system:monitoring", nonResourceRule("/flagz")],
  [{ gate: "ComponentStatusz" }, "system:monitoring", nonResourceRule("/statusz")],

  [{ gate: "ClusterTrustBundle" }, "system:node", readsBundles],
  [{ gate: "ClusterTrustBundle" }, TRUST_BUNDLE_READER, readsBundles],
  [
    { gate: "ClusterTrustBundle" },
    `${CONTROLLER_ROLE_PREFIX}kube-apiserver-serving-clustertrustbundle-publisher`,
    rule("attest", CERTIFICATES, "signers", "kubernetes.io/kube-apiserver-serving"),
    rule("create update delete list watch", CERTIFICATES, "clustertrustbundles"),
    eventsRule,
  ],
  [
    { gate: "PodCertificateRequest" },
    "system:node",
    rule(`${READ} create`, CERTIFICATES, "podcertificaterequests"),
  ],
  [
    { gate: "PodCertificateRequest" },
    `${CONTROLLER_ROLE_PREFIX}podcertificaterequestcleaner`,
    rule(`${READ} delete`, CERTIFICATES, "podcertificaterequests"),
  ],

  [{ gate: "DRAExtendedResource" }, SCHEDULER, rule("create delete", RESOURCE, "resourceclaims")],
  [{ gate: "DRADeviceTaintRules" }, SCHEDULER, readsTaintRules],
  [{ gate: "DRAResourceClaimGranularStatusAuthorization" }, SCHEDULER, bindsClaims],
  [
    { gate: "DRAResourceClaimGranularStatusAuthorization" },
    `${CONTROLLER_ROLE_PREFIX}resource-claim-controller`,
    bindsClaims,
  ],
  [
    { gate: "DRADeviceTaints" },
    EVICTOR,
    rule(`${READ} delete`, "core", "pods"),
    rule("update patch", "core", "pods/status"),
    rule(READ, RESOURCE, "resourceclaims"),
    rule(READ, RESOURCE, "resourceslices"),
    rule(READ, RESOURCE, "deviceclasses"),
    eventsRule,
  ],
  [
    { gate: "DRADeviceTaintRules" },
    EVICTOR,
    rule("update patch", RESOURCE, "devicetaintrules/status"),
    readsTaintRules,
  ],

  [
    { gate: "StorageVersionMigrator", until: "1.37" },
    MIGRATOR,
    rule("list create patch", "*", "*"),
  ],
  [{ gate: "StorageVersionMigrator", since: "1.37" }, MIGRATOR, rule("list patch", "*", "*")],
  [
    { gate: "StorageVersionMigrator", since: "1.36" },
    MIGRATOR,
    rule("get", "apiextensions.k8s.io", "customresourcedefinitions"),
    rule("patch", "apiextensions.k8s.io", "customresourcedefinitions/status"),
  ],
  [
    { gate: "StorageVersionMigrator" },
    MIGRATOR,
    rule("update", "storagemigration.k8s.io", "storageversionmigrations/status"),
  ],
];

/** The rules that apply to a cluster, by the full name of their role. */
export function rulesByVersion(gates: FeatureGates): Rules {
  const rules: Record<string, rbac.PolicyRule[]> = {};
  for (const [when, role, ...more] of rows)
    if (existsIn(gates.version, when) && (!when.gate || gates.allEnabled(when.gate)))
      rules[role] = [...(rules[role] ?? []), ...more];
  return rules;
}
