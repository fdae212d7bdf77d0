// Valid objects of every kind that can be created. Generated objects are edits of these.
import { generateCsr } from "../../../src/platform/crypto/certificate-request.ts";
import { testPki } from "../../../src/testing/certificates.ts";
import { definition } from "./custom-resource.ts";

const { request } = generateCsr({ commonName: "u", organizations: [] });
const labels = { app: "a" };
const selector = { matchLabels: labels };
const podSpec = { containers: [{ name: "c", image: "i:1" }] };
const template = { metadata: { labels }, spec: podSpec };
const jobSpec = { template: { spec: { ...podSpec, restartPolicy: "Never" } } };
const storage = { storage: "1Gi" };
const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name: "d" };
const rules = [{ apiGroups: ["example.com"], resources: ["things"], verbs: ["get"] }];
const admissionRules = [
  {
    apiGroups: ["example.com"],
    apiVersions: ["v1"],
    operations: ["CREATE"],
    resources: ["things"],
  },
];
const clientConfig = { url: "https://127.0.0.1:1/" };
const webhooks = [
  {
    name: "a.example.com",
    clientConfig,
    rules: admissionRules,
    sideEffects: "None",
    admissionReviewVersions: ["v1"],
  },
];
const binding = {
  roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "r" },
  subjects: [{ kind: "User", name: "u" }],
};
const claimSpec = { devices: { requests: [{ name: "r", exactly: { deviceClassName: "c" } }] } };
const slice = {
  driver: "d.example.com",
  nodeName: "n",
  pool: { name: "p", generation: 1, resourceSliceCount: 1 },
};
const pod = { kind: "Pod", name: "p", namespace: "default" };
const subject = { kind: "User", user: { name: "nobody" } };

const resources = {
  requests: { cpu: "100m", memory: "64Mi" },
  limits: { cpu: "1", memory: "128Mi" },
};
const term = { labelSelector: selector, topologyKey: "a" };
const nodeSelector = {
  nodeSelectorTerms: [{ matchExpressions: [{ key: "a", operator: "In", values: ["a"] }] }],
};
const claim = { accessModes: ["ReadWriteOnce"], resources: { requests: storage } };
const items = [{ key: "a", path: "a" }];

const podSpecs = [
  podSpec,
  {
    securityContext: {
      runAsUser: 1,
      seccompProfile: { type: "RuntimeDefault" },
      windowsOptions: {},
    },
    initContainers: [{ name: "b", image: "i:1", restartPolicy: "Always", resources }],
    containers: [
      {
        name: "c",
        image: "i",
        resources,
        ports: [{ name: "http", containerPort: 80 }],
        env: [{ name: "a", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } }],
        livenessProbe: { httpGet: { port: "http" } },
        lifecycle: { preStop: { sleep: { seconds: 1 } } },
        securityContext: { capabilities: { drop: ["ALL"] } },
      },
    ],
  },
  {
    serviceAccountName: "a",
    containers: [{ name: "c", image: "i:1", volumeMounts: [{ name: "a", mountPath: "/a" }] }],
    volumes: [
      { name: "a", configMap: { name: "a", items } },
      {
        name: "b",
        projected: {
          sources: [{ secret: { name: "a", items } }, { serviceAccountToken: { path: "token" } }],
        },
      },
      { name: "c", ephemeral: { volumeClaimTemplate: { spec: claim } } },
      { name: "d" },
    ],
  },
  {
    ...podSpec,
    schedulingGates: [{ name: "a" }],
    affinity: {
      nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: nodeSelector },
      podAntiAffinity: {
        preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, podAffinityTerm: term }],
      },
    },
    tolerations: [{ key: "a", operator: "Exists", effect: "NoExecute" }],
    topologySpreadConstraints: [{ ...term, maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" }],
  },
];

const volume = { capacity: storage, accessModes: ["ReadWriteOnce"] };
const ports = [{ name: "p", port: 80 }];
const widget = {
  spec: { replicas: 1, ports: [{ name: "a" }], tags: ["a"], limits: { a: { value: 1 } } },
};
const resourceAttributes = { verb: "get", resource: "pods", namespace: "default" };

