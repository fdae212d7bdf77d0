// The rules that upstream's roles have only in some Kubernetes versions, or with a feature gate.
import type { FeatureGates } from "../../../api/features/gates.ts";
import type { Feature } from "../../../api/features/table.ts";
import type * as rbac from "../../../api/gen/rbac/v1.ts";
import { existsIn, type Lifetime } from "../../../api/version.ts";
import { events, READ, type Rules, rule, urls } from "./rule.ts";

export const CONTROLLER = "system:controller:";
export const TRUST_BUNDLE_READER = "system:cluster-trust-bundle-discovery";

type Condition = Lifetime & { readonly gate?: Feature };
type Row = readonly [when: Condition, role: string, ...rules: rbac.PolicyRule[]];

const [CERTIFICATES, RESOURCE] = ["certificates.k8s.io", "resource.k8s.io"];
const SCHEDULER = "system:kube-scheduler";
const EVICTOR = `${CONTROLLER}device-taint-eviction-controller`;
const MIGRATOR = `${CONTROLLER}storage-version-migrator-controller`;
const bindsClaims = rule("update patch", RESOURCE, "resourceclaims/binding");
const readsBundles = rule(READ, CERTIFICATES, "clustertrustbundles");
const readsTaintRules = rule(READ, RESOURCE, "devicetaintrules");

/** A role that appears only in this table exists only while one of its rows applies. */
const rows: readonly Row[] = [
  [{ until: "1.36" }, `${CONTROLLER}expand-controller`, rule("get", "core", "services")],
  [{ until: "1.36" }, `${CONTROLLER}persistent-volume-binder`, rule("get", "core", "services")],
  [{ since: "1.36" }, `${CONTROLLER}pvc-protection-controller`, rule("update", "core", "persistentvolumeclaims/status")],
  [{ since: "1.37" }, `${CONTROLLER}node-controller`, rule(READ, "coordination.k8s.io", "leases")],
  [{ gate: "ComponentFlagz" }, "system:monitoring", urls("/flagz")],
  [{ gate: "ComponentStatusz" }, "system:monitoring", urls("/statusz")],

  [{ gate: "ClusterTrustBundle" }, "system:node", readsBundles],
  [{ gate: "ClusterTrustBundle" }, TRUST_BUNDLE_READER, readsBundles],
  [
    { gate: "ClusterTrustBundle" },
    `${CONTROLLER}kube-apiserver-serving-clustertrustbundle-publisher`,
    rule("attest", CERTIFICATES, "signers", "kubernetes.io/kube-apiserver-serving"),
    rule("create update delete list watch", CERTIFICATES, "clustertrustbundles"),
    events,
  ],
  [{ gate: "PodCertificateRequest" }, "system:node", rule(`${READ} create`, CERTIFICATES, "podcertificaterequests")],
  [
    { gate: "PodCertificateRequest" },
    `${CONTROLLER}podcertificaterequestcleaner`,
    rule(`${READ} delete`, CERTIFICATES, "podcertificaterequests"),
  ],

  [{ gate: "DRAExtendedResource" }, SCHEDULER, rule("create delete", RESOURCE, "resourceclaims")],
  [{ gate: "DRADeviceTaintRules" }, SCHEDULER, readsTaintRules],
  [{ gate: "DRAResourceClaimGranularStatusAuthorization" }, SCHEDULER, bindsClaims],
  [{ gate: "DRAResourceClaimGranularStatusAuthorization" }, `${CONTROLLER}resource-claim-controller`, bindsClaims],
  [
    { gate: "DRADeviceTaints" },
    EVICTOR,
    rule(`${READ} delete`, "core", "pods"),
    rule("update patch", "core", "pods/status"),
    rule(READ, RESOURCE, "resourceclaims"),
    rule(READ, RESOURCE, "resourceslices"),
    rule(READ, RESOURCE, "deviceclasses"),
    events,
  ],
  [{ gate: "DRADeviceTaintRules" }, EVICTOR, rule("update patch", RESOURCE, "devicetaintrules/status"), readsTaintRules],

  [{ gate: "StorageVersionMigrator", until: "1.37" }, MIGRATOR, rule("list create patch", "*", "*")],
  [{ gate: "StorageVersionMigrator", since: "1.37" }, MIGRATOR, rule("list patch", "*", "*")],
  [
    { gate: "StorageVersionMigrator", since: "1.36" },
    MIGRATOR,
    rule("get", "apiextensions.k8s.io", "customresourcedefinitions"),
    rule("patch", "apiextensions.k8s.io", "customresourcedefinitions/status"),
  ],
  [{ gate: "StorageVersionMigrator" }, MIGRATOR, rule("update", "storagemigration.k8s.io", "storageversionmigrations/status")],
];

/** The rules that apply to a cluster, by the full name of their role. */
export function rulesByVersion(gates: FeatureGates): Rules {
  const rules: Record<string, rbac.PolicyRule[]> = {};
  for (const [when, role, ...more] of rows)
    if (existsIn(gates.version, when) && (!when.gate || gates.allEnabled(when.gate))) rules[role] = [...(rules[role] ?? []), ...more];
  return rules;
}
