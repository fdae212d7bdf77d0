import { expect, test } from "bun:test";
import { PluginHarness, refusalOf } from "../testing/plugin-harness.ts";
import { namespaceLifecycle } from "./namespace-lifecycle.ts";

const cluster = new PluginHarness().store(
  "v1/Namespace",
  { metadata: { name: "active" }, status: { phase: "Active" } },
  { metadata: { name: "terminating" }, status: { phase: "Terminating" } },
  { metadata: { name: "deleted", deletionTimestamp: "2026-01-01T00:00:00Z" } },
);
const plugin = cluster.plugin(namespaceLifecycle);
const admit = (...request: Parameters<PluginHarness["request"]>) =>
  refusalOf(() => plugin.admit!(cluster.request(...request)));
const objectIn = (namespace?: string): object => ({ metadata: { name: "a", namespace } });

test.each(["default", "kube-system", "kube-public"])(
  "the namespace %s can be updated, but not deleted",
  async (name) => {
    const namespace = { metadata: { name } };
    expect(await admit("v1/Namespace", namespace, { old: namespace })).toBeUndefined();
    expect(await admit("v1/Namespace", namespace, { operation: "delete" })).toMatchObject({
      code: 403,
      message: `namespaces "${name}" is forbidden: this namespace may not be deleted`,
    });
  },
);

test("other namespaces, and other objects named default, can be deleted", async () => {
  const operation = "delete";
  expect(await admit("v1/Namespace", objectIn(), { operation })).toBeUndefined();
  const account = { metadata: { name: "default", namespace: "active" } };
  expect(await admit("v1/ServiceAccount", account, { operation })).toBeUndefined();
});

test("a new object needs its namespace, unless it is cluster-scoped or a review", async () => {
  expect(await admit("v1/Secret", objectIn("active"))).toBeUndefined();
  expect(await admit("v1/Secret", objectIn("missing"))).toMatchObject({
    code: 404,
    message: 'namespaces "missing" not found',
  });
  expect(await admit("v1/Node", objectIn())).toBeUndefined();
  const review = "authorization.k8s.io/v1/LocalSubjectAccessReview";
  expect(await admit(review, objectIn("missing"))).toBeUndefined();
});

test("a custom resource of the kind Namespace is an object like any other", async () => {
  const request = cluster.request("v1/Secret", objectIn("missing"));
  const kind = { ...request.kind, group: "example.com", kind: "Namespace" };
  expect(await refusalOf(() => plugin.admit!({ ...request, kind }))).toMatchObject({ code: 404 });
  const object = { ...request.object, metadata: { name: "default" } };
  const deletion = { ...request, kind, object, operation: "delete" } as const;
  expect(await refusalOf(() => plugin.admit!(deletion))).toBeUndefined();
});

test.each(["terminating", "deleted"])(
  "a %s namespace takes no new objects, but its objects can be updated and deleted",
  async (namespace) => {
    const object = objectIn(namespace);
    expect(await admit("v1/Secret", object)).toMatchObject({
      code: 403,
      message: `secrets "a" is forbidden: unable to create new content in namespace ${namespace} because it is being terminated`,
      details: { causes: [{ reason: "NamespaceTerminating", field: "metadata.namespace" }] },
    });
    expect(await admit("v1/Secret", object, { old: object })).toBeUndefined();
    expect(await admit("v1/Secret", object, { operation: "delete" })).toBeUndefined();
  },
);
