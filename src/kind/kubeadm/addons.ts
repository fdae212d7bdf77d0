// The add-ons of kubeadm and kind, each as a list of objects. It does no I/O.
import { encodeYaml } from "../../api/codec/yaml.ts";
import { nthAddressInCidr } from "../../api/rules/ip.ts";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { AGENT_GROUP } from "../../api/rules/node-join.ts";
import { cidrsOf } from "../../cluster/model/dual-stack.ts";
import type { Json } from "../../cluster/model/kubeadm.ts";
import { versionOf } from "../../components/model/features.ts";
import { LOCAL_PATH_ROOT, localPathVolumes } from "../../provisioner/volume-types.ts";
import { PROXY_CONFIG_DIR, proxyConfiguration } from "./documents.ts";
import {
  type AddonComponent,
  BUILT_IN_ANNOTATION,
  imageOf,
  noRequests,
  STORAGE_NAMESPACE,
  SYSTEM_NAMESPACE,
} from "./images.ts";
import type { ControlPlaneHost } from "./node.ts";
import {
  binding,
  configMap,
  configMapReaders,
  group,
  joiningNodes,
  type Manifest,
  role,
  rule,
  type Subject,
} from "./objects.ts";

export const corednsPorts = { dns: 53, health: 8080, ready: 8181 } as const;
export const LOCAL_PATH_CONFIG = "local-path-config";
export const ANY_NODE = "DEFAULT_PATH_FOR_NON_LISTED_NODES";
export const TOKEN_DIR = "/var/run/secrets/kubernetes.io/serviceaccount";

const CONTROL_PLANE_TAINT = "node-role.kubernetes.io/control-plane";

const account = (name: string, namespace = SYSTEM_NAMESPACE): Subject => ({
  kind: "ServiceAccount",
  name,
  namespace,
});

const serviceAccount = ({ name, namespace }: Subject): Manifest => ({
  apiVersion: "v1",
  kind: "ServiceAccount",
  metadata: { name, namespace },
});

const fromField = (name: string, fieldPath: string): Json => ({
  name,
  valueFrom: { fieldRef: { fieldPath } },
});

const kernelMounts = [
  { mountPath: "/run/xtables.lock", name: "xtables-lock" },
  { mountPath: "/lib/modules", name: "lib-modules", readOnly: true },
];
const kernelVolumes = [
  { name: "xtables-lock", hostPath: { path: "/run/xtables.lock", type: "FileOrCreate" } },
  { name: "lib-modules", hostPath: { path: "/lib/modules" } },
];

interface Workload {
  kind: "Deployment" | "DaemonSet";
  name: string;
  component: AddonComponent;
  account: Subject;
  /** Those of the workload and its pods. The first one selects the pods. */
  labels: Record<string, string>;
  spec?: Json;
  container: Json;
  pod: Json;
}

function workload({ cluster }: ControlPlaneHost, w: Workload): Manifest {
  const image = imageOf(w.component, versionOf(cluster));
  return {
    apiVersion: "apps/v1",
    kind: w.kind,
    metadata: { name: w.name, namespace: w.account.namespace, labels: w.labels },
    spec: {
      ...w.spec,
      selector: { matchLabels: Object.fromEntries(Object.entries(w.labels).slice(0, 1)) },
      template: {
        metadata: { labels: w.labels, annotations: { [BUILT_IN_ANNOTATION]: image } },
        spec: {
          containers: [{ name: w.name, image, imagePullPolicy: "IfNotPresent", ...w.container }],
          nodeSelector: { "kubernetes.io/os": "linux" },
          serviceAccountName: w.account.name,
          ...w.pod,
        },
      },
    },
  };
}

export const kubeadmCorefile = (domain: string): string => `.:53 {
    errors
    health {
       lameduck 5s
    }
    ready
    kubernetes ${domain} in-addr.arpa ip6.arpa {
       pods insecure
       fallthrough in-addr.arpa ip6.arpa
       ttl 30
    }
    prometheus :9153
    forward . /etc/resolv.conf {
       max_concurrent 1000
    }
    cache 30 {
       disable success ${domain}
       disable denial ${domain}
    }
    loop
    reload
    loadbalance
}
`;

const dnsPorts = [
  { name: "dns", port: corednsPorts.dns, protocol: "UDP" },
  { name: "dns-tcp", port: corednsPorts.dns, protocol: "TCP" },
  { name: "metrics", port: metricsPorts["kube-dns"], protocol: "TCP" },
];

