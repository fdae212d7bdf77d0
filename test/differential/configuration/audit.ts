// What the audit log and the audit webhook get for each verb, at each level.
import { types } from "../../../src/apiserver/testing/raw-requests.ts";
import type { Probe, Scenario, Side } from "./side.ts";
import { configOf, type Flags } from "./site.ts";
import { tokenOf } from "./webhooks.ts";

const levels = ["Metadata", "Request", "RequestResponse"];

const rules = [
  { level: "None", users: ["system:apiserver"] },
  { level: "None", nonResourceURLs: ["/readyz*"] },
  { level: "None", resources: [{ resources: ["secrets"], resourceNames: ["hidden"] }] },
  { level: "None", resources: [{ group: "authorization.k8s.io" }] },
  {
    level: "Metadata",
    resources: [{ group: "apps", resources: ["*/status"] }, { resources: ["nodes/*"] }],
    omitStages: ["RequestReceived"],
  },
  { level: "Request", namespaces: [""], verbs: ["list"] },
  ...levels.map((level) => ({ level, userGroups: [level] })),
  { level: "Metadata", omitStages: ["RequestReceived"] },
];

export const auditFlags = ({ auditLog, webhooks }: Side): Flags => ({
  "audit-policy-file": configOf("Policy", { rules }),
  "audit-log-path": auditLog,
  "audit-log-version": "audit.k8s.io/v1",
  "audit-log-truncate-enabled": true,
  "audit-log-truncate-max-event-size": 8000,
  "audit-webhook-config-file": webhooks.kubeconfig("audit"),
  "audit-webhook-mode": "blocking",
  "audit-webhook-truncate-enabled": true,
  "audit-webhook-truncate-max-event-size": 8000,
});

function probesIn(namespace: string): Record<string, Probe> {
  const core = `/api/v1/namespaces/${namespace}`;
  const maps = `${core}/configmaps`;
  const deployments = `/apis/apps/v1/namespaces/${namespace}/deployments`;
  const map = (name: string, more?: object): object => ({ metadata: { name }, ...more });
  const patch = (type: string, body: object | string): Probe => ({
    method: "PATCH",
    path: `${maps}/a?fieldManager=test`,
    type,
    body,
  });
  const labels = { app: "a" };
  const spec = { containers: [{ name: "a", image: "a" }] };
  const table = { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" };
  const metadata = { accept: "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io" };
  const forwarded = { "x-forwarded-for": "192.0.2.7, junk, 2001:DB8::1", "x-real-ip": "192.0.2.8" };
  return {
    "create a namespace": { path: "/api/v1/namespaces", body: map(namespace) },
    create: { path: maps, body: map("a", { data: { a: "b" }, unknown: 1 }) },
    "create again": { path: maps, body: map("a") },
    "create an invalid object": { path: maps, body: map("A") },
    "create from broken JSON": { path: maps, body: new TextEncoder().encode("{") },
    "create in a dry run": { path: `${maps}?dryRun=All`, body: map("b") },
    "create a large object": { path: maps, body: map("c", { data: { a: "é".repeat(5000) } }) },
    "delete a large object": { method: "DELETE", path: `${maps}/c` },
    get: { path: `${maps}/a` },
    "get as YAML": { path: `${maps}/a`, headers: { accept: types.yaml }, ignoresBody: true },
    "get as protobuf": {
      path: `${maps}/a`,
      headers: { accept: types.protobuf },
      ignoresBody: true,
    },
    "get metadata": { path: `${maps}/a`, headers: metadata },
    "get in an unknown form": { path: `${maps}/a`, headers: { accept: "text/html" } },
    "get through proxies": { path: `${maps}/a`, headers: forwarded },
    "get with a long agent": { path: `${maps}/a`, headers: { "user-agent": "a".repeat(1100) } },
    "get with a bad timeout": { path: `${maps}/a?timeout=soon` },
    "get as another user": { path: `${maps}/a`, headers: { "impersonate-user": "jane" } },
    "get a hidden Secret": { path: `${core}/secrets/hidden` },
    "get a node": { path: "/api/v1/nodes/none" },
    "get an unknown resource": { path: `${core}/unknowns` },
    "get an unknown path": { path: "/unknown", ignoresBody: true },
    "get a group": { path: "/apis/apps" },
    "get the health": { path: "/livez/ping" },
    list: { path: maps },
    "list one name": { path: `${maps}?fieldSelector=metadata.name%3Da` },
    "list a table": { path: `${core}/secrets`, headers: table, ignoresBody: true },
    "list deprecated objects": { path: `${core}/endpoints` },
    "list in all namespaces": { path: "/api/v1/limitranges" },
    watch: { path: `${maps}?watch=1&timeoutSeconds=1`, ignoresBody: true },
    "watch with a bad selector": { path: `${maps}?watch=1&labelSelector=(` },
    update: { method: "PUT", path: `${maps}/a`, body: map("a") },
    "update another UID": {
      method: "PUT",
      path: `${maps}/a`,
      body: { metadata: { name: "a", uid: "other", resourceVersion: "1" } },
    },
    "merge patch": patch(types.merge, { data: { b: "c" } }),
    "JSON patch": patch(types.jsonPatch, [{ op: "remove", path: "/data" }]),
    apply: patch(types.apply, { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "a" } }),
    "create a Deployment": {
      path: deployments,
      body: map("a", {
        spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
      }),
    },
    "get a status": { path: `${deployments}/a/status` },
    scale: { method: "PUT", path: `${deployments}/a/scale`, body: map("a", { spec: {} }) },
    "create a pod": { path: `${core}/pods`, body: map("a", { spec }) },
    "get a log": { path: `${core}/pods/a/log` },
    "exec in a missing pod": { method: "POST", path: `${core}/pods/none/exec?command=a&stdout=1` },
    evict: {
      path: `${core}/pods/a/eviction`,
      body: { apiVersion: "policy/v1", kind: "Eviction", metadata: { name: "a" } },
    },
    "delete with options": {
      method: "DELETE",
      path: `${maps}/a`,
      body: { propagationPolicy: "Background" },
    },
    "delete a collection": { method: "DELETE", path: maps, body: { dryRun: ["All"] } },
  };
}

export const verbs: Scenario = async (side) => {
  for (const level of levels)
    for (const [name, probe] of Object.entries(probesIn(level.toLowerCase())))
      await side.ask(`${name} at ${level}`, {
        ...probe,
        as: tokenOf("auditee", "system:masters", level),
      });
};
