// What admission webhooks receive, and what becomes of their replies.
import { type RawRequest, types } from "../../../src/apiserver/testing/raw-requests.ts";
import { admitting, type Body, patchResponse } from "./hooks.ts";
import {
  addWebhooks,
  crdVersion,
  define,
  deployment,
  everything,
  groupOf,
  NAMESPACES,
  NODES,
  pod,
  REGISTRATION,
} from "./objects.ts";
import { dryRun, get, patch, post, put, remove, type Scenario, type Trial } from "./trial.ts";

const named = (name: string, more?: object): Body => ({ metadata: { name }, ...more });

async function configMapRequests(t: Trial): Promise<void> {
  const path = t.path("configmaps");
  const typed = { apiVersion: "v1", kind: "ConfigMap" };
  const created = await t.step("create", post(path, named("a", { data: { a: "1" } })));
  await t.step("generateName", post(path, { metadata: { generateName: "gen-" } }));
  const options = "dryRun=All&fieldManager=me&fieldValidation=Strict";
  await t.step("create with options", post(`${path}?${options}`, named("b")));
  await t.step("create again", post(path, named("a")));
  await t.step("create an invalid one", post(path, named("A")));
  const system = { uid: "mine", creationTimestamp: "2020-01-01T00:00:00Z", generation: 5 };
  await t.step("system fields", dryRun(path, { metadata: { name: "b", ...system } }));
  await t.step("update", put(`${path}/a`, { ...created, data: { a: "2" } }));
  await t.step("update with a conflict", put(`${path}/a`, { ...created, data: { a: "3" } }));
  await t.step("unconditional update", put(`${path}/a?${options}`, named("a")));
  await t.step("update of a missing one", put(`${path}/x`, named("x")));
  await t.step("patch", patch(`${path}/a?${options}`, { data: { b: "1" } }));
  await t.step("empty patch", patch(`${path}/a`, {}));
  const apply = (data: object): RawRequest =>
    patch(`${path}/c?fieldManager=me&force=true`, named("c", { ...typed, data }), types.apply);
  await t.step("apply creates", apply({ a: "1" }));
  await t.step("apply updates", apply({ a: "2" }));
  await t.step("delete a missing one", remove(`${path}/x`));
  const preconditions = { uid: "other" };
  await t.step("delete with preconditions", remove(`${path}/a`, { preconditions }));
  await t.step("delete with a query", remove(`${path}/a?dryRun=All&gracePeriodSeconds=3`));
  await t.step("delete with options", remove(`${path}/a`, { propagationPolicy: "Foreground" }));
  await t.step("remove the finalizer", patch(`${path}/a`, { metadata: { finalizers: null } }));
  await t.step("deletecollection", remove(`${path}?fieldSelector=metadata.name=c`));
}

async function subresourceRequests(t: Trial): Promise<void> {
  const pods = t.path("pods");
  await t.step("pod", post(pods, pod("a")));
  await t.step("status", patch(`${pods}/a/status`, { status: { phase: "Running" }, spec: {} }));
  const ephemeralContainers = [{ name: "debug", image: "a:1" }];
  await t.step(
    "ephemeral",
    patch(`${pods}/a/ephemeralcontainers`, { spec: { ephemeralContainers } }),
  );
  await t.step("resize", patch(`${pods}/a/resize`, {}));
  const pick = (): null => null;
  for (const query of [
    "exec?command=a&command=b&stdout=true&container=a",
    "attach?stdin=true&tty=true",
    "portforward?ports=80,81",
    "proxy/a/b?c=d",
    "log",
  ])
    await t.step(query, get(`${pods}/a/${query}`), { pick });
  await t.step("exec in a missing pod", post(`${pods}/x/exec?command=a&stdout=true`, {}));
  await t.step("proxy to a missing node", get(`${NODES}/x/proxy/a`));
  await t.step("proxy to a missing Service", get(`${t.path("services")}/x:80/proxy/a`));
  const binding = named("a", { target: { name: "x" } });
  await t.step("bindings", dryRun(t.path("bindings"), binding));
  await t.step("binding", post(`${pods}/a/binding`, binding));
  const eviction = named("a", { deleteOptions: { gracePeriodSeconds: 0 } });
  await t.step("eviction", post(`${pods}/a/eviction`, eviction));
  await t.step("eviction of a missing pod", post(`${pods}/a/eviction`, eviction));
  await t.step("token", post(`${t.path("serviceaccounts")}/default/token`, { spec: {} }), { pick });
  const deployments = t.path("deployments", "apps/v1");
  await t.step("deployment", post(deployments, deployment("a")));
  await t.step("generation", patch(`${deployments}/a`, { spec: { paused: true } }));
  await t.step("patch a Scale", patch(`${deployments}/a/scale`, { spec: { replicas: 2 } }));
  await t.step("put a Scale", put(`${deployments}/a/scale`, named("a", { spec: { replicas: 0 } })));
  await t.step("invalid Scale", patch(`${deployments}/a/scale`, { spec: { replicas: -1 } }));
}

