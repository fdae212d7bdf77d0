// The large objects of the benchmark: a pod with many variables, and a set of alerting rules.

const times = <T>(length: number, make: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i));

/** Sixteen hex digits, so that values do not compress better than real ones. */
const digest = (text: string): string => Bun.hash(text).toString(16).padStart(16, "0");

const containerNames = times(5, (i) => `service-${i}`);

const container = (name: string, i: number) => ({
  name,
  image: `registry.example.com/shop/${name}:1.2.3`,
  ports: [{ name: `http-${i}`, containerPort: 8080 + i }],
  env: times(30, (n) => ({
    name: `SHOP_BACKEND_${i}_SETTING_${n}`,
    value: `https://backend-${n}.shop.example.com/tenants/${digest(`${name}/${n}`)}/settings`,
  })),
  resources: { requests: { cpu: "100m", memory: "128Mi" }, limits: { memory: "256Mi" } },
  readinessProbe: { httpGet: { path: "/healthz", port: `http-${i}` } },
  volumeMounts: [{ name: "config", mountPath: "/etc/shop" }],
});

export const heavyPod = (name: string) => ({
  kind: "Pod",
  apiVersion: "v1",
  metadata: { name, labels: { app: "shop", tier: "web" } },
  spec: {
    nodeName: "node-0",
    containers: containerNames.map(container),
    volumes: [{ name: "config", configMap: { name: "shop" } }],
  },
});

const STARTED_AT = "2026-01-01T00:00:00Z";

/** What a kubelet reports once all containers run. */
export const runningStatus = {
  phase: "Running",
  hostIP: "192.0.2.1",
  podIP: "10.244.0.2",
  startTime: STARTED_AT,
  conditions: ["Initialized", "Ready", "ContainersReady", "PodScheduled"].map((type) => ({
    type,
    status: "True",
    lastTransitionTime: STARTED_AT,
  })),
  containerStatuses: containerNames.map((name) => ({
    name,
    ready: true,
    started: true,
    restartCount: 0,
    image: `registry.example.com/shop/${name}:1.2.3`,
    imageID: `registry.example.com/shop/${name}@sha256:${digest(name).repeat(4)}`,
    containerID: `containerd://${digest(`${name}/id`).repeat(4)}`,
    state: { running: { startedAt: STARTED_AT } },
  })),
};

const GROUPS = 14;
const RULES_IN_GROUP = 20;

const rule = (group: number, i: number) => ({
  alert: `Service${group}Errors${i}`,
  expr: `sum by (pod) (rate(http_requests_total{job="service-${group}",route="${digest(`${group}/${i}`)}",code=~"5.."}[5m])) > 0.05`,
  for: "10m",
  labels: { team: `team-${group}` },
  annotations: {
    summary: `Route ${i} of service ${group} fails too many requests`,
    runbook: `https://runbooks.example.com/service-${group}/${i}`,
  },
});

/** @param firstWait the one field that differs between versions */
export function ruleSet(name: string, firstWait = "10m") {
  const groups = times(GROUPS, (group) => ({
    name: `service-${group}`,
    rules: times(RULES_IN_GROUP, (i) => rule(group, i)),
  }));
  groups[0]!.rules[0]!.for = firstWait;
  return { kind: "RuleSet", apiVersion: "example.com/v1", metadata: { name }, spec: { groups } };
}

/** Has a key for each rule of a set, and is stored with as many bytes. */
export const heavyConfigMap = (name: string) => ({
  kind: "ConfigMap",
  apiVersion: "v1",
  metadata: { name },
  data: Object.fromEntries(
    times(GROUPS * RULES_IN_GROUP, (i) => [`rule-${i}`, JSON.stringify(rule(0, i)).padEnd(430)]),
  ),
});

const duration = { type: "string", maxLength: 16, pattern: "^[0-9]+(ms|s|m|h)$" };
const strings = {
  type: "object",
  maxProperties: 16,
  additionalProperties: { type: "string", maxLength: 1024 },
};
const keyedList = (key: string, maxItems: number, items: object) => ({
  type: "array",
  maxItems,
  "x-kubernetes-list-type": "map",
  "x-kubernetes-list-map-keys": [key],
  items,
});
const validations = (...rules: string[]) => ({
  "x-kubernetes-validations": rules.map((rule) => ({ rule })),
});

const ruleSchema = {
  type: "object",
  required: ["alert", "expr"],
  ...validations(
    "self.severity != 'critical' || has(self.annotations)",
    "!has(self.labels) || !('alertname' in self.labels)",
  ),
  properties: {
    alert: { type: "string", maxLength: 63, pattern: "^[A-Z][A-Za-z0-9]*$" },
    expr: { type: "string", minLength: 1, maxLength: 4096 },
    for: duration,
    severity: { type: "string", enum: ["info", "warning", "critical"], default: "warning" },
    labels: strings,
    annotations: strings,
  },
};

const groupSchema = {
  type: "object",
  required: ["name", "rules"],
  ...validations("duration(self.interval) >= duration('5s')"),
  properties: {
    name: { type: "string", maxLength: 63, pattern: "^[a-z][a-z0-9-]*$" },
    interval: { ...duration, default: "30s" },
    rules: keyedList("alert", 100, ruleSchema),
  },
};

const ruleSetSchema = {
  type: "object",
  properties: {
    spec: {
      type: "object",
      required: ["groups"],
      ...validations("self.groups.all(g, g.rules.size() > 0)"),
      properties: { groups: keyedList("name", 50, groupSchema) },
    },
    status: { type: "object", properties: { observedGeneration: { type: "integer" } } },
  },
};

export const ruleSetDefinition = {
  metadata: { name: "rulesets.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { kind: "RuleSet", plural: "rulesets" },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        subresources: { status: {} },
        schema: { openAPIV3Schema: ruleSetSchema },
      },
    ],
  },
};
