// The objects of the benchmark, as large as those of an ordinary application.

const container = (name: string, port: number) => ({
  name,
  image: `registry.example.com/shop/${name}:1.2.3`,
  ports: [{ name, containerPort: port }],
  env: [
    ...Array.from({ length: 9 }, (_, i) => ({
      name: `SHOP_SETTING_${i}`,
      value: `value-of-${name}-${i}`,
    })),
    { name: "POD_IP", valueFrom: { fieldRef: { fieldPath: "status.podIP" } } },
  ],
  resources: { requests: { cpu: "100m", memory: "128Mi" }, limits: { memory: "256Mi" } },
  readinessProbe: { httpGet: { path: "/healthz", port: name } },
  volumeMounts: [{ name: "config", mountPath: "/etc/shop" }],
});

const labels = { app: "shop", tier: "web" };
const podSpec = {
  containers: [container("web", 8080), container("proxy", 8443)],
  volumes: [{ name: "config", configMap: { name: "shop" } }],
};

export const pod = (name: string, nodeName?: string) => ({
  kind: "Pod",
  apiVersion: "v1",
  metadata: { name, labels, annotations: { "example.com/build": "1" } },
  spec: { ...podSpec, nodeName },
});

export const deployment = (name: string, replicas: number) => ({
  kind: "Deployment",
  apiVersion: "apps/v1",
  metadata: { name, labels },
  spec: {
    replicas,
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: podSpec },
  },
});

export const configMap = (name: string, value: string) => ({
  kind: "ConfigMap",
  apiVersion: "v1",
  metadata: { name, labels },
  data: { value, text: "x".repeat(200) },
});

export const database = (name: string) => ({
  kind: "Database",
  apiVersion: "example.com/v1",
  metadata: { name, labels },
  spec: {
    engine: "postgres",
    maxReplicas: 5,
    parameters: { max_connections: "200", shared_buffers: "1GB" },
    users: [{ name: "shop", role: "owner" }, { name: "reports" }, { name: "backup" }],
  },
});

/** With defaults, a pattern, a map list and a CEL rule. */
const databaseSpec = {
  type: "object",
  required: ["engine"],
  "x-kubernetes-validations": [{ rule: "self.minReplicas <= self.maxReplicas" }],
  properties: {
    engine: { type: "string", enum: ["postgres", "mysql"] },
    minReplicas: { type: "integer", minimum: 1, default: 1 },
    maxReplicas: { type: "integer", default: 3 },
    parameters: { type: "object", additionalProperties: { type: "string" } },
    users: {
      type: "array",
      "x-kubernetes-list-type": "map",
      "x-kubernetes-list-map-keys": ["name"],
      items: {
        type: "object",
        required: ["name"],
        properties: {
          name: { type: "string", pattern: "^[a-z]+$" },
          role: { type: "string", default: "reader" },
        },
      },
    },
  },
};

export const databaseDefinition = {
  metadata: { name: "databases.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { kind: "Database", plural: "databases" },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: "object", properties: { spec: databaseSpec } } },
      },
    ],
  },
};

export const role = {
  metadata: { name: "operator" },
  rules: [
    {
      apiGroups: ["", "apps", "example.com"],
      resources: [
        "pods",
        "pods/status",
        "configmaps",
        "deployments",
        "databases",
        "rulesets",
        "rulesets/status",
      ],
      verbs: ["get", "list", "watch", "create", "update", "patch", "delete"],
    },
  ],
};

export const roleBinding = (namespace: string) => ({
  metadata: { name: "operator" },
  roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "operator" },
  subjects: [{ kind: "ServiceAccount", name: "default", namespace }],
});
