// The fields with which users name one object in another, in Kubernetes and the Gateway API.
import { templatePaths } from "./objects.ts";

/**
 * What is lost without the target.
 * - "start": the object is refused, or its pods do not start.
 * - "function": the object does not do its job.
 * - "extra": the object may do its job all the same, like a pod without its image pull Secret.
 * - "nothing": the reference is optional.
 */
export type Need = "start" | "function" | "extra" | "nothing";

/**
 * A path has `|` between alternatives, and passes through lists. It ends at a name, or at a struct
 * with a name, whose own `kind`, group and `namespace` take precedence.
 */
export type ReferenceField = readonly [path: string, groupKind: string, need: Need];

const ADMISSION = "admissionregistration.k8s.io";
const FLOW_CONTROL = "flowcontrol.apiserver.k8s.io";
const GATEWAY = "gateway.networking.k8s.io";
const RBAC = "rbac.authorization.k8s.io";
const IN_TREE_VOLUMES = "cephfs|cinder|flexVolume|iscsi|rbd|scaleIO|storageos";
/** The struct names the kind. */
const ANY = "/";

export const CONTAINERS = "initContainers|containers|ephemeralContainers";

const below = (prefix: string, fields: readonly ReferenceField[]): ReferenceField[] =>
  fields.map(([path, groupKind, need]) => [`${prefix}.${path}`, groupKind, need]);

const claim: readonly ReferenceField[] = [
  ["spec.storageClassName", "storage.k8s.io/StorageClass", "start"],
  ["spec.volumeAttributesClassName", "storage.k8s.io/VolumeAttributesClass", "function"],
  ["spec.volumeName", "/PersistentVolume", "function"],
  ["spec.dataSource|dataSourceRef", ANY, "extra"],
];

const pod: readonly ReferenceField[] = below("spec", [
  ["serviceAccountName|serviceAccount", "/ServiceAccount", "start"],
  ["priorityClassName", "scheduling.k8s.io/PriorityClass", "start"],
  ["runtimeClassName", "node.k8s.io/RuntimeClass", "start"],
  ["imagePullSecrets", "/Secret", "extra"],
  ["subdomain", "/Service", "extra"],
  ["resourceClaims.resourceClaimName", "resource.k8s.io/ResourceClaim", "function"],
  ["resourceClaims.resourceClaimTemplateName", "resource.k8s.io/ResourceClaimTemplate", "function"],
  ...below(CONTAINERS, [
    ["env.valueFrom.configMapKeyRef", "/ConfigMap", "start"],
    ["env.valueFrom.secretKeyRef", "/Secret", "start"],
    ["envFrom.configMapRef", "/ConfigMap", "start"],
    ["envFrom.secretRef", "/Secret", "start"],
  ]),
  ...below("volumes", [
    ["configMap", "/ConfigMap", "start"],
    ["secret", "/Secret", "start"],
    ["projected.sources.configMap", "/ConfigMap", "start"],
    ["projected.sources.secret", "/Secret", "start"],
    ["projected.sources.clusterTrustBundle", "certificates.k8s.io/ClusterTrustBundle", "function"],
    ["persistentVolumeClaim.claimName", "/PersistentVolumeClaim", "start"],
    ["csi.nodePublishSecretRef", "/Secret", "start"],
    ["azureFile", "/Secret", "start"],
    [`${IN_TREE_VOLUMES}.secretRef`, "/Secret", "start"],
    ...below("ephemeral.volumeClaimTemplate", claim),
  ]),
]);

const binding: readonly ReferenceField[] = [
  ["roleRef", `${RBAC}/Role`, "function"],
  ["subjects", "/ServiceAccount", "function"],
];

const webhooks: readonly ReferenceField[] = [
  ["webhooks.clientConfig.service", "/Service", "function"],
];

const deviceClaim: readonly ReferenceField[] = below("spec.devices.requests", [
  ["exactly|firstAvailable.deviceClassName", "resource.k8s.io/DeviceClass", "function"],
]);

const route: readonly ReferenceField[] = [
  ["spec.parentRefs", `${GATEWAY}/Gateway`, "function"],
  ["spec.rules.backendRefs", "/Service", "function"],
  ["spec.rules.filters.requestMirror.backendRef", "/Service", "function"],
  ["spec.rules.filters.extensionRef", ANY, "function"],
];

const ingressBackend: readonly ReferenceField[] = [
  ["service", "/Service", "function"],
  ["resource", ANY, "function"],
];

