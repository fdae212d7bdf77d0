// Where upstream's OpenAPI annotations (+required, +optional, +enum) do not follow from proto/.
// They only document a field: its encoding and validation do not depend on them.
import type { FieldSchema } from "../schema.ts";
import { existsIn, type KubernetesVersion, type Lifetime } from "../version.ts";

const always: Lifetime = {};
const since136: Lifetime = { since: "1.36" };
const since137: Lifetime = { since: "1.37" };
const until136: Lifetime = { until: "1.36" };
const until137: Lifetime = { until: "1.37" };

/** The versions in which a field is listed as required. */
const required: Readonly<Record<string, Lifetime>> = {
  "admissionregistration.v1.ValidatingAdmissionPolicyBinding.spec": since136,
  "admissionregistration.v1.ValidatingAdmissionPolicyBindingSpec.policyName": since136,
  "admissionregistration.v1.ValidatingAdmissionPolicyBindingSpec.validationActions": since136,
  "apps.v1.ControllerRevision.data": since137,
  "apps.v1.ControllerRevision.revision": until137,
  "apps.v1.DaemonSet.spec": since137,
  "apps.v1.DaemonSetCondition.status": until137,
  "apps.v1.DaemonSetCondition.type": until137,
  "apps.v1.Deployment.spec": since137,
  "apps.v1.DeploymentCondition.status": until137,
  "apps.v1.DeploymentCondition.type": until137,
  "apps.v1.ReplicaSet.spec": since137,
  "apps.v1.ReplicaSetCondition.status": until137,
  "apps.v1.ReplicaSetCondition.type": until137,
  "apps.v1.StatefulSet.spec": since137,
  "apps.v1.StatefulSetCondition.status": until137,
  "apps.v1.StatefulSetCondition.type": until137,
  "authentication.v1.TokenRequest.spec": until136,
  "authentication.v1.TokenRequestSpec.audiences": until136,
  "authentication.v1.TokenRequestStatus.expirationTimestamp": until136,
  "authentication.v1.TokenRequestStatus.token": until136,
  "authentication.v1.TokenReviewSpec.token": since136,
  "autoscaling.v1.HorizontalPodAutoscaler.spec": since136,
  "autoscaling.v2.HorizontalPodAutoscaler.spec": since136,
  "batch.v1.CronJob.spec": since136,
  "core.v1.ContainerRestartRule.action": always,
  "core.v1.ContainerRestartRuleOnExitCodes.operator": always,
  "core.v1.PodCertificateProjection.keyType": always,
  "core.v1.PodCertificateProjection.signerName": always,
  "discovery.v1.EndpointSlice.endpoints": until136,
  "flowcontrol.v1.FlowSchema.spec": since137,
  "flowcontrol.v1.FlowSchemaCondition.type": since137,
  "flowcontrol.v1.LimitedPriorityLevelConfiguration.limitResponse": since137,
  "flowcontrol.v1.PriorityLevelConfiguration.spec": since137,
  "flowcontrol.v1.PriorityLevelConfigurationCondition.type": since137,
  "networking.v1.IPAddress.spec": since136,
  "networking.v1.IPAddressSpec.parentRef": always,
  "networking.v1.ParentReference.name": always,
  "networking.v1.ParentReference.resource": always,
  "policy.v1.PodDisruptionBudgetStatus.currentHealthy": until136,
  "policy.v1.PodDisruptionBudgetStatus.desiredHealthy": until136,
  "policy.v1.PodDisruptionBudgetStatus.disruptionsAllowed": until136,
  "policy.v1.PodDisruptionBudgetStatus.expectedPods": until136,
  "rbac.v1.RoleRef.apiGroup": until136,
  "resource.v1.CapacityRequestPolicyRange.min": always,
  "resource.v1.CounterSet.counters": always,
  "resource.v1.DeviceClass.spec": until137,
  "resource.v1.DeviceCounterConsumption.counters": always,
  "resource.v1.ResourceClaim.spec": until137,
  "resource.v1.ResourceClaimTemplate.spec": until137,
  "resource.v1.ResourceClaimTemplateSpec.spec": until137,
  "scheduling.v1.PriorityClass.value": until136,
};

/** Fields whose values are not a closed type in proto/, because handwritten validation checks them. */
const enums: Readonly<Record<string, readonly string[]>> = {
  "core.v1.PersistentVolumeClaimStatus.allocatedResourceStatuses": [
    "ControllerResizeInProgress",
    "ControllerResizeInfeasible",
    "NodeResizeInProgress",
    "NodeResizeInfeasible",
    "NodeResizePending",
  ],
  "discovery.v1.EndpointSlice.addressType": ["FQDN", "IPv4", "IPv6"],
  "networking.v1.HTTPIngressPath.pathType": ["Exact", "ImplementationSpecific", "Prefix"],
  "resource.v1.DeviceSubRequest.allocationMode": ["All", "ExactCount"],
  "resource.v1.ExactDeviceRequest.allocationMode": ["All", "ExactCount"],
};

const keyOf = (message: string, { json }: FieldSchema): string => `${message.replace("k8s.io.api.", "")}.${json}`;

export function isRequired(message: string, field: FieldSchema, version: KubernetesVersion): boolean {
  const lifetime = required[keyOf(message, field)];
  return lifetime ? existsIn(version, lifetime) : field.required === true;
}

/** The sorted values of a field, if it takes no others. */
export const enumOf = (message: string, field: FieldSchema): readonly string[] | undefined =>
  field.values?.closed ? field.values.values.toSorted() : enums[keyOf(message, field)];

/** The tables as text, for the documents' hashes. */
export const annotationsText = (): string => JSON.stringify([required, enums]);
