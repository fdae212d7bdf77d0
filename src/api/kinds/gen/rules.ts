// Generated from proto/ by scripts/generate.ts. Do not edit.
import type { Kinds } from "../../gen/kinds.ts";
import type { Rules } from "../model/kind.ts";
import { validatingAdmissionPolicy as admissionregistrationValidatingAdmissionPolicy } from "../admissionregistration/validating-admission-policy.ts";
import { validatingAdmissionPolicyBinding as admissionregistrationValidatingAdmissionPolicyBinding } from "../admissionregistration/validating-admission-policy-binding.ts";
import { validatingWebhookConfiguration as admissionregistrationValidatingWebhookConfiguration } from "../admissionregistration/validating-webhook-configuration.ts";
import { mutatingWebhookConfiguration as admissionregistrationMutatingWebhookConfiguration } from "../admissionregistration/mutating-webhook-configuration.ts";
import { mutatingAdmissionPolicy as admissionregistrationMutatingAdmissionPolicy } from "../admissionregistration/mutating-admission-policy.ts";
import { mutatingAdmissionPolicyBinding as admissionregistrationMutatingAdmissionPolicyBinding } from "../admissionregistration/mutating-admission-policy-binding.ts";
import { mutatingAdmissionPolicyV1beta1 as admissionregistrationMutatingAdmissionPolicyV1beta1 } from "../admissionregistration/mutating-admission-policy-v1beta1.ts";
import { mutatingAdmissionPolicyBindingV1beta1 as admissionregistrationMutatingAdmissionPolicyBindingV1beta1 } from "../admissionregistration/mutating-admission-policy-binding-v1beta1.ts";
import { validatingAdmissionPolicyV1beta1 as admissionregistrationValidatingAdmissionPolicyV1beta1 } from "../admissionregistration/validating-admission-policy-v1beta1.ts";
import { validatingAdmissionPolicyBindingV1beta1 as admissionregistrationValidatingAdmissionPolicyBindingV1beta1 } from "../admissionregistration/validating-admission-policy-binding-v1beta1.ts";
import { customResourceDefinition as apiextensionsCustomResourceDefinition } from "../apiextensions/custom-resource-definition.ts";
import { apiService as apiregistrationApiService } from "../apiregistration/api-service.ts";
import { statefulSet as appsStatefulSet } from "../apps/stateful-set.ts";
import { deployment as appsDeployment } from "../apps/deployment.ts";
import { daemonSet as appsDaemonSet } from "../apps/daemon-set.ts";
import { replicaSet as appsReplicaSet } from "../apps/replica-set.ts";
import { controllerRevision as appsControllerRevision } from "../apps/controller-revision.ts";
import { tokenReview as authenticationTokenReview } from "../authentication/token-review.ts";
import { selfSubjectReview as authenticationSelfSubjectReview } from "../authentication/self-subject-review.ts";
import { subjectAccessReview as authorizationSubjectAccessReview } from "../authorization/subject-access-review.ts";
import { selfSubjectAccessReview as authorizationSelfSubjectAccessReview } from "../authorization/self-subject-access-review.ts";
import { localSubjectAccessReview as authorizationLocalSubjectAccessReview } from "../authorization/local-subject-access-review.ts";
import { selfSubjectRulesReview as authorizationSelfSubjectRulesReview } from "../authorization/self-subject-rules-review.ts";
import { horizontalPodAutoscalerV1 as autoscalingHorizontalPodAutoscalerV1 } from "../autoscaling/horizontal-pod-autoscaler-v1.ts";
import { horizontalPodAutoscaler as autoscalingHorizontalPodAutoscaler } from "../autoscaling/horizontal-pod-autoscaler.ts";
import { job as batchJob } from "../batch/job.ts";
import { cronJob as batchCronJob } from "../batch/cron-job.ts";
import { certificateSigningRequest as certificatesCertificateSigningRequest } from "../certificates/certificate-signing-request.ts";
import { clusterTrustBundle as certificatesClusterTrustBundle } from "../certificates/cluster-trust-bundle.ts";
import { podCertificateRequest as certificatesPodCertificateRequest } from "../certificates/pod-certificate-request.ts";
import { clusterTrustBundleV1beta1 as certificatesClusterTrustBundleV1beta1 } from "../certificates/cluster-trust-bundle-v1beta1.ts";
import { lease as coordinationLease } from "../coordination/lease.ts";
import { persistentVolume as corePersistentVolume } from "../core/persistent-volume.ts";
import { persistentVolumeClaim as corePersistentVolumeClaim } from "../core/persistent-volume-claim.ts";
import { pod as corePod } from "../core/pod.ts";
import { podTemplate as corePodTemplate } from "../core/pod-template.ts";
import { replicationController as coreReplicationController } from "../core/replication-controller.ts";
import { service as coreService } from "../core/service.ts";
import { serviceAccount as coreServiceAccount } from "../core/service-account.ts";
import { endpoints as coreEndpoints } from "../core/endpoints.ts";
import { node as coreNode } from "../core/node.ts";
import { namespace as coreNamespace } from "../core/namespace.ts";
import { binding as coreBinding } from "../core/binding.ts";
import { event as coreEvent } from "../core/event.ts";
import { limitRange as coreLimitRange } from "../core/limit-range.ts";
import { resourceQuota as coreResourceQuota } from "../core/resource-quota.ts";
import { secret as coreSecret } from "../core/secret.ts";
import { configMap as coreConfigMap } from "../core/config-map.ts";
import { componentStatus as coreComponentStatus } from "../core/component-status.ts";
import { endpointSlice as discoveryEndpointSlice } from "../discovery/endpoint-slice.ts";
import { event as eventsEvent } from "../events/event.ts";
import { flowSchema as flowcontrolFlowSchema } from "../flowcontrol/flow-schema.ts";
import { priorityLevelConfiguration as flowcontrolPriorityLevelConfiguration } from "../flowcontrol/priority-level-configuration.ts";
import { nodeMetrics as metricsNodeMetrics } from "../metrics/node-metrics.ts";
import { podMetrics as metricsPodMetrics } from "../metrics/pod-metrics.ts";
import { nodeMetricsV1beta1 as metricsNodeMetricsV1beta1 } from "../metrics/node-metrics-v1beta1.ts";
import { podMetricsV1beta1 as metricsPodMetricsV1beta1 } from "../metrics/pod-metrics-v1beta1.ts";
import { networkPolicy as networkingNetworkPolicy } from "../networking/network-policy.ts";
import { ingress as networkingIngress } from "../networking/ingress.ts";
import { ingressClass as networkingIngressClass } from "../networking/ingress-class.ts";
import { ipAddress as networkingIpAddress } from "../networking/ip-address.ts";
import { serviceCidr as networkingServiceCidr } from "../networking/service-cidr.ts";
import { ipAddressV1beta1 as networkingIpAddressV1beta1 } from "../networking/ip-address-v1beta1.ts";
import { serviceCidrV1beta1 as networkingServiceCidrV1beta1 } from "../networking/service-cidr-v1beta1.ts";
import { runtimeClass as nodeRuntimeClass } from "../node/runtime-class.ts";
import { podDisruptionBudget as policyPodDisruptionBudget } from "../policy/pod-disruption-budget.ts";
import { role as rbacRole } from "../rbac/role.ts";
import { roleBinding as rbacRoleBinding } from "../rbac/role-binding.ts";
import { clusterRole as rbacClusterRole } from "../rbac/cluster-role.ts";
import { clusterRoleBinding as rbacClusterRoleBinding } from "../rbac/cluster-role-binding.ts";
import { resourceSlice as resourceResourceSlice } from "../resource/resource-slice.ts";
import { resourceClaim as resourceResourceClaim } from "../resource/resource-claim.ts";
import { deviceClass as resourceDeviceClass } from "../resource/device-class.ts";
import { resourceClaimTemplate as resourceResourceClaimTemplate } from "../resource/resource-claim-template.ts";
import { deviceTaintRule as resourceDeviceTaintRule } from "../resource/device-taint-rule.ts";
import { resourceSliceV1beta1 as resourceResourceSliceV1beta1 } from "../resource/resource-slice-v1beta1.ts";
import { resourceClaimV1beta1 as resourceResourceClaimV1beta1 } from "../resource/resource-claim-v1beta1.ts";
import { resourceClaimTemplateV1beta1 as resourceResourceClaimTemplateV1beta1 } from "../resource/resource-claim-template-v1beta1.ts";
import { deviceClassV1beta1 as resourceDeviceClassV1beta1 } from "../resource/device-class-v1beta1.ts";
import { resourceSliceV1beta2 as resourceResourceSliceV1beta2 } from "../resource/resource-slice-v1beta2.ts";
import { resourceClaimV1beta2 as resourceResourceClaimV1beta2 } from "../resource/resource-claim-v1beta2.ts";
import { resourceClaimTemplateV1beta2 as resourceResourceClaimTemplateV1beta2 } from "../resource/resource-claim-template-v1beta2.ts";
import { deviceClassV1beta2 as resourceDeviceClassV1beta2 } from "../resource/device-class-v1beta2.ts";
import { deviceTaintRuleV1beta2 as resourceDeviceTaintRuleV1beta2 } from "../resource/device-taint-rule-v1beta2.ts";
import { priorityClass as schedulingPriorityClass } from "../scheduling/priority-class.ts";
import { podGroup as schedulingPodGroup } from "../scheduling/pod-group.ts";
import { workload as schedulingWorkload } from "../scheduling/workload.ts";
import { storageClass as storageStorageClass } from "../storage/storage-class.ts";
import { volumeAttachment as storageVolumeAttachment } from "../storage/volume-attachment.ts";
import { csiDriver as storageCsiDriver } from "../storage/csi-driver.ts";
import { csiNode as storageCsiNode } from "../storage/csi-node.ts";
import { csiStorageCapacity as storageCsiStorageCapacity } from "../storage/csi-storage-capacity.ts";
import { volumeAttributesClass as storageVolumeAttributesClass } from "../storage/volume-attributes-class.ts";
import { volumeAttributesClassV1beta1 as storageVolumeAttributesClassV1beta1 } from "../storage/volume-attributes-class-v1beta1.ts";
import { storageVersionMigration as storagemigrationStorageVersionMigration } from "../storagemigration/storage-version-migration.ts";
import { storageVersionMigrationV1beta1 as storagemigrationStorageVersionMigrationV1beta1 } from "../storagemigration/storage-version-migration-v1beta1.ts";

