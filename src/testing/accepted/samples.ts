// Ordinary objects of every kind that a node or an add-on reads. Mutations start from these.
import { address, cidr, type ValueSource } from "./values.ts";

/** What a sample can refer to. */
export interface Scene extends ValueSource {
  namespace: string;
  /** The name of one of the cluster's nodes. */
  node(): string;
  /** The name of an earlier object of this kind. */
  named(kind: string): string;
}

// biome-ignore lint/suspicious/noExplicitAny: mutations leave no type intact.
export type Draft = any;

export interface KindSamples {
  apiVersion: string;
  kind: string;
  /** How often it is chosen. Default: 1. */
  weight?: number;
  /** Names with which an object configures the whole cluster. */
  settingNames?: readonly string[];
  sample(scene: Scene): Draft;
  /**
   * Keeps an object from doing what it says to other applications or to the machine, as a policy
   * for all pods or a privileged pod would.
   */
  confine?(object: Draft, scene: Scene): void;
}

const labels = ({ random }: Scene) => ({ app: random.pick(["a", "b"]) });
const selector = (scene: Scene) => ({ matchLabels: labels(scene) });
const protocol = ({ random }: Scene): string => random.pick(["TCP", "TCP", "UDP"]);
const some = ({ random }: Scene, probability: number, fields: object): object =>
  Object.fromEntries(Object.entries(fields).filter(() => random.chance(probability)));
const keepOnly = (object: Draft, fields: RegExp): void => {
  for (const name of Object.keys(object)) if (!fields.test(name)) delete object[name];
};
const ownNamespace = ({ namespace }: Scene) => ({
  matchLabels: { "kubernetes.io/metadata.name": namespace },
});

/** No Node has this name, so that the pod's status is what the test writes. */
const NO_NODE = "nowhere";

function service(scene: Scene): Draft {
  const { random } = scene;
  const type = random.pick(["ClusterIP", "ClusterIP", "NodePort", "LoadBalancer", "ExternalName"]);
  const ports = [
    { name: "http", port: random.pick([53, 80, 443]), targetPort: "http" },
    { name: "dns", port: 53, protocol: "UDP" },
  ];
  const spec = {
    type,
    ports,
    ...some(scene, 0.25, {
      selector: labels(scene),
      sessionAffinity: "ClientIP",
      internalTrafficPolicy: "Local",
      externalIPs: [address(scene)],
    }),
    ...(type === "ClusterIP" && some(scene, 0.3, { clusterIP: "None" })),
    ...(type === "ExternalName" && { externalName: "a.example.com" }),
  };
  const metadata = {
    annotations: some(scene, 0.1, {
      "kubun.dev/load-balancing": "maglev",
      "service.kubernetes.io/topology-mode": "Auto",
      "projectcalico.org/loadBalancerIPs": '["192.0.2.7"]',
    }),
  };
  if (type !== "LoadBalancer") return { metadata, spec };
  const limits = {
    externalTrafficPolicy: "Local",
    loadBalancerSourceRanges: [cidr(scene), cidr(scene)],
  };
  return {
    metadata,
    spec: { ...spec, ...some(scene, 0.5, limits) },
    status: { loadBalancer: { ingress: [{ ip: address(scene) }] } },
  };
}

function endpointSlice(scene: Scene): Draft {
  const ip = address(scene);
  const endpoint = (addresses: string[]) => ({
    addresses,
    conditions: { ready: true },
    ...some(scene, 0.4, { nodeName: scene.node(), hostname: "a" }),
  });
  return {
    metadata: { labels: { "kubernetes.io/service-name": scene.named("Service") } },
    addressType: ip.includes(":") ? "IPv6" : "IPv4",
    endpoints: [endpoint([ip]), endpoint([ip.includes(":") ? "2001:db8::99" : "192.0.2.99"])],
    ports: [
      { name: "http", port: 8080 },
      { name: "dns", port: 53, protocol: "UDP" },
    ],
  };
}

