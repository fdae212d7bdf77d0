// The feature gates that kubun refuses, because ignoring them would give a wrong result.
import { type Features, gatesOf } from "./gates.ts";
import { hasPodGroups } from "./pod-groups.ts";
import type { Feature } from "./table.ts";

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

const effects: Readonly<Record<string, string>> = {
  ...unenforced,
  ...unscheduled,
  GenericWorkload: "PodGroups need Kubernetes 1.37",
};

function turnedOn(table: object, features: Features): string[] {
  const gates = gatesOf(features);
  const defaults = gatesOf({ ...features, featureGates: {} });
  return Object.keys(table).filter((name) => gates.allEnabled(name) && !defaults.allEnabled(name));
}

/** The enabled gates whose restriction is not enforced. */
export const unenforcedGates = (features: Features): string[] => turnedOn(unenforced, features);

/** The enabled gates that the scheduler does not follow. */
export function unscheduledGates(features: Features): string[] {
  const gates = gatesOf(features);
  const isAlphaApi = gates.enabled("GenericWorkload") && !hasPodGroups(gates);
  return [...(isAlphaApi ? ["GenericWorkload"] : []), ...turnedOn(unscheduled, features)];
}

/** Why one of those gates is refused. */
export const refusalOfGate = (name: string, { featureGates }: Features): string =>
  featureGates?.[name]
    ? `${name}=true is not supported: ${effects[name]}`
    : `AllAlpha or AllBeta enables ${name}, which is not supported: ${effects[name]}; add ${name}=false`;
