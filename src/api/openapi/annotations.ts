// Upstream's OpenAPI markers (+required, +optional, +enum, +listType) that cannot be derived from
// proto/. The markers affect only the OpenAPI documents, not encoding or validation.
import type { FieldSchema } from "../schema.ts";
import { existsIn, type KubernetesVersion, type VersionRange } from "../version.ts";

const always: VersionRange = {};
const until134: VersionRange = { until: "1.34" };
const until135: VersionRange = { until: "1.35" };
const since136: VersionRange = { since: "1.36" };
const since137: VersionRange = { since: "1.37" };
const since138: VersionRange = { since: "1.38" };
const until136: VersionRange = { until: "1.36" };
const until137: VersionRange = { until: "1.37" };
const until138: VersionRange = { until: "1.38" };

/** The versions in which a field is listed as required. */
const required: Readonly<Record<string, VersionRange>> = {
  "admissionregistration.v1.ParamRef.parameterNotFoundAction": since138,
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
  "authorization.v1.NonResourceRule.verbs": until138,
  "authorization.v1.ResourceRule.verbs": until138,
  "authorization.v1.SelfSubjectRulesReviewSpec.namespace": since138,
  "authorization.v1.SubjectAccessReviewStatus.allowed": until138,
  "authorization.v1.SubjectRulesReviewStatus.incomplete": until138,
  "authorization.v1.SubjectRulesReviewStatus.nonResourceRules": until138,
  "authorization.v1.SubjectRulesReviewStatus.resourceRules": until138,
  "autoscaling.v1.HorizontalPodAutoscaler.spec": since136,
  "autoscaling.v1.HorizontalPodAutoscalerStatus.currentReplicas": until138,
  "autoscaling.v1.HorizontalPodAutoscalerStatus.desiredReplicas": until138,
  "autoscaling.v2.ContainerResourceMetricStatus.container": until138,
  "autoscaling.v2.ContainerResourceMetricStatus.current": until138,
  "autoscaling.v2.ContainerResourceMetricStatus.name": until138,
  "autoscaling.v2.ExternalMetricStatus.current": until138,
  "autoscaling.v2.ExternalMetricStatus.metric": until138,
  "autoscaling.v2.HorizontalPodAutoscaler.spec": since136,
  "autoscaling.v2.HorizontalPodAutoscalerCondition.status": until138,
  "autoscaling.v2.HorizontalPodAutoscalerCondition.type": until138,
  "autoscaling.v2.HorizontalPodAutoscalerStatus.desiredReplicas": until138,
  "autoscaling.v2.MetricStatus.type": until138,
  "autoscaling.v2.ObjectMetricStatus.current": until138,
  "autoscaling.v2.ObjectMetricStatus.describedObject": until138,
  "autoscaling.v2.ObjectMetricStatus.metric": until138,
  "autoscaling.v2.PodsMetricStatus.current": until138,
  "autoscaling.v2.PodsMetricStatus.metric": until138,
  "autoscaling.v2.ResourceMetricStatus.current": until138,
  "autoscaling.v2.ResourceMetricStatus.name": until138,
  "batch.v1.CronJob.spec": since136,
  "batch.v1.Job.spec": since138,
  "batch.v1.JobCondition.status": until138,
  "batch.v1.JobCondition.type": until138,
  "batch.v1.JobTemplateSpec.spec": since138,
  "batch.v1.PodFailurePolicy.rules": until138,
  "batch.v1.PodFailurePolicyOnPodConditionsPattern.status": until135,
  "certificates.v1.CertificateSigningRequestSpec.usages": since138,
  "core.v1.ContainerRestartRule.action": always,
  "core.v1.ContainerRestartRuleOnExitCodes.operator": always,
  "core.v1.EphemeralVolumeSource.volumeClaimTemplate": since138,
  "core.v1.ISCSIPersistentVolumeSource.lun": until138,
  "core.v1.ISCSIVolumeSource.lun": until138,
  "core.v1.ModifyVolumeStatus.status": until138,
  "core.v1.PodCertificateProjection.keyType": always,
  "core.v1.PodCertificateProjection.signerName": always,
  "core.v1.ScaleIOPersistentVolumeSource.secretRef": until138,
  "core.v1.ScaleIOPersistentVolumeSource.volumeName": since138,
  "core.v1.ScaleIOVolumeSource.secretRef": until138,
  "core.v1.ScaleIOVolumeSource.volumeName": since138,
  "core.v1.StorageOSPersistentVolumeSource.volumeName": since138,
  "core.v1.StorageOSVolumeSource.volumeName": since138,
  "core.v1.VolumeNodeAffinity.required": since138,
  "discovery.v1.EndpointSlice.endpoints": until136,
  "events.v1.Event.action": since138,
  "events.v1.Event.reason": since138,
  "events.v1.Event.reportingController": since138,
  "events.v1.Event.reportingInstance": since138,
  "events.v1.Event.type": since138,
  "flowcontrol.v1.FlowSchema.spec": since137,
  "flowcontrol.v1.FlowSchemaCondition.type": since137,
  "flowcontrol.v1.LimitedPriorityLevelConfiguration.limitResponse": since137,
  "flowcontrol.v1.PriorityLevelConfiguration.spec": since137,
  "flowcontrol.v1.PriorityLevelConfigurationCondition.type": since137,
  "k8s.io.apimachinery.pkg.apis.meta.v1.Condition.message": until138,
  "networking.v1.IPAddress.spec": since136,
  "networking.v1.IPAddressSpec.parentRef": always,
  "networking.v1.IngressClass.spec": since138,
  "networking.v1.IngressClassSpec.controller": since138,
  "networking.v1.IngressPortStatus.port": until138,
  "networking.v1.IngressPortStatus.protocol": until138,
  "networking.v1.NetworkPolicySpec.podSelector": until134,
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
  "storage.v1.CSIDriver.spec": until138,
  "storage.v1.CSINode.spec": until138,
  "storage.v1.CSINodeSpec.drivers": until138,
  "storage.v1.TokenRequest.audience": until138,
  "storage.v1.VolumeAttachmentStatus.attached": until138,
  "storage.v1.VolumeAttributesClass.parameters": since138,
  "storagemigration.v1.StorageVersionMigration.spec": since138,
};