function pod(scene: Scene): Draft {
  const ip = address({ ...scene, sharedAddresses: [] });
  const container = { name: "a", image: "a", ports: [{ name: "http", containerPort: 8080 }] };
  const metadata = {
    labels: labels(scene),
    annotations: some(scene, 0.1, {
      "cni.projectcalico.org/hwAddr": "02:00:00:00:00:01",
      "cni.projectcalico.org/ipAddrs": `["${ip}"]`,
      "kubernetes.io/ingress-bandwidth": "1M",
    }),
  };
  const volumes = [
    { name: "a", configMap: { name: scene.named("ConfigMap") } },
    { name: "b", secret: { secretName: scene.named("Secret") } },
    { name: "c", emptyDir: {} },
  ];
  if (scene.random.chance(0.03)) {
    const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));
    const readinessProbe = { tcpSocket: { port: "http" }, periodSeconds: 10 };
    const containers = [{ ...container, volumeMounts, readinessProbe }];
    return { metadata, spec: { nodeName: scene.node(), containers, volumes, hostname: "a" } };
  }
  const conditions = [{ type: "Ready", status: "True" }];
  return {
    metadata,
    spec: { nodeName: NO_NODE, containers: [container], hostname: "a", subdomain: "a" },
    status: { phase: "Running", podIPs: [{ ip }], conditions },
  };
}

/** The image of the pods that run. */
export const POD_IMAGE = "kubun.dev/box:local";

function confinePod({ spec }: Draft): void {
  spec.nodeName ||= NO_NODE;
  spec.terminationGracePeriodSeconds = 0;
  if (spec.nodeName === NO_NODE) return;
  for (const field of ["hostPID", "hostIPC", "resources", "overhead"]) delete spec[field];
  for (const volume of spec.volumes ?? [])
    keepOnly(volume, /^(name|configMap|secret|emptyDir|projected|downwardAPI)$/);
  for (const container of [...(spec.containers ?? []), ...(spec.initContainers ?? [])]) {
    delete container.securityContext?.privileged;
    delete container.resources;
    Object.assign(container, { image: POD_IMAGE, command: ["sleep", "1000"], args: [] });
  }
}

function node(scene: Scene): Draft {
  const ip = address(scene);
  const annotations = {
    "flannel.alpha.coreos.com/kube-subnet-manager": "true",
    "flannel.alpha.coreos.com/backend-type": scene.random.pick(["vxlan", "host-gw", "udp"]),
    "flannel.alpha.coreos.com/backend-data": '{"VNI":1,"VtepMAC":"02:00:00:00:00:01"}',
    "flannel.alpha.coreos.com/public-ip": ip,
    "projectcalico.org/IPv4Address": `${ip}/24`,
    "projectcalico.org/IPv4VXLANTunnelAddr": address(scene),
    "projectcalico.org/ASNumber": "64512",
    "kubun.dev/machine-address": ip,
  };
  return {
    metadata: { annotations },
    spec: some(scene, 0.5, { podCIDRs: [cidr(scene)] }),
    status: {
      addresses: [{ type: "InternalIP", address: ip }],
      daemonEndpoints: { kubeletEndpoint: { Port: 10_250 } },
    },
  };
}

function networkPolicy(scene: Scene): Draft {
  const peers = () => [
    { podSelector: selector(scene), ...some(scene, 0.5, { namespaceSelector: {} }) },
    { ipBlock: { cidr: cidr(scene) } },
    { ipBlock: { cidr: "203.0.113.0/24", except: ["203.0.113.128/25"] } },
  ];
  const ports = () => [{ port: "http" }, { port: 80, endPort: 90, protocol: protocol(scene) }];
  return {
    spec: {
      podSelector: selector(scene),
      ingress: [{ from: peers(), ports: ports() }],
      egress: [{ to: peers(), ports: ports() }],
    },
  };
}

const nginxAnnotations = {
  affinity: "cookie",
  "session-cookie-name": "a",
  "session-cookie-max-age": "60",
  "app-root": "/a",
  "auth-type": "basic",
  "auth-secret": "o0",
  "auth-url": "http://a.example.com/$host",
  "backend-protocol": "HTTPS",
  canary: "true",
  "canary-weight": "50",
  "canary-by-header": "a",
  "canary-by-header-pattern": "a+",
  "enable-cors": "true",
  "cors-allow-origin": "https://*.example.com",
  "limit-rps": "5",
  "permanent-redirect": "https://a.example.com",
  "proxy-body-size": "1m",
  "proxy-read-timeout": "60",
  "rewrite-target": "/$1",
  "upstream-hash-by": "$request_uri",
  "upstream-vhost": "a.example.com",
  "use-regex": "true",
  "whitelist-source-range": "203.0.113.0/24",
};

