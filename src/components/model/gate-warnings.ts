// Validates --feature-gates and warns about gates that have no effect.
import { type Features, gatesOf } from "../../api/features/gates.ts";
import { hasPodGroups } from "../../api/features/pod-groups.ts";
import type { Feature } from "../../api/features/table.ts";
import { checkFlags, withUsageError } from "./flag-errors.ts";

/**
 * Security-related feature gates that kubun does not implement. Each value describes the actual
 * behavior when the gate is enabled.
 */
const unenforced: Readonly<Record<string, string>> = {
  APIServerWebhookAuthenticationToken: "the API server presents no token to admission webhooks",
  CertificateSigningRequestMLDSA: "CertificateSigningRequests cannot use ML-DSA",
  CgroupNamespacesSupport: "a pod's choice of cgroup namespace does not reach the runtime",
  ConditionalAuthorization: "the conditions of an authorizer's decision are not evaluated",
  NetworkIsolatedPods: "a pod that asks for isolation is connected to the pod network",
  PerPodPIDLimit: "only --pod-max-pids limits a pod's processes",
  PodCertificateMLDSA: "pod certificates cannot use ML-DSA",
  SecurityProfileOCI: "security profiles are not pulled from registries",
  ServiceAccountTokenMLDSA: "service account tokens cannot use ML-DSA",
  VolumeBindMountOptions: "a volume mount's options, such as noexec, are not applied",
} satisfies Partial<Record<Feature, string>>;

/** The same, for those that would change where pods run. */
const unscheduled: Readonly<Record<string, string>> = {
  CompositePodGroup: "groups of PodGroups are not scheduled together",
  DRADerivedAttributes: "the scheduler does not compute derived attributes of devices",
  DRADeviceCompatibilityGroups: "the scheduler does not check that devices are compatible",
  DRAExtendedResourceCapacity:
    "the scheduler does not meet extended resources from a device's capacity",
  DRANodeAllocatableResources: "the scheduler does not count devices against a node's resources",
  DRAPartitionableDevicesType: "the scheduler does not consider the types of partitions",
  DRASharedConsumableCapacity: "the scheduler does not share capacity between devices",
  DRAWorkloadResourceClaims: "a PodGroup cannot have ResourceClaims",
  GangScheduling: "gangs need Kubernetes 1.37, with GenericWorkload",
  PodGroupPreemptionPolicy: "a PodGroup has the preemptionPolicy of its pods",
  TopologyAwareWorkloadScheduling: "a PodGroup is not kept within a topology domain",
  WorkloadAwarePreemption: "preemption by groups needs Kubernetes 1.37, with GenericWorkload",
  WorkloadWithDeployment: "a Deployment gets no PodGroup",
  WorkloadWithJob: "a Job gets no PodGroup",
} satisfies Partial<Record<Feature, string>>;

/** The others may get the same gates as an upstream component that enforces them. */
const enforcingComponents = ["apiserver", "controller-manager", "kubelet"];

/**
 * Returns the warnings for these components' gates.
 * @throws UsageError for an invalid gate, or one whose restriction or scheduling is not implemented
 */
export async function gateWarnings(
  components: readonly string[],
  features: Features,
): Promise<string[]> {
  if (Object.keys(features.featureGates ?? {}).length === 0) return [];
  const gates = withUsageError("--feature-gates", () => gatesOf(features));
  // Imported lazily because it loads every API type.
  const { unusedGates } = await import("../../api/features/unused.ts");
  const unused = unusedGates(components, gates.nonDefaultGates);
  const defaults = gatesOf({ ...features, featureGates: {} });
  const turnedOn = (table: object): string[] =>
    Object.keys(table).filter((name) => gates.allEnabled(name) && !defaults.allEnabled(name));
  const effects = {
    ...unenforced,
    ...unscheduled,
    GenericWorkload: "PodGroups need Kubernetes 1.37",
  } as Record<string, string>;
  const refusal = (name: string): string =>
    features.featureGates![name]
      ? `--feature-gates: ${name}=true is not supported: ${effects[name]}`
      : `--feature-gates: AllAlpha or AllBeta enables ${name}, which is not supported: ${effects[name]}; add ${name}=false`;
  const has = (names: readonly string[]): boolean =>
    components.some((name) => names.includes(name));
  const isAlphaApi = gates.enabled("GenericWorkload") && !hasPodGroups(gates);
  checkFlags(
    [
      ...(has(enforcingComponents) ? unusedGates(components, turnedOn(unenforced)) : []),
      ...(has(["scheduler"])
        ? [...(isAlphaApi ? ["GenericWorkload"] : []), ...turnedOn(unscheduled)]
        : []),
    ].map(refusal),
  );
  return [
    ...gates.warnings,
    ...unused.map((name) => `Ignoring feature gate ${name}: it has no effect on this component`),
  ];
}
