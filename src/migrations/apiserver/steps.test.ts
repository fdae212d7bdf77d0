import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { addSeconds, timestamp } from "../../api/rules/time.ts";
import { AUTOUPDATE } from "../../apiserver/auth/reconcile.ts";
import { revokedRules } from "./10-user-facing-roles.ts";
import { migrated } from "./testing.ts";

const object = (apiVersion: string, kind: string, metadata: object, fields: object = {}) => ({
  apiVersion,
  kind,
  metadata,
  ...fields,
});

const own = { verbs: ["get"], apiGroups: ["example.com"], resources: ["widgets"] };

const plainRole = (name: string, rules: readonly object[], autoUpdate = "true") =>
  object(
    "rbac.authorization.k8s.io/v1",
    "ClusterRole",
    { name, annotations: { [AUTOUPDATE]: autoUpdate } },
    { rules },
  );

test("the user-facing roles become aggregated, with additions and without revoked rules", async () => {
  const ofEdit = { ...own, verbs: ["update"] };
  const after = await migrated<rbac.ClusterRole>({
    "clusterroles/view": plainRole("view", [own]),
    "clusterroles/edit": plainRole("edit", [own, ofEdit, ...revokedRules]),
    "clusterroles/admin": plainRole("admin", [ofEdit, ...revokedRules]),
  });
  const rulesOf = (name: string) => after[`clusterroles/${name}`]!.rules!;
  const additionsOf = (name: string) =>
    rulesOf(name).filter(({ apiGroups }) => apiGroups?.includes("example.com"));
  const names = ["view", "edit", "admin"];
  const sources = names.map((name) => `system:aggregate-to-${name}`);
  expect(sources.map(additionsOf)).toEqual([[own], [ofEdit], []]);
  expect(names.map((name) => additionsOf(name).length)).toEqual([1, 2, 2]);
  for (const name of [...names, ...sources]) {
    const { metadata, aggregationRule } = after[`clusterroles/${name}`]!;
    expect([metadata.name, aggregationRule !== undefined]).toEqual([name, names.includes(name)]);
    expect(
      rulesOf(name).filter((r) => r.resources?.includes("endpoints") && r.verbs.includes("update")),
    ).toEqual([]);
  }
  const mayReadSecrets = (name: string) =>
    rulesOf(name).some((r) => r.resources?.includes("secrets"));
  expect(names.map(mayReadSecrets)).toEqual([false, true, true]);
  expect(await migrated(after)).toEqual(after);
});

test("the role view never had the revoked rules, so there they are an administrator's", async () => {
  const after = await migrated<rbac.ClusterRole>({
    "clusterroles/view": plainRole("view", revokedRules),
  });
  expect(JSON.stringify(after["clusterroles/view"]!.rules)).toContain("deletecollection");
});

test("both revoked rules let a role delete evictions, and one also write Endpoints", () => {
  const has = (name: string) => revokedRules.map(({ resources }) => resources!.includes(name));
  expect([has("pods/eviction"), has("endpoints")]).toEqual([
    [true, true],
    [true, false],
  ]);
});

test("a role that is aggregated already stays", async () => {
  const stored = { "clusterroles/edit": { ...plainRole("edit", [own]), aggregationRule: {} } };
  expect(await migrated<object>(stored)).toEqual(stored);
});

test("a role that opts out of updates stays", async () => {
  const stored = { "clusterroles/edit": plainRole("edit", revokedRules, "false") };
  expect(await migrated<object>(stored)).toEqual(stored);
});

test("CRDs, claim templates and allocations get their defaults", async () => {
  const tolerations = [{ key: "a" }];
  const allocation = { devices: { results: [{ device: "d", tolerations }] } };
  const after = await migrated({
    "apiextensions.k8s.io/customresourcedefinitions/a.b.c": object(
      "apiextensions.k8s.io/v1",
      "CustomResourceDefinition",
      {},
      { spec: { names: { kind: "A" }, versions: [] } },
    ),
    "statefulsets/a/b": object(
      "apps/v1",
      "StatefulSet",
      {},
      { spec: { volumeClaimTemplates: [{}] } },
    ),
    "resourceclaims/a/b": object(
      "resource.k8s.io/v1",
      "ResourceClaim",
      {},
      { status: { allocation } },
    ),
  });
  expect(after).toMatchObject({
    "apiextensions.k8s.io/customresourcedefinitions/a.b.c": {
      spec: { names: { listKind: "AList" } },
    },
    "statefulsets/a/b": { spec: { volumeClaimTemplates: [{ kind: "PersistentVolumeClaim" }] } },
    "resourceclaims/a/b": {
      status: { allocation: { devices: { results: [{ tolerations: [{ operator: "Equal" }] }] } } },
    },
  });
});

