// Generated from proto/ by scripts/generate.ts. Do not edit.
import type { Kinds } from "../../api/gen/kinds.ts";
import type { Strategy } from "../registry/registry.ts";
import { validatingAdmissionPolicy as admissionregistrationValidatingAdmissionPolicy } from "../kinds/admissionregistration/validating-admission-policy.ts";
import { validatingAdmissionPolicyBinding as admissionregistrationValidatingAdmissionPolicyBinding } from "../kinds/admissionregistration/validating-admission-policy-binding.ts";
import { validatingWebhookConfiguration as admissionregistrationValidatingWebhookConfiguration } from "../kinds/admissionregistration/validating-webhook-configuration.ts";
import { mutatingWebhookConfiguration as admissionregistrationMutatingWebhookConfiguration } from "../kinds/admissionregistration/mutating-webhook-configuration.ts";
import { mutatingAdmissionPolicy as admissionregistrationMutatingAdmissionPolicy } from "../kinds/admissionregistration/mutating-admission-policy.ts";
import { mutatingAdmissionPolicyBinding as admissionregistrationMutatingAdmissionPolicyBinding } from "../kinds/admissionregistration/mutating-admission-policy-binding.ts";
import { mutatingAdmissionPolicyV1beta1 as admissionregistrationMutatingAdmissionPolicyV1beta1 } from "../kinds/admissionregistration/mutating-admission-policy-v1beta1.ts";
import { mutatingAdmissionPolicyBindingV1beta1 as admissionregistrationMutatingAdmissionPolicyBindingV1beta1 } from "../kinds/admissionregistration/mutating-admission-policy-binding-v1beta1.ts";
import { validatingAdmissionPolicyV1beta1 as admissionregistrationValidatingAdmissionPolicyV1beta1 } from "../kinds/admissionregistration/validating-admission-policy-v1beta1.ts";
import { validatingAdmissionPolicyBindingV1beta1 as admissionregistrationValidatingAdmissionPolicyBindingV1beta1 } from "../kinds/admissionregistration/validating-admission-policy-binding-v1beta1.ts";
import { customResourceDefinition as apiextensionsCustomResourceDefinition } from "../kinds/apiextensions/custom-resource-definition.ts";
import { apiService as apiregistrationApiService } from "../kinds/apiregistration/api-service.ts";
import { daemonSet as appsDaemonSet } from "../kinds/apps/daemon-set.ts";
import { horizontalPodAutoscalerV1 as autoscalingHorizontalPodAutoscalerV1 } from "../kinds/autoscaling/horizontal-pod-autoscaler-v1.ts";
import { job as batchJob } from "../kinds/batch/job.ts";
import { certificateSigningRequest as certificatesCertificateSigningRequest } from "../kinds/certificates/certificate-signing-request.ts";
import { podCertificateRequest as certificatesPodCertificateRequest } from "../kinds/certificates/pod-certificate-request.ts";
import { persistentVolume as corePersistentVolume } from "../kinds/core/persistent-volume.ts";
import { persistentVolumeClaim as corePersistentVolumeClaim } from "../kinds/core/persistent-volume-claim.ts";
import { pod as corePod } from "../kinds/core/pod.ts";
import { service as coreService } from "../kinds/core/service.ts";
import { serviceAccount as coreServiceAccount } from "../kinds/core/service-account.ts";
import { node as coreNode } from "../kinds/core/node.ts";
import { namespace as coreNamespace } from "../kinds/core/namespace.ts";
import { limitRange as coreLimitRange } from "../kinds/core/limit-range.ts";
import { endpointSlice as discoveryEndpointSlice } from "../kinds/discovery/endpoint-slice.ts";
import { event as eventsEvent } from "../kinds/events/event.ts";
import { role as rbacRole } from "../kinds/rbac/role.ts";
import { roleBinding as rbacRoleBinding } from "../kinds/rbac/role-binding.ts";
import { clusterRole as rbacClusterRole } from "../kinds/rbac/cluster-role.ts";
import { clusterRoleBinding as rbacClusterRoleBinding } from "../kinds/rbac/cluster-role-binding.ts";
import { resourceClaim as resourceResourceClaim } from "../kinds/resource/resource-claim.ts";
import { deviceClass as resourceDeviceClass } from "../kinds/resource/device-class.ts";
import { resourceClaimTemplate as resourceResourceClaimTemplate } from "../kinds/resource/resource-claim-template.ts";
import { deviceTaintRule as resourceDeviceTaintRule } from "../kinds/resource/device-taint-rule.ts";
import { resourceSliceV1beta1 as resourceResourceSliceV1beta1 } from "../kinds/resource/resource-slice-v1beta1.ts";
import { resourceClaimV1beta1 as resourceResourceClaimV1beta1 } from "../kinds/resource/resource-claim-v1beta1.ts";
import { resourceClaimTemplateV1beta1 as resourceResourceClaimTemplateV1beta1 } from "../kinds/resource/resource-claim-template-v1beta1.ts";
import { deviceClassV1beta1 as resourceDeviceClassV1beta1 } from "../kinds/resource/device-class-v1beta1.ts";
import { resourceClaimV1beta2 as resourceResourceClaimV1beta2 } from "../kinds/resource/resource-claim-v1beta2.ts";
import { resourceClaimTemplateV1beta2 as resourceResourceClaimTemplateV1beta2 } from "../kinds/resource/resource-claim-template-v1beta2.ts";
import { deviceClassV1beta2 as resourceDeviceClassV1beta2 } from "../kinds/resource/device-class-v1beta2.ts";
import { deviceTaintRuleV1beta2 as resourceDeviceTaintRuleV1beta2 } from "../kinds/resource/device-taint-rule-v1beta2.ts";
import { priorityClass as schedulingPriorityClass } from "../kinds/scheduling/priority-class.ts";
import { csiNode as storageCsiNode } from "../kinds/storage/csi-node.ts";

