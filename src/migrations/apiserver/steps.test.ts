import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { AUTOUPDATE } from "../../apiserver/auth/reconcile.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { revokedRules } from "./10-user-facing-roles.ts";
import { migrated, storeWith } from "./testing.ts";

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
  const store = await storeWith({
    "clusterroles/view": plainRole("view", [own]),
    "clusterroles/edit": plainRole("edit", revokedRules),
    "clusterroles/admin": plainRole("admin", revokedRules),
  });
  await using server = await startApiServer({ store });
  const get = async (name: string): Promise<rbac.ClusterRole> =>
    (await server.call("GET", `/apis/rbac.authorization.k8s.io/v1/clusterroles/${name}`)).body;
  expect((await get("system:aggregate-to-view")).rules).toContainEqual(own);
  for (const name of ["view", "edit", "admin"]) {
    const { aggregationRule, rules } = await get(name);
    expect(aggregationRule).toBeDefined();
    expect(rules).toContainEqual(own);
    expect(
      rules!.filter((r) => r.resources?.includes("endpoints") && r.verbs.includes("update")),
    ).toEqual([]);
  }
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
  ["kube-apiserver", false],
  ["helm", true],
])("the metrics APIService of the manager %s stays: %p", async (manager, stays) => {
  const key = "apiregistration.k8s.io/apiservices/v1beta1.metrics.k8s.io";
  const metadata = { managedFields: [{ manager }] };
  const after = await migrated({
    [key]: object("apiregistration.k8s.io/v1", "APIService", metadata),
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