const corednsContainer: Json = {
  args: ["-conf", "/etc/coredns/Corefile"],
  ports: [
    ...dnsPorts,
    { name: "liveness-probe", port: corednsPorts.health, protocol: "TCP" },
    { name: "readiness-probe", port: corednsPorts.ready, protocol: "TCP" },
  ].map(({ port, ...rest }) => ({ ...rest, containerPort: port })),
  livenessProbe: {
    httpGet: { path: "/health", port: "liveness-probe" },
    initialDelaySeconds: 60,
    timeoutSeconds: 5,
    failureThreshold: 5,
  },
  readinessProbe: { httpGet: { path: "/ready", port: "readiness-probe" } },
  resources: { limits: { memory: "170Mi" }, requests: noRequests },
  securityContext: {
    allowPrivilegeEscalation: false,
    capabilities: { add: ["NET_BIND_SERVICE"], drop: ["ALL"] },
    readOnlyRootFilesystem: true,
  },
  volumeMounts: [{ mountPath: "/etc/coredns", name: "config-volume", readOnly: true }],
};

/** @param keys the keys of the ConfigMap that the pods see as files */
export function corednsObjects(
  host: ControlPlaneHost,
  keys: readonly string[] = ["Corefile"],
): Manifest[] {
  const { clusterDomain, serviceCidr } = host.cluster;
  const coredns = account("coredns");
  const labels = { "k8s-app": "kube-dns" };
  const otherReplicas = {
    labelSelector: { matchExpressions: [{ key: "k8s-app", operator: "In", values: ["kube-dns"] }] },
    topologyKey: "kubernetes.io/hostname",
  };
  return [
    serviceAccount(coredns),
    binding("system:coredns", "system:coredns", [coredns]),
    configMap("coredns", { Corefile: kubeadmCorefile(clusterDomain) }),
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: {
        name: "kube-dns",
        namespace: SYSTEM_NAMESPACE,
        labels: {
          ...labels,
          "kubernetes.io/cluster-service": "true",
          "kubernetes.io/name": "CoreDNS",
        },
        annotations: {
          "prometheus.io/port": String(metricsPorts["kube-dns"]),
          "prometheus.io/scrape": "true",
        },
      },
      spec: {
        clusterIP: nthAddressInCidr(serviceCidr, 10),
        ports: dnsPorts.map((port) => ({ ...port, targetPort: port.port })),
        selector: labels,
      },
    },
    workload(host, {
      kind: "Deployment",
      name: "coredns",
      component: "coredns",
      account: coredns,
      labels,
      spec: { replicas: 2, strategy: { rollingUpdate: { maxUnavailable: 1 } } },
      container: corednsContainer,
      pod: {
        affinity: {
          podAntiAffinity: {
            preferredDuringSchedulingIgnoredDuringExecution: [
              { weight: 100, podAffinityTerm: otherReplicas },
            ],
          },
        },
        dnsPolicy: "Default",
        priorityClassName: "system-cluster-critical",
        tolerations: [
          { key: "CriticalAddonsOnly", operator: "Exists" },
          { key: CONTROL_PLANE_TAINT, effect: "NoSchedule" },
        ],
        volumes: [
          {
            name: "config-volume",
            configMap: { name: "coredns", items: keys.map((key) => ({ key, path: key })) },
          },
        ],
      },
    }),
  ];
}

/** @param args those of the ClusterSpec, which the configuration file does not have */
export function proxyObjects(host: ControlPlaneHost, args: readonly string[]): Manifest[] {
  const proxy = account("kube-proxy");
  const cluster = {
    "certificate-authority": `${TOKEN_DIR}/ca.crt`,
    server: `https://${host.endpoint}`,
  };
  const kubeconfig = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "default", cluster }],
    contexts: [
      { name: "default", context: { cluster: "default", namespace: "default", user: "default" } },
    ],
    "current-context": "default",
    users: [{ name: "default", user: { tokenFile: `${TOKEN_DIR}/token` } }],
  };
  const files = configMap("kube-proxy", {
    "config.conf": encodeYaml(proxyConfiguration(host.cluster)),
    "kubeconfig.conf": encodeYaml(kubeconfig),
  });
  return [
    serviceAccount(proxy),
    binding("kubeadm:node-proxier", "system:node-proxier", [proxy]),
    { ...files, metadata: { ...files.metadata, labels: { app: "kube-proxy" } } },
    ...configMapReaders("kube-proxy", "kube-proxy", [joiningNodes]),
    workload(host, {
      kind: "DaemonSet",
      name: "kube-proxy",
      component: "kube-proxy",
      account: proxy,
      labels: { "k8s-app": "kube-proxy" },
      container: {
        command: [
          "/usr/local/bin/kube-proxy",
          `--config=${PROXY_CONFIG_DIR}/config.conf`,
          "--hostname-override=$(NODE_NAME)",
          ...args.map((argument) => `--${argument}`),
        ],
        env: [fromField("NODE_NAME", "spec.nodeName")],
        securityContext: { privileged: true },
        volumeMounts: [{ mountPath: PROXY_CONFIG_DIR, name: "kube-proxy" }, ...kernelMounts],
      },
      pod: {
        hostNetwork: true,
        priorityClassName: "system-node-critical",
        tolerations: [{ operator: "Exists" }],
        volumes: [{ name: "kube-proxy", configMap: { name: "kube-proxy" } }, ...kernelVolumes],
      },
    }),
  ];
}