export const strategies: { readonly [K in keyof Kinds]?: Strategy<Kinds[K]> } = {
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
  "apps/v1/DaemonSet": appsDaemonSet,
  "autoscaling/v1/HorizontalPodAutoscaler": autoscalingHorizontalPodAutoscalerV1,
  "batch/v1/Job": batchJob,
  "certificates.k8s.io/v1/CertificateSigningRequest": certificatesCertificateSigningRequest,
  "certificates.k8s.io/v1/PodCertificateRequest": certificatesPodCertificateRequest,
  "v1/PersistentVolume": corePersistentVolume,
  "v1/PersistentVolumeClaim": corePersistentVolumeClaim,
  "v1/Pod": corePod,
  "v1/Service": coreService,
  "v1/ServiceAccount": coreServiceAccount,
  "v1/Node": coreNode,
  "v1/Namespace": coreNamespace,
  "v1/LimitRange": coreLimitRange,
  "discovery.k8s.io/v1/EndpointSlice": discoveryEndpointSlice,
  "events.k8s.io/v1/Event": eventsEvent,
  "rbac.authorization.k8s.io/v1/Role": rbacRole,
  "rbac.authorization.k8s.io/v1/RoleBinding": rbacRoleBinding,
  "rbac.authorization.k8s.io/v1/ClusterRole": rbacClusterRole,
  "rbac.authorization.k8s.io/v1/ClusterRoleBinding": rbacClusterRoleBinding,
  "resource.k8s.io/v1/ResourceClaim": resourceResourceClaim,
  "resource.k8s.io/v1/DeviceClass": resourceDeviceClass,
  "resource.k8s.io/v1/ResourceClaimTemplate": resourceResourceClaimTemplate,
  "resource.k8s.io/v1/DeviceTaintRule": resourceDeviceTaintRule,
  "resource.k8s.io/v1beta1/ResourceSlice": resourceResourceSliceV1beta1,
  "resource.k8s.io/v1beta1/ResourceClaim": resourceResourceClaimV1beta1,
  "resource.k8s.io/v1beta1/ResourceClaimTemplate": resourceResourceClaimTemplateV1beta1,
  "resource.k8s.io/v1beta1/DeviceClass": resourceDeviceClassV1beta1,
  "resource.k8s.io/v1beta2/ResourceClaim": resourceResourceClaimV1beta2,
  "resource.k8s.io/v1beta2/ResourceClaimTemplate": resourceResourceClaimTemplateV1beta2,
  "resource.k8s.io/v1beta2/DeviceClass": resourceDeviceClassV1beta2,
  "resource.k8s.io/v1beta2/DeviceTaintRule": resourceDeviceTaintRuleV1beta2,
  "scheduling.k8s.io/v1/PriorityClass": schedulingPriorityClass,
  "storage.k8s.io/v1/CSINode": storageCsiNode,
};