function ingress(scene: Scene): Draft {
  const host = `${scene.random.pick(["a", "b", "*"])}.example.com`;
  const backend = { service: { name: scene.named("Service"), port: { name: "http" } } };
  const paths = [{ path: "/a", pathType: "ImplementationSpecific", backend }];
  const annotations = Object.entries(some(scene, 0.15, nginxAnnotations)).map(([key, value]) => [
    `nginx.ingress.kubernetes.io/${key}`,
    value,
  ]);
  return {
    metadata: { annotations: Object.fromEntries(annotations) },
    spec: {
      ingressClassName: "kubun",
      rules: [{ host, http: { paths } }],
      ...some(scene, 0.3, {
        defaultBackend: backend,
        tls: [{ hosts: [host], secretName: scene.named("Secret") }],
      }),
    },
  };
}

function route(scene: Scene, match: object, filter: object): Draft {
  const backendRefs = [{ name: scene.named("Service"), port: 80, weight: 1 }];
  return {
    spec: {
      parentRefs: [{ name: scene.named("Gateway") }],
      hostnames: ["a.example.com"],
      rules: [{ matches: [match], filters: [filter], backendRefs }],
    },
  };
}

const headers = [{ type: "RegularExpression", name: "a", value: "a" }];
const setHeader = {
  type: "RequestHeaderModifier",
  requestHeaderModifier: { set: [{ name: "a", value: "a" }] },
};

function calicoPolicy(scene: Scene): Draft {
  const { random } = scene;
  const services = { name: scene.named("Service"), namespace: scene.namespace };
  const rule = () => ({
    action: random.pick(["Allow", "Deny", "Log", "Pass"]),
    ...random.pick<object>([
      { protocol: protocol(scene), destination: { ports: [80, "80:90", "http"], notPorts: [85] } },
      { source: { nets: [cidr(scene)] }, destination: { selector: "has(app)" } },
      { source: { notSelector: "app == 'a'", serviceAccounts: { names: ["default"] } } },
      { protocol: "ICMP", icmp: { type: 8, code: 0 }, notICMP: { type: 3, code: 1 } },
      { notProtocol: 6, destination: { notNets: ["203.0.113.0/25"] } },
    ]),
  });
  return {
    spec: {
      order: 1,
      selector: "app == 'a'",
      ingress: [rule(), rule()],
      egress: [rule(), { action: "Allow", destination: { services } }],
      ...some(scene, 0.3, { tier: scene.named("Tier") }),
    },
  };
}

function confineGlobalPolicy({ spec }: Draft, { namespace }: Scene): void {
  spec.namespaceSelector = `projectcalico.org/name == '${namespace}'`;
}

const networkSet = (scene: Scene): Draft => ({
  metadata: { labels: labels(scene) },
  spec: { nets: [cidr(scene), cidr(scene), address(scene)] },
});

const ofVersion = (apiVersion: string, rows: Omit<KindSamples, "apiVersion">[]): KindSamples[] =>
  rows.map((row) => ({ apiVersion, ...row }));

const storage = { storage: "1Mi" };
const accessModes = ["ReadWriteOnce"];
const settingNames = ["default"];