/** By the group and kind of the object that has them. */
export const referenceFields: Readonly<Record<string, readonly ReferenceField[]>> = {
  ...Object.fromEntries(
    Object.entries(templatePaths).map(([kind, path]) => [kind, below(path, pod)]),
  ),
  "apps/StatefulSet": [
    ...below("spec.template", pod),
    ...below("spec.volumeClaimTemplates", claim),
    ["spec.serviceName", "/Service", "extra"],
  ],
  "/Pod": pod,
  "/PersistentVolumeClaim": claim,
  "/PersistentVolume": below("spec", [
    ["azureFile", "/Secret", "function"],
    ["claimRef", "/PersistentVolumeClaim", "extra"],
    [`${IN_TREE_VOLUMES}.secretRef`, "/Secret", "function"],
    [
      "csi.controllerPublishSecretRef|nodeStageSecretRef|nodePublishSecretRef",
      "/Secret",
      "function",
    ],
    ["csi.controllerExpandSecretRef|nodeExpandSecretRef", "/Secret", "extra"],
  ]),
  "/ServiceAccount": [["secrets|imagePullSecrets", "/Secret", "extra"]],
  "autoscaling/HorizontalPodAutoscaler": [
    ["spec.scaleTargetRef", ANY, "function"],
    ["spec.metrics.object.describedObject", ANY, "extra"],
  ],
  "networking.k8s.io/Ingress": [
    ["spec.ingressClassName", "networking.k8s.io/IngressClass", "extra"],
    ["spec.tls.secretName", "/Secret", "extra"],
    ...below("spec.defaultBackend", ingressBackend),
    ...below("spec.rules.http.paths.backend", ingressBackend),
  ],
  "networking.k8s.io/IngressClass": [["spec.parameters", ANY, "function"]],
  [`${RBAC}/RoleBinding`]: binding,
  [`${RBAC}/ClusterRoleBinding`]: binding,
  [`${ADMISSION}/MutatingWebhookConfiguration`]: webhooks,
  [`${ADMISSION}/ValidatingWebhookConfiguration`]: webhooks,
  [`${ADMISSION}/MutatingAdmissionPolicyBinding`]: [
    ["spec.policyName", `${ADMISSION}/MutatingAdmissionPolicy`, "function"],
  ],
  [`${ADMISSION}/ValidatingAdmissionPolicyBinding`]: [
    ["spec.policyName", `${ADMISSION}/ValidatingAdmissionPolicy`, "function"],
  ],
  "apiextensions.k8s.io/CustomResourceDefinition": [
    ["spec.conversion.webhook.clientConfig.service", "/Service", "function"],
  ],
  "apiregistration.k8s.io/APIService": [["spec.service", "/Service", "function"]],
  [`${FLOW_CONTROL}/FlowSchema`]: [
    ["spec.priorityLevelConfiguration", `${FLOW_CONTROL}/PriorityLevelConfiguration`, "function"],
    ["spec.rules.subjects.serviceAccount", "/ServiceAccount", "extra"],
  ],
  "resource.k8s.io/ResourceClaim": deviceClaim,
  "resource.k8s.io/ResourceClaimTemplate": below("spec", deviceClaim),
  [`${GATEWAY}/GatewayClass`]: [["spec.parametersRef", ANY, "function"]],
  [`${GATEWAY}/Gateway`]: [
    ["spec.gatewayClassName", `${GATEWAY}/GatewayClass`, "function"],
    ["spec.infrastructure.parametersRef", ANY, "function"],
    ["spec.listeners.tls.certificateRefs", "/Secret", "extra"],
  ],
  [`${GATEWAY}/BackendTLSPolicy`]: [
    ["spec.targetRefs", ANY, "function"],
    ["spec.validation.caCertificateRefs", ANY, "function"],
  ],
  ...Object.fromEntries(
    ["HTTP", "GRPC", "TLS", "TCP", "UDP"].map((protocol) => [`${GATEWAY}/${protocol}Route`, route]),
  ),
};

/** Annotations whose value is a name, by the group and kind of the object that has them. */
export const referenceAnnotations: Readonly<Record<string, ReferenceField>> = {
  "/Secret": ["kubernetes.io/service-account.name", "/ServiceAccount", "function"],
  "/PersistentVolumeClaim": [
    "volume.beta.kubernetes.io/storage-class",
    "storage.k8s.io/StorageClass",
    "start",
  ],
};

/** The fields that select pods of the object's own namespace. */
export const selectorFields: Readonly<Record<string, string>> = {
  "/Service": "spec.selector",
  "policy/PodDisruptionBudget": "spec.selector",
  "networking.k8s.io/NetworkPolicy": "spec.podSelector",
};

/** The cluster-scoped kinds that a namespaced object can name. */
export const clusterScopedKinds: ReadonlySet<string> = new Set([
  "ClusterRole",
  "ClusterTrustBundle",
  "DeviceClass",
  "GatewayClass",
  "IngressClass",
  "Namespace",
  "PersistentVolume",
  "PriorityClass",
  "RuntimeClass",
  "StorageClass",
  "VolumeAttributesClass",
]);