test.each([
  [["kube-apiserver"], {}, false],
  [["kube-apiserver"], { service: {} }, true],
  [["kube-apiserver", "helm"], {}, true],
])("the metrics APIService of the managers %j with %j stays: %p", async (managers, spec, stays) => {
  const key = "apiregistration.k8s.io/apiservices/v1beta1.metrics.k8s.io";
  const metadata = { managedFields: managers.map((manager) => ({ manager })) };
  const after = await migrated({
    [key]: object("apiregistration.k8s.io/v1", "APIService", metadata, { spec }),
  });
  expect(key in after).toBe(stays);
});

test("deleted classes stay deleted, and only kubun's DNS Service gets the metrics port", async () => {
  const SERVICE = "services/specs/kube-system/kube-dns";
  const withoutSlice = {
    "namespaces/kube-system": object("v1", "Namespace", {}),
    [SERVICE]: object("v1", "Service", {}, { spec: { ports: [{ name: "dns", port: 53 }] } }),
  };
  expect(await migrated<object>(withoutSlice)).toEqual(withoutSlice);
  const after = await migrated<core.Service>({
    ...withoutSlice,
    "endpointslices/kube-system/kube-dns": object("discovery.k8s.io/v1", "EndpointSlice", {
      annotations: { "kubun.dev/classes-created": "true" },
      labels: { "endpointslice.kubernetes.io/managed-by": "kubun.dev" },
    }),
  });
  expect(after[SERVICE]!.spec.ports!.map(({ port }) => port)).toEqual([53, 9153]);
  expect(after["namespaces/kube-system"]!.metadata.annotations).toEqual({
    "kubun.dev/storageclass-created": "true",
    "kubun.dev/runtimeclass-created": "true",
  });
});

test.each([
  ["a selector", { selector: { a: "b" }, ports: [{ port: 53 }] }, {}],
  ["no ports", {}, {}],
  ["a port of that name", { ports: [{ port: 53 }, { name: "metrics", port: 1 }] }, {}],
  ["a port of that number", { ports: [{ port: 9153 }] }, {}],
  [
    "a later release's mark",
    { ports: [{ port: 53 }] },
    { "kubun.dev/dns-objects-created": "true" },
  ],
])("a DNS Service with %s stays", async (_, spec, annotations) => {
  const stored = {
    "namespaces/kube-system": object("v1", "Namespace", { annotations }),
    "services/specs/kube-system/kube-dns": object("v1", "Service", {}, { spec }),
    "endpointslices/kube-system/kube-dns": object("discovery.k8s.io/v1", "EndpointSlice", {
      labels: { "endpointslice.kubernetes.io/managed-by": "kubun.dev" },
    }),
  };
  expect(await migrated<object>(stored)).toEqual(stored);
});

test("a Corefile's ConfigMap without data stays", async () => {
  const stored = { "configmaps/kube-system/coredns": object("v1", "ConfigMap", {}) };
  expect(await migrated<object>(stored)).toEqual(stored);
});