export const kindSamples: readonly KindSamples[] = [
  ...ofVersion("v1", [
    { kind: "Service", weight: 16, sample: service },
    { kind: "Pod", weight: 10, sample: pod, confine: confinePod },
    {
      kind: "Endpoints",
      weight: 2,
      sample: (scene) => ({
        metadata: { name: scene.named("Service") },
        subsets: [{ addresses: [{ ip: address(scene) }], ports: [{ name: "http", port: 8080 }] }],
      }),
    },
    {
      kind: "Node",
      sample: node,
      confine(object) {
        object.spec = { ...object.spec, unschedulable: true };
      },
    },
    { kind: "Namespace", sample: (scene) => ({ metadata: { labels: labels(scene) } }) },
    { kind: "ServiceAccount", sample: (scene) => ({ metadata: { labels: labels(scene) } }) },
    { kind: "ConfigMap", sample: () => ({ data: { a: "a" }, binaryData: { b: "Yg==" } }) },
    {
      kind: "Secret",
      weight: 2,
      sample: () => ({ data: { "tls.crt": "Yg==", "tls.key": "Yg==", auth: "YTpi" } }),
    },
    {
      kind: "PersistentVolumeClaim",
      sample: () => ({ spec: { accessModes, resources: { requests: storage } } }),
    },
    {
      kind: "PersistentVolume",
      sample: () => ({
        spec: { accessModes, capacity: storage, csi: { driver: "a", volumeHandle: "a" } },
      }),
      confine: ({ spec }) =>
        keepOnly(spec, /^(accessModes|capacity|csi|claimRef|nodeAffinity|storageClassName)$/),
    },
  ]),
  { apiVersion: "discovery.k8s.io/v1", kind: "EndpointSlice", weight: 20, sample: endpointSlice },
  ...ofVersion("networking.k8s.io/v1", [
    { kind: "NetworkPolicy", weight: 8, sample: networkPolicy },
    { kind: "Ingress", weight: 8, sample: ingress },
    { kind: "IngressClass", sample: () => ({ spec: { controller: "kubun.dev/gateway" } }) },
    { kind: "ServiceCIDR", sample: (scene) => ({ spec: { cidrs: [cidr(scene)] } }) },
  ]),
  ...ofVersion("storage.k8s.io/v1", [
    { kind: "StorageClass", sample: () => ({ provisioner: "a", parameters: { a: "a" } }) },
    { kind: "CSIDriver", sample: () => ({ spec: { attachRequired: false } }) },
  ]),
  { apiVersion: "node.k8s.io/v1", kind: "RuntimeClass", sample: () => ({ handler: "a" }) },
  ...ofVersion("gateway.networking.k8s.io/v1", [
    { kind: "GatewayClass", sample: () => ({ spec: { controllerName: "kubun.dev/gateway" } }) },
    {
      kind: "Gateway",
      weight: 2,
      sample: (scene) => {
        const tls = { certificateRefs: [{ name: scene.named("Secret") }] };
        const listeners = [
          { name: "a", port: 80, protocol: "HTTP", hostname: "*.example.com" },
          { name: "b", port: 443, protocol: "HTTPS", tls },
        ];
        return { spec: { gatewayClassName: "kubun", listeners } };
      },
    },
    {
      kind: "HTTPRoute",
      weight: 4,
      sample: (scene) =>
        route(scene, { path: { type: "RegularExpression", value: "/a" }, headers }, setHeader),
    },
    {
      kind: "GRPCRoute",
      sample: (scene) => route(scene, { method: { service: "a" }, headers }, setHeader),
    },
    {
      kind: "ReferenceGrant",
      sample: ({ namespace }) => ({
        spec: {
          from: [{ group: "gateway.networking.k8s.io", kind: "HTTPRoute", namespace }],
          to: [{ group: "", kind: "Service" }],
        },
      }),
    },
  ]),
  {
    apiVersion: "policy.networking.k8s.io/v1alpha2",
    kind: "ClusterNetworkPolicy",
    weight: 2,
    sample: (scene) => {
      const protocols = [
        { tcp: { destinationPort: { range: { start: 80, end: 90 } } } },
        { destinationNamedPort: "http" },
      ];
      const from = [{ pods: { podSelector: selector(scene) } }];
      return {
        spec: {
          tier: "Admin",
          priority: 1,
          subject: { namespaces: {} },
          ingress: [{ action: "Deny", from, protocols }],
          egress: [{ action: "Pass", to: [{ networks: [cidr(scene)] }] }],
        },
      };
    },
    confine({ spec }, scene) {
      spec.subject = { namespaces: ownNamespace(scene) };
    },
  },
  ...ofVersion("projectcalico.org/v3", [
    { kind: "NetworkPolicy", weight: 6, sample: calicoPolicy },
    { kind: "GlobalNetworkPolicy", weight: 4, sample: calicoPolicy, confine: confineGlobalPolicy },
    { kind: "StagedNetworkPolicy", sample: calicoPolicy },
    { kind: "StagedGlobalNetworkPolicy", sample: calicoPolicy },
    { kind: "StagedKubernetesNetworkPolicy", sample: networkPolicy },
    { kind: "NetworkSet", sample: networkSet },
    { kind: "GlobalNetworkSet", sample: networkSet },
    { kind: "Tier", sample: () => ({ spec: { order: 1, defaultAction: "Pass" } }) },
    {
      kind: "HostEndpoint",
      weight: 2,
      sample: (scene) => ({
        metadata: { labels: labels(scene) },
        spec: {
          node: scene.node(),
          interfaceName: `odd${scene.random.below(3)}`,
          expectedIPs: [address(scene)],
          ports: [{ name: "http", protocol: "TCP", port: 80 }],
        },
      }),
      confine({ spec }) {
        if (!spec.interfaceName || spec.interfaceName === "*") spec.interfaceName = "odd0";
      },
    },
    {
      kind: "FelixConfiguration",
      settingNames,
      sample: (scene) => ({
        spec: {
          failsafeInboundHostPorts: [{ protocol: "TCP", port: 22, net: cidr(scene) }],
          allowVXLANPacketsFromWorkloads: false,
          vxlanPort: 4789,
          interfacePrefix: "cali",
        },
      }),
      confine: ({ spec }) => delete spec.nodeSelector,
    },
    {
      kind: "BGPConfiguration",
      settingNames,
      sample: (scene) => ({
        spec: {
          asNumber: 64_512,
          communities: [{ name: "a", value: "1:1" }],
          prefixAdvertisements: [{ cidr: cidr(scene), communities: ["a"] }],
          serviceExternalIPs: [{ cidr: cidr(scene) }],
          serviceLoadBalancerIPs: [{ cidr: cidr(scene) }],
        },
      }),
    },
    {
      kind: "BGPPeer",
      sample: (scene) => ({
        spec: {
          peerIP: address(scene),
          asNumber: 64_513,
          keepaliveTime: "30s",
          filters: [scene.named("BGPFilter")],
        },
      }),
      confine: ({ spec }) => delete spec.peerSelector,
    },
    {
      kind: "BGPFilter",
      sample: (scene) => ({
        spec: { exportV4: [{ action: "Reject", matchOperator: "In", cidr: cidr(scene) }] },
      }),
    },
    {
      kind: "BFDConfiguration",
      sample: () => ({
        spec: { interfaces: [{ matchPattern: "odd*", minimumSendInterval: "1s", multiplier: 3 }] },
      }),
    },
    {
      kind: "IPPool",
      sample: (scene) => ({ spec: { cidr: cidr(scene), natOutgoing: true } }),
      confine({ spec }) {
        spec.assignmentMode = "Manual";
      },
    },
    { kind: "IPReservation", sample: (scene) => ({ spec: { reservedCIDRs: [cidr(scene)] } }) },
    {
      kind: "IPAMBlock",
      sample: (scene) => ({
        spec: {
          cidr: cidr(scene),
          affinity: `host:${scene.node()}`,
          strictAffinity: false,
          allocations: [0, null],
          unallocated: [1],
          attributes: [{ handle_id: "a", secondary: { node: scene.node() } }],
        },
      }),
    },
    {
      kind: "BlockAffinity",
      sample: (scene) => ({
        spec: { cidr: cidr(scene), node: scene.node(), state: "confirmed", deleted: false },
      }),
    },
    {
      kind: "IPAMHandle",
      sample: (scene) => ({ spec: { handleID: "a", block: { [cidr(scene)]: 1 } } }),
    },
    { kind: "IPAMConfiguration", settingNames, sample: () => ({ spec: { maxBlocksPerHost: 0 } }) },
    {
      kind: "ClusterInformation",
      settingNames,
      sample: () => ({ spec: { datastoreReady: true } }),
    },
    {
      kind: "KubeControllersConfiguration",
      settingNames,
      sample: () => ({ spec: { controllers: {} } }),
    },
    {
      kind: "CalicoNodeStatus",
      sample: (scene) => ({
        spec: { node: scene.node(), classes: ["Agent", "BGP"], updatePeriodSeconds: 60 },
      }),
    },
  ]),
];