export const rules: { readonly [K in keyof Kinds]: Rules<Kinds[K]> } = {
  "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy": admissionregistrationValidatingAdmissionPolicy,
  "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding": admissionregistrationValidatingAdmissionPolicyBinding,
  "admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration": admissionregistrationValidatingWebhookConfiguration,
  "admissionregistration.k8s.io/v1/MutatingWebhookConfiguration": admissionregistrationMutatingWebhookConfiguration,
  "admissionregistration.k8s.io/v1/MutatingAdmissionPolicy": admissionregistrationMutatingAdmissionPolicy,
  "admissionregistration.k8s.io/v1/MutatingAdmissionPolicyBinding": admissionregistrationMutatingAdmissionPolicyBinding,
  "admissionregistration.k8s.io/v1beta1/MutatingAdmissionPolicy": admissionregistrationMutatingAdmissionPolicyV1beta1,
  "admissionregistration.k8s.io/v1beta1/MutatingAdmissionPolicyBinding": admissionregistrationMutatingAdmissionPolicyBindingV1beta1,
  "admissionregistration.k8s.io/v1beta1/ValidatingAdmissionPolicy": admissionregistrationValidatingAdmissionPolicyV1beta1,
  "admissionregistration.k8s.io/v1beta1/ValidatingAdmissionPolicyBinding": admissionregistrationValidatingAdmissionPolicyBindingV1beta1,
  "apiextensions.k8s.io/v1/CustomResourceDefinition": apiextensionsCustomResourceDefinition,
  "apiregistration.k8s.io/v1/APIService": apiregistrationApiService,
  "apps/v1/StatefulSet": appsStatefulSet,
  "apps/v1/Deployment": appsDeployment,
  "apps/v1/DaemonSet": appsDaemonSet,
  "apps/v1/ReplicaSet": appsReplicaSet,
  "apps/v1/ControllerRevision": appsControllerRevision,
  "authentication.k8s.io/v1/TokenReview": authenticationTokenReview,
  "authentication.k8s.io/v1/SelfSubjectReview": authenticationSelfSubjectReview,
  "authorization.k8s.io/v1/SubjectAccessReview": authorizationSubjectAccessReview,
  "authorization.k8s.io/v1/SelfSubjectAccessReview": authorizationSelfSubjectAccessReview,
  "authorization.k8s.io/v1/LocalSubjectAccessReview": authorizationLocalSubjectAccessReview,
  "authorization.k8s.io/v1/SelfSubjectRulesReview": authorizationSelfSubjectRulesReview,
  "autoscaling/v1/HorizontalPodAutoscaler": autoscalingHorizontalPodAutoscalerV1,
  "autoscaling/v2/HorizontalPodAutoscaler": autoscalingHorizontalPodAutoscaler,
  "batch/v1/Job": batchJob,
  "batch/v1/CronJob": batchCronJob,
  "certificates.k8s.io/v1/CertificateSigningRequest": certificatesCertificateSigningRequest,
  "certificates.k8s.io/v1/ClusterTrustBundle": certificatesClusterTrustBundle,
  "certificates.k8s.io/v1/PodCertificateRequest": certificatesPodCertificateRequest,
  "certificates.k8s.io/v1beta1/ClusterTrustBundle": certificatesClusterTrustBundleV1beta1,
  "coordination.k8s.io/v1/Lease": coordinationLease,
  "v1/PersistentVolume": corePersistentVolume,
  "v1/PersistentVolumeClaim": corePersistentVolumeClaim,
  "v1/Pod": corePod,
  "v1/PodTemplate": corePodTemplate,
  "v1/ReplicationController": coreReplicationController,
  "v1/Service": coreService,
  "v1/ServiceAccount": coreServiceAccount,
  "v1/Endpoints": coreEndpoints,
  "v1/Node": coreNode,
  "v1/Namespace": coreNamespace,
  "v1/Binding": coreBinding,
  "v1/Event": coreEvent,
  "v1/LimitRange": coreLimitRange,
  "v1/ResourceQuota": coreResourceQuota,
  "v1/Secret": coreSecret,
  "v1/ConfigMap": coreConfigMap,
  "v1/ComponentStatus": coreComponentStatus,
  "discovery.k8s.io/v1/EndpointSlice": discoveryEndpointSlice,
  "events.k8s.io/v1/Event": eventsEvent,
  "flowcontrol.apiserver.k8s.io/v1/FlowSchema": flowcontrolFlowSchema,
  "flowcontrol.apiserver.k8s.io/v1/PriorityLevelConfiguration": flowcontrolPriorityLevelConfiguration,
  "metrics.k8s.io/v1/NodeMetrics": metricsNodeMetrics,
  "metrics.k8s.io/v1/PodMetrics": metricsPodMetrics,
  "metrics.k8s.io/v1beta1/NodeMetrics": metricsNodeMetricsV1beta1,
  "metrics.k8s.io/v1beta1/PodMetrics": metricsPodMetricsV1beta1,
  "networking.k8s.io/v1/NetworkPolicy": networkingNetworkPolicy,
  "networking.k8s.io/v1/Ingress": networkingIngress,
  "networking.k8s.io/v1/IngressClass": networkingIngressClass,
  "networking.k8s.io/v1/IPAddress": networkingIpAddress,
  "networking.k8s.io/v1/ServiceCIDR": networkingServiceCidr,
  "networking.k8s.io/v1beta1/IPAddress": networkingIpAddressV1beta1,
  "networking.k8s.io/v1beta1/ServiceCIDR": networkingServiceCidrV1beta1,
  "node.k8s.io/v1/RuntimeClass": nodeRuntimeClass,
  "policy/v1/PodDisruptionBudget": policyPodDisruptionBudget,
  "rbac.authorization.k8s.io/v1/Role": rbacRole,
  "rbac.authorization.k8s.io/v1/RoleBinding": rbacRoleBinding,
  "rbac.authorization.k8s.io/v1/ClusterRole": rbacClusterRole,
  "rbac.authorization.k8s.io/v1/ClusterRoleBinding": rbacClusterRoleBinding,
  "resource.k8s.io/v1/ResourceSlice": resourceResourceSlice,
  "resource.k8s.io/v1/ResourceClaim": resourceResourceClaim,
  "resource.k8s.io/v1/DeviceClass": resourceDeviceClass,
  "resource.k8s.io/v1/ResourceClaimTemplate": resourceResourceClaimTemplate,
  "resource.k8s.io/v1/DeviceTaintRule": resourceDeviceTaintRule,
  "resource.k8s.io/v1beta1/ResourceSlice": resourceResourceSliceV1beta1,
  "resource.k8s.io/v1beta1/ResourceClaim": resourceResourceClaimV1beta1,
  "resource.k8s.io/v1beta1/ResourceClaimTemplate": resourceResourceClaimTemplateV1beta1,
  "resource.k8s.io/v1beta1/DeviceClass": resourceDeviceClassV1beta1,
  "resource.k8s.io/v1beta2/ResourceSlice": resourceResourceSliceV1beta2,
  "resource.k8s.io/v1beta2/ResourceClaim": resourceResourceClaimV1beta2,
  "resource.k8s.io/v1beta2/ResourceClaimTemplate": resourceResourceClaimTemplateV1beta2,
  "resource.k8s.io/v1beta2/DeviceClass": resourceDeviceClassV1beta2,
  "resource.k8s.io/v1beta2/DeviceTaintRule": resourceDeviceTaintRuleV1beta2,
  "scheduling.k8s.io/v1/PriorityClass": schedulingPriorityClass,
  "scheduling.k8s.io/v1beta1/PodGroup": schedulingPodGroup,
  "scheduling.k8s.io/v1beta1/Workload": schedulingWorkload,
  "storage.k8s.io/v1/StorageClass": storageStorageClass,
  "storage.k8s.io/v1/VolumeAttachment": storageVolumeAttachment,
  "storage.k8s.io/v1/CSIDriver": storageCsiDriver,
  "storage.k8s.io/v1/CSINode": storageCsiNode,
  "storage.k8s.io/v1/CSIStorageCapacity": storageCsiStorageCapacity,
  "storage.k8s.io/v1/VolumeAttributesClass": storageVolumeAttributesClass,
  "storage.k8s.io/v1beta1/VolumeAttributesClass": storageVolumeAttributesClassV1beta1,
  "storagemigration.k8s.io/v1/StorageVersionMigration": storagemigrationStorageVersionMigration,
  "storagemigration.k8s.io/v1beta1/StorageVersionMigration": storagemigrationStorageVersionMigrationV1beta1,
};