/** By kind, one object or several. */
export const samples: Readonly<Record<string, object | object[]>> = {
  "v1/ConfigMap": { data: { a: "b" } },
  "v1/Endpoints": { subsets: [{ addresses: [{ ip: "192.0.2.1" }], ports: [{ port: 80 }] }] },
  "v1/Event": { involvedObject: pod, reason: "Tested" },
  "v1/LimitRange": { spec: { limits: [{ type: "Container", max: { cpu: "2" } }] } },
  "v1/Namespace": {},
  "v1/Node": {},
  "v1/PersistentVolume": [
    { spec: { ...volume, hostPath: { path: "/a" } } },
    {
      spec: {
        ...volume,
        csi: { driver: "a", volumeHandle: "a" },
        nodeAffinity: { required: nodeSelector },
      },
    },
  ],
  "v1/PersistentVolumeClaim": { spec: claim },
  "v1/Pod": podSpecs.map((spec) => ({ spec })),
  "v1/PodTemplate": podSpecs.map((spec) => ({ template: { ...template, spec } })),
  "v1/ReplicationController": { spec: { template } },
  "v1/ResourceQuota": { spec: { hard: { pods: "1000" } } },
  "v1/Secret": [
    { data: { a: "Yg==" } },
    { type: "kubernetes.io/tls", data: { "tls.crt": "Yg==", "tls.key": "Yg==" } },
  ],
  "v1/Service": [
    { spec: { selector: labels, ports } },
    { spec: { type: "LoadBalancer", externalTrafficPolicy: "Local", ports } },
    { spec: { clusterIP: "None", selector: labels } },
    { spec: { type: "ExternalName", externalName: "a.example.com" } },
  ],
  "v1/ServiceAccount": {},
  "admissionregistration.k8s.io/v1/MutatingAdmissionPolicy": {
    spec: {
      matchConstraints: { resourceRules: admissionRules },
      reinvocationPolicy: "Never",
      mutations: [
        { patchType: "ApplyConfiguration", applyConfiguration: { expression: "Object{}" } },
      ],
    },
  },
  "admissionregistration.k8s.io/v1/MutatingAdmissionPolicyBinding": { spec: { policyName: "p" } },
  "admissionregistration.k8s.io/v1/MutatingWebhookConfiguration": { webhooks },
  "admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration": {
    webhooks: [{ ...webhooks[0], clientConfig: { service: { namespace: "a", name: "a" } } }],
  },
  "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy": {
    spec: {
      matchConstraints: { resourceRules: admissionRules },
      validations: [{ expression: "true" }],
    },
  },
  "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding": {
    spec: { policyName: "p", validationActions: ["Deny"] },
  },
  "apiextensions.k8s.io/v1/CustomResourceDefinition": {
    metadata: { name: "widgets.example.org" },
    spec: {
      ...definition.spec,
      group: "example.org",
      versions: definition.spec.versions.slice(0, 1),
    },
  },
  "apiregistration.k8s.io/v1/APIService": {
    metadata: { name: "v1.example.org" },
    spec: {
      group: "example.org",
      version: "v1",
      groupPriorityMinimum: 1,
      versionPriority: 1,
      service: { namespace: "a", name: "a" },
    },
  },
  "apps/v1/ControllerRevision": { revision: 1, data: { a: "b" } },
  "apps/v1/DaemonSet": { spec: { selector, template } },
  "apps/v1/Deployment": { spec: { selector, template } },
  "apps/v1/ReplicaSet": { spec: { selector, template } },
  "apps/v1/StatefulSet": [
    { spec: { selector, template, serviceName: "s" } },
    {
      spec: {
        selector,
        template,
        volumeClaimTemplates: [{ metadata: { name: "a" }, spec: claim }],
      },
    },
  ],
  "authentication.k8s.io/v1/SelfSubjectReview": { metadata: { name: "" } },
  "authentication.k8s.io/v1/TokenReview": { metadata: { name: "" }, spec: { token: "a" } },
  "authorization.k8s.io/v1/LocalSubjectAccessReview": {
    metadata: { name: "" },
    spec: { user: "u", resourceAttributes },
  },
  "authorization.k8s.io/v1/SelfSubjectAccessReview": {
    metadata: { name: "" },
    spec: { resourceAttributes },
  },
  "authorization.k8s.io/v1/SubjectAccessReview": {
    metadata: { name: "" },
    spec: { user: "u", resourceAttributes },
  },
  "autoscaling/v1/HorizontalPodAutoscaler": { spec: { scaleTargetRef, maxReplicas: 3 } },
  "autoscaling/v2/HorizontalPodAutoscaler": { spec: { scaleTargetRef, maxReplicas: 3 } },
  "batch/v1/CronJob": { spec: { schedule: "0 * * * *", jobTemplate: { spec: jobSpec } } },
  "batch/v1/Job": [
    { spec: jobSpec },
    {
      spec: {
        ...jobSpec,
        completionMode: "Indexed",
        completions: 2,
        parallelism: 2,
        suspend: true,
      },
    },
  ],
  "certificates.k8s.io/v1/CertificateSigningRequest": {
    spec: { request: btoa(request), signerName: "example.com/s", usages: ["client auth"] },
  },
  "certificates.k8s.io/v1/ClusterTrustBundle": { spec: { trustBundle: testPki().ca } },
  "certificates.k8s.io/v1/PodCertificateRequest": {
    spec: {
      signerName: "example.com/s",
      podName: "p",
      podUID: "p",
      serviceAccountName: "s",
      serviceAccountUID: "s",
      nodeName: "n",
      nodeUID: "n",
      stubPKCS10Request: generateCsr({ commonName: "", organizations: [] }).request.replace(
        /-----.*-----|\n/g,
        "",
      ),
    },
  },
  "coordination.k8s.io/v1/Lease": { spec: { holderIdentity: "h" } },
  "discovery.k8s.io/v1/EndpointSlice": {
    addressType: "IPv4",
    endpoints: [{ addresses: ["192.0.2.1"] }],
    ports: [{ port: 80 }],
  },
  "events.k8s.io/v1/Event": {
    eventTime: "2020-01-01T00:00:00.000000Z",
    reportingController: "example.com/c",
    reportingInstance: "i",
    action: "Test",
    reason: "Tested",
    type: "Normal",
    regarding: pod,
  },
  "example.com/v1/Widget": widget,
  "example.com/v2/Widget": widget,
  "flowcontrol.apiserver.k8s.io/v1/FlowSchema": {
    spec: {
      priorityLevelConfiguration: { name: "global-default" },
      rules: [
        { subjects: [subject], nonResourceRules: [{ verbs: ["get"], nonResourceURLs: ["/a"] }] },
      ],
    },
  },
  "flowcontrol.apiserver.k8s.io/v1/PriorityLevelConfiguration": {
    spec: { type: "Limited", limited: { limitResponse: { type: "Reject" } } },
  },
  "networking.k8s.io/v1/Ingress": {
    spec: {
      rules: [
        {
          http: {
            paths: [
              {
                path: "/",
                pathType: "Prefix",
                backend: { service: { name: "s", port: { number: 80 } } },
              },
            ],
          },
        },
      ],
    },
  },
  "networking.k8s.io/v1/IngressClass": { spec: { controller: "example.com/c" } },
  "networking.k8s.io/v1/NetworkPolicy": {
    spec: {
      podSelector: selector,
      ingress: [{ from: [{ ipBlock: { cidr: "192.0.2.0/24" } }], ports: [{ port: 80 }] }],
    },
  },
  "networking.k8s.io/v1/IPAddress": {
    metadata: { name: "192.0.2.9" },
    spec: { parentRef: { resource: "services", name: "s" } },
  },
  "networking.k8s.io/v1/ServiceCIDR": { spec: { cidrs: ["192.0.2.0/24"] } },
  "node.k8s.io/v1/RuntimeClass": { handler: "h" },
  "policy/v1/PodDisruptionBudget": { spec: { selector, minAvailable: 1 } },
  "rbac.authorization.k8s.io/v1/ClusterRole": { rules },
  "rbac.authorization.k8s.io/v1/ClusterRoleBinding": binding,
  "rbac.authorization.k8s.io/v1/Role": { rules },
  "rbac.authorization.k8s.io/v1/RoleBinding": binding,
  "resource.k8s.io/v1/DeviceClass": { spec: {} },
  "resource.k8s.io/v1/DeviceTaintRule": {
    spec: {
      deviceSelector: { driver: "d.example.com" },
      taint: { key: "a", effect: "NoSchedule" },
    },
  },
  "resource.k8s.io/v1/ResourceClaim": { spec: claimSpec },
  "resource.k8s.io/v1/ResourceClaimTemplate": { spec: { spec: claimSpec } },
  "resource.k8s.io/v1/ResourceSlice": { spec: { ...slice, devices: [{ name: "d" }] } },
  "scheduling.k8s.io/v1/PriorityClass": { value: 1 },
  "storage.k8s.io/v1/CSIDriver": { spec: {} },
  "storage.k8s.io/v1/CSINode": { spec: { drivers: [{ name: "d.example.com", nodeID: "n" }] } },
  "storage.k8s.io/v1/CSIStorageCapacity": { storageClassName: "c" },
  "storage.k8s.io/v1/StorageClass": { provisioner: "example.com/p" },
  "storage.k8s.io/v1/VolumeAttachment": {
    spec: { attacher: "a", nodeName: "n", source: { persistentVolumeName: "v" } },
  },
  "storage.k8s.io/v1/VolumeAttributesClass": {
    driverName: "d.example.com",
    parameters: { a: "b" },
  },
  "storagemigration.k8s.io/v1/StorageVersionMigration": {
    spec: { resource: { group: "example.com", resource: "things" } },
  },
};

const flatClaimSpec = { devices: { requests: [{ name: "r", deviceClassName: "c" }] } };

/** Of the beta versions whose fields differ from those of `v1`. */
export const betaSamples: Readonly<Record<string, object>> = {
  "resource.k8s.io/v1beta1/ResourceClaim": { spec: flatClaimSpec },
  "resource.k8s.io/v1beta1/ResourceClaimTemplate": { spec: { spec: flatClaimSpec } },
  "resource.k8s.io/v1beta1/ResourceSlice": {
    spec: { ...slice, devices: [{ name: "d", basic: {} }] },
  },
};