/**
 * Fields whose values are not a closed type in proto/, because handwritten validation checks them.
 */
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
  "resource.v1beta1.DeviceSubRequest.allocationMode": ["All", "ExactCount"],
};

/** The versions in which a field is published without the values that it allows. */
const withoutEnum: Readonly<Record<string, VersionRange>> = {
  "admissionregistration.v1.MutatingWebhook.reinvocationPolicy": { since: "1.34", until: "1.35" },
  "admissionregistration.v1.Rule.scope": until135,
  "resource.v1.DeviceAllocationConfiguration.source": until135,
  "resource.v1.DeviceSubRequest.allocationMode": until135,
  "resource.v1.ExactDeviceRequest.allocationMode": until135,
  "resource.v1beta1.DeviceSubRequest.allocationMode": until135,
};

/** The versions in which a field is marked as an atomic list, although it is no list. */
const markedAsList: Readonly<Record<string, VersionRange>> = {
  "certificates.v1.CertificateSigningRequestSpec.request": until135,
  "certificates.v1.CertificateSigningRequestStatus.certificate": until135,
  "k8s.io.apimachinery.pkg.apis.meta.v1.Status.details": until135,
};

const keyOf = (message: string, { json }: FieldSchema): string =>
  `${message.replace("k8s.io.api.", "")}.${json}`;

export function isRequired(
  message: string,
  field: FieldSchema,
  version: KubernetesVersion,
): boolean {
  const lifetime = required[keyOf(message, field)];
  return lifetime ? existsIn(version, lifetime) : field.required === true;
}

/**
 * Returns the sorted allowed values of an enum field, or undefined if the field is not a closed
 * enum.
 */
export function enumOf(
  message: string,
  field: FieldSchema,
  version: KubernetesVersion,
): readonly string[] | undefined {
  const key = keyOf(message, field);
  if (key in withoutEnum && existsIn(version, withoutEnum[key]!)) return undefined;
  return field.values?.closed ? field.values.values.toSorted() : enums[key];
}

export function listTypeOf(
  message: string,
  field: FieldSchema,
  version: KubernetesVersion,
): string | undefined {
  const lifetime = markedAsList[keyOf(message, field)];
  return lifetime && existsIn(version, lifetime) ? "atomic" : field.listType;
}

/** Serializes the tables, so that the OpenAPI documents' hashes change when the tables do. */
export const annotationsText = (): string =>
  JSON.stringify([required, enums, withoutEnum, markedAsList]);