export function kindnetObjects(host: ControlPlaneHost): Manifest[] {
  const kindnet = account("kindnet");
  return [
    serviceAccount(kindnet),
    role("kindnet", [
      rule("list watch", "", "nodes pods namespaces"),
      rule("list watch", "networking.k8s.io", "networkpolicies"),
    ]),
    binding("kindnet", "kindnet", [kindnet]),
    workload(host, {
      kind: "DaemonSet",
      name: "kindnet",
      component: "kindnetd",
      account: kindnet,
      labels: { app: "kindnet", "k8s-app": "kindnet", tier: "node" },
      container: {
        name: "kindnet-cni",
        env: [
          fromField("HOST_IP", "status.hostIP"),
          fromField("POD_IP", "status.podIP"),
          { name: "POD_SUBNET", value: cidrsOf(host.cluster, "podCidr").join() },
          { name: "CONTROL_PLANE_ENDPOINT", value: host.endpoint },
        ],
        resources: { requests: noRequests, limits: { cpu: "100m", memory: "50Mi" } },
        securityContext: { privileged: false, capabilities: { add: ["NET_RAW", "NET_ADMIN"] } },
        volumeMounts: [{ mountPath: "/etc/cni/net.d", name: "cni-cfg" }, ...kernelMounts],
      },
      pod: {
        hostNetwork: true,
        tolerations: [{ operator: "Exists" }],
        volumes: [{ name: "cni-cfg", hostPath: { path: "/etc/cni/net.d" } }, ...kernelVolumes],
      },
    }),
  ];
}

export function storageObjects(host: ControlPlaneHost): Manifest[] {
  const provisioner = account("local-path-provisioner-service-account", STORAGE_NAMESPACE);
  const config = { nodePathMap: [{ node: ANY_NODE, paths: [LOCAL_PATH_ROOT] }] };
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: STORAGE_NAMESPACE } },
    serviceAccount(provisioner),
    role("local-path-provisioner-role", [
      rule("get list watch", "", "nodes persistentvolumeclaims configmaps"),
      rule("*", "", "endpoints persistentvolumes pods"),
      rule("create patch", "", "events"),
      rule("get list watch", "storage.k8s.io", "storageclasses"),
    ]),
    binding("local-path-provisioner-bind", "local-path-provisioner-role", [provisioner]),
    configMap(
      LOCAL_PATH_CONFIG,
      { "config.json": JSON.stringify(config, undefined, 2) },
      STORAGE_NAMESPACE,
    ),
    // Each node makes its own directories, where the original sends a helper pod.
    ...configMapReaders("kubun:local-path-config-reader", LOCAL_PATH_CONFIG, [group(AGENT_GROUP)], {
      namespace: STORAGE_NAMESPACE,
      verbs: "get list watch",
    }),
    {
      apiVersion: "storage.k8s.io/v1",
      kind: "StorageClass",
      metadata: {
        name: "standard",
        annotations: { "storageclass.kubernetes.io/is-default-class": "true" },
      },
      provisioner: localPathVolumes.provisioner,
      reclaimPolicy: "Delete",
      volumeBindingMode: "WaitForFirstConsumer",
    },
    workload(host, {
      kind: "Deployment",
      name: "local-path-provisioner",
      component: "local-path-provisioner",
      account: provisioner,
      labels: { app: "local-path-provisioner" },
      spec: { replicas: 1 },
      container: {
        command: ["local-path-provisioner", "start", "--config", "/etc/config/config.json"],
        env: [fromField("POD_NAMESPACE", "metadata.namespace")],
        volumeMounts: [{ mountPath: "/etc/config/", name: "config-volume" }],
      },
      pod: {
        tolerations: [{ key: CONTROL_PLANE_TAINT, operator: "Equal", effect: "NoSchedule" }],
        volumes: [{ name: "config-volume", configMap: { name: LOCAL_PATH_CONFIG } }],
      },
    }),
  ];
}