test.each([
  ["  lameduck 5\n", "  lameduck 5s\n"],
  ["health { lameduck 15 }", "health { lameduck 15s }"],
  ["health {\n lameduck soon\n}", "health {\n lameduck 0s\n}"],
  ["health {\n lameduck\n}", "health {\n lameduck 0s\n}"],
  ["hosts {\n reload 10 # s\n}", "hosts {\n reload 10s # s\n}"],
  ["hosts {\n reload soon\n}", "hosts {\n reload 5s\n}"],
  ["reload\nreload 0\nreload 1m30s", "reload\nreload 0\nreload 1m30s"],
  ["192.0.2.1 reload db\nreload {$EVERY}", "192.0.2.1 reload db\nreload {$EVERY}"],
  ["rewrite stop ttl a.test 300-30", "rewrite stop ttl a.test 30"],
  ["rewrite ttl regex 9-1 30-300", "rewrite ttl regex 9-1 30-300"],
  ["rewrite ttl a.test 30-30", "rewrite ttl a.test 30-30"],
  ["lameduck 5s\n# lameduck 5", "lameduck 5s\n# lameduck 5"],
])("%p in a Corefile becomes %p", async (before, after) => {
  const key = "configmaps/kube-system/coredns";
  const stored = { [key]: object("v1", "ConfigMap", {}, { data: { Corefile: before } }) };
  expect((await migrated<core.ConfigMap>(stored))[key]!.data).toEqual({ Corefile: after });
});

const FAR = "+033715-09-26T01:46:39Z";
const LAST = "9999-12-31T23:59:59Z";

test("times and integers that no client can read are repaired, and a user's text is not", async () => {
  const metadata = {
    annotations: { at: FAR },
    deletionTimestamp: FAR,
    deletionGracePeriodSeconds: 1,
  };
  const status = { conditions: [{ type: "Ready", lastTransitionTime: FAR }] };
  const after = await migrated<core.Pod>({
    "pods/a/times": object("v1", "Pod", metadata, { spec: {}, status }),
    "pods/a/number": object("v1", "Pod", {}, { spec: { activeDeadlineSeconds: 2 ** 63 } }),
  });
  expect(after["pods/a/times"]).toMatchObject({
    metadata: { annotations: { at: FAR }, deletionTimestamp: expect.stringMatching(/^\d{4}-/) },
    status: { conditions: [{ lastTransitionTime: LAST }] },
  });
  expect(after["pods/a/number"]!.spec.activeDeadlineSeconds).toBe(2 ** 63 - 1024);
});

test.each([
  ["coordination.k8s.io/v1", "9999-12-31T23:59:59.000000Z"],
  ["example.com/v1", "+010000-01-01T00:59:59.000000Z"],
])("a Lease of %s gets valid metadata, and the renewTime %s", async (apiVersion, renewTime) => {
  const spec = { renewTime: "+010000-01-01T00:59:59.000000Z" };
  const lease = object(apiVersion, "Lease", { managedFields: [{ time: FAR }] }, { spec });
  expect(await migrated({ "leases/a/b": lease })).toMatchObject({
    "leases/a/b": { metadata: { managedFields: [{ time: LAST }] }, spec: { renewTime } },
  });
});

test("valid times, and empty or unknown fields, stay beside a damaged one", async () => {
  const valid = "2026-01-01T00:00:00.5Z";
  const metadata = { creationTimestamp: valid, deletionTimestamp: valid, ownerReferences: [null] };
  const fields = (time: string) => ({
    spec: { affinity: null, unknown: { at: FAR }, overhead: null, securityContext: "x", os: FAR },
    status: { startTime: time },
  });
  expect(
    await migrated<object>({ "pods/a/b": object("v1", "Pod", metadata, fields(FAR)) }),
  ).toEqual({
    "pods/a/b": object("v1", "Pod", metadata, fields(LAST)),
  });
});

test("a deletion whose grace period has overflowed keeps the time of its request", async () => {
  const requestedAt = Date.UTC(2026, 0, 1);
  const deletionGracePeriodSeconds = 1e12;
  const deletionTimestamp = new Date(requestedAt + 1e15).toISOString();
  const pod = object("v1", "Pod", { deletionTimestamp, deletionGracePeriodSeconds }, { spec: {} });
  expect((await migrated({ "pods/a/b": pod }))["pods/a/b"]!.metadata.deletionTimestamp).toBe(
    timestamp(addSeconds(requestedAt, deletionGracePeriodSeconds)),
  );
});

test("a time in a map's values is repaired", async () => {
  const budget = object(
    "policy/v1",
    "PodDisruptionBudget",
    {},
    { spec: {}, status: { disruptedPods: { a: FAR } } },
  );
  expect(await migrated({ "poddisruptionbudgets/a/b": budget })).toMatchObject({
    "poddisruptionbudgets/a/b": { status: { disruptedPods: { a: LAST } } },
  });
});