async function otherRequests(t: Trial): Promise<void> {
  const namespace = `${NAMESPACES}/${t.name}-2`;
  await t.step("namespace", post(NAMESPACES, named(`${t.name}-2`)));
  await t.step("generated namespace", dryRun(NAMESPACES, { metadata: { generateName: "gen-" } }));
  await t.step("delete a namespace", remove(namespace));
  await t.step("finalize", put(`${namespace}/finalize`, named(`${t.name}-2`)));
  await t.step("node", dryRun(NODES, named("a")));
  await t.step("service", post(t.path("services"), named("a", { spec: { ports: [{ port: 1 }] } })));
  await t.step("create by PUT", put(`${t.path("endpoints")}/a`, named("a")));
  await t.step("secret", dryRun(t.path("secrets"), named("a", { stringData: { a: "b" } })));
  const configuration = named(`${t.name}-2`);
  await t.step("webhooks", dryRun(`${REGISTRATION}/mutatingwebhookconfigurations`, configuration));
  const scale = { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" };
  const subresources = { status: {}, scale };
  await define(t, "Thing", { versions: [crdVersion("v1", { subresources }), crdVersion("v2")] });
  for (const version of ["v1", "v2"]) {
    const apiVersion = `${groupOf(t)}/${version}`;
    const things = t.path("things", apiVersion);
    const thing = named(version, { apiVersion, kind: "Thing", spec: { replicas: 1 }, status: {} });
    await t.step(`create ${version}`, post(things, thing));
    await t.step(`patch ${version}`, patch(`${things}/${version}`, { spec: { a: 1.5 } }));
    await t.step(`status ${version}`, patch(`${things}/${version}/status`, { status: { a: 1 } }));
    await t.step(
      `scale ${version}`,
      patch(`${things}/${version}/scale`, { spec: { replicas: 2 } }),
    );
    await t.step(`delete ${version}`, remove(`${things}/${version}`));
  }
}

/** Every kind of request that reaches admission. */
export async function sendEveryRequest(t: Trial): Promise<void> {
  await configMapRequests(t);
  await subresourceRequests(t);
  await otherRequests(t);
}

const reviews: Scenario = async (t) => {
  await addWebhooks(t, "mutating", { name: "mutating" });
  await addWebhooks(t, "validating", { name: "validating", admissionReviewVersions: ["v1beta1"] });
  await sendEveryRequest(t);
};

const add = (path: string, value: unknown): object => ({ op: "add", path, value });

const patches: Scenario = async (t) => {
  let response: object = {};
  await addWebhooks(
    t,
    "mutating",
    { name: "first", reinvocationPolicy: "IfNeeded" },
    { name: "second", handler: admitting(() => response) },
  );
  await addWebhooks(t, "validating", { name: "last" });
  const path = t.path("configmaps");
  await t.prepare(post(path, named("old")));
  const applier = { operation: "Apply", apiVersion: "v1" };
  const changes = {
    name: add("/metadata/name", "other"),
    generateName: add("/metadata/generateName", "gen-"),
    "no name": { op: "remove", path: "/metadata/name" },
    namespace: add("/metadata/namespace", "default"),
    "no namespace": { op: "remove", path: "/metadata/namespace" },
    uid: add("/metadata/uid", "mine"),
    resourceVersion: add("/metadata/resourceVersion", "1"),
    creationTimestamp: add("/metadata/creationTimestamp", "2020-01-01T00:00:00Z"),
    deletionTimestamp: add("/metadata/deletionTimestamp", "2020-01-01T00:00:00Z"),
    generation: add("/metadata/generation", 7),
    "manager without an operation": add("/metadata/managedFields", [{}]),
    "manager without a version": add("/metadata/managedFields", [{ operation: "Apply" }]),
    "manager without a type": add("/metadata/managedFields", [applier]),
    "manager of another type": add("/metadata/managedFields", [{ ...applier, fieldsType: "V2" }]),
    "unknown field": add("/other", 1),
    "empty map": add("/data", {}),
  };
  for (const [label, change] of Object.entries(changes)) {
    response = patchResponse(change);
    await t.step(`create: ${label}`, dryRun(path, named("a")));
    await t.step(`update: ${label}`, patch(`${path}/old?dryRun=All`, { immutable: true }));
  }
  response = patchResponse(add("/metadata/generateName", "longer-gen-"));
  await t.step("another generateName", dryRun(path, { metadata: { generateName: "gen-" } }));
  response = patchResponse(add("/metadata/name", "chosen"));
  await t.step("a name for generateName", dryRun(path, { metadata: { generateName: "gen-" } }));
  await t.step("a name for no name", dryRun(path, {}));
  await t.step("delete", remove(`${path}/old`));
  response = patchResponse(add("/spec/containers/-", { name: "b", image: "b" }));
  await t.step("sidecar", post(t.path("pods"), pod("a")));
  response = patchResponse(add("/container", "missing"));
  await t.step("exec", get(`${t.path("pods")}/a/exec?command=a&stdout=true`));
  response = patchResponse(add("/target/name", "other"));
  await t.step(
    "binding",
    post(`${t.path("pods")}/a/binding`, named("a", { target: { name: "x" } })),
  );
  await t.step("bound pod", get(`${t.path("pods")}/a`), { pick: ({ spec }) => spec.nodeName });
  response = { auditAnnotations: { good: "1", "bad/key": "2", "bad key": "3" } };
  await t.step("audit annotations", dryRun(path, named("a")));
  response = { warnings: ["a", "a", "", "b\nc", 'd"\\', "x".repeat(300)] };
  await t.step("warnings", dryRun(path, named("a")));
  const properties = { a: { type: "integer", default: 1 }, b: { type: "string" } };
  const openAPIV3Schema = { type: "object", properties: { spec: { type: "object", properties } } };
  await define(t, "Thing", { versions: [crdVersion("v1", { schema: { openAPIV3Schema } })] });
  const apiVersion = `${groupOf(t)}/v1`;
  const thing = named("a", { apiVersion, kind: "Thing" });
  for (const change of [add("/spec", { b: null, c: 1 }), add("/metadata/other", 1)]) {
    response = patchResponse(change);
    await t.step(`custom: ${JSON.stringify(change)}`, dryRun(t.path("things", apiVersion), thing));
  }
};

const matching: Scenario = async (t) => {
  const without = { matchExpressions: [{ key: "skip", operator: "DoesNotExist" }] };
  const rule = (more: object): object => ({ rules: [{ ...everything, ...more }] });
  const events = { apiGroups: ["events.k8s.io"], resources: ["events"] };
  await addWebhooks(
    t,
    "mutating",
    { name: "object", objectSelector: without },
    { name: "namespace", namespaceSelector: without },
    { name: "cluster", ...rule({ scope: "Cluster" }) },
    { name: "namespaced", ...rule({ scope: "Namespaced", resources: ["*"] }) },
    { name: "status", ...rule({ resources: ["*/status"] }) },
    { name: "events", ...rule(events) },
    { name: "exact", ...rule(events), matchPolicy: "Exact" },
    { name: "hpa", ...rule({ apiGroups: ["autoscaling"], apiVersions: ["v1"] }) },
    { name: "v1", ...rule({ apiGroups: [groupOf(t)], apiVersions: ["v1"] }) },
    { name: "broken", conditions: ["has(request.name) && request.name == 'bad' && object.a == 1"] },
  );
  const skipped = { metadata: { name: `${t.name}-2`, labels: { skip: "" } } };
  await t.step("skipped namespace", post(NAMESPACES, skipped));
  await t.step(
    "its label",
    patch(`${NAMESPACES}/${t.name}-2?dryRun=All`, { metadata: { labels: null } }),
  );
  await t.step("failing condition", dryRun(t.path("configmaps"), named("bad")));
  await t.prepare(post(t.path("pods"), pod("a", {}, { labels: { skip: "" } })));
  await t.step("exec", get(`${t.path("pods")}/a/exec?command=a&stdout=true`));
  await t.step("status", patch(`${t.path("pods")}/a/status`, {}));
  await t.step("eviction", dryRun(`${t.path("pods")}/a/eviction`, named("a")));
  const event = named("a", { involvedObject: { namespace: t.name }, message: "m" });
  await t.step("event", dryRun(t.path("events"), event));
  const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name: "a" };
  const autoscaler = named("a", { spec: { scaleTargetRef, maxReplicas: 2 } });
  await t.step(
    "autoscaler",
    dryRun(t.path("horizontalpodautoscalers", "autoscaling/v2"), autoscaler),
  );
  const subresources = { status: {} };
  await define(t, "Thing", { versions: [crdVersion("v1"), crdVersion("v2", { subresources })] });
  const apiVersion = `${groupOf(t)}/v2`;
  await t.step(
    "custom",
    post(t.path("things", apiVersion), named("a", { apiVersion, kind: "Thing" })),
  );
  await t.step(
    "a subresource that v1 lacks",
    patch(`${t.path("things", apiVersion)}/a/status`, {}),
  );
};

export const webhookScenarios: Readonly<Record<string, Scenario>> = { reviews, patches, matching };
